- patch:
    resource: {apiVersion: apps/v1, kind: Deployment, namespace: storage, name: ui}
    merge: {spec: {replicas: 3}}
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: settings, namespace: storage}
    data: {level: info}
