apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: prometheus, namespace: monitoring}
spec: {selector: {matchLabels: {app: grafana}}}
