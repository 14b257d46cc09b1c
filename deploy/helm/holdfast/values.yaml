# docs/containers.md explains the chart.

image:
  # Build it from deploy/Containerfile, and push it to where your cluster pulls from.
  repository: holdfast
  # Empty: the chart's appVersion.
  tag: ''
  # Such as sha256:9f86…. If it is set, the tag is only a label.
  digest: ''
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

# Directives of config/holdfast.conf, such as `maxmemory: 1gb`. A list gives a directive several lines. A change
# restarts the pods. Removing a replicated setting such as maxmemory does not reset it: give the value that you want.
config: {}

upgrade:
  # After an upgrade to a new release, `helm rollback` works until you run `holdfast upgrade --finish` in a pod.
  hold: true

# For a disaster: replaces the cluster with this id by a new one. An upgrade that changes one of these restarts all pods
# together. They act on no other cluster, so they may stay set. Both may end in users-of-moment or ignore-checkpoints.
# If all volumes are lost, toMoment also needs that id as replaces-cluster under config. Read docs/recovery.md first.
recovery:
  # The id and a time, such as '9f3a5c1e07b2d864 2026-01-31T12:00:00Z': goes back to that moment of the backup.
  toMoment: ''
  # The id and a member, such as '9f3a5c1e07b2d864 n2': goes on from the volume of the pod with that number.
  fromSurvivor: ''

auth:
  # A Secret with the keys `password`, `cluster-secret` and, while that is replaced, `cluster-secret-previous`. Empty: the
  # chart makes one, and keeps it. Tools that run `helm template`, such as Argo CD, need a Secret of your own.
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
  # A CronJob for each shard that loads the backup, and records the result for the metrics and the console.
  verify:
    enabled: true
    schedule: '17 3 * * *'
    # Ends a run after 23 hours, even if its pod is still pending. No later run starts until then.
    deadlineSeconds: 82800
    # Empty: those of a member.
    resources: {}

# Each member's volume. Kubernetes does not let an upgrade change these.
persistence:
  size: 10Gi
  # Empty: the default class.
  storageClass: ''
  # Annotations of the claims.
  annotations: {}

# Keeps cold values on a disk of their own, which lasts as long as its pod (docs/tier.md). It needs backup.url.
tier:
  enabled: false
  # The directive tier-memory. A node lowers it to what the pod's memory limit allows.
  memory: 1gb
  size: 50Gi
  # A class of local SSDs. Empty: the disk of the pod's machine, as an emptyDir. Then set both values below.
  storageClass: ''
  # The directive tier-disk-reserve, such as 20% or 30gb. Keep it above the kubelet's thresholds for eviction.
  diskReserve: ''
  # The request for ephemeral-storage of each pod with an emptyDir tier, usually as much as `size`. A request in the
  # pod's `resources` overrides it.
  ephemeralStorage: ''

# A pod needs 1.1 times the data, 324 MiB, and a 32nd for clients: 2Gi hold 1.5 GiB. The node refuses writes
# before it reaches the limit.
resources:
  requests: { cpu: 500m, memory: 2Gi }
  limits: { memory: 2Gi }

# Keeps the members of a shard apart: required, preferred or none. Members on one machine fail together, so set
# `nodes: preferred` only for a trial on fewer machines than members.
spread:
  nodes: required
  zones: preferred

# Lets a drain take only one member of a shard at a time.
disruptionBudget:
  enabled: true

# The Service for clients.
service:
  type: ClusterIP
  port: 6379
  # The port for memcached's clients, such as 11211. 0: none.
  memcachedPort: 0
  # With the type LoadBalancer: the networks that may connect, such as 10.0.0.0/8.
  loadBalancerSourceRanges: []
  annotations: {}

# Lets only members reach the peer port, and only these sources the others. Each is a list for `from` of a NetworkPolicy.
networkPolicy:
  enabled: false
  # By default, all pods of the namespace. A standby elsewhere is a client too.
  clients: [{ podSelector: {} }]
  # Prometheus, for port 9121.
  monitoring: []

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

# The pods of the hooks and of the verification. They also get the labels, annotations and rules about machines below.
jobs:
  # For example `sidecar.istio.io/inject: 'false'`: a job never ends beside a sidecar that keeps running.
  podLabels: {}
  podAnnotations: {}
  # For the hooks.
  resources:
    requests: { cpu: 100m, memory: 128Mi }
    limits: { memory: 256Mi }

# Labels of all objects and pods, except the claims.
commonLabels: {}
podLabels: {}
podAnnotations: {}
nodeSelector: {}
nodeAffinity: {}
# Added to the rule that `spread.nodes` makes.
affinity: {}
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
