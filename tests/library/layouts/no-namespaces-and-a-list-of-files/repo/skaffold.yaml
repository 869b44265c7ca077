apiVersion: skaffold/v3
kind: Config
metadata: {name: app}
