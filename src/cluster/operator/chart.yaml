# `k8s/render` generates this from the chart, and `src/manifest.rs` fills it in.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: photondb-placeholder
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: photondb
      app.kubernetes.io/instance: photondb-placeholder
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: driver}
        - {port: http}
    # The servers among themselves.
    - ports:
        - {port: 29015, protocol: UDP}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: photondb
              app.kubernetes.io/instance: photondb-placeholder
        - podSelector:
            matchLabels: {app.kubernetes.io/name: photondb-operator}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: photondb-placeholder-restore
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: photondb-client
      app.kubernetes.io/instance: photondb-placeholder
      app.kubernetes.io/component: restore
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: photondb
              app.kubernetes.io/instance: photondb-placeholder
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: photondb-placeholder
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
spec:
  # More than half of the servers must stay.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: photondb
      app.kubernetes.io/instance: photondb-placeholder
---
# A new server finds the others by the endpoint slices of their service. A server that stops leaves the
# cluster if the StatefulSet was scaled down.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: photondb-placeholder
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
---
# The servers record their cluster and its members here, so that pods with new volumes do not found a second one.
apiVersion: v1
kind: ConfigMap
metadata:
  name: photondb-placeholder-cluster
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
  annotations:
    helm.sh/resource-policy: keep
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: photondb-placeholder-restore
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
data:
  to: "placeholder-moment"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: photondb-placeholder
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [photondb-placeholder]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [photondb-placeholder-cluster]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: photondb-placeholder
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: photondb-placeholder
subjects:
  - kind: ServiceAccount
    name: photondb-placeholder
    namespace: placeholder-namespace
---
apiVersion: v1
kind: Service
metadata:
  name: photondb-placeholder-restore
  labels:
    app.kubernetes.io/name: photondb-client
    app.kubernetes.io/instance: photondb-placeholder
spec:
  selector:
    app.kubernetes.io/name: photondb-client
    app.kubernetes.io/instance: photondb-placeholder
    app.kubernetes.io/component: restore
  ports:
    - {name: backups, port: 8080, targetPort: http}
---
apiVersion: v1
kind: Service
metadata:
  name: photondb-placeholder
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
  ports:
    - {name: driver, port: 28015, targetPort: driver}
    - {name: http, port: 8080, targetPort: http}
---
# Also reaches servers that are not ready: for outdated reads and the admin interface while there is no leader.
apiVersion: v1
kind: Service
metadata:
  name: photondb-placeholder-all
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
  ports:
    - {name: driver, port: 28015, targetPort: driver}
    # Monitors select the port `http`, and would scrape each pod twice.
    - {name: http-all, port: 8080, targetPort: http}
---
# The names by which the servers reach each other, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: photondb-placeholder-servers
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
  ports:
    - {name: cluster, port: 29015, protocol: UDP, targetPort: cluster}
---
apiVersion: batch/v1
kind: Job
metadata:
  # The pod of a job cannot be changed, so other settings make another job.
  name: photondb-placeholder-restore-ba437f78
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
spec:
  # The first server waits for this job, so it does not give up.
  backoffLimit: 1000000
  template:
    metadata:
      labels:
        app.kubernetes.io/component: restore
        app.kubernetes.io/instance: photondb-placeholder
        app.kubernetes.io/name: photondb-client
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: backups
          image: placeholder:image
          imagePullPolicy: IfNotPresent
          command: ["bash", "-c"]
          args:
            - |
              trap 'exit 1' TERM
              pause() { read -rt 2 <> <(:) || true; }
              # Some networks drop the packets for a service without pods, and bash has no time limit for connecting.
              accepts() (
                read -rt 5 < <(: <>"/dev/tcp/$1/$2" && echo) || { kill -KILL $!; false; }
              ) 2>/dev/null
              if accepts photondb-placeholder 28015; then exit 0; fi
              address=$POD_IP
              if [[ $address == *:* ]]; then address="[$address]"; fi
              photondb backup serve "$1" --listen="$address:8080" --password-file=/secrets/admin/password --http-tls-cert=/secrets/tls/tls.crt --http-tls-key=/secrets/tls/tls.key &
              server=$!
              until accepts photondb-placeholder 28015; do
                kill -0 $server 2>/dev/null || exit 1
                pause
              done
              kill $server
            - bash
            - "/backups"
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 50m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          ports:
            - {name: http, containerPort: 8080}
          volumeMounts:
            - {name: admin, mountPath: /secrets/admin, readOnly: true}
            - {name: backups, mountPath: /backups, readOnly: true}
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
      volumes:
        - name: admin
          secret: {secretName: placeholder-admin}
        - name: backups
          persistentVolumeClaim: {claimName: placeholder-source}
        - name: tls
          secret: {secretName: placeholder-tls}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: photondb-placeholder-backup
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
spec:
  schedule: "@placeholder"
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      # The attempts outlast the time that a changed password takes to reach the servers.
      backoffLimit: 4
      # A pod that cannot start never fails, and no further job begins while it exists.
      activeDeadlineSeconds: 21600
      template:
        metadata:
          labels:
            app.kubernetes.io/name: photondb-client
            app.kubernetes.io/instance: photondb-placeholder
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 10001
            runAsNonRoot: true
            runAsUser: 10001
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: backup
              image: placeholder:image
              imagePullPolicy: IfNotPresent
              args:
                - backup
                - --into=/backups
                - --full-after=7
                - --keep=4
                - --connect=photondb-placeholder:28015
                - --password-file=/secrets/admin/password
                - --encryption-key-file=/secrets/encryption/keys
                - --tls-cert=/secrets/tls/tls.crt
              resources:
                limits:
                  memory: 2Gi
                requests:
                  cpu: 50m
                  memory: 128Mi
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  drop:
                  - ALL
                readOnlyRootFilesystem: true
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: admin, mountPath: /secrets/admin, readOnly: true}
                - {name: encryption, mountPath: /secrets/encryption, readOnly: true}
                - {name: tls, mountPath: /secrets/tls, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: placeholder-backups}
            - name: admin
              secret: {secretName: placeholder-admin}
            - name: encryption
              secret: {secretName: "placeholder-encryption", items: [{key: keys, path: keys}]}
            - name: tls
              secret: {secretName: placeholder-tls, items: [{key: tls.crt, path: tls.crt}]}
---
apiVersion: photondb.io/v1alpha1
kind: PhotonDBCluster
metadata:
  name: photondb-placeholder
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb-placeholder
  annotations:
    photondb/replicas-value: "3"
spec:
  fromChart: true
  replicas: 3
  image: placeholder:image
  storage:
    size: "10Gi"
  podTemplate:
    metadata:
      labels:
        app.kubernetes.io/name: photondb
        app.kubernetes.io/instance: photondb-placeholder
    spec:
      serviceAccountName: photondb-placeholder
      # The variables of a service such as `photondb-http` would look like settings of the server.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 600
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: photondb
              app.kubernetes.io/instance: photondb-placeholder
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: photondb
              app.kubernetes.io/instance: photondb-placeholder
      initContainers:
        # Fills the empty volume of the first server, unless the cluster exists. The other servers copy its data.
        - name: restore
          image: placeholder:image
          imagePullPolicy: IfNotPresent
          command: ["bash", "-c"]
          args:
            - |
              case $POD_NAME in *-0) ;; *) exit 0;; esac
              if [[ -e /data/photondb/data || -e /data/photondb/cluster ]]; then
                echo "Nothing is restored, because this server has data."; exit 0
              fi
              trap 'exit 1' TERM
              pause() { read -rt 2 <> <(:) || true; }
              # Some networks drop the packets for a service without pods, and bash has no time limit for connecting.
              accepts() (
                read -rt 5 < <(: <>"/dev/tcp/$1/$2" && echo) || { kill -KILL $!; false; }
              ) 2>/dev/null
              echo "Waiting for the job that serves the backups, or for an existing cluster."
              until accepts photondb-placeholder 28015; do
                if accepts photondb-placeholder-restore 8080; then
                  exec photondb restore https://photondb-placeholder-restore:8080 --data-dir=/data/photondb ${RESTORE_TO:+"--to=$RESTORE_TO"} \
                    --password-file=/secrets/admin/password --tls-cert=/secrets/tls/tls.crt
                fi
                pause
              done
              echo "Nothing is restored, because the cluster exists. This server copies its data."
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: PHOTONDB_ENCRYPTION_KEY_FILE, value: /secrets/encryption/keys}
            # Kubernetes does not update a pod that is not ready, but each attempt reads this again.
            - name: RESTORE_TO
              valueFrom: {configMapKeyRef: {name: photondb-placeholder-restore, key: to}}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: admin, mountPath: /secrets/admin, readOnly: true}
            - {name: encryption, mountPath: /secrets/encryption, readOnly: true}
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
        # Converts the volume if its encryption differs from the settings.
        - name: convert
          image: placeholder:image
          imagePullPolicy: IfNotPresent
          command: ["bash", "-c"]
          args:
            # The next start continues an interrupted conversion, so the pod may stop at once.
            - |
              trap 'exit 1' TERM
              photondb encryption convert --if-needed &
              wait $!
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PHOTONDB_DIRECTORY, value: /data/photondb}
            - {name: PHOTONDB_ENCRYPTION_KEY_FILE, value: /secrets/encryption/keys}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: temporary, mountPath: /tmp}
            - {name: encryption, mountPath: /secrets/encryption, readOnly: true}
      containers:
        - name: photondb
          image: placeholder:image
          imagePullPolicy: IfNotPresent
          # Only the first server may found a cluster, and only if no other one exists.
          # It never founds an empty one instead of the restored one.
          command: ["bash", "-c"]
          args:
            - case $POD_NAME in *-0) [[ -e /data/photondb/data ]] && export PHOTONDB_FOUND_IF_ALONE=true;; esac; exec photondb serve
          env:
            - {name: PHOTONDB_DIRECTORY, value: /data/photondb}
            - {name: PHOTONDB_BIND, value: all}
            - {name: PHOTONDB_INITIAL_PASSWORD_FILE, value: /secrets/admin/password}
            - {name: PHOTONDB_ADMIN_PASSWORD_FILE, value: /secrets/admin/password}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_REVISION, valueFrom: {fieldRef: {fieldPath: "metadata.labels['controller-revision-hash']"}}}
            - {name: PHOTONDB_STATEFUL_SET, value: photondb-placeholder}
            - {name: PHOTONDB_ENCRYPTION_KEY_FILE, value: /secrets/encryption/keys}
            - {name: PHOTONDB_SERVER_NAME, value: $(POD_NAME)}
            - {name: PHOTONDB_CLUSTER_PORT, value: "29015"}
            - {name: PHOTONDB_CANONICAL_ADDRESS, value: $(POD_NAME).photondb-placeholder-servers.placeholder-namespace.svc}
            - {name: PHOTONDB_JOIN, value: "kubernetes:photondb-placeholder-servers"}
            - {name: PHOTONDB_CLUSTER_SECRET_FILE, value: /secrets/cluster/secret}
            - {name: PHOTONDB_TLS_CERT, value: /secrets/tls/tls.crt}
            - {name: PHOTONDB_TLS_KEY, value: /secrets/tls/tls.key}
          ports:
            - {name: driver, containerPort: 28015}
            - {name: http, containerPort: 8080}
            - {name: cluster, containerPort: 29015, protocol: UDP}
          # The ports are open as soon as the server has its data. They do not depend on other servers, so
          # that a cluster without a leader is not restarted. Copying all data may take a day.
          startupProbe:
            tcpSocket: {port: driver}
            periodSeconds: 5
            failureThreshold: 17280
          # A server that cannot serve leaves the service, and counts against the disruption budget.
          readinessProbe:
            exec:
              command: [photondb, cluster, ready]
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # Only a server that hangs is restarted.
          livenessProbe:
            exec:
              command: [photondb, cluster, alive]
            periodSeconds: 15
            timeoutSeconds: 10
            failureThreshold: 4
            # Such a server does not react to SIGTERM either.
            terminationGracePeriodSeconds: 15
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /data}
            # Large files that are imported over HTTP.
            - {name: temporary, mountPath: /tmp}
            - {name: admin, mountPath: /secrets/admin, readOnly: true}
            - {name: encryption, mountPath: /secrets/encryption, readOnly: true}
            - {name: cluster, mountPath: /secrets/cluster, readOnly: true}
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
      volumes:
        - name: temporary
          emptyDir: {}
        - name: admin
          secret: {secretName: placeholder-admin}
        - name: encryption
          secret: {secretName: "placeholder-encryption", items: [{key: keys, path: keys}]}
        - name: cluster
          secret: {secretName: placeholder-cluster}
        - name: tls
          secret: {secretName: placeholder-tls}
