{{- $name := include "holdfast.name" . }}
{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" $ | fromYaml | merge (dict) .labels | toYaml | nindent 4 }}
spec:
  # The headless Service has the witnesses too, and the pods that are not ready.
  selector:
    matchLabels:
      {{- include "holdfast.selector" $ | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      interval: {{ .interval }}
      relabelings:
        # Alerts and dashboard expect one job for each Raft group, and an instance that outlasts a pod's address.
        - sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_label_holdfast_group]
          separator: /
          targetLabel: job
          action: replace
        - sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
          action: replace
{{- end }}
{{- end }}
{{- with .Values.metrics.alerts }}
{{- if .enabled }}
{{- $rules := $.Files.Get "files/prometheus-alerts.yml" | fromYaml }}
{{- /* Each release has its own copy of the rules, which must not fire for another release. */}}
{{- $own := printf `up{job=~"%s/(%s)"}` $.Release.Namespace (include "holdfast.groups" $ | replace " " "|") }}
{{- range $rules.groups }}
{{- range .rules }}
{{- $_ := set . "expr" (printf "(%s) and on (job) %s" .expr $own) }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" $ | fromYaml | merge (dict) .labels | toYaml | nindent 4 }}
spec: {{- toYaml $rules | nindent 2 }}
{{- end }}
{{- end }}
