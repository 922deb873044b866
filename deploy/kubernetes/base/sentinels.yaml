# The sentinels. Clients discover the master through the vedette-sentinel Service on port 26379.
apiVersion: v1
kind: Service
metadata:
  name: vedette-sentinel
  labels: {app: vedette-sentinel}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # sentinels must discover each other to become ready
  selector: {app: vedette-sentinel}
  ports:
    - {name: sentinel, port: 26379}
    - {name: http, port: 8379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: vedette-sentinel
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: vedette-sentinel}
---
# Per-pod and namespace-dependent settings are in the container arguments below.
apiVersion: v1
kind: ConfigMap
metadata:
  name: vedette-sentinel
data:
  sentinel.conf: |
    port 26379
    dir /data
    sentinel rewrite-config no
    sentinel http-port 8379
    sentinel resolve-hostnames yes
    sentinel announce-hostnames yes
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vedette-sentinel
  labels: {app: vedette-sentinel}
spec:
  serviceName: vedette-sentinel
  replicas: 3
  podManagementPolicy: Parallel # readiness needs at least two running pods
  minReadySeconds: 5
  selector:
    matchLabels: {app: vedette-sentinel}
  template:
    metadata:
      labels: {app: vedette-sentinel}
    spec:
      terminationGracePeriodSeconds: 15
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
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: vedette-sentinel}
      containers:
        - name: sentinel
          image: vedette
          args:
            - sentinel
            - /etc/vedette/sentinel.conf
            - --requirepass-env
            - VEDETTE_PASSWORD
            - --sentinel
            - cluster-secret-env
            - VEDETTE_CLUSTER_SECRET
            - --sentinel
            - announce-ip
            - $(POD_NAME).vedette-sentinel.$(POD_NAMESPACE).svc
            - --sentinel
            - monitor
            - mymaster
            - vedette-0.vedette.$(POD_NAMESPACE).svc
            - "6379"
            - "2"
            - --sentinel
            - auth-pass-env
            - mymaster
            - VEDETTE_DATA_PASSWORD
            - --sentinel
            - down-after-milliseconds
            - mymaster
            - "5000"
            - --sentinel
            - failover-timeout
            - mymaster
            - "60000"
            - --sentinel
            - empty-master-guard
            - mymaster
            - "yes"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: VEDETTE_PASSWORD
              valueFrom: {secretKeyRef: {name: vedette, key: sentinel-password}}
            - name: VEDETTE_DATA_PASSWORD
              valueFrom: {secretKeyRef: {name: vedette, key: password}}
            - name: VEDETTE_CLUSTER_SECRET # authenticates Raft members; do not give it to clients
              valueFrom: {secretKeyRef: {name: vedette, key: cluster-secret}}
          ports:
            - {name: sentinel, containerPort: 26379}
            - {name: http, containerPort: 8379}
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/vedette, readOnly: true}
      volumes:
        - name: config
          configMap: {name: vedette-sentinel}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
