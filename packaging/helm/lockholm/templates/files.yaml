apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "lockholm.metadata" . | nindent 2 }}
data: {{ include "lockholm.files" . }}
