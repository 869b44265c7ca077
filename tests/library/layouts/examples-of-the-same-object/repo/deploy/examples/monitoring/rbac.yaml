apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: admin-ops@example.org}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
