# Alert rules for Prometheus, which scrapes --debug-listen under the job "graven":
#
#   scrape_configs:
#     - job_name: graven
#       static_configs: [{ targets: ["127.0.0.1:7411"] }]
#
# What to do is in docs/operations.md, under Watching.
groups:
  - name: graven
    rules:
      - alert: GravenDown
        expr: up{job="graven"} == 0 or absent(up{job="graven"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Graven does not answer
          description: Nothing was scraped for two minutes. The reason is in the service's log.

      - alert: GravenDamage
        expr: graven_vault_findings > 0
        labels: { severity: critical }
        annotations:
          summary: Vault {{ $labels.vault }} is damaged
          description: The scrub found {{ $value }} places. `graven status` names them; bring them back with `graven repair --from` a backup.

      # The server opens what it can; a vault that fails later, on a write or a sync, ends here too.
      - alert: GravenNotWritable
        expr: graven_vault_writable == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Vault {{ $labels.vault }} cannot be written
          description: "`graven status` says why. Mirrors and restored vaults are so on purpose: silence them."

      # A checkpoint is published each second if there is something new. Records are counted, not
      # time: a vault that nobody writes to has nothing to publish.
      - alert: GravenPublishesLate
        expr: graven_vault_records > graven_vault_published_records and changes(graven_vault_published_records[5m]) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The published checkpoint of vault {{ $labels.vault }} falls behind
          description: It has not moved for minutes, and there are newer records. Syncs fail, or the disk cannot follow.

      # Only what is the server's fault. The typed API has codes, the other routes the words of HTTP.
      - alert: GravenErrors
        expr: |
          sum by (instance) (rate(graven_requests_total{code=~"internal|unknown|data_loss|unavailable|resource_exhausted|deadline_exceeded|Internal Server Error|Service Unavailable|Insufficient Storage|Gateway Timeout"}[5m]))
            / sum by (instance) (rate(graven_requests_total[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests fail"
          description: graven_requests_total says by its labels which, and how.

      # Groups and replicas are of clusters; one machine alone has none of these metrics.
      - alert: GravenNoLeader
        expr: graven_group_led == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Group {{ $labels.group }} has no leader that {{ $labels.instance }} knows of
          description: Too few nodes of the group are there, or this one is cut off. What belongs to the group cannot be written there.

      - alert: GravenNodeBehind
        expr: graven_group_behind < 0 or graven_group_behind > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} does not keep up with group {{ $labels.group }}
          description: It lacks {{ $value }} entries, or nothing is heard of it (-1). Until it is back, one more loss may stop writes.

      - alert: GravenEdgeContradicts
        expr: increase(graven_mirror_contradictions_total[1d]) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The edge of mirror {{ $labels.vault }} has pushed another history, or an older one
          description: The mirror shows what it did before. Evidence of a fork is in its folder meta/host/fork.

      - alert: GravenWitnessDisputes
        expr: graven_cosign_disputed == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Witness {{ $labels.witness }} knows another history of vault {{ $labels.vault }}
          description: The vault was rolled back, a copy of it is written too, or the witness lies. See docs/cosigning.md.

      - alert: GravenWitnessAway
        expr: graven_cosign_up == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Witness {{ $labels.witness }} does not cosign vault {{ $labels.vault }}
          description: The command graven witnesses, with --server, says why.

      - alert: GravenReplicaMissing
        expr: graven_replica_here == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The replica of vault {{ $labels.vault }} on {{ $labels.instance }} is not there
          description: It is being made from another node's, since it was damaged or the node is new. The log of this node says why if that fails.

  # For who runs graven audit, witness or mirror. An auditor ends at its first finding, and GravenDown
  # fires; with --keep-going it stays to tell of it.
  - name: graven-watchers
    rules:
      - alert: GravenAuditFinding
        expr: graven_audit_log_finding == 1
        labels: { severity: critical }
        annotations:
          summary: The auditor has a finding against {{ $labels.url }}
          description: Its folder has report.txt, which says what others can verify. See docs/audit.md.

      # A server that has something to hide can stay busy for ever.
      - alert: GravenAuditStalls
        expr: changes(graven_audit_passed_timestamp_seconds[15m]) == 0
        for: 45m
        labels: { severity: warning }
        annotations:
          summary: No audit of {{ $labels.url }} passes
          description: The auditor's output says why. A first replay of a large vault may take this long.

      - alert: GravenLogForked
        expr: graven_witness_log_forked == 1
        labels: { severity: critical }
        annotations:
          summary: Log {{ $labels.log }} has signed two histories
          description: Tell those who rely on it. The evidence is in its folder fork; see docs/witness.md.

      - alert: GravenCannotCosign
        expr: graven_witness_log_refused == 1 or graven_mirror_log_refused == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cosigns nothing of log {{ $labels.log }}"
          description: A write has failed, or a file is damaged. The service's log says what to do; never put its folder back from a backup.

      - alert: GravenMirrorLacksValues
        expr: graven_mirror_values_missing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The mirror does not get the values of {{ $labels.log }}
          description: The source cannot be reached, refuses the token, or has a damaged value.
