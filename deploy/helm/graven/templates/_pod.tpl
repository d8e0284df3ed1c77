{{/* Fields of every pod. */}}
{{- define "graven.pod" -}}
automountServiceAccountToken: false
{{- /* A Service named graven would add variables that start with GRAVEN_, like Graven's settings. */}}
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* Fields of every container. */}}
{{- define "graven.container" -}}
{{- with .Values.image -}}
{{- if .digest -}}
image: {{ printf "%s@%s" .repository .digest | quote }}
{{- else -}}
image: {{ printf "%s:%s" .repository (.tag | default $.Chart.AppVersion) | quote }}
{{- end }}
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}

{{/* The kubelet makes every file of a volume accessible to fsGroup, key files included. */}}
{{- define "graven.trustedGroup" -}}
- name: GRAVEN_TRUSTED_GROUP
  value: {{ .Values.podSecurityContext.fsGroup | int64 | quote }}
{{- end }}

{{/* The environment of a container that opens a store. */}}
{{- define "graven.storeEnv" -}}
{{ include "graven.trustedGroup" . }}
- name: GRAVEN_STORE
  value: /store/data
- name: TMPDIR
  value: /store
{{- if .Values.secrets.passphrase }}
- name: GRAVEN_PASSPHRASE_FILE
  value: /etc/graven/keys/passphrase
{{- end }}
{{- if .Values.secrets.masterKey }}
- name: GRAVEN_MASTER_KEY_FILE
  value: /etc/graven/keys/master-key
{{- end }}
{{- end }}

{{- define "graven.storeMounts" -}}
- name: store
  mountPath: /store
{{- if or .Values.secrets.passphrase .Values.secrets.masterKey .Values.secrets.recoveryKey }}
- name: keys
  mountPath: /etc/graven/keys
  readOnly: true
{{- end }}
{{- end }}

{{/* The volume for graven.storeMounts with the passphrase, the master key and the recovery key. It may be empty. */}}
{{- define "graven.keysVolume" -}}
{{- if or .Values.secrets.passphrase .Values.secrets.masterKey .Values.secrets.recoveryKey -}}
- name: keys
  projected:
    defaultMode: 256 # 0400, to which fsGroup adds 0040
    sources:
      {{- range $key, $secret := dict "passphrase" .Values.secrets.passphrase "master-key" .Values.secrets.masterKey "recovery.pub" .Values.secrets.recoveryKey }}
      {{- if $secret }}
      - secret:
          name: {{ $secret | quote }}
          items:
            - {key: {{ $key }}, path: {{ $key }}}
      {{- end }}
      {{- end }}
{{- end }}
{{- end }}

{{/* The spec of a claim, from values with size and storageClass. */}}
{{- define "graven.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .storageClass }}
storageClassName: {{ . | quote }}
{{- end }}
resources:
  requests:
    storage: {{ .size }}
{{- end }}

{{/* The flag that names the public recovery key, as an item of args. It may be empty. */}}
{{- define "graven.recoveryKeyArg" -}}
{{- if .Values.secrets.recoveryKey -}}
- --recovery-key=/etc/graven/keys/recovery.pub
{{- end }}
{{- end }}

{{/* A ReadWriteOnce volume can be shared only by pods on one machine. */}}
{{- define "graven.besidePod0" -}}
affinity:
  podAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels:
            statefulset.kubernetes.io/pod-name: {{ include "graven.name" . }}-0
{{- end }}
