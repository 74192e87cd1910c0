{{- /* The operator makes the StatefulSet from this resource. All other objects stay with Helm. */}}
{{- if (.Values.operator).enabled }}
{{- include "photondb.checkHandover" . }}
{{- include "photondb.checkChange" (dict "root" .) }}
apiVersion: photondb.io/v1alpha1
kind: PhotonDBCluster
metadata:
  name: {{ include "photondb.name" . }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
  annotations:
    photondb/replicas-value: "{{ .Values.replicas }}"
spec:
  fromChart: true
  replicas: {{ include "photondb.replicas" . }}
  image: {{ include "photondb.image" . }}
  {{- if .Values.operator.paused }}
  paused: true
  {{- end }}
  storage:
    size: {{ quote .Values.persistence.size }}
    {{- with .Values.persistence.storageClass }}
    className: {{ quote . }}
    {{- end }}
    {{- if .Values.operator.replaceLostClaims }}
    replaceLostClaims: true
    {{- end }}
  podTemplate: {{- include "photondb.serverPod" . | nindent 4 }}
{{- end }}
