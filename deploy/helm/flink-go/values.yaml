image:
  ref: "" # default: flink-go:<appVersion>
  pullPolicy: IfNotPresent
  pullSecrets: []

# Configuration of all processes, with flat keys. Jobs with checkpoints need a directory that all pods reach:
#   execution.checkpointing.dir: s3://bucket/checkpoints
config: {}

# Application mode: the JobManager runs this program or script, and upgrades the job with its state when they change.
application:
  program: "" # a path in the image, or an s3, hdfs or https URL, of a binary or a .sql file
  sql: "" # or the text of a script with one INSERT or statement set: --set-file application.sql=job.sql
  args: []
  env: [] # names of variables to forward to its workers
  parallelism: 0 # default: parallelism.default
  config: {} # job settings. They override config above, and a change does not replace the TaskManagers
  allowNonRestoredState: false # let an upgrade drop state, and start new SQL state empty
  upgradeMode: "" # last-state (default), or stateless to start a changed job without its state
  restartNonce: "" # a new value deploys the job again, in new pods
  verify: true # hooks check the image first, then wait for the job's upgrade, and fail helm if it fails

# The pods of those hooks. An injected sidecar that never ends blocks helm: turn it off by a label or an annotation.
hooks:
  resources: {} # default: requests of 10m and 64Mi, limits of 500m and 128Mi
  labels: {} # such as sidecar.istio.io/inject: "false"
  annotations: {} # such as linkerd.io/inject: disabled

# Variables that jobs can read, written like a container's env. Of env and envFrom below, jobs see only the credentials
# for storage, such as AWS_ACCESS_KEY_ID.
#   - {name: REGION, value: eu}
#   - {name: DB_PASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}
jobEnv: []

jobManager:
  replicas: 1 # 1 or 3; fixed at installation. Only three outlast the loss of a node without help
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
  tolerations: [] # pods leave a lost node after 30 s, unless these say otherwise
  affinity: {} # default: prefer different nodes and zones
  topologySpreadConstraints: [] # labelSelector defaults to these pods
  # Containers, which may mount the volumes below. Their securityContext defaults to a restricted one. A proxy that jobs
  # need until they have stopped belongs in initContainers, with restartPolicy: Always.
  initContainers: []
  sidecars: []

taskManager:
  replicas: 1
  # Set it to false if you have your own PodDisruptionBudget, because Kubernetes evicts no pod that has two.
  disruptionBudget: true
  slots: 2
  resources:
    requests: {cpu: 2, memory: 2Gi}
    limits: {memory: 2Gi}
  labels: {}
  annotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  initContainers: []
  sidecars: []

# The chart generates certificates and tokens, and keeps them across upgrades. That needs Helm's lookup function, so with
# `helm template` or Argo CD name a Secret of your own. With three JobManagers, add jm1 and jm2 likewise:
#   flink-go certs --dir certs jm0@RELEASE-jobmanager-0
#   mv certs/ca-key.pem /somewhere/safe    # bring it back to renew the certificates
#   kubectl create secret generic RELEASE-certs --from-file=certs
existingSecret: ""

service:
  type: ClusterIP
  annotations: {}

# SQL for PostgreSQL clients, on the Services RELEASE-rest and RELEASE-jobmanager-N, with the TLS and tokens of REST.
postgres:
  enabled: false
  port: 5432
  dialect: "" # postgresql or flink. By default an upgrade keeps its dialect, and a new release has PostgreSQL's.

# REST and the dashboard. Requests still need a token: rest.token in the Secret RELEASE-client, or in existingSecret.
ingress:
  enabled: false
  host: "" # required
  className: ""
  tlsSecret: "" # default: the controller's certificate
  # The controller must speak HTTPS to the Service and allow large uploads. The annotations for ingress-nginx are preset.
  annotations: {}

metrics:
  # Every pod serves Prometheus on the port named "metrics", over HTTPS with the server name localhost. ca.pem and
  # metrics.token are in the Secret RELEASE-metrics, or in existingSecret.
  enabled: false
  port: 9249
  # The rest needs the Prometheus Operator.
  labels: {} # by which your Prometheus selects both objects, such as release: kube-prometheus-stack
  podMonitor:
    enabled: false # implies metrics.enabled
    interval: "" # default: Prometheus's
  alerts:
    enabled: false # a PrometheusRule with alerts.yaml of this chart
    omit: [] # names of alerts
    labels: {} # added to each alert, for routing

# For all pods. They do not use the Kubernetes API.
serviceAccountName: ""
priorityClassName: ""
env: []
envFrom: []
volumes: []
volumeMounts: []
# It grows to cover taskmanager.handoff-timeout and cluster.services.shutdown-timeout, if config sets one.
terminationGracePeriodSeconds: 45
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 9999
  runAsGroup: 9999
  fsGroup: 9999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
