{{- if .Values.backup.enabled }}
{{- $name := include "graven.name" . }}
{{- $backup := .Values.backup }}
{{- $fromVolume := not (or $backup.ledgerOnly $backup.tokenSecret) }}
{{- if not $backup.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "graven.backupClaim" . }}
  {{- include "graven.metadata" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- include "graven.claim" $backup | nindent 2 }}
---
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  {{- include "graven.metadata" . | nindent 2 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  suspend: {{ not (empty .Values.maintenance.commands) }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 4 # each attempt resumes the previous one
      activeDeadlineSeconds: {{ int64 $backup.deadlineSeconds }}
      template:
        metadata:
          labels:
            {{- include "graven.instanceLabels" . | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          {{- include "graven.pod" . | nindent 10 }}
          restartPolicy: Never
          {{- if $fromVolume }}
          {{- include "graven.besidePod0" . | nindent 10 }}
          {{- end }}
          containers:
            - name: ledger
              {{- include "graven.container" . | nindent 14 }}
              args:
                - backup
                - /backup/ledger
                {{- if $backup.verify }}
                - --verify
                {{- end }}
                {{- if $backup.ledgerOnly }}
                - --ledger-only
                {{- end }}
                {{- if $fromVolume }}
                {{- include "graven.recoveryKeyArg" . | nindent 16 }}
                {{- else }}
                - {{ printf "--server=%s" (include "graven.url" .) | quote }}
                - --token-file=/etc/graven/client/token
                {{- if .Values.secrets.tlsCAKey }}
                - --server-ca=/etc/graven/client/ca.crt
                {{- end }}
                - --read-for=backup
                {{- end }}
              env:
                {{- if $fromVolume }}
                {{- include "graven.storeEnv" . | nindent 16 }}
                {{- else }}
                {{- include "graven.trustedGroup" . | nindent 16 }}
                - name: TMPDIR
                  value: /backup
                {{- end }}
              resources:
                {{- toYaml $backup.resources | nindent 16 }}
              volumeMounts:
                - name: backup
                  mountPath: /backup
                {{- if $fromVolume }}
                {{- include "graven.storeMounts" . | nindent 16 }}
                {{- else }}
                - name: client
                  mountPath: /etc/graven/client
                  readOnly: true
                {{- end }}
          volumes:
            - name: backup
              persistentVolumeClaim:
                claimName: {{ include "graven.backupClaim" . | quote }}
            {{- if $fromVolume }}
            - name: store
              persistentVolumeClaim:
                claimName: store-{{ $name }}-0
            {{- with include "graven.keysVolume" . }}
            {{- nindent 12 . }}
            {{- end }}
            {{- else }}
            - name: client
              projected:
                defaultMode: 256 # 0400, to which fsGroup adds 0040
                sources:
                  - secret:
                      name: {{ $backup.tokenSecret | default (include "graven.tokenSecret" .) | quote }}
                      items:
                        - {key: token, path: token}
                  {{- with .Values.secrets.tlsCAKey }}
                  - secret:
                      name: {{ include "graven.tlsSecret" $ | quote }}
                      items:
                        - {key: {{ quote . }}, path: ca.crt}
                  {{- end }}
            {{- end }}
{{- end }}
