apiVersion: batch/v1
kind: Job
metadata:
  generateName: upgrade-
  namespace: storage
spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: x}]}}}
