{{- /* `helm test` passes if `vedette status` reports HEALTHY. */}}
{{- $proxy := list . "proxy" }}
apiVersion: v1
kind: Pod
metadata:
  {{- include "vedette.metadata" (list . "test") | nindent 2 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  {{- include "vedette.podSpec" $proxy | nindent 2 }}
  containers:
    - name: status
      {{- include "vedette.container" $proxy | nindent 6 }}
      args: [status, --timeout, 5s]
      env:
        {{- include "vedette.env" $proxy | nindent 8 }}
      volumeMounts:
        {{- include "vedette.volumeMounts" $proxy | nindent 8 }}
  volumes:
    {{- include "vedette.volumes" $proxy | nindent 4 }}
