resources:
- pools.yaml
