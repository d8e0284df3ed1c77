apiVersion: v1
kind: Service
metadata:
  name: {{ include "graven.name" . }}
  {{- include "graven.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "graven.serverLabels" . | nindent 4 }}
  ports:
    - {name: https, port: {{ int .Values.ports.api }}, targetPort: https}
    {{- if .Values.sql.enabled }}
    - {name: sql, port: {{ int .Values.ports.sql }}, targetPort: sql}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "graven.name" . }}-headless
  {{- include "graven.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # Nodes must find each other in DNS before any of them can be ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "graven.serverLabels" . | nindent 4 }}
  ports:
    - {name: https, port: {{ int .Values.ports.api }}, targetPort: https}
    {{- if gt (int .Values.replicas) 1 }}
    - {name: peer, port: {{ int .Values.ports.peer }}, targetPort: peer}
    {{- end }}
