{{- $name := include "holdfast.name" . }}
{{- range $i, $group := include "holdfast.groups" . | splitList " " }}
{{- $ofGroup := include "holdfast.selector" $ | fromYaml | merge (dict "holdfast/group" $group) }}
{{- range $component := $.Values.witness.enabled | ternary (list "data" "witness") (list "data") }}
{{- $isWitness := eq $component "witness" }}
{{- $hasTier := and $.Values.tier.enabled (not $isWitness) }}
{{- $selector := merge (dict "app.kubernetes.io/component" $component) $ofGroup }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $group }}{{ if $isWitness }}-witness{{ end }}
  labels: {{- include "holdfast.labels" $ | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ $isWitness | ternary 1 (int $.Values.replicas) }}
  # No member is ready before all have started: founding needs an answer from each.
  podManagementPolicy: Parallel
  # Services begin to use a restarted pod before the next one goes.
  minReadySeconds: 5
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (dict) $selector $.Values.podLabels $.Values.commonLabels | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ include "holdfast.conf" $ | sha256sum | quote }}
        {{- with $.Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: false
      {{- include "holdfast.pod" $ | nindent 6 }}
      {{- /* The witness may have to wait for a rolling update of all others: see files/witness-stop.mjs. */}}
      {{- $stopSeconds := add (include "holdfast.stopSeconds" $) 15 }}
      terminationGracePeriodSeconds: {{ add $stopSeconds ($isWitness | ternary 1800 0) }}
      {{- $affinity := include "holdfast.affinity" $ | fromYaml }}
      {{- if ne $.Values.spread.nodes "none" }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $ofGroup) }}
      {{- $rule := eq $.Values.spread.nodes "required" | ternary $term (dict "weight" 100 "podAffinityTerm" $term) }}
      {{- $kind := printf "%sDuringSchedulingIgnoredDuringExecution" $.Values.spread.nodes }}
      {{- $apart := $affinity.podAntiAffinity | default dict }}
      {{- $_ := set $affinity "podAntiAffinity" (set $apart $kind (append (get $apart $kind | default list) $rule)) }}
      {{- end }}
      affinity: {{- toYaml $affinity | nindent 8 }}
      {{- if ne $.Values.spread.zones "none" }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq $.Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- toYaml $ofGroup | nindent 14 }}
      {{- end }}
      containers:
        - name: holdfast
          {{- include "holdfast.container" $ | nindent 10 }}
          args: [start, /etc/holdfast/holdfast.conf]
          env:
            {{- if $isWitness }}
            - { name: HOLDFAST_NODE_ID, value: witness }
            - { name: HOLDFAST_MEMBER_DATA, value: 'no' }
            # Huge pages only cost memory here.
            - { name: GLIBC_TUNABLES, value: '' }
            {{- else }}
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
            - { name: HOLDFAST_NODE_ID, value: n$(POD_INDEX) }
            {{- end }}
            - name: HOLDFAST_PEERS
              valueFrom:
                configMapKeyRef: { name: {{ $name }}-layout, key: {{ $group }}.peers }
            {{- if $.Values.shards }}
            - { name: HOLDFAST_SHARD, value: s{{ add1 $i }} }
            - name: HOLDFAST_SHARD_SLOTS
              valueFrom:
                configMapKeyRef: { name: {{ $name }}-layout, key: {{ $group }}.slots }
            - name: HOLDFAST_SHARD_SEEDS
              valueFrom:
                configMapKeyRef: { name: {{ $name }}-layout, key: {{ $group }}.seeds }
            {{- end }}
            - { name: HOLDFAST_REQUIREPASS_FILE, value: /etc/holdfast-secrets/password }
            - { name: HOLDFAST_CLUSTER_SECRET_FILE, value: /etc/holdfast-secrets/cluster-secret }
            - name: HOLDFAST_CLUSTER_SECRET_PREVIOUS
              valueFrom:
                secretKeyRef: { name: {{ include "holdfast.secret" $ | quote }}, key: cluster-secret-previous, optional: true }
            {{- /* These are variables, since an image of an earlier release would refuse them in the file. */}}
            - { name: HOLDFAST_MACHINE_VERSION_HOLD, value: {{ $.Values.upgrade.hold | ternary "yes" "no" | quote }} }
            {{- range list "restore-to-moment" "restore-from-survivor" }}
            - name: HOLDFAST_{{ upper . | replace "-" "_" }}
              valueFrom:
                configMapKeyRef: { name: {{ $name }}-layout, key: {{ . }}, optional: true }
            {{- end }}
            {{- if $hasTier }}
            - { name: HOLDFAST_TIER_DIR, value: /tier }
            - { name: HOLDFAST_TIER_MEMORY, value: {{ quote $.Values.tier.memory }} }
            - { name: HOLDFAST_TIER_DISK_MAX, value: {{ include "holdfast.tierDiskMax" $ | quote }} }
            {{- with $.Values.tier.diskReserve }}
            - { name: HOLDFAST_TIER_DISK_RESERVE, value: {{ quote . }} }
            {{- end }}
            {{- end }}
            {{- with $.Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with $.Values.backup.credentialsSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            - { name: redis, containerPort: 6379 }
            - { name: peer, containerPort: 16379 }
            - { name: http, containerPort: 9121 }
            {{- if and $.Values.service.memcachedPort (not $isWitness) }}
            - { name: memcached, containerPort: {{ include "holdfast.memcachedPort" $ }} }
            {{- end }}
          # A pod counts as ready only once it votes, so that no update or drain takes the next member too early. A
          # restart would not help a node that waits or loads, so this probe never gives up.
          startupProbe:
            httpGet: { path: /voting, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1000000000
          readinessProbe:
            httpGet: { path: {{ $isWitness | ternary "/voting" "/ready" }}, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          # One command may stall the node for record-seconds-max, and the node deals with that itself.
          livenessProbe:
            httpGet: { path: /health, port: http }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 18
          {{- if $isWitness }}
          lifecycle:
            preStop:
              exec:
                command: [node, /etc/holdfast/witness-stop.mjs, /etc/holdfast/{{ $group }}.peers, '9121', '20']
          {{- end }}
          resources: {{- $isWitness | ternary (toYaml $.Values.witness.resources) (include "holdfast.dataResources" (list $ $.Values.resources)) | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/holdfast, readOnly: true }
            - { name: secrets, mountPath: /etc/holdfast-secrets, readOnly: true }
            {{- if $.Values.tls.enabled }}
            - { name: tls, mountPath: /etc/holdfast-tls, readOnly: true }
            {{- end }}
            {{- if $.Values.backup.encryptionSecret }}
            - { name: keys, mountPath: /etc/holdfast-keys, readOnly: true }
            {{- end }}
            {{- if $hasTier }}
            - { name: tier, mountPath: /tier }
            {{- end }}
            {{- with $.Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      # Secrets have the mode 0440, which is 288.
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: config
          projected:
            sources:
              - configMap: { name: {{ $name }} }
              - configMap: { name: {{ $name }}-layout }
        - name: secrets
          secret: { secretName: {{ include "holdfast.secret" $ | quote }}, defaultMode: 288 }
        {{- if $.Values.tls.enabled }}
        - name: tls
          secret: { secretName: {{ include "holdfast.tlsSecret" $ | quote }}, defaultMode: 288 }
        {{- end }}
        {{- with $.Values.backup.encryptionSecret }}
        - name: keys
          secret: { secretName: {{ quote . }}, defaultMode: 288 }
        {{- end }}
        {{- if $hasTier }}{{ include "holdfast.tierVolume" $ | nindent 8 }}{{ end }}
        {{- with $.Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        {{- with $.Values.persistence.annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ $.Values.persistence.size | quote }} }
{{- end }}
{{- end }}
