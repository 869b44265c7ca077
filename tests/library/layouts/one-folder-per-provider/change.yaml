- patch:
    resource: {apiVersion: apps/v1, kind: Deployment, namespace: ingress, name: controller}
    merge: {spec: {replicas: 3}}
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: limits, namespace: ingress}
    data: {level: info}
