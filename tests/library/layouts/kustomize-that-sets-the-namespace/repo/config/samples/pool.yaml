apiVersion: balancer.example.org/v1
kind: Pool
metadata: {name: controller}
spec: {}
