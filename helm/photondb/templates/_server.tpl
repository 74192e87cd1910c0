{{- /* The template of the servers' pods. It does not depend on their number, so that scaling replaces none. */}}
{{- define "photondb.serverPod" -}}
{{- $name := include "photondb.name" . }}
{{- $tlsSecret := include "photondb.tlsSecret" . }}
{{- $restores := include "photondb.restores" . }}
{{- $ports := include "photondb.protocolPorts" . | fromJson }}
{{- $fluxionSecret := include "photondb.fluxionSecret" . }}
{{- $continuous := .Values.backup.continuous | default dict }}
{{- if and $continuous.bucket $continuous.existingClaim }}
{{- fail "Set only one of backup.continuous.bucket and backup.continuous.existingClaim." }}
{{- end }}
{{- if and $continuous.verifyAfterDays (not (or $continuous.bucket $continuous.existingClaim)) }}
{{- fail "backup.continuous.verifyAfterDays has no effect without backup.continuous.bucket or backup.continuous.existingClaim." }}
{{- end }}
{{- if and $continuous.verifyDirectory (not $continuous.verifyAfterDays) }}
{{- fail "backup.continuous.verifyDirectory has no effect without backup.continuous.verifyAfterDays." }}
{{- end -}}
metadata:
  labels:
    {{- include "photondb.labels" . | nindent 4 }}
    {{- with include "photondb.podLabels" . }}
    {{- . | nindent 4 }}
    {{- end }}
  {{- with .Values.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceAccountName: {{ $name }}
  # The variables of a service such as `photondb-http` would look like settings of the server.
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
  {{- with include "photondb.placement" . }}
  {{- . | nindent 2 }}
  {{- end }}
  securityContext: {{- include "photondb.podSecurity" . | nindent 4 }}
  topologySpreadConstraints:
    {{- with .Values.topologySpreadConstraints }}
    {{- $ownPods := dict "matchLabels" (include "photondb.selector" $ | fromYaml) }}
    {{- range . }}
    - {{ set (deepCopy .) "labelSelector" (.labelSelector | default $ownPods) | toJson }}
    {{- end }}
    {{- else }}
    {{- range $key := list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
    - maxSkew: 1
      topologyKey: {{ $key }}
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{- include "photondb.selector" $ | nindent 10 }}
    {{- end }}
    {{- end }}
  {{- if or $restores (.Values.encryption).existingSecret }}
  initContainers:
    {{- if $restores }}
    {{- include "photondb.restoreContainer" . | nindent 4 }}
    {{- end }}
    {{- if (.Values.encryption).existingSecret }}
    {{- include "photondb.conversionContainer" . | nindent 4 }}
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
        {{- $variables := include "photondb.serverVariables" . }}
        {{- include "photondb.withUserVariables" (dict "root" . "variables" $variables) | trim | nindent 8 }}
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
      {{- if not (.Values.operator).enabled }}
      lifecycle:
        preStop:
          exec:
            command:
              - bash
              - -c
              # The wait leaves the server 30 seconds of the grace period for its shutdown.
              - |
                photondb cluster leave --if-scaled-down {{ $name }} --yes; status=$?
                photondb cluster may-stop --if-replaced {{ $name }} --timeout {{ sub (int .Values.terminationGracePeriodSeconds) 30 }} || (($? == 2)) || status=1
                exit $status
      {{- end }}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      securityContext: {{- include "photondb.containerSecurity" . | nindent 8 }}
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
        {{- if include "photondb.encrypts" . }}
        - {name: encryption, mountPath: /secrets/encryption, readOnly: true}
        {{- end }}
        - {name: cluster, mountPath: /secrets/cluster, readOnly: true}
        {{- if $fluxionSecret }}
        - {name: fluxion, mountPath: /secrets/fluxion, readOnly: true}
        {{- end }}
        {{- if $tlsSecret }}
        - {name: tls, mountPath: /secrets/tls, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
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
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with include "photondb.affinity" . | fromJson }}
  affinity: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{- /* The value `affinity` as JSON, with the rule of `oneServerPerNode`. A spread constraint would let few nodes be shared. */}}
{{- define "photondb.affinity" -}}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- if .Values.oneServerPerNode }}
{{- $key := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $ownPods := dict "matchLabels" (include "photondb.selector" . | fromYaml) }}
{{- $rule := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $ownPods }}
{{- $rules := $affinity.podAntiAffinity | default dict }}
{{- $_ := set $affinity "podAntiAffinity" (set $rules $key (append (get $rules $key | default list) $rule)) }}
{{- end }}
{{- toJson $affinity }}
{{- end }}

{{- define "photondb.restoreContainer" -}}
{{- $name := include "photondb.name" . }}
{{- $tlsSecret := include "photondb.tlsSecret" . -}}
# Fills the empty volume of the first server, unless the cluster exists. The other servers copy its data.
- name: restore
  image: {{ include "photondb.image" . }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  command: ["bash", "-c"]
  args:
    - |
      case $POD_NAME in *-0) ;; *) exit 0;; esac
      if [[ -e /data/photondb/data || -e /data/photondb/cluster ]]; then
        echo "Nothing is restored, because this server has data."; exit 0
      fi
      trap 'exit 1' TERM
      {{- include "photondb.shellFunctions" . | nindent 6 }}
      echo "Waiting for the job that serves the backups, or for an existing cluster."
      until accepts {{ $name }} 28015; do
        if accepts {{ $name }}-restore 8080; then
          exec photondb restore http{{ if $tlsSecret }}s{{ end }}://{{ $name }}-restore:8080 --data-dir=/data/photondb ${RESTORE_TO:+"--to=$RESTORE_TO"} \
            --password-file=/secrets/admin/password {{- with .Values.restore.timeline }} --timeline={{ . }}{{ end }} {{- if $tlsSecret }} --tls-cert=/secrets/tls/tls.crt{{ end }}
        fi
        pause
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
  resources: {{- toYaml .Values.resources | nindent 4 }}
  securityContext: {{- include "photondb.containerSecurity" . | nindent 4 }}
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

{{- define "photondb.conversionContainer" -}}
# Converts the volume if its encryption differs from the settings.
- name: convert
  image: {{ include "photondb.image" . }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  command: ["bash", "-c"]
  args:
    # The next start continues an interrupted conversion, so the pod may stop at once.
    - |
      trap 'exit 1' TERM
      photondb encryption convert --if-needed {{- if .Values.encryption.decrypt }} --decrypt{{ end }} &
      wait $!
  terminationMessagePolicy: FallbackToLogsOnError
  env:
    {{- $variables := include "photondb.conversionVariables" . }}
    {{- include "photondb.withUserVariables" (dict "root" . "variables" $variables) | trim | nindent 4 }}
  resources: {{- toYaml .Values.resources | nindent 4 }}
  securityContext: {{- include "photondb.containerSecurity" . | nindent 4 }}
  volumeMounts:
    - {name: data, mountPath: /data}
    - {name: temporary, mountPath: /tmp}
    - {name: encryption, mountPath: /secrets/encryption, readOnly: true}
    {{- with .Values.extraVolumeMounts }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
