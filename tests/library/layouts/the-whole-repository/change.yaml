- patch:
    resource: {apiVersion: apps/v1, kind: Deployment, namespace: shop, name: web}
    merge: {spec: {replicas: 3}}
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: notes, namespace: shop}
    data: {level: info}
