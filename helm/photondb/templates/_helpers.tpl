{{- /* `helm upgrade --reuse-values` also reuses the defaults of the earlier chart, so newer values can be missing. */}}

{{- define "photondb.name" -}}
{{- if contains "photondb" .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}{{ else }}{{ printf "%s-photondb" (.Release.Name | trunc 30 | trimSuffix "-") }}{{ end }}
{{- end }}

{{- define "photondb.selector" -}}
app.kubernetes.io/name: photondb
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "photondb.labels" -}}
{{ include "photondb.selector" . }}
{{ include "photondb.version" . }}
{{- end }}

{{- define "photondb.version" -}}
app.kubernetes.io/version: {{ include "photondb.labelValue" .Chart.AppVersion }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "photondb.labelValue" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end }}

{{- define "photondb.labelValue" -}}
{{ . | replace "+" "_" | trunc 63 | trimAll "-_." | quote }}
{{- end }}

{{- /* Not empty if `lookup` works. It finds nothing in `helm template` and in Argo CD, not even an empty list. */}}
{{- define "photondb.seesCluster" -}}
{{ if lookup "v1" "Service" .Release.Namespace "" }}true{{ end }}
{{- end }}

{{- /* For a secret with random values. Each rendering without `lookup` has other ones, which Kubernetes then refuses. */}}
{{- define "photondb.generatedSecret" -}}
{{- if or (not (include "photondb.seesCluster" .root)) .old.immutable -}}
# Rendered without access to the cluster, this secret differs each time. Set {{ .setting }} instead.
immutable: true
{{- end }}
{{- end }}

{{- /* Selects the pods of this release that are clients. Services select the servers only. */}}
{{- define "photondb.clientSelector" -}}
app.kubernetes.io/name: photondb-client
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "photondb.clientLabels" -}}
{{ include "photondb.clientSelector" . }}
{{ include "photondb.version" . }}
{{- end }}

{{- define "photondb.image" -}}
{{- $image := .Values.image }}
{{- if and (not $image.repository) .Release.IsInstall (include "photondb.seesCluster" .) }}
{{- fail "No image of PhotonDB is published. Build one, push it to your registry, and set image.repository." }}
{{- end }}
{{- $parts := $image.repository | default "photondb" | splitList "@" }}
{{- $name := regexReplaceAll ":[^/]*$" (first $parts) "" }}
{{- $tag := $image.tag | default (first $parts | trimPrefix $name | trimPrefix ":") }}
{{- $digest := $image.digest | default (rest $parts | join "") }}
{{- if not $digest }}{{ $tag = $tag | default (.Chart.AppVersion | replace "+" "_") }}{{ end }}
{{- if regexMatch `^v?0\.1\.[0-4]($|[-_])` $tag }}
{{- fail (printf "The image %s lacks commands that this chart runs. Upgrade to 0.1.5 with the chart of that version first." $tag) }}
{{- end }}
{{- $name }}{{ with $tag }}:{{ . }}{{ end }}{{ with $digest }}@{{ . }}{{ end }}
{{- end }}

{{- define "photondb.passwordSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-admin" (include "photondb.name" .)) }}
{{- end }}

{{- define "photondb.clusterSecret" -}}
{{ .Values.cluster.existingSecret | default (printf "%s-cluster" (include "photondb.name" .)) }}
{{- end }}

{{- /* The numbers of the optional ports that are open, by their names. */}}
{{- define "photondb.protocolPorts" -}}
{{- $ports := dict }}
{{- $taken := dict "28015" "the port for drivers" "8080" "the port for HTTP" }}
{{- range $name, $default := dict "postgres" 5432 "resp" 6379 "fluxion" 8081 "tree" 9000 }}
{{- $values := index $.Values $name | default dict }}
{{- if $values.enabled }}
{{- $port := $values.port | default $default | int | toString }}
{{- with get $taken $port }}{{ fail (printf "%s.port is %s, like %s. Choose another one." $name $port .) }}{{ end }}
{{- $_ := set $taken $port (printf "%s.port" $name) }}
{{- $_ := set $ports $name $port }}
{{- end }}
{{- end }}
{{- toJson $ports }}
{{- end }}

{{- /* Not empty if the service sends each client to one server, which long polling at the port for trees needs. */}}
{{- define "photondb.isSticky" -}}
{{- $tree := .Values.tree | default dict }}
{{- if and $tree.enabled (dig "sticky" true $tree) }}true{{ end }}
{{- end }}

{{- /* The secret with the master key for the clients of FluxionDB. Empty if their port is closed, or if `env` has the key. */}}
{{- define "photondb.fluxionSecret" -}}
{{- $fluxion := .Values.fluxion | default dict }}
{{- if and $fluxion.enabled (not (contains "PHOTONDB_FLUXION_SECRET_KEY" (toJson .Values.env))) }}
{{- $fluxion.existingSecret | default (printf "%s-fluxion" (include "photondb.name" .)) }}
{{- end }}
{{- end }}

{{- /* The secret with the certificate. Empty without TLS. */}}
{{- define "photondb.tlsSecret" -}}
{{- $tls := .Values.tls }}
{{- $chosen := list }}
{{- with $tls.existingSecret }}{{ $chosen = append $chosen "tls.existingSecret" }}{{ end }}
{{- with $tls.certManager.issuer }}{{ $chosen = append $chosen "tls.certManager.issuer" }}{{ end }}
{{- if $tls.selfSigned }}{{ $chosen = append $chosen "tls.selfSigned" }}{{ end }}
{{- if gt (len $chosen) 1 }}{{ fail (printf "Set only one of %s." (join " and " $chosen)) }}{{ end }}
{{- if $chosen }}{{ $tls.existingSecret | default (printf "%s-tls" (include "photondb.name" .)) }}{{ end }}
{{- end }}

{{- /* The host names and the IP addresses of the certificate. */}}
{{- define "photondb.hosts" -}}
{{- $name := include "photondb.name" . }}
{{- $names := list }}
{{- $addresses := list }}
{{- if dig "internalHosts" true .Values.tls }}
{{- range list $name (printf "%s-all" $name) }}
{{- $service := printf "%s.%s" . $.Release.Namespace }}
{{- $names = concat $names (list . $service (printf "%s.svc" $service) (printf "%s.svc.cluster.local" $service)) }}
{{- end }}
{{- $names = append $names "localhost" }}
{{- else if not .Values.tls.hosts }}
{{- fail "Without tls.internalHosts, the certificate needs tls.hosts." }}
{{- end }}
{{- range .Values.tls.hosts }}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $names = append $names . }}{{ end }}
{{- end }}
{{- dict "names" $names "addresses" $addresses | toJson }}
{{- end }}

{{- /* The number of bytes in a quantity such as 10Gi. */}}
{{- define "photondb.bytes" -}}
{{- $number := regexFind "^[0-9.]+" . }}
{{- $unit := trimPrefix $number . }}
{{- $bytes := ternary (divf $number 1000) (float64 $number) (eq $unit "m") }}
{{- range until (int (get (dict "k" 1 "K" 1 "M" 2 "G" 3 "T" 4 "P" 5 "E" 6) (trimSuffix "i" $unit))) }}
{{- $bytes = mulf $bytes (ternary 1024 1000 (hasSuffix "i" $unit)) }}
{{- end }}
{{- printf "%.0f" $bytes }}
{{- end }}

{{- /* Where backups are stored. */}}
{{- define "photondb.backupClaim" -}}
{{ .Values.backup.existingClaim | default (printf "%s-backups" (include "photondb.name" .)) }}
{{- end }}

{{- /* Not empty if the servers and the backups get the encryption keys. */}}
{{- define "photondb.encrypts" -}}
{{- $encryption := .Values.encryption | default dict }}
{{- if and $encryption.existingSecret (not $encryption.decrypt) }}true{{ end }}
{{- end }}

{{- /* The database, the user and the secret of the application, as JSON. Empty unless it is enabled. */}}
{{- define "photondb.application" -}}
{{- $values := .Values.application | default dict }}
{{- if $values.enabled }}
{{- $secret := $values.existingSecret | default (printf "%s-app" (include "photondb.name" .)) }}
{{- dict "database" ($values.database | default "app") "user" ($values.user | default "app") "secret" $secret | toJson }}
{{- else }}{}{{ end }}
{{- end }}

{{- /* Not empty if the release begins with backups. */}}
{{- define "photondb.restores" -}}
{{ if or .Values.restore.existingClaim .Values.restore.bucket }}true{{ end }}
{{- end }}

{{- /* Selects the pod that serves the backups for a restore. */}}
{{- define "photondb.restoreSelector" -}}
{{ include "photondb.clientSelector" . }}
app.kubernetes.io/component: restore
{{- end }}
