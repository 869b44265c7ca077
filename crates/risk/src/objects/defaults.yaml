# What the API server sets where a field is absent, by `group/Kind`, in the shape of the object. A list
# has the defaults of each of its items, and may itself be absent or empty. A system test compares the
# table with a real server.
#
# `replicas` is left out, because writing it takes the field away from an autoscaler. So is whatever
# admission or a controller may set in its own way, such as a storage class.

/Pod:
  spec: &pod
    containers: &containers
      - terminationMessagePath: /dev/termination-log
        terminationMessagePolicy: File
        args: []
        command: []
        env: [{value: "", valueFrom: {fieldRef: {apiVersion: v1}}}]
        envFrom: []
        ports: [{protocol: TCP}]
        resources: {limits: {}, requests: {}}
        volumeMounts: [{readOnly: false, subPath: ""}]
        livenessProbe: &probe
          httpGet: {path: /, scheme: HTTP}
          initialDelaySeconds: 0
          timeoutSeconds: 1
          periodSeconds: 10
          successThreshold: 1
          failureThreshold: 3
        readinessProbe: *probe
        startupProbe: *probe
    initContainers: *containers
    dnsPolicy: ClusterFirst
    hostIPC: false
    hostNetwork: false
    hostPID: false
    imagePullSecrets: []
    nodeSelector: {}
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    terminationGracePeriodSeconds: 30
    tolerations: []
    volumes:
      - configMap: {defaultMode: 420}
        downwardAPI: {defaultMode: 420}
        hostPath: {type: ""}
        persistentVolumeClaim: {readOnly: false}
        projected: {defaultMode: 420}
        secret: {defaultMode: 420}

/PersistentVolumeClaim:
  spec: &claim {volumeMode: Filesystem}

/PersistentVolume:
  spec: {volumeMode: Filesystem, hostPath: {type: ""}}

/Secret: {type: Opaque}

/Service:
  spec:
    type: ClusterIP
    internalTrafficPolicy: Cluster
    ports: [{protocol: TCP}]
    publishNotReadyAddresses: false
    sessionAffinity: None

apps/Deployment:
  spec:
    minReadySeconds: 0
    progressDeadlineSeconds: 600
    revisionHistoryLimit: 10
    strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 25%, maxUnavailable: 25%}}
    template: &template
      metadata: {annotations: {}, creationTimestamp: null}
      spec: *pod

apps/DaemonSet:
  spec:
    minReadySeconds: 0
    revisionHistoryLimit: 10
    updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
    template: *template

apps/StatefulSet:
  spec:
    minReadySeconds: 0
    persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
    podManagementPolicy: OrderedReady
    revisionHistoryLimit: 10
    updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
    template: *template
    volumeClaimTemplates:
      - apiVersion: v1
        kind: PersistentVolumeClaim
        metadata: {annotations: {}, labels: {}, creationTimestamp: null}
        spec: *claim
        status: {phase: Pending}

batch/Job:
  spec:
    completionMode: NonIndexed
    manualSelector: false
    template: *template

batch/CronJob:
  spec:
    concurrencyPolicy: Allow
    failedJobsHistoryLimit: 1
    successfulJobsHistoryLimit: 3
    jobTemplate: {spec: {template: *template}}

rbac.authorization.k8s.io/RoleBinding: &binding
  roleRef: {apiGroup: rbac.authorization.k8s.io}

rbac.authorization.k8s.io/ClusterRoleBinding: *binding

scheduling.k8s.io/PriorityClass: {preemptionPolicy: PreemptLowerPriority}

storage.k8s.io/StorageClass: {parameters: {}, reclaimPolicy: Delete, volumeBindingMode: Immediate}

storage.k8s.io/CSIDriver:
  spec: {attachRequired: true}
