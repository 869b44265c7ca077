resources:
- ./manifests/grafana-deployment.yaml
