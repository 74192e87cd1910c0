# Number of servers: 1, 3, 5 or 7.
replicas: 3
# Whether a new cluster heals, balances and splits its partitions by itself. The operator implies it.
# An existing cluster has this setting in the table `rethinkdb.cluster_config`.
automaticSharding: true
# Servers with this tag are preferred as the leader. Tag them in the table `rethinkdb.server_config`.
leaderTag: ""
# Servers wait this many times as long before they elect another leader, from 1 to 10.
clusterTimeoutFactor: 1
# How long a server may take to stop. After scaling down, that includes moving its replicas to the others.
# In an upgrade, it includes waiting until the others can do without it.
terminationGracePeriodSeconds: 600
# With OnDelete, only the pods that you delete get new settings. That lets you mend a broken server before others stop.
updateStrategy: RollingUpdate
# The chart refuses changes that endanger a running cluster, except in this revision of the release. Its refusal names the number.
skipChecksInRevision: 0

# Lets the operator of this namespace replace, scale and enlarge the servers: see docs/guide/operator.md.
operator:
  enabled: false
  # It changes nothing, and only reports.
  paused: false
  # It deletes a claim whose volume was on a deleted node, if the other servers have all data.
  replaceLostClaims: false

image:
  # Where you have pushed the image, such as registry.example/photondb. No image is published, so an installation needs this.
  # It may end with a tag or a digest.
  repository: ""
  # The version of the chart by default.
  tag: ""
  # Pins the image, such as sha256:0123…
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

auth:
  # A secret with the password of the user `admin` in the key `password`. `serviceMonitor` also needs the
  # name `admin` in the key `username`. By default, the chart creates a secret with a random password.
  # The servers follow changes of the secret.
  existingSecret: ""

# A database, and a user who may read, write and configure only its tables.
application:
  enabled: false
  database: app
  user: app
  # A secret with the user's password in the key `password`. By default, the chart creates one that also has the keys
  # `host`, `port`, `database` and `username`.
  existingSecret: ""

cluster:
  # A secret with a text of at least 32 characters in the key `secret`, with which the servers recognise
  # each other. By default, the chart creates one. The servers follow changes of the secret.
  existingSecret: ""

# The port for SQL and the clients of PostgreSQL. They log in as `admin`, as another user, or with an API key.
postgres:
  enabled: false
  port: 5432

# The port for the clients of Redis. They log in with the password of `admin`, as another user, or with an API key.
resp:
  enabled: false
  port: 6379
  # Members above which a collection has a row for each, and no `value` in ReQL.
  spread: 128

# The port for the clients of FluxionDB.
fluxion:
  enabled: false
  port: 8081
  # A secret with the master key in the key `key`. By default, the chart creates a secret with a random one.
  # The servers read it when they start.
  existingSecret: ""

# The port for the clients of Firebase's Realtime Database.
tree:
  enabled: false
  port: 9000
  # Whether the service sends all connections of one address to the same server, at all its ports. Browsers that fall
  # back to long polling need this. An ingress bypasses the service, and needs a setting of its own.
  sticky: true

encryption:
  # A secret whose key `keys` is a file from `photondb encryption new-key`. It encrypts the volumes and all backups, and
  # opens those that are restored. A volume with plain data is converted, which needs room for a second copy.
  existingSecret: ""
  # Converts the volumes back to plain data. Afterwards, `existingSecret` can be removed.
  decrypt: false

# The certificate for the connections of clients. Without one, they are not encrypted. Choose one of the three.
tls:
  # A secret of the type kubernetes.io/tls.
  existingSecret: ""
  certManager:
    # The issuer with which cert-manager creates and renews the certificate.
    issuer: ""
    # Issuer or ClusterIssuer.
    kind: Issuer
  # The chart creates a certificate that is valid for ten years. Clients have to trust it explicitly.
  selfSigned: false
  # Further host names and IP addresses for the certificate of cert-manager or of the chart, such as that of a load balancer.
  hosts: []
  # Whether the certificate also names the service and localhost. Public issuers refuse such names.
  internalHosts: true

persistence:
  # Without the operator, changing it later takes several steps: see "Enlarging the disks" in docs/guide/kubernetes.md.
  size: 10Gi
  # If empty, the default storage class of Kubernetes.
  storageClass: ""

storageRoot:
  # A claim with the access mode ReadWriteMany, which all servers mount for cold files in directories and for exports.
  # Storages in S3, Azure or Google Cloud need none.
  existingClaim: ""

backup:
  # When to take backups, as in cron, such as "*/15 * * * *". There are none if it is empty.
  schedule: ""
  # A full backup follows after so many days. The others contain only what was written in between.
  fullAfterDays: 7
  # Number of full backups that are kept, with those that follow them.
  keep: 4
  # A backup fails after this time, so that one that is stuck does not keep the later ones from starting.
  timeoutSeconds: 21600
  # The volume claim for the backups. By default, the chart creates one, which `helm uninstall` keeps.
  existingClaim: ""
  size: 20Gi
  storageClass: ""
  # A bucket, or BUCKET/FOLDER, to which each backup is copied. See `s3`.
  bucket: ""
  # The leader sends all writes every second to one of these two. That does not depend on the settings above.
  continuous:
    # A bucket, or BUCKET/FOLDER. See `s3`.
    bucket: ""
    # A volume claim that all servers can mount (ReadWriteMany).
    existingClaim: ""
    # A full backup follows after so many days.
    fullAfterDays: 1
    # Every moment of so many days can be restored. Older files are removed.
    retentionDays: 7
    # Timelines that have ended, as with a recovery, are removed after so many days. 0 keeps them.
    endedRetentionDays: 0
    # The time between two uploads, up to 240.
    intervalSeconds: 1
    # The leader restores and checks the backup after so many days; 1 is recommended, and 0 means never.
    verifyAfterDays: 0
    # The folder with room for that copy of the data. By default it is on the server's volume; /tmp is on its node.
    verifyDirectory: ""

restore:
  # A new release begins with the backups in this volume claim, or in this bucket (or BUCKET/FOLDER).
  # A cluster that already exists ignores them.
  existingClaim: ""
  bucket: ""
  # The moment to restore, such as 2026-01-31T12:00:00Z. By default, the latest one.
  to: ""
  # The timeline of a continuous backup, if several clusters have written to it at the same time.
  timeline: ""
  # The program that reads the backups: photondb, or rclone from `s3.image`. By default, rclone only reads buckets.
  reader: ""

# Storage for copies of backups: that of AWS, or another one with the same interface.
s3:
  # Such as https://minio.example:9000. Empty for AWS.
  endpoint: ""
  # The region of the bucket; us-east-1 by default.
  region: ""
  # A secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without it, the rights of `serviceAccount` or of the node apply.
  existingSecret: ""
  # Copies backups to `backup.bucket`, and reads them for `restore.reader`. It needs rclone and sh.
  image: docker.io/rclone/rclone:1.73

service:
  type: ClusterIP
  annotations: {}

serviceAccount:
  # Such as those for a cloud identity. With annotations, the jobs that reach a bucket use the servers' account, too.
  annotations: {}

# For each server and its init containers.
resources:
  requests:
    cpu: 250m
    memory: 1Gi
  limits:
    memory: 2Gi
# For the containers of jobs and of `helm test`. By default, they request 50m and 128Mi, and have the limits of a server.
jobResources: {}

# Further environment variables of the server: `photondb serve --help` lists them. They replace those of the chart.
env: []
# Further volumes of the servers' pods, and where the servers mount them.
extraVolumes: []
extraVolumeMounts: []

# Leaves out the user and group 10001, for platforms that assign their own, such as OpenShift.
platformAssignsUser: false
# Fields that replace those of the chart in all pods, and in all containers. The defaults meet the level `restricted`.
podSecurityContext: {}
securityContext: {}

networkPolicy:
  # Allows connections between the servers, and of clients to the ports for drivers, HTTP, SQL, Redis, FluxionDB and trees.
  enabled: true
  # Only pods with these labels may connect as clients. All may if this and `from` are empty.
  clientLabels: {}
  # Further clients in the form that a NetworkPolicy has, such as Prometheus in another namespace.
  from: []

podDisruptionBudget:
  enabled: true
  # By default, a server that is not ready can be evicted only while all others are ready. AlwaysAllow never blocks a drain
  # for it, but no server is ready without a leader, so all could then be evicted together.
  unhealthyPodEvictionPolicy: ""

serviceMonitor:
  # Needs the Prometheus operator.
  enabled: false
  interval: 30s
  # Labels by which Prometheus selects its monitors.
  labels: {}

prometheusRule:
  # The alerts of monitoring/alerts.yaml, for this release. Needs `serviceMonitor`.
  enabled: false
  # Labels by which Prometheus selects its rules.
  labels: {}
  # Names of alerts to leave out.
  disabled: []
  # Where you publish docs/guide/runbook.md. By default, alerts link to the copy in the packages.
  runbookUrl: ""

grafanaDashboards:
  # A ConfigMap with the dashboards, for Grafana's sidecar.
  enabled: false
  # Labels by which the sidecar selects it. By default, `grafana_dashboard: "1"`.
  labels: {}

alertWebhook:
  # A secret with a URL in the key `url`, to which the servers post their issues.
  existingSecret: ""
  # json, discord, pagerduty or alertmanager.
  format: json

mail:
  # A secret with the URL of a mail server in the key `url`, for the mails of accounts.
  existingSecret: ""
  # Their sender, such as "Shop <no-reply@example.com>".
  from: ""

podAnnotations: {}
# For all pods, including those of jobs.
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
# Whether a server stays pending rather than share a node with another one.
oneServerPerNode: false
# They replace the preference for different zones and nodes. One without a `labelSelector` counts the servers of this release.
topologySpreadConstraints: []
