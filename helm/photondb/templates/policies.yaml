{{- $name := include "photondb.name" . }}
{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
spec:
  # More than half of the servers must stay.
  maxUnavailable: 1
  {{- with .Values.podDisruptionBudget.unhealthyPodEvictionPolicy }}
  unhealthyPodEvictionPolicy: {{ . }}
  {{- end }}
  selector:
    matchLabels: {{- include "photondb.selector" . | nindent 6 }}
---
{{- end }}
{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "photondb.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: driver}
        - {port: http}
        {{- range $protocol, $_ := include "photondb.protocolPorts" . | fromJson }}
        - {port: {{ $protocol }}}
        {{- end }}
      {{- if or .Values.networkPolicy.clientLabels .Values.networkPolicy.from }}
      from:
        # The chart's jobs and its test.
        - podSelector:
            matchLabels: {{- include "photondb.clientSelector" . | nindent 14 }}
        {{- if include "photondb.restores" . }}
        # The first server checks whether the cluster exists before it restores anything.
        - podSelector:
            matchLabels: {{- include "photondb.selector" . | nindent 14 }}
        {{- end }}
        {{- with .Values.networkPolicy.clientLabels }}
        - podSelector:
            matchLabels: {{- toYaml . | nindent 14 }}
        {{- end }}
        {{- with .Values.networkPolicy.from }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
    # The servers among themselves.
    - ports:
        - {port: 29015, protocol: UDP}
      from:
        - podSelector:
            matchLabels: {{- include "photondb.selector" . | nindent 14 }}
        {{- if (.Values.operator).enabled }}
        - podSelector:
            matchLabels: {app.kubernetes.io/name: photondb-operator}
        {{- end }}
{{- end }}
