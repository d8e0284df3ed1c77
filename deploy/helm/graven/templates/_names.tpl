{{/* The name of the StatefulSet. 40 characters leave space for the suffixes of Jobs and their pods. */}}
{{- define "graven.name" -}}
{{- $name := contains "graven" .Release.Name | ternary .Release.Name (printf "%s-graven" .Release.Name) -}}
{{- $name = default $name .Values.fullnameOverride -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,39}$" $name) -}}
{{- fail (printf "the name %q must start with a letter, and have at most 40 letters, digits and hyphens; choose another release name, or set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{- define "graven.url" -}}
{{- .Values.url | default (printf "https://%s.%s.svc:%d" (include "graven.name" .) .Release.Namespace (int .Values.ports.api)) -}}
{{- end }}

{{- define "graven.tokenSecret" -}}
{{- .Values.secrets.token | default (printf "%s-token" (include "graven.name" .)) -}}
{{- end }}

{{- define "graven.tlsSecret" -}}
{{- .Values.secrets.tls | default (printf "%s-tls" (include "graven.name" .)) -}}
{{- end }}

{{- define "graven.backupClaim" -}}
{{- .Values.backup.existingClaim | default (printf "%s-backup" (include "graven.name" .)) -}}
{{- end }}

{{/* The files of a ticket, as graven cluster new writes them. */}}
{{- define "graven.ticketFiles" -}}
cluster.json ca.pem node.pem node.key
{{- end }}

{{/* These labels never change, so selectors and claim templates can use them. Add the component. */}}
{{- define "graven.instanceLabels" -}}
app.kubernetes.io/name: graven
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "graven.serverLabels" -}}
{{ include "graven.instanceLabels" . }}
app.kubernetes.io/component: server
{{- end }}

{{- define "graven.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "graven.instanceLabels" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}
