- patch:
    resource: {apiVersion: apps/v1, kind: Deployment, namespace: monitoring, name: grafana}
    merge: {spec: {replicas: 3}}
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: notes, namespace: monitoring}
    data: {level: info}
