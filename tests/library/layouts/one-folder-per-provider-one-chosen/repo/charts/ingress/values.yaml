controller: {kind: Deployment}
