{{- include "graven.check" . }}
{{- $name := include "graven.name" . }}
{{- $clustered := gt (int .Values.replicas) 1 }}
{{- $ticketFiles := include "graven.ticketFiles" . | splitList " " }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "graven.metadata" . | nindent 2 }}
spec:
  replicas: {{ empty .Values.maintenance.commands | ternary (int .Values.replicas) 0 }}
  serviceName: {{ $name }}-headless
  # No node is ready until all founders have met, and after an outage until a majority runs.
  # Starting one pod after another would wait forever. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      partition: 0
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "graven.serverLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "graven.serverLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "graven.pod" . | nindent 6 }}
      # After the drain: 5 s to transfer leadership, 30 s for running requests, 25 s to close the store.
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds 60 }}
      {{- $affinity := deepCopy .Values.affinity }}
      {{- if and $clustered (ne .Values.antiAffinity "none") (not $affinity.podAntiAffinity) }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "graven.serverLabels" . | fromYaml)) }}
      {{- if eq .Values.antiAffinity "preferred" }}
      {{- $term = dict "weight" 100 "podAffinityTerm" $term }}
      {{- end }}
      {{- $_ := set $affinity "podAntiAffinity" (dict (print .Values.antiAffinity "DuringSchedulingIgnoredDuringExecution") (list $term)) }}
      {{- end }}
      {{- with $affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: graven
          {{- include "graven.container" . | nindent 10 }}
          args:
            - serve
            - --listen=:{{ int .Values.ports.api }}
            - {{ printf "--public-url=%s" (include "graven.url" .) | quote }}
            - --tls-cert=/etc/graven/server/tls.crt
            - --tls-key=/etc/graven/server/tls.key
            - --token-file=/etc/graven/server/token
            - --drain={{ int .Values.drainSeconds }}s
            {{- if $clustered }}
            - --cluster=/etc/graven/ticket
            - --cluster-listen=:{{ int .Values.ports.peer }}
            {{- end }}
            {{- if .Values.sql.enabled }}
            - --sql-listen=:{{ int .Values.ports.sql }}
            {{- end }}
            {{- if .Values.debug.enabled }}
            - --debug-listen=127.0.0.1:{{ int .Values.ports.debug }}
            {{- end }}
            {{- $settings := .Values.settings | default dict }}
            {{- if or (hasKey $settings "archive") (hasKey $settings "key-backup") }}
            {{- include "graven.recoveryKeyArg" . | nindent 12 }}
            {{- end }}
            {{- /* As flags, a change restarts the pods. toJson writes large numbers without an exponent. */}}
            {{- range $setting, $value := .Values.settings }}
            {{- range kindIs "slice" $value | ternary $value (list $value) }}
            - {{ printf "--%s=%s" $setting (kindIs "string" . | ternary . (toJson .)) | quote }}
            {{- end }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            {{- include "graven.storeEnv" . | nindent 12 }}
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- if $clustered }}
            - name: GRAVEN_MAX_GRANT_AGE
              value: {{ int .Values.maxGrantAgeSeconds }}s
            {{- end }}
            # The next ones are for commands that kubectl exec runs with --server.
            - name: XDG_STATE_HOME
              value: /store/client
            - name: GRAVEN_TOKEN_FILE
              value: /etc/graven/server/token
            {{- if .Values.secrets.tlsCAKey }}
            - name: GRAVEN_SERVER_CA
              value: /etc/graven/server/ca.crt
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: https, containerPort: {{ int .Values.ports.api }}}
            {{- if $clustered }}
            - {name: peer, containerPort: {{ int .Values.ports.peer }}}
            {{- end }}
            {{- if .Values.sql.enabled }}
            - {name: sql, containerPort: {{ int .Values.ports.sql }}}
            {{- end }}
          # Only readiness depends on other nodes. A restart does not bring a majority back.
          startupProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: {{ div .Values.probes.startupSeconds 2 }}
          livenessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3 # longer than an election
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "graven.storeMounts" . | nindent 12 }}
            - name: server
              mountPath: /etc/graven/server
              readOnly: true
            {{- if $clustered }}
            # All pods share one template, so the volume has every ticket. The container sees only
            # its own. Files are mounted singly, because updating a Secret empties a mounted subdirectory.
            {{- range $ticketFiles }}
            - name: tickets
              mountPath: /etc/graven/ticket/{{ . }}
              subPathExpr: $(POD_NAME)/{{ . }}
              readOnly: true
            {{- end }}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with .Values.sidecars }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - name: server
          projected:
            defaultMode: 256 # 0400, to which fsGroup adds 0040
            sources:
              - secret:
                  name: {{ include "graven.tokenSecret" . | quote }}
                  items:
                    - {key: token, path: token}
              - secret:
                  name: {{ include "graven.tlsSecret" . | quote }}
                  items:
                    - {key: tls.crt, path: tls.crt}
                    - {key: tls.key, path: tls.key}
                    {{- with .Values.secrets.tlsCAKey }}
                    - {key: {{ quote . }}, path: ca.crt}
                    {{- end }}
        {{- if $clustered }}
        - name: tickets
          projected:
            defaultMode: 256
            sources:
              {{- range $i := until (int .Values.replicas) }}
              - secret:
                  name: {{ $name }}-{{ $i }}-ticket
                  items:
                    {{- range $ticketFiles }}
                    - {key: {{ . }}, path: {{ $name }}-{{ $i }}/{{ . }}}
                    {{- end }}
              {{- end }}
        {{- end }}
        {{- with include "graven.keysVolume" . }}
        {{- nindent 8 . }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: store
        labels:
          {{- include "graven.serverLabels" . | nindent 10 }}
      spec:
        {{- include "graven.claim" .Values.store | nindent 8 }}
