apiVersion: apps/v1
kind: Deployment
metadata:
  name: NAME
spec:
  replicas: 2
  selector:
    matchLabels: {app: NAME}
  template:
    metadata:
      labels: {app: NAME}
    spec:
      containers:
        - name: main
          image: registry.example/NAME:1.0.0
          ports:
            - containerPort: 8080
          resources:
            limits:
              memory: 256Mi
          args: [--NAME=0]
