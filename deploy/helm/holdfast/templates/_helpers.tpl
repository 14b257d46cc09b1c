{{/* The name of the release's objects. A StatefulSet's name has at most 52 characters, with -s99-witness. */}}
{{- define "holdfast.name" -}}
{{- $name := contains "holdfast" .Release.Name | ternary .Release.Name (printf "%s-holdfast" .Release.Name) -}}
{{- $name = .Values.fullnameOverride | default $name -}}
{{- if gt (len $name) 40 -}}
{{- fail (printf "the name %s has more than 40 characters: set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* The domain of the pods' names. */}}
{{- define "holdfast.domain" -}}
{{ include "holdfast.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "holdfast.serviceHost" -}}
{{ include "holdfast.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Names of the Raft groups, with spaces between: one for each shard. Each is also its StatefulSet's name. */}}
{{- define "holdfast.groups" -}}
{{- $groups := list -}}
{{- range until (int .Values.shards) -}}
{{- $groups = append $groups (printf "%s-s%d" (include "holdfast.name" $) (add1 .)) -}}
{{- end -}}
{{- join " " $groups | default (include "holdfast.name" .) -}}
{{- end }}

{{- define "holdfast.secret" -}}
{{ .Values.auth.existingSecret | default (include "holdfast.name" .) }}
{{- end }}

{{- define "holdfast.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "holdfast.name" .)) }}
{{- end }}

{{/* The longest clean stop of a member. */}}
{{- define "holdfast.stopSeconds" -}}
{{ add .Values.shutdownDelaySeconds (get .Values.config "shutdown-timeout" | default 10) }}
{{- end }}

{{/* Selects all members, and no pod of a hook. */}}
{{- define "holdfast.selector" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "holdfast.labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* Fields that every pod has. */}}
{{- define "holdfast.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* Fields that every container has. */}}
{{- define "holdfast.container" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
image: {{ printf "%s:%v" .Values.image.repository (kindIs "float64" $tag | ternary (int64 $tag) $tag) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* The pod of a hook, which is a client. Takes root, command and env. */}}
{{- define "holdfast.clientPod" -}}
{{- $ := .root -}}
metadata:
  labels:
    {{- with $.Values.podLabels }}{{ toYaml . | nindent 4 }}{{ end }}
    app.kubernetes.io/name: holdfast-hook
    app.kubernetes.io/instance: {{ $.Release.Name | quote }}
spec:
  restartPolicy: Never
  {{- include "holdfast.pod" $ | nindent 2 }}
  containers:
    - name: hook
      {{- include "holdfast.container" $ | nindent 6 }}
      command: {{- toYaml .command | nindent 8 }}
      env:
        - name: REDISCLI_AUTH
          valueFrom:
            secretKeyRef: { name: {{ include "holdfast.secret" $ | quote }}, key: password, optional: true }
        {{- toYaml .env | nindent 8 }}
      resources:
        requests: { cpu: 100m, memory: 128Mi }
        limits: { memory: 256Mi }
  {{- if $.Values.tls.enabled }}
      volumeMounts:
        - { name: tls, mountPath: /etc/holdfast-tls, readOnly: true }
  volumes:
    - name: tls
      secret: { secretName: {{ include "holdfast.tlsSecret" $ | quote }}, defaultMode: 288, optional: true }
  {{- end }}
{{- end }}

{{/* holdfast.conf: the directives that all members share. */}}
{{- define "holdfast.conf" -}}
dir /data
peer-bind *
cluster-name {{ .Values.backup.clusterName | default (printf "%s-%s" .Release.Namespace (include "holdfast.name" .)) | quote }}
shutdown-delay {{ int .Values.shutdownDelaySeconds }}
{{- if .Values.tls.enabled }}
port 0
tls-port 6379
tls-cert-file /etc/holdfast-tls/tls.crt
tls-key-file /etc/holdfast-tls/tls.key
tls-ca-cert-file /etc/holdfast-tls/ca.crt
tls-auth-clients {{ .Values.tls.authClients | ternary "yes" "no" }}
tls-cluster yes
{{- end }}
{{- with .Values.backup.url }}
object-store {{ quote . }}
{{- end }}
{{- if .Values.backup.encryptionSecret }}
object-store-key-file /etc/holdfast-keys/keys
{{- end }}
{{- if .Values.backup.restoreIfEmpty }}
restore-if-empty yes
{{- end }}
{{- range $name, $value := .Values.config }}
{{- if kindIs "slice" $value }}
{{- range $value }}
{{ $name }} {{ . }}
{{- end }}
{{- else if kindIs "bool" $value }}
{{ $name }} {{ $value | ternary "yes" "no" }}
{{- else if kindIs "string" $value }}
{{ $name }} {{ $value | default `""` }}
{{- else if not (kindIs "invalid" $value) }}
{{ $name }} {{ int64 $value }}
{{- end }}
{{- end }}
{{- end }}
