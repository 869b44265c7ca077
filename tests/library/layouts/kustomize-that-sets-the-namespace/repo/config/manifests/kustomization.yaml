namespace: balancer
resources:
  - controller.yaml
  - ../crd
patches:
  - path: probes.yaml
