ui: {replicas: 2}
