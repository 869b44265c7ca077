apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
  namespace: ingress
spec:
  selector:
    matchLabels:
      app: controller
  template:
    metadata:
      labels:
        app: controller
    spec:
      containers:
      - name: server
        image: registry.example/controller:1.0
---
apiVersion: v1
kind: Service
metadata:
  name: controller
  namespace: ingress
spec:
  selector:
    app: controller
  ports:
  - port: 80
