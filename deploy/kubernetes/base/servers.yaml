# The data servers. vedette-0 is the initial master; after that, the sentinels assign roles.
apiVersion: v1
kind: Service
metadata:
  name: vedette
  labels: {app: vedette}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # a server becomes ready only after sentinels or its master have reached it
  selector: {app: vedette}
  ports:
    - {name: redis, port: 6379}
    - {name: http, port: 9379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: vedette
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: vedette}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vedette
  labels: {app: vedette}
spec:
  serviceName: vedette
  replicas: 3
  podManagementPolicy: Parallel # after a full stop, a pod may need the others to become ready
  minReadySeconds: 15 # lets each server sync during a rolling update
  selector:
    matchLabels: {app: vedette}
  template:
    metadata:
      labels: {app: vedette}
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
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: vedette}
      initContainers:
        # The server persists its role in server.conf, so the master stays master when all pods
        # restart together. Without that file, it replicates from the master that the sentinels
        # report, or from vedette-0 if they are not reachable yet.
        - name: first-role
          image: busybox:1.36
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: VEDETTE_PASSWORD
              valueFrom: {secretKeyRef: {name: vedette, key: sentinel-password}}
          command:
            - sh
            - -ec
            - |
              [ ! -s /data/server.conf ] || exit 0
              master=$(printf 'AUTH %s\r\nSENTINEL GET-MASTER-ADDR-BY-NAME mymaster\r\nQUIT\r\n' "$VEDETTE_PASSWORD" |
                nc -w 3 vedette-sentinel 26379 | tr -d '\r' | sed -n '/^\*2$/,$ { /^[0-9a-z][^ ]*[.:]/ { p; q; } }' || true)
              master=${master:-vedette-0.vedette.$POD_NAMESPACE.svc}
              case $master in
                "$POD_NAME".* | "$POD_IP") echo "# the role of this server" ;;
                *) echo "replicaof $master 6379" ;;
              esac > /data/server.conf
          securityContext: &locked
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: &data
            - {name: data, mountPath: /data}
      containers:
        - name: server
          image: vedette
          args:
            - server
            - /data/server.conf
            - --dir
            - /data
            - --appendonly
            - "yes"
            - --requirepass-env
            - VEDETTE_DATA_PASSWORD
            - --masterauth-env
            - VEDETTE_DATA_PASSWORD
            - --replica-announce-ip
            - $(POD_NAME).vedette.$(POD_NAMESPACE).svc
            - --repl-diskless-sync-delay
            - "0"
            - --http-port
            - "9379"
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: VEDETTE_DATA_PASSWORD
              valueFrom: {secretKeyRef: {name: vedette, key: password}}
            - name: REDISCLI_AUTH # for vedette cli
              valueFrom: {secretKeyRef: {name: vedette, key: password}}
            - name: VEDETTE_PASSWORD # sentinel password, for the other vedette commands
              valueFrom: {secretKeyRef: {name: vedette, key: sentinel-password}}
            - name: VEDETTE_SENTINELS # for the tools, and for preStop
              value: vedette-sentinel-0.vedette-sentinel:26379,vedette-sentinel-1.vedette-sentinel:26379,vedette-sentinel-2.vedette-sentinel:26379
          ports:
            - {name: redis, containerPort: 6379}
            - {name: http, containerPort: 9379}
          lifecycle:
            preStop: # if this is the master, run a planned failover so that no writes are lost
              exec:
                command: [/vedette, failover, mymaster, --here, --yes, --wait, 30s]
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
          resources: # if you set maxmemory, allow 1.5 times that much memory
            requests: {cpu: 100m, memory: 256Mi}
          securityContext: *locked
          volumeMounts: *data
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
