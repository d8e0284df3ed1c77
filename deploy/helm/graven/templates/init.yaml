{{- /* An init container would run again on an empty volume. A completed Job does not, and an upgrade removes it. */}}
{{- if and .Release.IsInstall .Values.store.create (eq (int .Values.replicas) 1) (not .Values.maintenance.commands) }}
{{- $name := include "graven.name" . }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-init
  {{- include "graven.metadata" . | nindent 2 }}
spec:
  template:
    metadata:
      labels:
        {{- include "graven.instanceLabels" . | nindent 8 }}
        app.kubernetes.io/component: init
    spec:
      {{- include "graven.pod" . | nindent 6 }}
      restartPolicy: Never
      {{- include "graven.besidePod0" . | nindent 6 }}
      containers:
        - name: init
          {{- include "graven.container" . | nindent 10 }}
          args:
            - init
            - --if-missing
            {{- with .Values.store.origin }}
            - {{ printf "--origin=%s" . | quote }}
            {{- end }}
          env:
            {{- include "graven.storeEnv" . | nindent 12 }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "graven.storeMounts" . | nindent 12 }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: store
          persistentVolumeClaim:
            claimName: store-{{ $name }}-0
        {{- with include "graven.keysVolume" . }}
        {{- nindent 8 . }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
