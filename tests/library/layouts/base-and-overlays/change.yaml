- patch:
    resource: {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, namespace: podinfo, name: podinfo}
    merge: {spec: {values: {replicas: 2}}}
- apply:
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: notes, namespace: podinfo}
    data: {level: info}
