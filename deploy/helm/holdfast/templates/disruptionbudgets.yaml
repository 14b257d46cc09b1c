{{- if .Values.disruptionBudget.enabled }}
{{- range include "holdfast.groups" . | splitList " " }}
---
# Counts the witness too.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ . }}
  labels: {{- include "holdfast.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "holdfast.selector" $ | nindent 6 }}
      holdfast/group: {{ . }}
{{- end }}
{{- end }}
