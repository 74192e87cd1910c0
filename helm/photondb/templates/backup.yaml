{{- if .Values.backup.schedule }}
{{- $name := include "photondb.name" . }}
{{- $tlsSecret := include "photondb.tlsSecret" . }}
{{- if not .Values.backup.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "photondb.backupClaim" . }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.backup.size }}}
---
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "photondb.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      # The attempts outlast the time that a changed password takes to reach the servers.
      backoffLimit: 4
      # A pod that cannot start never fails, and no further job begins while it exists.
      activeDeadlineSeconds: {{ .Values.backup.timeoutSeconds | default 21600 | int }}
      template:
        metadata:
          labels: {{- include "photondb.jobLabels" . | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- if and .Values.backup.bucket (.Values.serviceAccount).annotations }}
          serviceAccountName: {{ $name }}
          {{- end }}
          automountServiceAccountToken: false
          enableServiceLinks: false
          {{- with include "photondb.placement" . }}
          {{- . | nindent 10 }}
          {{- end }}
          securityContext: {{- include "photondb.podSecurity" . | nindent 12 }}
          {{ if .Values.backup.bucket }}initContainers{{ else }}containers{{ end }}:
            - name: backup
              image: {{ include "photondb.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              args:
                - backup
                - --into=/backups
                - --full-after={{ .Values.backup.fullAfterDays }}
                - --keep={{ .Values.backup.keep }}
                - --connect={{ $name }}:28015
                - --password-file=/secrets/admin/password
                {{- if include "photondb.encrypts" . }}
                - --encryption-key-file=/secrets/encryption/keys
                {{- end }}
                {{- if $tlsSecret }}
                - --tls-cert=/secrets/tls/tls.crt
                {{- end }}
              resources: {{- include "photondb.jobResources" . | nindent 16 }}
              securityContext: {{- include "photondb.containerSecurity" . | nindent 16 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: admin, mountPath: /secrets/admin, readOnly: true}
                {{- if include "photondb.encrypts" . }}
                - {name: encryption, mountPath: /secrets/encryption, readOnly: true}
                {{- end }}
                {{- if $tlsSecret }}
                - {name: tls, mountPath: /secrets/tls, readOnly: true}
                {{- end }}
          {{- with .Values.backup.bucket }}
          containers:
            - name: copy
              args: [copy, /backups, {{ printf ":s3:%s" . | quote }}, --stats-one-line, --stats=1m, --verbose]
              {{- include "photondb.rclone" $ | nindent 14 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
          {{- end }}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ include "photondb.backupClaim" . }}}
            - name: admin
              secret: {secretName: {{ include "photondb.passwordSecret" . }}}
            {{- with (.Values.encryption).existingSecret }}
            - name: encryption
              secret: {secretName: {{ quote . }}, items: [{key: keys, path: keys}]}
            {{- end }}
            {{- with $tlsSecret }}
            - name: tls
              secret: {secretName: {{ . }}, items: [{key: tls.crt, path: tls.crt}]}
            {{- end }}
{{- end }}
