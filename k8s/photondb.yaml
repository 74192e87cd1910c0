# Three servers of PhotonDB without Helm. No image is published: build one as docs/guide/kubernetes.md describes,
# push it to your registry, and put its name after `image:` below. Then create the secrets and the servers:
#
#   kubectl create secret generic photondb-admin --from-literal=username=admin \
#     --from-literal=password="$(openssl rand -hex 12)"
#   kubectl create secret generic photondb-cluster --from-literal=secret="$(openssl rand -hex 32)"
#   kubectl apply -f photondb.yaml
#
# This is what the chart in helm/photondb creates by default; a test compares them.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: photondb
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
    app.kubernetes.io/version: "0.2.0"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: photondb
      app.kubernetes.io/instance: photondb
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: driver}
        - {port: http}
    # The servers among themselves.
    - ports:
        - {port: 29015, protocol: UDP}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: photondb
              app.kubernetes.io/instance: photondb
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: photondb
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
    app.kubernetes.io/version: "0.2.0"
spec:
  # More than half of the servers must stay.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: photondb
      app.kubernetes.io/instance: photondb
---
# A new server finds the others by the endpoint slices of their service. A server that stops leaves the
# cluster if the StatefulSet was scaled down.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: photondb
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
    app.kubernetes.io/version: "0.2.0"
---
# The servers record their cluster and its members here, so that pods with new volumes do not found a second one.
apiVersion: v1
kind: ConfigMap
metadata:
  name: photondb-cluster
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
    app.kubernetes.io/version: "0.2.0"
  annotations:
    helm.sh/resource-policy: keep
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: photondb
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
    app.kubernetes.io/version: "0.2.0"
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [photondb]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [photondb-cluster]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: photondb
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
    app.kubernetes.io/version: "0.2.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: photondb
subjects:
  - kind: ServiceAccount
    name: photondb
    namespace: default
---
apiVersion: v1
kind: Service
metadata:
  name: photondb
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
    app.kubernetes.io/version: "0.2.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
  ports:
    - {name: driver, port: 28015, targetPort: driver}
    - {name: http, port: 8080, targetPort: http}
---
# Also reaches servers that are not ready: for outdated reads and the admin interface while there is no leader.
apiVersion: v1
kind: Service
metadata:
  name: photondb-all
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
    app.kubernetes.io/version: "0.2.0"
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
  ports:
    - {name: driver, port: 28015, targetPort: driver}
    # Monitors select the port `http`, and would scrape each pod twice.
    - {name: http-all, port: 8080, targetPort: http}
---
# The names by which the servers reach each other, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: photondb-servers
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
    app.kubernetes.io/version: "0.2.0"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
  ports:
    - {name: cluster, port: 29015, protocol: UDP, targetPort: cluster}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: photondb
  labels:
    app.kubernetes.io/name: photondb
    app.kubernetes.io/instance: photondb
    app.kubernetes.io/version: "0.2.0"
  annotations:
    photondb/replicas-value: "3"
spec:
  serviceName: photondb-servers
  replicas: 3
  # A server only becomes ready when a majority runs, so all must start together. An update then ignores the state of
  # pods with lower numbers, so the hook `preStop` waits for them.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  # Clients can reconnect to a replaced server before the next one stops.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: photondb
      app.kubernetes.io/instance: photondb
  template:
    metadata:
      labels:
        photondb/checksum: "dcad0da9f41f609175567e2e50e272a0"
        app.kubernetes.io/name: photondb
        app.kubernetes.io/instance: photondb
        app.kubernetes.io/version: "0.2.0"
    spec:
      serviceAccountName: photondb
      # The variables of a service such as `photondb-http` would look like settings of the server.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 600
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: photondb
              app.kubernetes.io/instance: photondb
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: photondb
              app.kubernetes.io/instance: photondb
      containers:
        - name: photondb
          image: photondb:0.2.0
          imagePullPolicy: IfNotPresent
          # Only the first server may found a cluster, and only if no other one exists.
          command: ["bash", "-c"]
          args:
            - case $POD_NAME in *-0) export PHOTONDB_FOUND_IF_ALONE=true;; esac; exec photondb serve
          env:
            - {name: PHOTONDB_DIRECTORY, value: /data/photondb}
            - {name: PHOTONDB_BIND, value: all}
            - {name: PHOTONDB_INITIAL_PASSWORD_FILE, value: /secrets/admin/password}
            - {name: PHOTONDB_ADMIN_PASSWORD_FILE, value: /secrets/admin/password}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_REVISION, valueFrom: {fieldRef: {fieldPath: "metadata.labels['controller-revision-hash']"}}}
            - {name: PHOTONDB_STATEFUL_SET, value: photondb}
            - {name: PHOTONDB_SERVER_NAME, value: $(POD_NAME)}
            - {name: PHOTONDB_CLUSTER_PORT, value: "29015"}
            - {name: PHOTONDB_CANONICAL_ADDRESS, value: $(POD_NAME).photondb-servers.default.svc}
            - {name: PHOTONDB_JOIN, value: "kubernetes:photondb-servers"}
            - {name: PHOTONDB_CLUSTER_SECRET_FILE, value: /secrets/cluster/secret}
          ports:
            - {name: driver, containerPort: 28015}
            - {name: http, containerPort: 8080}
            - {name: cluster, containerPort: 29015, protocol: UDP}
          # The ports are open as soon as the server has its data. They do not depend on other servers, so
          # that a cluster without a leader is not restarted. Copying all data may take a day.
          startupProbe:
            tcpSocket: {port: driver}
            periodSeconds: 5
            failureThreshold: 17280
          # A server that cannot serve leaves the service, and counts against the disruption budget.
          readinessProbe:
            exec:
              command: [photondb, cluster, ready]
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # Only a server that hangs is restarted.
          livenessProbe:
            exec:
              command: [photondb, cluster, alive]
            periodSeconds: 15
            timeoutSeconds: 10
            failureThreshold: 4
            # Such a server does not react to SIGTERM either.
            terminationGracePeriodSeconds: 15
          lifecycle:
            preStop:
              exec:
                command:
                  - bash
                  - -c
                  # The wait leaves the server 30 seconds of the grace period for its shutdown.
                  - |
                    photondb cluster leave --if-scaled-down photondb --yes; status=$?
                    photondb cluster may-stop --if-replaced photondb --timeout 570 || (($? == 2)) || status=1
                    exit $status
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /data}
            # Large files that are imported over HTTP.
            - {name: temporary, mountPath: /tmp}
            - {name: admin, mountPath: /secrets/admin, readOnly: true}
            - {name: cluster, mountPath: /secrets/cluster, readOnly: true}
      volumes:
        - name: temporary
          emptyDir: {}
        - name: admin
          secret: {secretName: photondb-admin}
        - name: cluster
          secret: {secretName: photondb-cluster}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
