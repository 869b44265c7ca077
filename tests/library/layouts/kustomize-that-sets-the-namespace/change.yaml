- patch:
    resource: {apiVersion: apps/v1, kind: Deployment, name: controller}
    merge: {spec: {replicas: 3}}
- patch:
    resource: {apiVersion: balancer.example.org/v1, kind: Pool, namespace: balancer, name: controller}
    merge: {spec: {range: small}}
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: notes}
    data: {level: info}
