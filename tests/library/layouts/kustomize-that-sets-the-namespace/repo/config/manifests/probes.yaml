apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
spec:
  template:
    spec:
      containers:
      - name: server
        livenessProbe: {httpGet: {path: /, port: 80}}
