{{/* The name of the release's objects. A StatefulSet's name has at most 52 characters, with -s99-witness. */}}
{{- define "holdfast.name" -}}
{{- /* This check stands here since each template asks for the name first, before a missing value could stop it. */ -}}
{{- if not .Values.recovery -}}
{{- fail "--reuse-values lacks the values that are new in this chart: use --reset-then-reuse-values" -}}
{{- end -}}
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
{{- $own := dict
  "app.kubernetes.io/version" .Chart.AppVersion
  "app.kubernetes.io/managed-by" .Release.Service
  "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_") -}}
{{ merge $own (include "holdfast.selector" . | fromYaml) .Values.commonLabels | toYaml }}
{{- end }}

{{/* Fields that every pod has. */}}
{{- define "holdfast.pod" -}}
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
{{- $image := printf "%s:%v" .Values.image.repository (kindIs "float64" $tag | ternary (int64 $tag) $tag) -}}
image: {{ compact (list $image .Values.image.digest) | join "@" | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* The values affinity and nodeAffinity together. */}}
{{- define "holdfast.affinity" -}}
{{- $affinity := deepCopy .Values.affinity -}}
{{- with .Values.nodeAffinity }}{{ $_ := set $affinity "nodeAffinity" . }}{{ end -}}
{{- toYaml $affinity -}}
{{- end }}

{{- define "holdfast.clusterName" -}}
{{ .Values.backup.clusterName | default (printf "%s-%s" .Release.Namespace (include "holdfast.name" .)) }}
{{- end }}

{{/* The port of the pods for memcached's clients. */}}
{{- define "holdfast.memcachedPort" -}}
{{ get .Values.config "memcached-port" | default 11211 | int }}
{{- end }}

{{/* The volume of a tier. A claim that belongs to the pod can be added by an upgrade, unlike a StatefulSet's. */}}
{{- define "holdfast.tierVolume" -}}
- name: tier
{{- if .Values.tier.storageClass }}
  ephemeral:
    volumeClaimTemplate:
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: {{ quote .Values.tier.storageClass }}
        resources:
          requests: { storage: {{ quote .Values.tier.size }} }
{{- else }}
  emptyDir: { sizeLimit: {{ quote .Values.tier.size }} }
{{- end }}
{{- end }}

{{/* The directive tier-disk-max. Kubernetes evicts a pod that exceeds its emptyDir, whose free space is the machine's. */}}
{{- define "holdfast.tierDiskMax" -}}
{{- $size := .Values.tier.size -}}
{{- $unit := get (dict "Mi" 1 "Gi" 1024 "Ti" 1048576) (regexFind "[MGT]i" $size) -}}
{{ div (mul (regexFind "[0-9]+" $size) $unit 95) 100 }}mb
{{- end }}

{{/* The resources of a pod that loads the data, with the request for its tier. Takes a list of the root and resources. */}}
{{- define "holdfast.dataResources" -}}
{{- $tier := (first .).Values.tier -}}
{{- $resources := last . | default dict | deepCopy -}}
{{- if and $tier.enabled $tier.ephemeralStorage -}}
{{- $resources = merge $resources (dict "requests" (dict "ephemeral-storage" $tier.ephemeralStorage)) -}}
{{- end -}}
{{ toYaml $resources }}
{{- end }}

{{/* Values that work, but hardly as they were meant. */}}
{{- define "holdfast.warnings" -}}
{{- if and (eq (int .Values.replicas) 2) (not .Values.witness.enabled) }}
WARNING: two replicas without a witness survive no failure, and every restart stops the writes. Use three, or witness.enabled.
{{- end }}
{{- if and .Values.tier.enabled (not .Values.tier.storageClass) }}
{{- if not .Values.tier.diskReserve }}
WARNING: the tier may fill its machine's disk until the kubelet evicts other pods. Set tier.diskReserve, such as 20%, or tier.storageClass.
{{- end }}
{{- if not (include "holdfast.dataResources" (list . .Values.resources) | contains "ephemeral-storage:") }}
WARNING: the scheduler does not know that the tier needs its machine's disk. Set tier.ephemeralStorage, such as {{ .Values.tier.size }}, or tier.storageClass.
{{- end }}
{{- end }}
{{- end }}

{{/* holdfast.conf: the directives that all members share. */}}
{{- define "holdfast.conf" -}}
dir /data
peer-bind *
cluster-name {{ include "holdfast.clusterName" . | quote }}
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
{{- if .Values.service.memcachedPort }}
memcached-port {{ include "holdfast.memcachedPort" . }}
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
