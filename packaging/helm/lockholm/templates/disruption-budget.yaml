apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "lockholm.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "lockholm.selector" . | nindent 6 }}
