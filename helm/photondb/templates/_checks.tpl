{{- /* Refuses changes that would harm the running release. Without `lookup`, nothing is found, and so nothing is refused. */}}
{{- define "photondb.checkChange" -}}
{{- $root := .root }}
{{- $name := include "photondb.name" $root }}
{{- $set := lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name }}
{{- $checks := list "photondb.encryptionObstacle" }}

{{- /* The operator enlarges, shrinks and replaces when that is safe. */}}
{{- if not ($root.Values.operator).enabled }}
{{- $checks = concat $checks (list "photondb.countObstacle" "photondb.rolloutObstacle") }}
{{- with $set }}
{{- if dig "metadata" "annotations" "photondb.io/template" "" . }}
{{- fail (printf "The operator runs this release, and its servers would stop with its resource. Keep operator.enabled, or first run `kubectl delete -n %s --cascade=orphan photondbcluster/%s`, and then the same for statefulset/%s, which keeps the pods." $root.Release.Namespace $name $name) }}
{{- end }}
{{- $size := (first .spec.volumeClaimTemplates).spec.resources.requests.storage }}
{{- if ne (include "photondb.bytes" $size) (include "photondb.bytes" $root.Values.persistence.size) }}
{{- fail (printf "Kubernetes cannot change persistence.size of a StatefulSet, which is %s. Enlarge each claim data-%s-N, run `kubectl delete statefulset -n %s %s --cascade=orphan`, which keeps the pods, and upgrade again. See \"Enlarging the disks\" in docs/guide/kubernetes.md." $size $name $root.Release.Namespace $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- if ne (int $root.Values.skipChecksInRevision) $root.Release.Revision }}
{{- $state := dict "root" $root "name" $name "set" $set "checksum" .checksum }}
{{- $_ := set $state "replicas" (include "photondb.replicas" $root | int) }}
{{- $_ := set $state "servers" (include "photondb.servers" $root | fromJsonArray) }}
{{- range $checks }}
{{- with include . $state | trim | replace "\n" " " }}
{{- fail (printf "%s To go on regardless, add `--set skipChecksInRevision=%d`." . $root.Release.Revision) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Refuses to give a release to an operator that is missing, or that could not run it. */}}
{{- define "photondb.checkHandover" -}}
{{- $name := include "photondb.name" . }}
{{- if regexMatch "PHOTONDB_CLUSTER_(SECRET|TLS|PORT)" (toJson .Values.env) }}
{{- fail "The operator reaches the servers at port 29015 with the secret of cluster.existingSecret, so env cannot replace these." }}
{{- end }}
{{- if eq (.Values.updateStrategy | default "") "OnDelete" }}
{{- fail "The operator replaces pods regardless of updateStrategy. Set that to RollingUpdate; operator.paused holds changes back." }}
{{- end }}

{{- if include "photondb.seesCluster" . }}
{{- $hasOperator := false }}
{{- range (lookup "apps/v1" "Deployment" .Release.Namespace "").items }}
{{- if eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) "photondb-operator" }}{{ $hasOperator = true }}{{ end }}
{{- end }}
{{- if not $hasOperator }}
{{- fail (printf "No operator runs in this namespace. Put your image into k8s/operator.yaml, and run `kubectl apply -n %s -f k8s/operator.yaml`." .Release.Namespace) }}
{{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $annotations := .metadata.annotations | default dict }}
{{- if and (hasKey $annotations "meta.helm.sh/release-name") (ne (get $annotations "helm.sh/resource-policy") "keep") }}
{{- fail (printf "Helm would delete the StatefulSet before the operator adopts it. First run `kubectl annotate -n %s statefulset/%s helm.sh/resource-policy=keep`." $.Release.Namespace $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Why the servers could not open their volumes any more. */}}
{{- define "photondb.encryptionObstacle" -}}
{{- $values := .root.Values }}
{{- if not (or ($values.encryption).existingSecret (contains "PHOTONDB_ENCRYPTION_KEY_FILE" (toJson $values.env))) }}
{{- $isEncrypted := contains "/secrets/encryption/keys" (dig "spec" "template" "spec" "containers" list .set | toJson) }}
{{- range .servers }}
{{- $isEncrypted = or $isEncrypted .mayBeEncrypted }}
{{- end }}
{{- if $isEncrypted }}
Without encryption.existingSecret, the servers cannot open their encrypted volumes. Keep it, upgrade with
`--set encryption.decrypt=true`, and remove both settings when all pods have been replaced and are ready.
{{- end }}
{{- end }}
{{- end }}

{{- /* Why the members that get no pod could not hand over their data and their votes. */}}
{{- define "photondb.countObstacle" -}}
{{- $namespace := .root.Release.Namespace }}
{{- $members := list }}
{{- $surplus := list }}
{{- $down := list }}
{{- $stayingReady := 0 }}
{{- $needed := 0 }}
{{- range $ordinal, $server := .servers }}
{{- if .isMember }}
{{- $members = append $members .name }}
{{- $needed = add1 $ordinal }}
{{- if not .isReady }}{{ $down = append $down .name }}{{ end }}
{{- if ge $ordinal $.replicas }}
{{- $surplus = append $surplus .name }}
{{- else if .isReady }}
{{- $stayingReady = add1 $stayingReady }}
{{- end }}
{{- end }}
{{- end }}
{{- $staying := sub (len $members) (len $surplus) }}
{{- $present := dig "spec" "replicas" 0 .set | int }}

{{- if and $surplus .replicas (not $present) }}
{{- /* The record outlives the volumes, and means nothing without them. */}}
{{- $hasVolumes := false }}
{{- range $members }}
{{- if lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s" .) }}{{ $hasVolumes = true }}{{ end }}
{{- end }}
{{- if $hasVolumes }}
The volumes belong to a cluster of {{ len $members }} servers, which would lack the data and the votes of {{ join ", " $surplus }}.
Start it with `--set replicas={{ add1 (mul 2 (div $needed 2)) }}`, and scale down when it is ready.
{{- end }}

{{- else if and $surplus (lt .replicas $present) }}
{{- if or (ge (mul 2 (len $down)) (len $members)) (le (mul 2 $stayingReady) $staying) }}
Scaling down needs a majority of the present servers, and of those that stay. Not ready: {{ join ", " $down }}.
Bring them back first, or see "Replacing a lost server" in docs/guide/kubernetes.md.
{{- end }}
{{- end }}
{{- end }}

{{- /*
Why a rollout would stop a second server. Kubernetes goes from the highest pod to the lowest, and waits until each is ready.
So a pod that is down only protects those below it, and one that is scaled away protects none.
*/}}
{{- define "photondb.rolloutObstacle" -}}
{{- $namespace := .root.Release.Namespace }}
{{- $wasRolling := eq (dig "spec" "updateStrategy" "type" "" .set) "RollingUpdate" }}
{{- $isRolling := ne (.root.Values.updateStrategy | default "") "OnDelete" }}
{{- $isChanged := ne (dig "spec" "template" "metadata" "labels" "photondb/checksum" "" .set) .checksum }}
{{- if and $isRolling (or $isChanged (not $wasRolling)) }}

{{- $down := list }}
{{- range $ordinal, $server := .servers }}
{{- if and (ge $ordinal $.replicas) .isMember (not .isReady) }}{{ $down = append $down .name }}{{ end }}
{{- end }}

{{- $stopped := "" }}
{{- $overlooked := list }}
{{- $isUnfinished := false }}
{{- $present := dig "spec" "replicas" .replicas .set }}
{{- range slice .servers 0 (min .replicas $present) }}
{{- if not .isReady }}
{{- $down = append $down .name }}
{{- else }}
{{- if ne .checksum $.checksum }}
{{- $stopped = .name }}
{{- $overlooked = $down }}
{{- end }}
{{- if and $wasRolling (ne .revision (dig "status" "updateRevision" "" $.set)) }}{{ $isUnfinished = true }}{{ end }}
{{- end }}
{{- end }}

{{- if $overlooked }}
This upgrade would stop {{ $stopped }} while other servers are not ready: {{ join ", " $overlooked }}.
Wait for them, or find the cause with `kubectl describe pod -n {{ $namespace }} {{ first $overlooked }}`. Scaling alone is possible.
If this upgrade is their cure, add `--set updateStrategy=OnDelete`, delete their pods, and set it to RollingUpdate when they are ready.
{{- else if and $stopped $isUnfinished (not $down) }}
The previous rollout is about to stop its next server, and this upgrade would stop {{ $stopped }}, too.
Wait for `kubectl rollout status -n {{ $namespace }} statefulset/{{ .name }}`, and upgrade again.
{{- end }}
{{- end }}
{{- end }}
