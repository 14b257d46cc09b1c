# docs/containers.md explains the chart.

image:
  # Build it from deploy/Containerfile, and push it to where your cluster pulls from.
  repository: holdfast
  # Empty: the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Members with data, in each shard. Change it with `helm upgrade`, never with `kubectl scale`.
replicas: 3

# One more member in each shard, which votes and keeps only the log. Use it with an even number of replicas. It cannot
# be turned on or off later.
witness:
  enabled: false
  resources:
    requests: { cpu: 100m, memory: 128Mi }
    limits: { memory: 256Mi }

# 0: one cluster, for any client. Otherwise the number of shards, for clients in cluster mode. It can be changed later,
# but not from or to 0. After raising it, run `holdfast shards rebalance`. Lowering it drains and removes the last shards.
shards: 0

# Directives of config/holdfast.conf, such as `maxmemory: 1gb`. A list gives a directive several lines.
config: {}

auth:
  # A Secret with the keys `password` and `cluster-secret`. Empty: the chart makes one, and keeps it. Tools that run
  # `helm template`, such as Argo CD, need a Secret of your own.
  existingSecret: ''

tls:
  # Clients and nodes use only TLS.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager makes it. Empty: the chart makes one, and keeps it.
  existingSecret: ''
  # Whether clients need a certificate too.
  authClients: false

backup:
  # The object-store, such as s3://bucket/prefix?region=eu-central-1. Empty: there is no backup.
  url: ''
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Empty: the role of the service account.
  credentialsSecret: ''
  # A Secret whose key `keys` is the object-store-key-file. Empty: backups are not encrypted.
  encryptionSecret: ''
  # The name of this cluster's backups in the store. Empty: NAMESPACE-NAME.
  clusterName: ''
  # Restore the newest backup if all volumes are empty. This is your word that no earlier instance still runs.
  restoreIfEmpty: false

# Each member's volume. Kubernetes does not let an upgrade change these.
persistence:
  size: 10Gi
  # Empty: the default class.
  storageClass: ''

# A pod needs 1.1 times the data and 340 MiB: 2Gi hold 1.5 GiB. The node refuses writes before it reaches the limit.
resources:
  requests: { cpu: 500m, memory: 2Gi }
  limits: { memory: 2Gi }

# Keeps the members of a shard apart: required, preferred or none.
spread:
  nodes: preferred
  zones: preferred

# Lets a drain take only one member of a shard at a time.
disruptionBudget:
  enabled: true

# The Service for clients.
service:
  type: ClusterIP
  port: 6379
  annotations: {}

# Both need the Prometheus Operator, and the labels by which it selects them.
metrics:
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}
  # They need the ServiceMonitor.
  alerts:
    enabled: false
    labels: {}

serviceAccount:
  # For example the role that may use the bucket.
  annotations: {}

# Seconds for which a pod serves on after SIGTERM, while Services and load balancers drop it.
shutdownDelaySeconds: 5

# Replaces the name of all objects, which is RELEASE-holdfast, or RELEASE if that contains "holdfast".
fullnameOverride: ''
clusterDomain: cluster.local

podLabels: {}
podAnnotations: {}
nodeSelector: {}
nodeAffinity: {}
tolerations: []
priorityClassName: ''
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
