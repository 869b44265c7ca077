- patch:
    resource: {apiVersion: apps/v1, kind: Deployment, name: guestbook-ui}
    merge: {spec: {replicas: 3}}
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: notes}
    data: {level: info}
