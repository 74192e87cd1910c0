# The operator of PhotonDB, for one namespace: see docs/guide/operator.md. No image is published, so put the name of
# yours after `image:` at the end. Then:
#
#   kubectl apply -n NAMESPACE -f operator.yaml
#
# Do not delete this file's objects as a whole while a cluster runs in any namespace: all resources go with their definition.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: photondbclusters.photondb.io
spec:
  group: photondb.io
  scope: Namespaced
  names: {kind: PhotonDBCluster, plural: photondbclusters, singular: photondbcluster}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas, labelSelectorPath: .status.selector}
      additionalPrinterColumns:
        - {name: Servers, type: integer, jsonPath: .spec.replicas}
        - {name: Available, type: string, jsonPath: '.status.conditions[?(@.type=="Available")].status'}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Leader, type: string, jsonPath: .status.leader}
        - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
      schema:
        openAPIV3Schema:
          description: A cluster of PhotonDB. Deleting it stops the servers, and keeps their volumes.
          type: object
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.matches('^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$')
              message: the name begins with a letter, and has at most 40 lowercase letters, digits and hyphens
          properties:
            spec:
              type: object
              required: [image]
              x-kubernetes-validations:
                - rule: self.fromChart == oldSelf.fromChart
                  message: fromChart cannot be changed
                - rule: >-
                    !self.fromChart || (has(self.podTemplate) && !has(self.backup) && !has(self.restore) && !has(self.secrets)
                    && !self.storage.decrypt)
                  message: this resource belongs to a release of Helm, whose values set the secrets, backups and restores
                - rule: >-
                    (has(self.secrets) && has(self.secrets.encryption)) || oldSelf.storage.decrypt
                    || !(has(oldSelf.secrets) && has(oldSelf.secrets.encryption))
                  message: the volumes are encrypted; set storage.decrypt, and remove secrets.encryption when the cluster is ready
              properties:
                replicas:
                  description: The number of servers.
                  type: integer
                  enum: [1, 3, 5, 7]
                  default: 3
                image:
                  description: The image of the servers and their jobs.
                  type: string
                  pattern: '^\S+$'
                storage:
                  type: object
                  default: {}
                  x-kubernetes-validations:
                    - rule: "has(self.className) ? has(oldSelf.className) && self.className == oldSelf.className : !has(oldSelf.className)"
                      message: the storage class cannot be changed; restore a backup into a new cluster
                  properties:
                    size:
                      description: The least size of each volume. Smaller ones are enlarged, and larger ones stay.
                      type: string
                      pattern: '^[0-9]+(\.[0-9]+)?(k|Ki|[MGTPE]i?)?$'
                      default: 10Gi
                    className:
                      description: The storage class, or else the default one.
                      type: string
                      minLength: 1
                      maxLength: 253
                    decrypt:
                      description: Converts the volumes back to plain data. Afterwards, secrets.encryption can be removed.
                      type: boolean
                      default: false
                    replaceLostClaims:
                      description: Deletes a claim whose volume was on a deleted node, if the other servers have all data.
                      type: boolean
                      default: false
                secrets:
                  description: The names of Secrets in this namespace.
                  type: object
                  properties:
                    admin:
                      description: Has the password of admin in the key `password`. NAME-admin by default.
                      type: string
                      pattern: &name '^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'
                    cluster:
                      description: Has at least 32 random characters in the key `secret`. NAME-cluster by default.
                      type: string
                      pattern: *name
                    encryption:
                      description: Has a file from `photondb encryption new-key` in the key `keys`. Plain volumes are converted.
                      type: string
                      pattern: *name
                    tls:
                      description: Has the certificate for clients, and the type kubernetes.io/tls.
                      type: string
                      pattern: *name
                backup:
                  description: Regular backups.
                  type: object
                  required: [schedule, claim]
                  properties:
                    schedule:
                      description: When to take them, as in cron.
                      type: string
                      pattern: '^(@[a-z]+|\S+( +\S+){4})$'
                    claim:
                      description: An existing volume claim for them.
                      type: string
                      pattern: *name
                restore:
                  description: The backups with which a new cluster begins. A cluster that exists ignores them.
                  type: object
                  required: [claim]
                  properties:
                    claim:
                      description: Their volume claim.
                      type: string
                      pattern: *name
                    to:
                      description: The moment to restore, such as 2026-01-31T12:00:00Z. By default, the latest one.
                      type: string
                paused:
                  description: The operator changes nothing, and only reports.
                  type: boolean
                podTemplate:
                  description: Is merged into the template of the servers' pods, whose container is named `photondb`.
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                fromChart:
                  description: The chart sets this. Its podTemplate is complete, and Helm makes all objects but the StatefulSet.
                  type: boolean
                  default: false
            status:
              type: object
              # So Helm waits for the operator, instead of taking a resource without a status as ready.
              default: {observedGeneration: -1}
              properties:
                observedGeneration: {type: integer}
                clusterId: {type: string, description: No pod founds or serves another cluster.}
                leader: {type: string}
                members:
                  type: array
                  items:
                    type: object
                    required: [name, healthy]
                    properties: {name: {type: string}, healthy: {type: boolean}}
                replicas: {type: integer, minimum: 0}
                selector: {type: string}
                lastBackup: {type: string, format: date-time, description: When the last job of the CronJob has succeeded.}
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      observedGeneration: {type: integer}
                      lastTransitionTime: {type: string, format: date-time}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: photondb-operator
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: photondb-operator
rules:
  - {apiGroups: [photondb.io], resources: [photondbclusters], verbs: [get, list, watch]}
  - {apiGroups: [photondb.io], resources: [photondbclusters/status], verbs: [patch]}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch, create, patch]}
  - {apiGroups: [""], resources: [pods], verbs: [list, watch, delete]}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, patch, delete]}
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [get]}
  - {apiGroups: [batch], resources: [cronjobs], verbs: [get]}
  - {apiGroups: [batch], resources: [jobs], verbs: [get, delete]}
  # The rest is only for resources that are written without Helm.
  - {apiGroups: [""], resources: [configmaps, serviceaccounts], verbs: [get, create, patch]}
  - {apiGroups: [""], resources: [services], verbs: [get, list, create, patch, delete]}
  - {apiGroups: [batch], resources: [cronjobs, jobs], verbs: [get, list, create, patch, delete]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [get, list, create, patch, delete]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, create, patch]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings], verbs: [get, create, patch]}
  # The servers need this, and Kubernetes lets the operator grant only rights that it has.
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: photondb-operator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: photondb-operator}
subjects:
  - {kind: ServiceAccount, name: photondb-operator}
---
# Only `replaceLostClaims` needs this role, so nothing here binds it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: photondb-operator-volumes
rules:
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get]}
  - {apiGroups: [""], resources: [nodes], verbs: [list]}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: photondb-operator
  labels: {app.kubernetes.io/name: photondb-operator}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: photondb-operator}
  template:
    metadata:
      labels: {app.kubernetes.io/name: photondb-operator}
    spec:
      serviceAccountName: photondb-operator
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: operator
          image: photondb:0.2.0
          args: [operator]
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: 500m, memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
