apiVersion: ceph.example.org/v1
kind: CephCluster
metadata: {name: ceph, namespace: rook}
spec:
  mon:
    count: 3  # odd
