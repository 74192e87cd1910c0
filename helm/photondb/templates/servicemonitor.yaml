{{- if .Values.serviceMonitor.enabled }}
{{- $name := include "photondb.name" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "photondb.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "photondb.selector" . | nindent 6 }}
  endpoints:
    - port: http
      path: /_metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if include "photondb.tlsSecret" . }}
      scheme: https
      tlsConfig: {insecureSkipVerify: true}
      {{- end }}
      basicAuth:
        username: {name: {{ include "photondb.passwordSecret" . }}, key: username}
        password: {name: {{ include "photondb.passwordSecret" . }}, key: password}
{{- end }}
