{{- if .Values.maintenance.commands }}
{{- $name := include "graven.name" . }}
{{- $commands := .Values.maintenance.commands }}
{{- $claim := printf "store-%s-%d" $name (int .Values.maintenance.pod) }}
{{- $backups := dict }}
{{- if or .Values.backup.enabled .Values.backup.existingClaim }}
{{- $_ := set $backups "backup" (include "graven.backupClaim" .) }}
{{- end }}
{{- if .Values.maintenance.createClaim }}
# The StatefulSet uses this claim later, because it has the name that the StatefulSet would choose.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  {{- include "graven.metadata" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- include "graven.claim" .Values.store | nindent 2 }}
---
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-maintenance-{{ .Release.Revision }}
  {{- include "graven.metadata" . | nindent 2 }}
spec:
  backoffLimit: 0 # a person reads the error before anything runs again
  template:
    metadata:
      labels:
        {{- include "graven.instanceLabels" . | nindent 8 }}
        app.kubernetes.io/component: maintenance
    spec:
      {{- include "graven.pod" . | nindent 6 }}
      restartPolicy: Never
      {{- /* Init containers run in order, so all commands but the last are init containers. */}}
      {{- range $i, $command := $commands }}
      {{- if eq (add1 $i) (len $commands) }}
      containers:
      {{- else if eq $i 0 }}
      initContainers:
      {{- end }}
        - name: step-{{ add1 $i }}
          {{- include "graven.container" $ | nindent 10 }}
          args: {{ toJson $command }}
          env:
            {{- include "graven.storeEnv" $ | nindent 12 }}
            - name: GRAVEN_LOCK_WAIT # the server may still be stopping
              value: {{ add $.Values.drainSeconds 120 }}s
            {{- with $.Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          resources:
            {{- toYaml $.Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "graven.storeMounts" $ | nindent 12 }}
            {{- range $volume, $_ := $backups }}
            - name: {{ $volume }}
              mountPath: /{{ $volume }}
            {{- end }}
            {{- with $.Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      {{- end }}
      volumes:
        - name: store
          persistentVolumeClaim:
            claimName: {{ $claim }}
        {{- range $volume, $claimName := $backups }}
        - name: {{ $volume }}
          persistentVolumeClaim:
            claimName: {{ quote $claimName }}
        {{- end }}
        {{- with include "graven.keysVolume" . }}
        {{- nindent 8 . }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
