{{- /* An upgrade reads these Secrets back. They outlive the release, as its volumes do. */ -}}
{{- if not .Values.auth.existingSecret }}
{{- $name := include "holdfast.secret" . }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
data:
  password: {{ get $old "password" | default (randAlphaNum 32 | b64enc) | quote }}
  cluster-secret: {{ get $old "cluster-secret" | default (randAlphaNum 64 | b64enc) | quote }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $name := include "holdfast.tlsSecret" . }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace $name).data }}
{{- if not $data }}
{{- $service := include "holdfast.name" . }}
{{- $names := list $service (printf "%s.%s" $service .Release.Namespace) (printf "%s.%s.svc" $service .Release.Namespace) }}
{{- $names = concat $names (list (include "holdfast.serviceHost" .) (printf "*.%s" (include "holdfast.domain" .)) "localhost") }}
{{- $ca := genCA (printf "%s CA" $service) 3650 }}
{{- $cert := genSignedCert $service (list "127.0.0.1") $names 3650 $ca }}
{{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $cert.Cert) "tls.key" (b64enc $cert.Key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
data: {{- toYaml $data | nindent 2 }}
{{- end }}
