- patch:
    resource: {apiVersion: ceph.example.org/v1, kind: CephCluster, namespace: rook, name: ceph}
    merge: {spec: {mon: {count: 5}}}
- patch:
    resource: {apiVersion: v1, kind: ConfigMap, namespace: rook, name: operator-config}
    merge: {data: {LEVEL: DEBUG}}
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: notes, namespace: rook}
    data: {level: info}
