- patch:
    resource: {apiVersion: apps/v1, kind: Deployment, name: frontend}
    merge: {spec: {replicas: 3}}
- delete: {apiVersion: apps/v1, kind: Deployment, name: cart}
- delete: {apiVersion: v1, kind: Service, name: cart}
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: flags}
    data: {level: info}
