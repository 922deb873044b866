apiVersion: apps/v1
kind: Deployment
metadata:
  name: vedette-backup
  labels: {app: vedette-backup}
spec:
  replicas: 1
  strategy: {type: Recreate} # one writer per location
  selector:
    matchLabels: {app: vedette-backup}
  template:
    metadata:
      labels: {app: vedette-backup}
    spec:
      terminationGracePeriodSeconds: 20 # storing the rest of the stream takes up to ten seconds
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: backup
          image: vedette
          args: [backup, run]
          envFrom:
            - secretRef: {name: vedette-backup} # VEDETTE_BACKUP_LOCATION and AWS_*
          env:
            - {name: VEDETTE_MASTER, value: mymaster}
            - {name: VEDETTE_BACKUP_WORK_DIR, value: /data}
            - name: VEDETTE_SENTINELS
              value: vedette-sentinel-0.vedette-sentinel:26379,vedette-sentinel-1.vedette-sentinel:26379,vedette-sentinel-2.vedette-sentinel:26379
            - name: VEDETTE_PASSWORD
              valueFrom: {secretKeyRef: {name: vedette, key: sentinel-password}}
            - name: VEDETTE_DATA_PASSWORD
              valueFrom: {secretKeyRef: {name: vedette, key: password}}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: work, mountPath: /data}
      volumes:
        - name: work # holds one compressed snapshot
          emptyDir: {}
