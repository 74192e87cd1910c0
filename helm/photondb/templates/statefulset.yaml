{{- if not (.Values.operator).enabled }}
{{- $name := include "photondb.name" . }}
{{- $pod := include "photondb.serverPod" . }}
{{- $checksum := sha256sum $pod | trunc 32 }}
{{- include "photondb.checkChange" (dict "root" . "checksum" $checksum) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
  annotations:
    photondb/replicas-value: "{{ .Values.replicas }}"
spec:
  serviceName: {{ $name }}-servers
  replicas: {{ include "photondb.replicas" . }}
  # A server only becomes ready when a majority runs, so all must start together. An update then ignores the state of
  # pods with lower numbers, so the hook `preStop` waits for them.
  podManagementPolicy: Parallel
  {{- if eq (.Values.updateStrategy | default "") "OnDelete" }}
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- else }}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  {{- end }}
  # Clients can reconnect to a replaced server before the next one stops.
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "photondb.selector" . | nindent 6 }}
  template:
    {{- $labels := "metadata:\n  labels:" }}
    {{- printf "%s\n    photondb/checksum: %q%s" $labels $checksum (trimPrefix $labels $pod) | nindent 4 }}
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
{{- end }}
