- patch:
    resource: {apiVersion: apps/v1, kind: Deployment, namespace: balancer, name: controller}
    merge: {spec: {replicas: 3}}
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: notes, namespace: balancer}
    data: {level: info}
