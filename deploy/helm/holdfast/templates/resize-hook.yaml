{{- $name := include "holdfast.name" . }}
{{- /* Kubernetes reads $$ in a command as $. */}}
{{- $command := list "sh" "-c" (.Files.Get "files/resize.sh" | replace "\r" "" | replace "$" "$$") "resize" }}
{{- if .Values.tls.enabled }}
{{- $command = concat $command (splitList " " "--tls --cacert /etc/holdfast-tls/ca.crt --cert /etc/holdfast-tls/tls.crt --key /etc/holdfast-tls/tls.key") }}
{{- end }}
{{- $env := list
  (dict "name" "REPLICAS" "value" (int .Values.replicas | toString))
  (dict "name" "WITNESSES" "value" (.Values.witness.enabled | ternary "1" "0"))
  (dict "name" "SHARDS" "value" (int .Values.shards | toString))
  (dict "name" "LEAVE_SECONDS" "value" (include "holdfast.stopSeconds" .))
  (dict "name" "STATEFUL_SETS" "value" (include "holdfast.groups" .))
  (dict "name" "SURPLUS_SHARDS" "value" (.Files.Get "files/surplus-shards.mjs" | replace "$" "$$"))
  (dict "name" "DOMAIN" "value" (include "holdfast.domain" .)) }}
{{- range list "replicas" "witnesses" "shards" }}
{{- $ref := dict "name" (printf "%s-layout" $name) "key" . "optional" true }}
{{- $env = append $env (dict "name" (printf "OLD_%s" (upper .)) "valueFrom" (dict "configMapKeyRef" $ref)) }}
{{- end -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-resize
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template: {{- include "holdfast.clientPod" (dict "root" . "command" $command "env" $env) | nindent 4 }}
