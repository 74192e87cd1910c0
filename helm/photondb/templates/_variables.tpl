{{- /* The chart's `variables`, one in each line, and then those of `env`, which replace them: Helm 4 refuses duplicates. */}}
{{- define "photondb.withUserVariables" -}}
{{- $replaced := list }}
{{- $added := list }}
{{- range .root.Values.env }}
{{- /* Other variables refer to this one, so it must stay before them. */}}
{{- if ne .name "POD_NAME" }}
{{- $replaced = append $replaced (printf "- {name: %s," .name) }}
{{- $added = append $added . }}
{{- end }}
{{- end }}
{{- range splitList "\n" .variables | compact }}
{{- if not (has (regexFind "^[^,]*," .) $replaced) }}
{{ . }}
{{- end }}
{{- end }}
{{- with $added }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "photondb.serverVariables" -}}
{{- $name := include "photondb.name" . }}
{{- $tlsSecret := include "photondb.tlsSecret" . }}
{{- $ports := include "photondb.protocolPorts" . | fromJson }}
{{- $fluxionSecret := include "photondb.fluxionSecret" . }}
{{- $continuous := .Values.backup.continuous | default dict }}
- {name: PHOTONDB_DIRECTORY, value: /data/photondb}
- {name: PHOTONDB_BIND, value: all}
- {name: PHOTONDB_INITIAL_PASSWORD_FILE, value: /secrets/admin/password}
{{- if not (contains "PHOTONDB_INITIAL_PASSWORD" (toJson .Values.env)) }}
- {name: PHOTONDB_ADMIN_PASSWORD_FILE, value: /secrets/admin/password}
{{- end }}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: POD_REVISION, valueFrom: {fieldRef: {fieldPath: "metadata.labels['controller-revision-hash']"}}}
- {name: PHOTONDB_STATEFUL_SET, value: {{ $name }}}
{{- if include "photondb.encrypts" . }}
- {name: PHOTONDB_ENCRYPTION_KEY_FILE, value: /secrets/encryption/keys}
{{- end }}
- {name: PHOTONDB_SERVER_NAME, value: $(POD_NAME)}
- {name: PHOTONDB_CLUSTER_PORT, value: "29015"}
- {name: PHOTONDB_CANONICAL_ADDRESS, value: $(POD_NAME).{{ $name }}-servers.{{ .Release.Namespace }}.svc}
- {name: PHOTONDB_JOIN, value: "kubernetes:{{ $name }}-servers"}
{{- if not (contains "PHOTONDB_CLUSTER_SECRET" (toJson .Values.env)) }}
- {name: PHOTONDB_CLUSTER_SECRET_FILE, value: /secrets/cluster/secret}
{{- end }}
{{- if not (or .Values.automaticSharding (.Values.operator).enabled) }}
- {name: PHOTONDB_AUTOMATIC_SHARDING, value: "false"}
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
{{- include "photondb.continuousBackup" . | nindent 0 }}
{{- end }}
{{- with (.Values.alertWebhook).existingSecret }}
- {name: PHOTONDB_ALERT_WEBHOOK, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: url}}}
- {name: PHOTONDB_ALERT_FORMAT, value: {{ $.Values.alertWebhook.format | default "json" }}}
{{- end }}
{{- with (.Values.mail).existingSecret }}
- {name: PHOTONDB_SMTP_URL, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: url}}}
- {name: PHOTONDB_MAIL_FROM, value: {{ required "mail.existingSecret needs mail.from" $.Values.mail.from | quote }}}
{{- end }}
{{- with $ports.postgres }}
- {name: PHOTONDB_POSTGRES_PORT, value: "{{ . }}"}
{{- end }}
{{- with $ports.resp }}
- {name: PHOTONDB_RESP_PORT, value: "{{ . }}"}
- {name: PHOTONDB_RESP_SPREAD, value: "{{ $.Values.resp.spread }}"}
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
{{- end }}

{{- define "photondb.conversionVariables" -}}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: PHOTONDB_DIRECTORY, value: /data/photondb}
- {name: PHOTONDB_ENCRYPTION_KEY_FILE, value: /secrets/encryption/keys}
{{- end }}

{{/* The variables of a server for its continuous backup. */}}
{{- define "photondb.continuousBackup" -}}
{{- $backup := .Values.backup.continuous -}}
- {name: PHOTONDB_BACKUP_FULL_AFTER, value: "{{ $backup.fullAfterDays | default 1 }}"}
- {name: PHOTONDB_BACKUP_RETENTION, value: "{{ $backup.retentionDays | default 7 }}"}
{{- with $backup.endedRetentionDays }}
- {name: PHOTONDB_BACKUP_ENDED_RETENTION, value: {{ quote . }}}
{{- end }}
{{- with $backup.intervalSeconds }}
- {name: PHOTONDB_BACKUP_INTERVAL, value: {{ quote . }}}
{{- end }}
{{- with $backup.verifyAfterDays }}
- {name: PHOTONDB_BACKUP_VERIFY_AFTER, value: {{ quote . }}}
{{- end }}
{{- with $backup.verifyDirectory }}
- {name: PHOTONDB_BACKUP_VERIFY_DIR, value: {{ quote . }}}
{{- end }}
{{- if $backup.existingClaim }}
- {name: PHOTONDB_BACKUP_TO, value: /backups}
{{- else }}
- {name: PHOTONDB_BACKUP_TO, value: {{ printf "s3://%s" $backup.bucket | quote }}}
{{- include "photondb.bucketCredentials" . }}
{{- end }}
{{- end }}

{{- /* The variables with which photondb reaches the storage of `s3`. */}}
{{- define "photondb.bucketCredentials" -}}
{{- $s3 := .Values.s3 }}
{{- $credentials := dict "instance" true }}
{{- with $s3.existingSecret }}
# Under the usual names, storages of the cold tier could use these keys, too.
- {name: BACKUP_KEY_ID, valueFrom: {secretKeyRef: {name: {{ . }}, key: AWS_ACCESS_KEY_ID}}}
- {name: BACKUP_KEY, valueFrom: {secretKeyRef: {name: {{ . }}, key: AWS_SECRET_ACCESS_KEY}}}
{{- $credentials = dict "access_key_id" "$(BACKUP_KEY_ID)" "secret_access_key" "$(BACKUP_KEY)" }}
{{- end }}
{{- range $key := list "endpoint" "region" }}
{{- with get $s3 $key }}
{{- $credentials = set $credentials $key . }}
{{- end }}
{{- end }}
- {name: PHOTONDB_BACKUP_CREDENTIALS, value: {{ toJson $credentials | squote }}}
{{- end }}
