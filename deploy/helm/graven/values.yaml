# See docs/operate/kubernetes.md. The chart creates no Secrets. Where a Secret's name is empty, its default
# starts with the name of the StatefulSet, written as NAME below.

# 1 for a single server, or 3 to 7 for a cluster. Each pod of a cluster requires the Secret
# NAME-<ordinal>-ticket.
replicas: 1

# Replaces NAME, which is the release's name, followed by -graven unless it contains that word.
fullnameOverride: ""
clusterDomain: cluster.local

# Build the image from deploy/Dockerfile and push it to your own registry.
image:
  repository: graven
  tag: "" # default: the chart's appVersion
  digest: "" # sha256:..., used instead of the tag
  pullPolicy: IfNotPresent
imagePullSecrets: []

secrets:
  # Key "token": the server's own token, which allows everything. Default: NAME-token.
  token: ""
  # Keys "tls.crt" and "tls.key". Default: NAME-tls.
  tls: ""
  # The key in that Secret with the certificates that clients should trust. Use tls.crt for a
  # self-signed certificate, and "" for a public authority.
  tlsCAKey: ca.crt
  # Optional, key "passphrase": encrypts the signing keys on the volumes.
  passphrase: ""
  # Optional, key "master-key": protects the keyrings of encrypted values.
  masterKey: ""
  # Key "recovery.pub": the public recovery key, to which the backup job, settings.archive and
  # settings.key-backup encrypt the keys. Without it, the job copies the ledger and fails.
  recoveryKey: ""

# An existing service account for all pods, such as one that may use the bucket of an archive.
serviceAccountName: ""

ports:
  api: 7410
  peer: 7412
  sql: 5432
  debug: 7411

sql:
  enabled: false # the PostgreSQL protocol
debug:
  enabled: false # metrics and profiles, on the pod's loopback address only

# The URL at which clients and the backup job reach the server. The certificate must be valid for
# it. Default: https://NAME.<namespace>.svc:<ports.api>.
url: ""

service:
  type: ClusterIP
  annotations: {}

store:
  # For a single server: a Job creates the store when the release is installed. It never runs again,
  # so a lost volume is an error instead of a new, empty ledger.
  create: true
  # The public name of the first vault's log, such as ledger.example.com/main.
  origin: ""
  # Kubernetes does not let an upgrade change these two.
  size: 20Gi
  storageClass: ""

backup:
  enabled: true
  schedule: "17 2 * * *"
  # Read the existing backup again each time, and copy again what is damaged.
  verify: false
  deadlineSeconds: 21600
  # Without existingClaim, the chart creates the claim NAME-backup and keeps it on uninstall.
  existingClaim: ""
  size: 20Gi
  storageClass: ""
  # Keys never leave through the server, so the job reads the volume of pod 0, and runs on that
  # pod's machine. With either of the next two values, it fetches the ledger from the server instead.
  # Save no keys.
  ledgerOnly: false
  # Key "token": a token with the role audit. Requires ledgerOnly or settings.key-backup.
  tokenSecret: ""
  resources: {}

# While commands is not empty, all servers are stopped, and a Job runs these graven commands in
# order on the store of one pod. The ledger's backup is at /backup/ledger.
maintenance:
  commands: []
  # - [check]
  pod: 0
  # Create that pod's claim, to restore into a release that has never run.
  createClaim: false

# Seconds for which a stopping server still accepts requests, while the Service stops sending them.
drainSeconds: 5

# Seconds for which a pod that is cut off still serves eventual reads under the grants that it has. 0 is no limit.
maxGrantAgeSeconds: 60

probes:
  # Seconds that a server may take to start listening. This includes opening the store and, at a
  # cluster's first start, waiting for all other pods.
  startupSeconds: 1800

podDisruptionBudget:
  enabled: true
  # With a single server, 0 blocks the draining of its machine until you delete the pod.
  maxUnavailable: 1

# Whether the pods of a cluster must run on different machines: required, preferred or none.
# A podAntiAffinity in affinity replaces it.
antiAffinity: required

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  # Key files may be accessible to this group, and to no other.
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

resources:
  requests:
    cpu: 250m
    memory: 512Mi

nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# Settings of the servers, as under [serve] in graven.toml. Use absolute paths.
settings: {}
#  archive: s3://records/ledger
#  key-backup: s3://keys/ledger
#  allow-origin: [https://app.example.com]

# More flags for graven serve, such as --rate=100.
extraArgs: []
# These three apply to the servers and to the maintenance Job.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# More containers for the servers' pods, such as a metrics scraper.
sidecars: []
