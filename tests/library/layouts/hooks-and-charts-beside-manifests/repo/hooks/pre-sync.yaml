apiVersion: batch/v1
kind: Job
metadata:
  generateName: schema-
  annotations: {argocd.argoproj.io/hook: PreSync}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: x}]}}}
