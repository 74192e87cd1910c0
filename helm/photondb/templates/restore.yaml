{{- /*
A job serves the backups to the init container of the first server, and ends when the cluster answers. So the servers mount no
volume of backups, which only one node can use, and old backups are never offered to a server that loses its volume later.
*/}}
{{- define "photondb.restorePod" -}}
{{- $name := include "photondb.name" . }}
{{- $tlsSecret := include "photondb.tlsSecret" . }}
{{- $restore := .Values.restore }}
{{- /* rclone also reads storages that answer a request for a range with the status 200. */}}
{{- $reader := $restore.reader | default (ternary "photondb" "rclone" (empty $restore.bucket)) -}}
metadata:
  labels: {{- merge (include "photondb.restoreSelector" . | fromYaml) (include "photondb.podLabels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  restartPolicy: OnFailure
  {{- if and $restore.bucket (.Values.serviceAccount).annotations }}
  serviceAccountName: {{ $name }}
  {{- end }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with include "photondb.placement" . }}
  {{- . | nindent 2 }}
  {{- end }}
  securityContext: {{- include "photondb.podSecurity" . | nindent 4 }}
  containers:
    - name: backups
      {{- if eq $reader "rclone" }}
      command: ["sh", "-c"]
      args:
        - |
          trap 'exit 1' TERM
          cluster_answers() {
            rclone copyurl --stdout --no-check-certificate --retries=1 --low-level-retries=1 --contimeout=5s --timeout=5s \
              http{{ if $tlsSecret }}s{{ end }}://{{ $name }}:8080/health/ready >/dev/null 2>&1
          }
          if cluster_answers; then exit 0; fi
          RCLONE_USER=admin RCLONE_PASS=$(head -n 1 /secrets/admin/password | tr -d '\r') \
            rclone serve http "$1" --addr=:8080 --read-only --no-modtime --buffer-size=0 --vfs-read-chunk-size=256k \
            --vfs-read-chunk-size-limit=16M {{- if $tlsSecret }} --cert=/secrets/tls/tls.crt --key=/secrets/tls/tls.key{{ end }} &
          until cluster_answers; do
            kill -0 $! || exit 1
            sleep 2
          done
          kill $!
        - sh
        - {{ ternary (printf ":s3:%s" $restore.bucket) "/backups" (not (empty $restore.bucket)) | quote }}
      {{- include "photondb.rclone" . | nindent 6 }}
      {{- else }}
      image: {{ include "photondb.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: ["bash", "-c"]
      args:
        - |
          trap 'exit 1' TERM
          {{- include "photondb.shellFunctions" . | nindent 10 }}
          if accepts {{ $name }} 28015; then exit 0; fi
          address=$POD_IP
          if [[ $address == *:* ]]; then address="[$address]"; fi
          photondb backup serve "$1" --listen="$address:8080" --password-file=/secrets/admin/password
          {{- if $tlsSecret }} --http-tls-cert=/secrets/tls/tls.crt --http-tls-key=/secrets/tls/tls.key{{ end }} &
          server=$!
          until accepts {{ $name }} 28015; do
            kill -0 $server 2>/dev/null || exit 1
            pause
          done
          kill $server
        - bash
        - {{ ternary (printf "s3://%s" $restore.bucket) "/backups" (not (empty $restore.bucket)) | quote }}
      env:
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        {{- if $restore.bucket }}
        {{- include "photondb.bucketCredentials" . | trim | nindent 8 }}
        {{- end }}
      resources: {{- include "photondb.jobResources" . | nindent 8 }}
      securityContext: {{- include "photondb.containerSecurity" . | nindent 8 }}
      {{- end }}
      ports:
        - {name: http, containerPort: 8080}
      volumeMounts:
        - {name: admin, mountPath: /secrets/admin, readOnly: true}
        {{- if $restore.existingClaim }}
        - {name: backups, mountPath: /backups, readOnly: true}
        {{- end }}
        {{- if $tlsSecret }}
        - {name: tls, mountPath: /secrets/tls, readOnly: true}
        {{- end }}
  volumes:
    - name: admin
      secret: {secretName: {{ include "photondb.passwordSecret" . }}}
    {{- with $restore.existingClaim }}
    - name: backups
      persistentVolumeClaim: {claimName: {{ . }}}
    {{- end }}
    {{- with $tlsSecret }}
    - name: tls
      secret: {secretName: {{ . }}}
    {{- end }}
{{- end }}

{{- if and .Values.restore.existingClaim .Values.restore.bucket }}
{{- fail "Set only one of restore.existingClaim and restore.bucket." }}
{{- end }}
{{- if include "photondb.restores" . }}
{{- $name := include "photondb.name" . }}
{{- $claim := printf "data-%s-0" $name }}
{{- if and .Release.IsInstall (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim) }}
{{- fail (printf "A restore needs new volumes, but the volume claim %s exists. Delete it and those of the other servers if you no longer need their data." $claim) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-restore
  labels: {{- include "photondb.labels" . | nindent 4 }}
data:
  to: {{ .Values.restore.to | quote }}
{{- /* The backups of a cluster that exists may have been deleted. */}}
{{- if not (include "photondb.hasCluster" .) }}
{{- $pod := include "photondb.restorePod" . }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # The pod of a job cannot be changed, so other settings make another job.
  name: {{ $name }}-restore-{{ sha256sum $pod | trunc 8 }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
spec:
  # The first server waits for this job, so it does not give up.
  backoffLimit: 1000000
  template: {{- $pod | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-restore
  labels: {{- include "photondb.clientLabels" . | nindent 4 }}
spec:
  selector: {{- include "photondb.restoreSelector" . | nindent 4 }}
  ports:
    - {name: backups, port: 8080, targetPort: http}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-restore
  labels: {{- include "photondb.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "photondb.restoreSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "photondb.selector" . | nindent 14 }}
{{- end }}
{{- end }}
{{- end }}
