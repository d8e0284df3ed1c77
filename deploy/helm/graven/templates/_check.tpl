{{/* Refuses combinations of values that values.schema.json cannot express. */}}
{{- define "graven.check" -}}
{{- $replicas := int .Values.replicas -}}
{{- $spare := div (sub $replicas 1) 2 -}}
{{- with .Values.podDisruptionBudget -}}
{{- if and .enabled (gt $replicas 1) (gt (int .maxUnavailable) $spare) -}}
{{- fail (printf "podDisruptionBudget.maxUnavailable is %d, but %d nodes keep their majority only if at most %d are down" (int .maxUnavailable) $replicas $spare) -}}
{{- end -}}
{{- end -}}
{{- if ge (int .Values.maintenance.pod) $replicas -}}
{{- fail (printf "maintenance.pod is %d, but the pods are numbered 0 to %d" (int .Values.maintenance.pod) (sub $replicas 1)) -}}
{{- end -}}
{{- if and (gt $replicas 1) .Values.store.origin -}}
{{- fail "store.origin applies only to a single server; in a cluster, use graven vault create --origin" -}}
{{- end -}}
{{- $settings := .Values.settings | default dict -}}
{{- if and .Values.backup.tokenSecret (not .Values.backup.ledgerOnly) (not (hasKey $settings "key-backup")) -}}
{{- fail "with backup.tokenSecret the job saves no keys; set settings.key-backup, or backup.ledgerOnly" -}}
{{- end -}}
{{- if and (hasPrefix "s3://" (toString $settings.archive)) (not (hasKey $settings "key-backup")) -}}
{{- fail "an archive in a bucket holds no keys; set settings.key-backup and secrets.recoveryKey" -}}
{{- end -}}
{{- $own := list "store" "listen" "public-url" "tls-cert" "tls-key" "token-file" "drain" "cluster" "cluster-listen" "sql-listen" "debug-listen" "passphrase-file" "master-key-file" -}}
{{- range $setting, $_ := .Values.settings -}}
{{- if has $setting $own -}}
{{- fail (printf "settings.%s is set by the chart; use its own value in values.yaml" $setting) -}}
{{- end -}}
{{- end -}}
{{- $ports := dict -}}
{{- range $name, $port := .Values.ports -}}
{{- $number := int $port | toString -}}
{{- if hasKey $ports $number -}}
{{- fail (printf "ports.%s and ports.%s are both %s" (get $ports $number) $name $number) -}}
{{- end -}}
{{- $_ := set $ports $number $name -}}
{{- end -}}
{{- range $label, $_ := include "graven.serverLabels" . | fromYaml -}}
{{- if hasKey $.Values.podLabels $label -}}
{{- fail (printf "podLabels must not set %s, which the Services select by" $label) -}}
{{- end -}}
{{- end -}}
{{- end }}
