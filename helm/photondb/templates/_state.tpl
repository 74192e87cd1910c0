{{- /* What `lookup` finds of the running release. It reads only objects of the release's namespace. */}}

{{- /* What the servers have recorded about their cluster, as JSON. */}}
{{- define "photondb.record" -}}
{{- $name := printf "%s-cluster" (include "photondb.name" .) }}
{{- (lookup "v1" "ConfigMap" .Release.Namespace $name).data | default dict | toJson }}
{{- end }}

{{- /*
The number of pods. Helm 4 applies on the server, where it cannot overwrite a number that `kubectl scale` has set.
That number therefore stays until the value `replicas` changes.
*/}}
{{- define "photondb.replicas" -}}
{{- $replicas := .Values.replicas }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "photondb.name" .) }}
{{- if and (.Values.operator).enabled (.Capabilities.APIVersions.Has "photondb.io/v1alpha1") }}
{{- $set = lookup "photondb.io/v1alpha1" "PhotonDBCluster" .Release.Namespace (include "photondb.name" .) | default $set }}
{{- end }}
{{- if eq (dig "metadata" "annotations" "photondb/replicas-value" "" $set) (toString $replicas) }}
{{- range $set.metadata.managedFields }}
{{- if and (eq .manager "helm") (eq .operation "Apply") }}{{ $replicas = $set.spec.replicas }}{{ end }}
{{- end }}
{{- end }}
{{- $replicas }}
{{- end }}

{{- /* A JSON array with an entry for each ordinal, up to the highest that is wanted, present, or recorded as a member. */}}
{{- define "photondb.servers" -}}
{{- $name := include "photondb.name" . }}
{{- $members := get (include "photondb.record" . | fromJson) "members" | splitList " " }}
{{- $count := max (include "photondb.replicas" . | int) (dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name)) }}
{{- range $members }}
{{- if regexMatch (printf "^%s-[0-9]{1,2}$" $name) . }}{{ $count = max $count (splitList "-" . | last | atoi | add1) }}{{ end }}
{{- end }}

{{- $servers := list }}
{{- range until (int $count) }}
{{- $podName := printf "%s-%d" $name . }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $isReady = true }}{{ end }}
{{- end }}
{{- $hasKeys := contains "/secrets/encryption/keys" (dig "spec" "containers" list $pod | toJson) }}
{{- $decrypts := contains "--decrypt" (dig "spec" "initContainers" list $pod | toJson) }}
{{- $servers = append $servers (dict
  "name" $podName
  "isMember" (has $podName $members)
  "isReady" $isReady
  "mayBeEncrypted" (or $hasKeys (and $decrypts (not $isReady)))
  "node" (dig "spec" "nodeName" "" $pod)
  "checksum" (dig "metadata" "labels" "photondb/checksum" "" $pod)
  "revision" (dig "metadata" "labels" "controller-revision-hash" "" $pod)) }}
{{- end }}
{{- toJson $servers }}
{{- end }}

{{- /* Not empty if the present StatefulSet has a cluster, even one that is down. */}}
{{- define "photondb.hasCluster" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "photondb.name" .) }}
{{- $record := include "photondb.record" $ | fromJson }}
{{- if or .status.readyReplicas (and $record.id (eq (get $record "statefulSet") .metadata.uid)) }}true{{ end }}
{{- end }}
{{- end }}
