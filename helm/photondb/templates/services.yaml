apiVersion: v1
kind: Service
metadata:
  name: {{ include "photondb.name" . }}
  labels: {{- include "photondb.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if include "photondb.isSticky" . }}
  sessionAffinity: ClientIP
  {{- end }}
  selector: {{- include "photondb.selector" . | nindent 4 }}
  ports:
    - {name: driver, port: 28015, targetPort: driver}
    - {name: http, port: 8080, targetPort: http}
    {{- range $name, $port := include "photondb.protocolPorts" . | fromJson }}
    - {name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }}}
    {{- end }}
---
# Also reaches servers that are not ready: for outdated reads and the admin interface while there is no leader.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "photondb.name" . }}-all
  labels: {{- include "photondb.labels" . | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector: {{- include "photondb.selector" . | nindent 4 }}
  ports:
    - {name: driver, port: 28015, targetPort: driver}
    # Monitors select the port `http`, and would scrape each pod twice.
    - {name: http-all, port: 8080, targetPort: http}
---
# The names by which the servers reach each other, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "photondb.name" . }}-servers
  labels: {{- include "photondb.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "photondb.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: 29015, protocol: UDP, targetPort: cluster}
