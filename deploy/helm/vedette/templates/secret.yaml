{{- if not .Values.auth.existingSecret }}
{{- $name := include "vedette.secretName" . }}
{{- $current := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "vedette.labels" (list . "auth") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # the volumes also outlive the release
data:
  {{- range $key := list "password" "sentinel-password" "cluster-secret" }}
  {{ $key }}: {{ get $current $key | default (randAlphaNum 48 | b64enc) | quote }}
  {{- end }}
{{- end }}
