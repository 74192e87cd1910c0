{{- $name := include "photondb.name" . }}
{{- $tlsSecret := include "photondb.tlsSecret" . }}
{{- $restores := include "photondb.restores" . }}
{{- $ports := include "photondb.protocolPorts" . | fromJson }}
{{- $fluxionSecret := include "photondb.fluxionSecret" . }}
{{- $continuous := .Values.backup.continuous | default dict }}
{{- if and $continuous.bucket $continuous.existingClaim }}
{{- fail "Set only one of backup.continuous.bucket and backup.continuous.existingClaim." }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $size := (first .spec.volumeClaimTemplates).spec.resources.requests.storage }}
{{- if ne (include "photondb.bytes" $size) (include "photondb.bytes" $.Values.persistence.size) }}
{{- fail (printf "Kubernetes cannot change persistence.size of a StatefulSet, which is %s. Enlarge each claim data-%s-N, run `kubectl delete statefulset -n %s %s --cascade=orphan`, which keeps the pods, and upgrade again. See \"Enlarging the disks\" in docs/guide/kubernetes.md." $size $name $.Release.Namespace $name) }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-servers
  replicas: {{ .Values.replicas }}
  # A server only becomes ready when a majority runs, so all must start together. Updates still replace one at a time.
  podManagementPolicy: Parallel
  # Clients can reconnect to a replaced server before the next one stops.
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "photondb.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "photondb.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      # The variables of a service such as `photondb-http` would look like settings of the server.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with include "photondb.placement" . }}
      {{- . | nindent 6 }}
      {{- end }}
      securityContext: {{- include "photondb.podSecurity" . | nindent 8 }}
      topologySpreadConstraints:
        {{- range $key := list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ $key }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "photondb.selector" $ | nindent 14 }}
        {{- end }}
      {{- if $restores }}
      initContainers:
        # Fills the empty volume of the first server, unless the cluster exists. The other servers copy its data.
        - name: restore
          image: {{ include "photondb.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: ["bash", "-c"]
          args:
            # The image has no programs besides bash and photondb.
            - |
              case $POD_NAME in *-0) ;; *) exit 0;; esac
              if [[ -e /data/photondb/data || -e /data/photondb/cluster ]]; then
                echo "Nothing is restored, because this server has data."; exit 0
              fi
              trap 'exit 1' TERM
              accepts() { (: <>"/dev/tcp/$1/$2") 2>/dev/null; }
              echo "Waiting for the job that serves the backups, or for an existing cluster."
              until accepts {{ $name }} 28015; do
                if accepts {{ $name }}-restore 8080; then
                  exec photondb restore http{{ if $tlsSecret }}s{{ end }}://{{ $name }}-restore:8080 --data-dir=/data/photondb ${RESTORE_TO:+"--to=$RESTORE_TO"} \
                    --password-file=/secrets/admin/password {{- with .Values.restore.timeline }} --timeline={{ . }}{{ end }} {{- if $tlsSecret }} --tls-cert=/secrets/tls/tls.crt{{ end }}
                fi
                read -rt 2 <> <(:)
              done
              echo "Nothing is restored, because the cluster exists. This server copies its data."
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- with (.Values.encryption).existingSecret }}
            - {name: PHOTONDB_ENCRYPTION_KEY_FILE, value: /secrets/encryption/keys}
            {{- end }}
            # Kubernetes does not update a pod that is not ready, but each attempt reads this again.
            - name: RESTORE_TO
              valueFrom: {configMapKeyRef: {name: {{ $name }}-restore, key: to}}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "photondb.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: admin, mountPath: /secrets/admin, readOnly: true}
            {{- with (.Values.encryption).existingSecret }}
            - {name: encryption, mountPath: /secrets/encryption, readOnly: true}
            {{- end }}
            {{- if $tlsSecret }}
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
            {{- end }}
      {{- end }}
      containers:
        - name: photondb
          image: {{ include "photondb.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          # Only the first server may found a cluster, and only if no other one exists.
          {{- if $restores }}
          # It never founds an empty one instead of the restored one.
          {{- end }}
          command: ["bash", "-c"]
          args:
            - case $POD_NAME in *-0) {{ if $restores }}[[ -e /data/photondb/data ]] && {{ end }}export PHOTONDB_FOUND_IF_ALONE=true;; esac; exec photondb serve
          env:
            - {name: PHOTONDB_DIRECTORY, value: /data/photondb}
            - {name: PHOTONDB_BIND, value: all}
            - {name: PHOTONDB_INITIAL_PASSWORD_FILE, value: /secrets/admin/password}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- with (.Values.encryption).existingSecret }}
            - {name: PHOTONDB_ENCRYPTION_KEY_FILE, value: /secrets/encryption/keys}
            {{- end }}
            - {name: PHOTONDB_SERVER_NAME, value: $(POD_NAME)}
            - {name: PHOTONDB_CLUSTER_PORT, value: "29015"}
            - {name: PHOTONDB_CANONICAL_ADDRESS, value: $(POD_NAME).{{ $name }}-servers.{{ .Release.Namespace }}.svc}
            - {name: PHOTONDB_JOIN, value: "kubernetes:{{ $name }}-servers"}
            {{- if not (contains "PHOTONDB_CLUSTER_SECRET" (toJson .Values.env)) }}
            - {name: PHOTONDB_CLUSTER_SECRET_FILE, value: /secrets/cluster/secret}
            {{- end }}
            - {name: PHOTONDB_AUTO_REBALANCE, value: "{{ .Values.autoRebalance }}"}
            {{- if .Values.partitionShards }}
            - {name: PHOTONDB_PARTITION_SHARDS, value: "true"}
            {{- end }}
            {{- with .Values.leaderTag }}
            - {name: PHOTONDB_LEADER_TAG, value: {{ quote . }}}
            {{- end }}
            {{- if gt (float64 .Values.clusterTimeoutFactor) 1.0 }}
            - {name: PHOTONDB_CLUSTER_TIMEOUT_FACTOR, value: {{ quote .Values.clusterTimeoutFactor }}}
            {{- end }}
            {{- if (.Values.storageRoot).existingClaim }}
            - {name: PHOTONDB_STORAGE_ROOT, value: /storage}
            {{- end }}
            {{- if or $continuous.bucket $continuous.existingClaim }}
            {{- include "photondb.continuousBackup" . | nindent 12 }}
            {{- end }}
            {{- with (.Values.alertWebhook).existingSecret }}
            - name: PHOTONDB_ALERT_WEBHOOK
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: url}}
            - {name: PHOTONDB_ALERT_FORMAT, value: {{ $.Values.alertWebhook.format | default "json" }}}
            {{- end }}
            {{- with (.Values.mail).existingSecret }}
            - name: PHOTONDB_SMTP_URL
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: url}}
            - {name: PHOTONDB_MAIL_FROM, value: {{ required "mail.existingSecret needs mail.from" $.Values.mail.from | quote }}}
            {{- end }}
            {{- with $ports.postgres }}
            - {name: PHOTONDB_POSTGRES_PORT, value: "{{ . }}"}
            {{- end }}
            {{- with $ports.resp }}
            - {name: PHOTONDB_RESP_PORT, value: "{{ . }}"}
            {{- if $.Values.resp.spread }}
            - {name: PHOTONDB_RESP_SPREAD, value: "true"}
            {{- end }}
            {{- end }}
            {{- with $ports.fluxion }}
            - {name: PHOTONDB_FLUXION_PORT, value: "{{ . }}"}
            {{- end }}
            {{- with $ports.tree }}
            - {name: PHOTONDB_TREE_PORT, value: "{{ . }}"}
            {{- end }}
            {{- if $fluxionSecret }}
            - {name: PHOTONDB_FLUXION_SECRET_KEY_FILE, value: /secrets/fluxion/key}
            {{- end }}
            {{- if $tlsSecret }}
            - {name: PHOTONDB_TLS_CERT, value: /secrets/tls/tls.crt}
            - {name: PHOTONDB_TLS_KEY, value: /secrets/tls/tls.key}
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: driver, containerPort: 28015}
            - {name: http, containerPort: 8080}
            {{- range $protocol, $port := $ports }}
            - {name: {{ $protocol }}, containerPort: {{ $port }}}
            {{- end }}
            - {name: cluster, containerPort: 29015, protocol: UDP}
          # The ports are open as soon as the server has its data. They do not depend on other servers, so
          # that a cluster without a leader is not restarted. Copying all data may take a day.
          startupProbe:
            tcpSocket: {port: driver}
            periodSeconds: 5
            failureThreshold: 17280
          # No other server is replaced until a leader has reached this one, and it has caught up.
          readinessProbe:
            exec:
              command: [photondb, cluster, ready]
            periodSeconds: 10
            timeoutSeconds: 5
          livenessProbe:
            tcpSocket: {port: driver}
            periodSeconds: 20
            failureThreshold: 6
          lifecycle:
            preStop:
              exec:
                command: [photondb, cluster, leave, --if-scaled-down, {{ $name }}, --yes]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "photondb.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- if (.Values.storageRoot).existingClaim }}
            - {name: storage, mountPath: /storage}
            {{- end }}
            {{- if $continuous.existingClaim }}
            - {name: backups, mountPath: /backups}
            {{- end }}
            # Large files that are imported over HTTP.
            - {name: temporary, mountPath: /tmp}
            - {name: admin, mountPath: /secrets/admin, readOnly: true}
            {{- with (.Values.encryption).existingSecret }}
            - {name: encryption, mountPath: /secrets/encryption, readOnly: true}
            {{- end }}
            - {name: cluster, mountPath: /secrets/cluster, readOnly: true}
            {{- if $fluxionSecret }}
            - {name: fluxion, mountPath: /secrets/fluxion, readOnly: true}
            {{- end }}
            {{- if $tlsSecret }}
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
            {{- end }}
      volumes:
        - name: temporary
          emptyDir: {}
        - name: admin
          secret: {secretName: {{ include "photondb.passwordSecret" . }}}
        {{- with (.Values.encryption).existingSecret }}
        - name: encryption
          secret: {secretName: {{ quote . }}, items: [{key: keys, path: keys}]}
        {{- end }}
        - name: cluster
          secret: {secretName: {{ include "photondb.clusterSecret" . }}}
        {{- with (.Values.storageRoot).existingClaim }}
        - name: storage
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- with $continuous.existingClaim }}
        - name: backups
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- with $fluxionSecret }}
        - name: fluxion
          secret: {secretName: {{ . }}}
        {{- end }}
        {{- with $tlsSecret }}
        - name: tls
          secret: {secretName: {{ . }}}
        {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size }}}
