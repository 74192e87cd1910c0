{{- /* A job creates the application's database and user. Each step can be repeated. */}}
{{- define "photondb.applicationPod" -}}
{{- $name := include "photondb.name" . }}
{{- $tlsSecret := include "photondb.tlsSecret" . }}
{{- $application := include "photondb.application" . | fromJson -}}
metadata:
  labels: {{- include "photondb.jobLabels" . | nindent 4 }}
spec:
  restartPolicy: OnFailure
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with include "photondb.placement" . }}
  {{- . | nindent 2 }}
  {{- end }}
  securityContext: {{- include "photondb.podSecurity" . | nindent 4 }}
  containers:
    - name: create
      image: {{ include "photondb.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: ["bash", "-c"]
      args:
        - |
          trap 'exit 1' TERM
          {{- include "photondb.shellFunctions" . | nindent 10 }}
          echo "Waiting for the cluster."
          until accepts {{ $name }} 28015; do pause; done

          set -e
          database=$1 user=$2 password=/secrets/app/password
          as_user() { photondb query --user="$user" --password-file=$password --database="$database" "$1" >/dev/null; }
          photondb query --database="$database" 'r.tableList()' &>/dev/null || photondb db create "$database"
          if ! as_user 'r.expr(1)' 2>/dev/null; then
            photondb user create "$user" --new-password-file=$password || photondb user passwd "$user" --new-password-file=$password
          fi
          photondb user grant "$user" read,write,config --on="$database"
          as_user 'r.tableList()'
        - bash
        - {{ quote $application.database }}
        - {{ quote $application.user }}
      env:
        - {name: PHOTONDB_CONNECT, value: "{{ $name }}:28015"}
        - {name: PHOTONDB_PASSWORD_FILE, value: /secrets/admin/password}
        {{- if $tlsSecret }}
        - {name: PHOTONDB_TRUSTED_CERT, value: /secrets/tls/tls.crt}
        {{- end }}
      resources: {{- include "photondb.jobResources" . | nindent 8 }}
      securityContext: {{- include "photondb.containerSecurity" . | nindent 8 }}
      volumeMounts:
        - {name: admin, mountPath: /secrets/admin, readOnly: true}
        - {name: app, mountPath: /secrets/app, readOnly: true}
        {{- if $tlsSecret }}
        - {name: tls, mountPath: /secrets/tls, readOnly: true}
        {{- end }}
  volumes:
    - name: admin
      secret: {secretName: {{ include "photondb.passwordSecret" . }}}
    - name: app
      secret: {secretName: {{ quote $application.secret }}, items: [{key: password, path: password}]}
    {{- with $tlsSecret }}
    - name: tls
      secret: {secretName: {{ . }}, items: [{key: tls.crt, path: tls.crt}]}
    {{- end }}
{{- end }}

{{- $application := include "photondb.application" . | fromJson }}
{{- if $application }}
{{- $name := include "photondb.name" . }}
{{- if eq $application.user "admin" }}
{{- fail "application.user cannot be admin, who has all rights. Choose another name." }}
{{- end }}
{{- if regexMatch "^(rethinkdb$|photondb_)" $application.database }}
{{- fail (printf "application.database cannot be %s, which is reserved for the servers. Choose another name." $application.database) }}
{{- end }}
{{- if not .Values.application.existingSecret }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $application.secret }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $application.secret }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
{{- with include "photondb.generatedSecret" (dict "root" . "old" $old "setting" "application.existingSecret") }}
{{ . }}
{{- end }}
data:
  host: {{ printf "%s.%s.svc" $name .Release.Namespace | b64enc }}
  port: {{ b64enc "28015" }}
  database: {{ b64enc $application.database | quote }}
  username: {{ b64enc $application.user | quote }}
  password: {{ if $old }}{{ index $old.data "password" | quote }}{{ else }}{{ randAlphaNum 24 | b64enc }}{{ end }}
---
{{- end }}
{{- $pod := include "photondb.applicationPod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  # Each upgrade makes another job, which applies a changed password.
  name: {{ $name }}-app-{{ print .Release.Revision $pod | sha256sum | trunc 8 }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
spec:
  backoffLimit: 20
  template: {{- $pod | nindent 4 }}
{{- end }}
