{{- $tlsSecret := include "photondb.tlsSecret" . }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "photondb.name" . }}-test
  labels: {{- include "photondb.jobLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with include "photondb.placement" . }}
  {{- . | nindent 2 }}
  {{- end }}
  securityContext: {{- include "photondb.podSecurity" . | nindent 4 }}
  containers:
    - name: query
      image: {{ include "photondb.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      # Writes a document and reads it.
      command: ["bash", "-c"]
      args:
        - >-
          set -e; q="photondb query -c {{ include "photondb.name" . }}:28015 --password-file /secrets/admin/password
          {{- if $tlsSecret }} --tls-cert /secrets/tls/tls.crt{{ end }}";
          $q "r.tableList().contains('helm_test').branch(null, r.tableCreate('helm_test'))" > /dev/null;
          $q "r.table('helm_test').insert({id: 1}, {conflict: 'replace'})" > /dev/null;
          test "$($q "r.table('helm_test').get(1)('id')")" = 1;
          $q "r.tableDrop('helm_test')" > /dev/null
      resources: {{- include "photondb.jobResources" . | nindent 8 }}
      securityContext: {{- include "photondb.containerSecurity" . | nindent 8 }}
      volumeMounts:
        - {name: admin, mountPath: /secrets/admin, readOnly: true}
        {{- if $tlsSecret }}
        - {name: tls, mountPath: /secrets/tls, readOnly: true}
        {{- end }}
  volumes:
    - name: admin
      secret: {secretName: {{ include "photondb.passwordSecret" . }}}
    {{- with $tlsSecret }}
    - name: tls
      secret: {secretName: {{ . }}, items: [{key: tls.crt, path: tls.crt}]}
    {{- end }}
