image:
  ref: "" # default: flink-go:<appVersion>
  pullPolicy: IfNotPresent
  pullSecrets: []

# Configuration of all processes, with flat keys. Jobs with checkpoints need a directory that all pods reach:
#   execution.checkpointing.dir: s3://bucket/checkpoints
config: {}

# Application mode: the JobManager submits this program once.
application:
  program: "" # a path in the image, or an s3, hdfs or https URL
  args: []
  env: [] # names of variables to forward to its workers

jobManager:
  replicas: 1 # 1 or 3; fixed at installation
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {memory: 512Mi}
  # The volume of the registry and the job binaries. It outlives the release.
  storage:
    size: 2Gi
    className: "" # default: the cluster's
  labels: {}
  annotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {} # default: prefer different nodes

taskManager:
  replicas: 1
  slots: 2
  resources:
    requests: {cpu: 2, memory: 2Gi}
    limits: {memory: 2Gi}
  labels: {}
  annotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# The chart generates certificates and tokens, and keeps them across upgrades. That needs Helm's lookup function, so with
# `helm template` or Argo CD name a Secret with the files of `flink-go certs jm0@RELEASE-jobmanager-0 ...` instead.
existingSecret: ""

service:
  type: ClusterIP
  annotations: {}

# For all pods. They do not use the Kubernetes API.
serviceAccountName: ""
env: []
envFrom: []
volumes: []
volumeMounts: []
terminationGracePeriodSeconds: 45
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 9999
  runAsGroup: 9999
  fsGroup: 9999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
