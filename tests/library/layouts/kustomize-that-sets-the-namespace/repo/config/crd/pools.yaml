apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: pools.balancer.example.org}
spec: {group: balancer.example.org, scope: Namespaced, names: {kind: Pool, plural: pools}}
