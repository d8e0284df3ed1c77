# Alert rules for Prometheus, which scrapes --debug-listen under the job "graven":
#
#   scrape_configs:
#     - job_name: graven
#       static_configs: [{ targets: ["127.0.0.1:7411"] }]
#
# What to do is in docs/operate/troubleshooting.md.
groups:
  - name: graven
    rules:
      - alert: GravenDown
        expr: up{job="graven"} == 0 or absent(up{job="graven"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Graven is down
          description: Prometheus has been unable to scrape Graven for two minutes. Check the service's log for the cause.

      - alert: GravenDamage
        expr: graven_vault_damage > 0
        labels: { severity: critical }
        annotations:
          summary: Vault {{ $labels.vault }} is damaged
          description: Damage was found in {{ $value }} places. List the affected keys with `graven status`, and fix them with `graven repair --from BACKUP`.

      - alert: GravenScrubFindings
        expr: graven_vault_findings > graven_vault_damage
        labels: { severity: warning }
        annotations:
          summary: The scrub of vault {{ $labels.vault }} has findings
          description: The scrub has rebuilt a derived file, could not open a file, or found a signing key that others can read. Run `graven status`.

      # The server opens what it can; a vault that fails later, on a write or a sync, ends here too.
      - alert: GravenNotWritable
        expr: graven_vault_writable == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Vault {{ $labels.vault }} is not writable
          description: Run `graven status` to see why. Mirrors and restored vaults are read-only by design; silence this alert for them.

      # A checkpoint is published each second if there is something new. Records are counted, not
      # time: a vault that nobody writes to has nothing to publish.
      - alert: GravenPublishesLate
        expr: graven_vault_records > graven_vault_published_records and changes(graven_vault_published_records[5m]) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The published checkpoint of vault {{ $labels.vault }} is stale
          description: The vault has newer records, but its published checkpoint has not advanced for minutes. Either fsync is failing or the disk is too slow.

      # Only what is the server's fault. The typed API has codes, the other routes the words of HTTP.
      - alert: GravenErrors
        expr: |
          sum by (instance) (rate(graven_requests_total{code=~"internal|unknown|data_loss|unavailable|resource_exhausted|deadline_exceeded|Internal Server Error|Service Unavailable|Insufficient Storage|Gateway Timeout"}[5m]))
            / sum by (instance) (rate(graven_requests_total[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests are failing"
          description: The method and code labels of graven_requests_total show which requests fail, and with which error.

      # These two cover every safeguard, as graven status judges them. docs/operate/monitoring.md lists them.
      - alert: GravenSafeguardFailing
        expr: graven_safeguard_failing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Safeguard {{ $labels.safeguard }} of vault {{ $labels.vault }} is failing
          description: Run `graven status --server URL --vault {{ $labels.vault }}` against {{ $labels.instance }} to see why.

      - alert: GravenSafeguardStale
        expr: graven_safeguard_stale == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Safeguard {{ $labels.safeguard }} of vault {{ $labels.vault }} is overdue
          description: It fails, hangs, no longer runs, or is about to expire. `graven status --server URL --vault {{ $labels.vault }}` shows its last success.

      - alert: GravenRecoveryPointOld
        expr: graven_recovery_point_age_seconds > 2 * graven_recovery_point_interval_seconds + 300 and graven_key_backup_failing
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: A total loss would take the last {{ $value | humanizeDuration }} of vault {{ $labels.vault }}
          description: The archive or the key backup is behind. `graven status` says what holds the recovery point back.

      - alert: GravenNoKeyBackup
        expr: graven_recovery_point_age_seconds > 2 * graven_recovery_point_interval_seconds + 300 unless graven_key_backup_failing
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Vault {{ $labels.vault }} cannot be fully recovered from its archive, and has no key backup
          description: "`graven status` says what would be lost. Start the server with --key-backup and --recovery-key."

      - alert: GravenKeyBackupFailing
        expr: graven_key_backup_failing == 1 or graven_key_backup_shred_pending == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The key backup of vault {{ $labels.vault }} fails or hangs
          description: New keys are not saved, and shredded keys may stay in the backup. The server's log and `graven status` give the reason.

      # A busy server always has some new files that its key backup is about to save.
      - alert: GravenKeyringNotBackedUp
        expr: graven_vault_keyring_unbacked_files > 0 unless time() - graven_key_backup_last_success_timestamp_seconds < 300
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The keyring of vault {{ $labels.vault }} has {{ $value }} files without a backup
          description: Losing the data keys loses the encrypted values. Check the server's `--key-backup`, or run `graven backup DIR` on its machine, the first time with `--recovery-key`.

      - alert: GravenClock
        expr: graven_vault_clock_warning == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The clock of vault {{ $labels.vault }} is wrong or unconfirmed
          description: Retention periods may not end, and writes may be refused. `graven status` says what is wrong. Correct the clock, or if it is right, run `graven retention confirm-clock`.

      # A server stamps at the vault's interval, so a record normally waits for one interval at most.
      - alert: GravenStampsLate
        expr: graven_timestamp_waiting_seconds > 2 * graven_timestamp_interval_seconds + 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Records of vault {{ $labels.vault }} have waited {{ $value | humanizeDuration }} for a time stamp
          description: Writes continue, but have no evidence yet, and retention periods do not end. `graven --server URL timestamp status` says why.

      # It also fires while a later authority answers. An idle vault asks nobody, so old failures do not count.
      - alert: GravenAuthorityFailing
        expr: graven_timestamp_authority_failing == 1 and increase(graven_timestamp_authority_failures_total[1h]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Time-stamp authority {{ $labels.authority }} gives no valid token for vault {{ $labels.vault }}
          description: It is unreachable, or its tokens are refused. Run `graven --server URL timestamp status` against {{ $labels.instance }} to see why.

      - alert: GravenAnchorsLate
        expr: graven_anchor_waiting_seconds > 2 * graven_anchor_interval_seconds + 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Records of vault {{ $labels.vault }} have waited {{ $value | humanizeDuration }} for an anchor
          description: Writes continue, but no other log has them yet. `graven --server URL anchor status` says why.

      - alert: GravenAnchorFailing
        expr: graven_anchor_failing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The log that anchors vault {{ $labels.vault }} gives no valid proof
          description: It is unreachable, refuses the token, or has another key. Run `graven --server URL anchor status` against {{ $labels.instance }} to see why.

      - alert: GravenEvidenceExpires
        expr: graven_timestamp_expiry_timestamp_seconds - time() < 90 * 86400
        labels: { severity: warning }
        annotations:
          summary: A certificate of the time stamps of vault {{ $labels.vault }} expires within 90 days, or has expired
          description: Verifiers refuse evidence that was not renewed in time. Run `graven timestamp renew` with an authority whose certificate lasts longer.

      - alert: GravenScheduleFailing
        expr: graven_schedule_failing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The scheduled task {{ $labels.task }} fails for vault {{ $labels.vault }}
          description: Expired values may stay, or time stamps may lapse. The server's log and `graven status --server` give the reason.

      - alert: GravenScheduleOverdue
        expr: graven_schedule_waiting_seconds > 2 * graven_schedule_interval_seconds + 3600
        labels: { severity: warning }
        annotations:
          summary: The scheduled task {{ $labels.task }} is overdue for vault {{ $labels.vault }}
          description: No run has succeeded for more than two intervals. The task fails or hangs, or the vault is not writable.

      - alert: GravenEventStreamSilent
        expr: time() - graven_events_last_arrival_timestamp_seconds > 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Stream {{ $labels.stream }} of vault {{ $labels.vault }} has received no event for a day
          description: Check the stream's shipper. If the stream is finished, exclude it from this rule by its label.

      # Groups and replicas are of clusters; one machine alone has none of these metrics.
      - alert: GravenNoLeader
        expr: graven_group_led == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Node {{ $labels.instance }} sees no leader for group {{ $labels.group }}
          description: Too few of the group's nodes are running, or this node is cut off from them. The group's vaults cannot be written through this node.

      - alert: GravenNodeBehind
        expr: graven_group_behind < 0 or graven_group_behind > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} is lagging in group {{ $labels.group }}
          description: The node lags by {{ $value }} entries (-1 means that it is unreachable). Until it catches up, losing one more node may stop writes.

      - alert: GravenEdgeContradicts
        expr: increase(graven_mirror_contradictions_total[1d]) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The source of mirror {{ $labels.vault }} pushed a conflicting or older history
          description: The mirror still serves its previous contents. If the history forked, the evidence is in meta/host/fork in the mirror's directory.

      - alert: GravenWitnessDisputes
        expr: graven_cosign_disputed == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Witness {{ $labels.witness }} reports a different history for vault {{ $labels.vault }}
          description: The vault was rolled back, a second copy of it is being written, or the witness is lying. See docs/prove/cosigning.md.

      - alert: GravenWitnessAway
        expr: graven_cosign_up == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Witness {{ $labels.witness }} is not cosigning vault {{ $labels.vault }}
          description: Run `graven --server URL --vault {{ $labels.vault }} witnesses` to see why.

      - alert: GravenReplicaMissing
        expr: graven_replica_here == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The replica of vault {{ $labels.vault }} is missing on {{ $labels.instance }}
          description: The replica is being copied from another node, because it was damaged or this node is new. If the copy fails, this node's log says why.

  # For who runs graven audit, witness or mirror. An auditor ends at its first finding, and GravenDown
  # fires; with --keep-going it stays to tell of it.
  - name: graven-watchers
    rules:
      - alert: GravenAuditFinding
        expr: graven_audit_log_finding == 1
        labels: { severity: critical }
        annotations:
          summary: The auditor found a problem with {{ $labels.url }}
          description: The file report.txt in the finding's directory explains what others can verify. See docs/prove/audit.md.

      # A server that has something to hide can stay busy for ever.
      - alert: GravenAuditStalls
        expr: changes(graven_audit_passed_timestamp_seconds[15m]) == 0
        for: 45m
        labels: { severity: warning }
        annotations:
          summary: No audit of {{ $labels.url }} has passed recently
          description: Check the auditor's output for the cause. The first replay of a large vault can take this long.

      - alert: GravenLogForked
        expr: graven_witness_log_forked == 1
        labels: { severity: critical }
        annotations:
          summary: Log {{ $labels.log }} has signed two histories
          description: Notify everyone who relies on this log. The witness saved the evidence in the log's fork directory; see docs/prove/cosigning.md.

      - alert: GravenCannotCosign
        expr: graven_witness_log_refused == 1 or graven_mirror_log_refused == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has stopped cosigning log {{ $labels.log }}"
          description: A write failed or a file is damaged. The service's log says what to do. Never restore the service's directory from a backup.

      - alert: GravenMirrorLacksValues
        expr: graven_mirror_values_missing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The tlog mirror cannot download the values of {{ $labels.log }}
          description: The source is unreachable, rejects the access token, or has a damaged value.

      - alert: GravenIngestGap
        expr: graven_ingest_last_gap_timestamp_seconds > 0 and time() - graven_ingest_last_gap_timestamp_seconds < 3600
        labels: { severity: warning }
        annotations:
          summary: The ledger may have missed changes of publication {{ $labels.publication }}
          description: The table graven_ingest_gaps has the cause and the time. A repair brings the rows, but not the missed history.

      - alert: GravenIngestIncomplete
        expr: graven_ingest_open_gaps > 0
        for: 30m
        labels: { severity: critical }
        annotations:
          summary: A gap in publication {{ $labels.publication }} is not repaired
          description: The output of graven ingest says what to do; see docs/build/ingest.md.

      - alert: GravenIngestBehind
        expr: graven_ingest_lag_seconds > 300 or (max_over_time(graven_ingest_connected[1d]) unless on (publication) graven_ingest_connected)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The ingest of publication {{ $labels.publication }} is behind or has stopped
          description: Check its output. The source keeps its WAL until the ledger has it.
