namespace: balancer
resources: [controller.yaml]
