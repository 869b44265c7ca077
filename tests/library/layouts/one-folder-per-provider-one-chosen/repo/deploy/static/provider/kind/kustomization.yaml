resources:
- deploy.yaml
