{{- /* Parts that the pods of servers and of jobs share. */}}

{{- define "photondb.podLabels" -}}
{{- with .Values.podLabels }}
{{- range $key, $_ := . }}
{{- if or (hasKey (include "photondb.labels" $ | fromYaml) $key) (hasPrefix "photondb/" $key) }}
{{- fail (printf "The chart sets the label %s itself. Remove it from podLabels." $key) }}
{{- end }}
{{- end }}
{{- toYaml . }}
{{- end }}
{{- end }}

{{- define "photondb.jobLabels" -}}
{{ include "photondb.clientLabels" . }}
{{- with include "photondb.podLabels" . }}
{{ . }}
{{- end }}
{{- end }}

{{- /* Replaces whole fields of `defaults` by those of `fields`, and leaves out those that are null. */}}
{{- define "photondb.overridden" -}}
{{- range $key, $value := .fields }}
{{- $_ := set $.defaults $key $value }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $.defaults $key }}{{ end }}
{{- end }}
{{- toYaml .defaults }}
{{- end }}

{{- define "photondb.podSecurity" -}}
{{- $defaults := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.platformAssignsUser }}
{{- $defaults = merge $defaults (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) }}
{{- end }}
{{- include "photondb.overridden" (dict "defaults" $defaults "fields" .Values.podSecurityContext) }}
{{- end }}

{{- define "photondb.containerSecurity" -}}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- include "photondb.overridden" (dict "defaults" $defaults "fields" .Values.securityContext) }}
{{- end }}

{{- /* By default, jobs name the same resources as the servers, and so all that a quota demands. They only request less. */}}
{{- define "photondb.jobResources" -}}
{{- $servers := .Values.resources | default dict }}
{{- $limits := pick ($servers.limits | default dict) "cpu" "memory" "ephemeral-storage" }}
{{- $requests := merge (dict "cpu" "50m" "memory" "128Mi") (pick ($servers.requests | default dict) "ephemeral-storage") }}
{{- .Values.jobResources | default (dict "requests" $requests "limits" $limits) | toYaml }}
{{- end }}

{{- /* Functions for scripts. The image has no programs besides bash and photondb. */}}
{{- define "photondb.shellFunctions" -}}
pause() { read -rt 2 <> <(:) || true; }
# Some networks drop the packets for a service without pods, and bash has no time limit for connecting.
accepts() (
  read -rt 5 < <(: <>"/dev/tcp/$1/$2" && echo) || { kill -KILL $!; false; }
) 2>/dev/null
{{- end }}

{{- /* Where pods may run. */}}
{{- define "photondb.placement" -}}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The image and the settings of a container that runs rclone. */}}
{{- define "photondb.rclone" -}}
{{- $s3 := .Values.s3 -}}
image: {{ $s3.image }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
env:
  # There is no configuration file.
  - {name: RCLONE_CONFIG, value: /notfound}
  - {name: RCLONE_S3_PROVIDER, value: {{ ternary "Other" "AWS" (ne $s3.endpoint "") }}}
  - {name: RCLONE_S3_ENV_AUTH, value: "true"}
  # So no right to create buckets is needed.
  - {name: RCLONE_S3_NO_CHECK_BUCKET, value: "true"}
  {{- with $s3.endpoint }}
  - {name: RCLONE_S3_ENDPOINT, value: {{ . | quote }}}
  {{- end }}
  {{- with $s3.region }}
  - {name: RCLONE_S3_REGION, value: {{ . | quote }}}
  {{- end }}
  {{- with $s3.existingSecret }}
  {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
  - {name: {{ . }}, valueFrom: {secretKeyRef: {name: {{ $s3.existingSecret }}, key: {{ . }}}}}
  {{- end }}
  {{- end }}
resources: {{- include "photondb.jobResources" . | nindent 2 }}
securityContext: {{- include "photondb.containerSecurity" . | nindent 2 }}
{{- end }}
