# Copyright
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - cart.yaml
  - frontend.yaml # the shop itself
components: []
