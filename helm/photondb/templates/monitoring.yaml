{{- $name := include "photondb.name" . }}
{{- if (.Values.prometheusRule).enabled }}
{{- $values := .Values.prometheusRule }}
{{- if not .Values.serviceMonitor.enabled }}
{{- fail "prometheusRule.enabled needs serviceMonitor.enabled, whose metrics the rules select" }}
{{- end }}
{{- $text := .Files.Get "monitoring/alerts.yaml" | replace `job!=""` (printf "namespace=%q, job=%q" .Release.Namespace $name) }}
{{- $group := first (fromYaml $text).groups }}
{{- $rules := list }}
{{- $unknown := $values.disabled | default list }}
{{- range $rule := $group.rules }}
{{- with $values.runbookUrl }}
{{- $_ := set $rule.annotations "runbook_url" (printf "%s#%s" . (splitList "#" $rule.annotations.runbook_url | last)) }}
{{- end }}
{{- if has $rule.alert $unknown }}
{{- $unknown = without $unknown $rule.alert }}
{{- else }}
{{- $rules = append $rules $rule }}
{{- end }}
{{- end }}
{{- with $unknown }}
{{- fail (printf "prometheusRule.disabled: there is no alert %s" (first .)) }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels:
    {{- include "photondb.labels" . | nindent 4 }}
    {{- with $values.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    - name: {{ $group.name }}
      rules: {{- toYaml $rules | nindent 8 }}
{{- end }}
{{- if (.Values.grafanaDashboards).enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboards
  labels:
    {{- include "photondb.labels" . | nindent 4 }}
    {{- toYaml (.Values.grafanaDashboards.labels | default (dict "grafana_dashboard" "1")) | nindent 4 }}
data:
  {{- range $path, $_ := .Files.Glob "monitoring/*.json" }}
  photondb-{{ base $path }}: {{ $.Files.Get $path | fromJson | toJson | quote }}
  {{- end }}
{{- end }}
