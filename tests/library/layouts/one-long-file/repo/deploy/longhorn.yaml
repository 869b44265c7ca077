---
# Source: longhorn/templates/priorityclass.yaml
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: storage-critical
value: 1000000000
---
apiVersion: v1
kind: Service
metadata:
  name: backend
  namespace: storage
spec:
  selector:
    app: backend
  ports:
  - port: 80
---
# Source: longhorn/templates/ui.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ui
  namespace: storage
spec:
  replicas: 2
  selector:
    matchLabels:
      app: ui
  template:
    metadata:
      labels:
        app: ui
    spec:
      containers:
      - name: server
        image: registry.example/ui:1.0
