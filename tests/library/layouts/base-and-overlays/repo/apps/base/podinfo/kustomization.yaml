namespace: podinfo
resources:
  - namespace.yaml
  - release.yaml
