# The cluster nodes. Clients connect to the vedette-cluster Service on port 6379 and are redirected
# to pod hostnames. Nodes also reach each other by hostname, so the cluster recovers even if every
# pod's IP address changes.
apiVersion: v1
kind: Service
metadata:
  name: vedette-cluster
  labels: {app: vedette-cluster}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # peers must resolve a node while it loads its data
  selector: {app: vedette-cluster}
  ports:
    - {name: redis, port: 6379}
    - {name: bus, port: 16379}
    - {name: http, port: 9379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: vedette-cluster
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: vedette-cluster}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vedette-cluster
  labels: {app: vedette-cluster}
spec:
  serviceName: vedette-cluster
  replicas: 6
  podManagementPolicy: Parallel
  minReadySeconds: 15 # lets each node sync during a rolling update
  selector:
    matchLabels: {app: vedette-cluster}
  template:
    metadata:
      labels: {app: vedette-cluster}
    spec:
      terminationGracePeriodSeconds: 900
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: vedette-cluster}
      containers:
        - name: node
          image: vedette
          args:
            - server
            - --port
            - "6379"
            - --dir
            - /data
            - --appendonly
            - "yes"
            - --http-port
            - "9379"
            - --cluster-enabled
            - "yes"
            - --cluster-node-timeout
            - "5000"
            - --cluster-announce-hostname
            - $(POD_NAME).vedette-cluster.$(POD_NAMESPACE).svc
            - --cluster-preferred-endpoint-type
            - hostname
            - --requirepass-env
            - VEDETTE_PASSWORD
            - --masterauth-env
            - VEDETTE_PASSWORD
            - --cluster-secret-env # prevents foreign nodes from claiming slots
            - VEDETTE_CLUSTER_SECRET
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: VEDETTE_PASSWORD
              valueFrom: {secretKeyRef: {name: vedette, key: password}}
            - name: VEDETTE_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: vedette, key: cluster-secret}}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: bus, containerPort: 16379}
            - {name: http, containerPort: 9379}
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 10
          resources:
            requests: {cpu: 250m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# Creates the cluster from the pods. The Job is idempotent.
apiVersion: batch/v1
kind: Job
metadata:
  name: vedette-cluster-create
  labels: {app: vedette-cluster-create}
spec:
  backoffLimit: 10
  template:
    metadata:
      labels: {app: vedette-cluster-create}
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: create
          image: vedette
          args:
            - cluster
            - create
            - --replicas
            - "1"
            - --timeout
            - 10m
            - vedette-cluster-0.vedette-cluster:6379
            - vedette-cluster-1.vedette-cluster:6379
            - vedette-cluster-2.vedette-cluster:6379
            - vedette-cluster-3.vedette-cluster:6379
            - vedette-cluster-4.vedette-cluster:6379
            - vedette-cluster-5.vedette-cluster:6379
          env:
            - name: VEDETTE_PASSWORD
              valueFrom: {secretKeyRef: {name: vedette, key: password}}
          resources:
            requests: {cpu: 50m, memory: 32Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
