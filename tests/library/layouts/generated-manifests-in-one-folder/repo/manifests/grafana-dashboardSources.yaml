apiVersion: v1
data:
  dashboards.yaml: |-
    {"apiVersion": 1, "providers": [{"folder": "Default", "name": "0"}]}
kind: ConfigMap
metadata:
  name: grafana-dashboards
  namespace: monitoring
