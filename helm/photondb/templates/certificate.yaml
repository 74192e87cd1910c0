{{- $name := include "photondb.tlsSecret" . }}
{{- $hosts := include "photondb.hosts" . | fromJson }}
{{- if .Values.tls.certManager.issuer }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}
  {{- with $hosts.names }}
  dnsNames: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $hosts.addresses }}
  ipAddresses: {{- toYaml . | nindent 4 }}
  {{- end }}
  issuerRef:
    group: cert-manager.io
    kind: {{ .Values.tls.certManager.kind }}
    name: {{ .Values.tls.certManager.issuer }}
{{- else if .Values.tls.selfSigned }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $outside := .Values.tls.hosts | default list }}
{{- if $old }}
{{- $named := dig "annotations" "photondb/hosts" "" $old.metadata | splitList "," | compact }}
{{- range $outside }}
{{- if not (has . $named) }}
{{- fail (printf "The certificate in the secret %s does not name %s. Delete that secret to get a new certificate, which clients then have to trust." $name .) }}
{{- end }}
{{- end }}
{{- $outside = $named }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    photondb/hosts: {{ join "," $outside | quote }}
{{- with include "photondb.generatedSecret" (dict "root" . "old" $old "setting" "tls.existingSecret") }}
{{ . }}
{{- end }}
type: kubernetes.io/tls
data:
  {{- if $old }}
  tls.crt: {{ index $old.data "tls.crt" }}
  tls.key: {{ index $old.data "tls.key" }}
  {{- else }}
  {{- $certificate := genSelfSignedCert (include "photondb.name" .) (append $hosts.addresses "127.0.0.1") $hosts.names 3650 }}
  tls.crt: {{ $certificate.Cert | b64enc }}
  tls.key: {{ $certificate.Key | b64enc }}
  {{- end }}
{{- end }}
