# promtool test rules deploy/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="graven", instance="a"}', values: "1x10 0x20" }
      - { series: 'graven_vault_damage{vault="main"}', values: "0x10 1x20" }
      - { series: 'graven_vault_writable{vault="main"}', values: "1x10 0x20" }
      - { series: 'graven_vault_records{vault="main"}', values: "0+10x30" }
      - { series: 'graven_vault_published_records{vault="main"}', values: "0+10x10 100x20" }
      - { series: 'graven_vault_records{vault="quiet"}', values: "7x30" }
      - { series: 'graven_vault_published_records{vault="quiet"}', values: "7x30" }
      - { series: 'graven_requests_total{instance="a", method="Get", code="ok"}', values: "0+90x30" }
      - { series: 'graven_requests_total{instance="a", method="Get", code="not_found"}', values: "0+90x30" }
      - { series: 'graven_requests_total{instance="a", method="PUT values", code="Insufficient Storage"}', values: "0x10 0+20x20" }
      - { series: 'graven_vault_keyring_unbacked_files{vault="main"}', values: "0x10 1x20" }
      - { series: 'graven_vault_clock_warning{vault="main"}', values: "0x10 1x20" }
      - { series: 'graven_group_led{group="1", instance="a"}', values: "1x10 0x20" }
      - { series: 'graven_group_behind{group="1", node="b"}', values: "0x10 -1x20" }
      - { series: 'graven_replica_here{vault="main", instance="a"}', values: "1x10 0x20" }
    promql_expr_test:
      - { expr: 'count(ALERTS)', eval_time: 10m, exp_samples: [] }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 29m
        exp_samples:
          - { labels: '{alertname="GravenDown"}', value: 1 }
          - { labels: '{alertname="GravenDamage"}', value: 1 }
          - { labels: '{alertname="GravenNotWritable"}', value: 1 }
          - { labels: '{alertname="GravenPublishesLate"}', value: 1 }
          - { labels: '{alertname="GravenErrors"}', value: 1 }
          - { labels: '{alertname="GravenKeyringNotBackedUp"}', value: 1 }
          - { labels: '{alertname="GravenClock"}', value: 1 }
          - { labels: '{alertname="GravenNoLeader"}', value: 1 }
          - { labels: '{alertname="GravenNodeBehind"}', value: 1 }
          - { labels: '{alertname="GravenReplicaMissing"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'graven_mirror_contradictions_total{vault="edge"}', values: "0x10 1x80" }
      - { series: 'graven_cosign_disputed{vault="main", witness="w"}', values: "0x10 1x80" }
      - { series: 'graven_cosign_up{vault="main", witness="w"}', values: "1x10 0x80" }
      - { series: 'up{job="graven"}', values: "1x90" }
      - { series: 'graven_audit_log_finding{url="a"}', values: "0x10 1x80" }
      - { series: 'graven_audit_passed_timestamp_seconds{url="a"}', values: "0+60x10 600x80" }
      - { series: 'graven_audit_passed_timestamp_seconds{url="never"}', values: "0x90" }
      - { series: 'graven_audit_passed_timestamp_seconds{url="sound"}', values: "0+60x90" }
      - { series: 'graven_witness_log_forked{log="a"}', values: "0x10 1x80" }
      - { series: 'graven_witness_log_refused{log="a"}', values: "0x10 1x80" }
      - { series: 'graven_mirror_log_refused{log="a"}', values: "0x10 1x80" }
      - { series: 'graven_mirror_log_refused{log="b"}', values: "0x10 1x80" }
      - { series: 'graven_mirror_values_missing{log="a"}', values: "0x10 1x80" }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [] }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="GravenEdgeContradicts"}', value: 1 }
          - { labels: '{alertname="GravenWitnessDisputes"}', value: 1 }
          - { labels: '{alertname="GravenWitnessAway"}', value: 1 }
          - { labels: '{alertname="GravenAuditFinding"}', value: 1 }
          - { labels: '{alertname="GravenAuditStalls"}', value: 2 }
          - { labels: '{alertname="GravenLogForked"}', value: 1 }
          - { labels: '{alertname="GravenCannotCosign"}', value: 2 }
          - { labels: '{alertname="GravenMirrorLacksValues"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'up{job="graven"}', values: "1x120" }
      - { series: 'graven_timestamp_waiting_seconds{vault="late"}', values: "0+60x120" }
      - { series: 'graven_timestamp_interval_seconds{vault="late"}', values: "600x120" }
      - { series: 'graven_timestamp_waiting_seconds{vault="daily"}', values: "0+60x120" }
      - { series: 'graven_timestamp_interval_seconds{vault="daily"}', values: "86400x120" }
      - { series: 'graven_timestamp_authority_failing{vault="main", authority="down"}', values: "0x10 1x110" }
      - { series: 'graven_timestamp_authority_failures_total{vault="main", authority="down"}', values: "0x10 1+1x110" }
      - { series: 'graven_timestamp_authority_failing{vault="main", authority="fallback"}', values: "0x120" }
      - { series: 'graven_timestamp_authority_failures_total{vault="main", authority="fallback"}', values: "0x120" }
      - { series: 'graven_timestamp_authority_failing{vault="idle", authority="once"}', values: "0x10 1x110" }
      - { series: 'graven_timestamp_authority_failures_total{vault="idle", authority="once"}', values: "0x10 1x110" }
      - { series: 'graven_timestamp_expiry_timestamp_seconds{vault="soon"}', values: "7779600x120" } # 90 days and an hour
      - { series: 'graven_timestamp_expiry_timestamp_seconds{vault="later"}', values: "31536000x120" }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
      - expr: 'count by (alertname, vault, authority) (ALERTS{alertstate="firing"})'
        eval_time: 100m
        exp_samples:
          - { labels: '{alertname="GravenStampsLate", vault="late"}', value: 1 }
          - { labels: '{alertname="GravenAuthorityFailing", vault="main", authority="down"}', value: 1 }
          - { labels: '{alertname="GravenEvidenceExpires", vault="soon"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'up{job="graven"}', values: "1x120" }
      - { series: 'graven_anchor_waiting_seconds{vault="late"}', values: "0+60x120" }
      - { series: 'graven_anchor_interval_seconds{vault="late"}', values: "600x120" }
      - { series: 'graven_anchor_waiting_seconds{vault="hourly"}', values: "0+60x120" }
      - { series: 'graven_anchor_interval_seconds{vault="hourly"}', values: "3600x120" }
      - { series: 'graven_anchor_failing{vault="down"}', values: "0x10 1x110" }
      - { series: 'graven_anchor_failing{vault="recovered"}', values: "1x10 0x110" }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
      - expr: 'count by (alertname, vault) (ALERTS{alertstate="firing"})'
        eval_time: 100m
        exp_samples:
          - { labels: '{alertname="GravenAnchorsLate", vault="late"}', value: 1 }
          - { labels: '{alertname="GravenAnchorFailing", vault="down"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'up{job="graven"}', values: "1x30" }
      - { series: 'graven_vault_damage{vault="altered"}', values: "0x10 1x9 0x10" }
      - { series: 'graven_vault_findings{vault="altered"}', values: "0x10 1x9 0x10" }
      - { series: 'graven_vault_damage{vault="rebuilt"}', values: "0x30" }
      - { series: 'graven_vault_findings{vault="rebuilt"}', values: "0x10 1x9 0x10" }
    promql_expr_test:
      - expr: 'count by (alertname, vault) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="GravenDamage", vault="altered"}', value: 1 }
          - { labels: '{alertname="GravenScrubFindings", vault="rebuilt"}', value: 1 }
      - { expr: 'count(ALERTS)', eval_time: 25m, exp_samples: [] }
  - interval: 1m
    input_series:
      - { series: 'up{job="graven"}', values: "1x120" }
      - { series: 'graven_schedule_waiting_seconds{vault="main", task="shred"}', values: "0+60x120" }
      - { series: 'graven_schedule_interval_seconds{vault="main", task="shred"}', values: "600x120" }
      - { series: 'graven_schedule_waiting_seconds{vault="main", task="renew"}', values: "0+60x120" }
      - { series: 'graven_schedule_interval_seconds{vault="main", task="renew"}', values: "86400x120" }
      - { series: 'graven_schedule_failing{vault="main", task="dispose"}', values: "0x10 1x110" }
      - { series: 'graven_schedule_failing{vault="main", task="renew"}', values: "1x10 0x110" }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
      - expr: 'count by (alertname, task) (ALERTS{alertstate="firing"})'
        eval_time: 100m
        exp_samples:
          - { labels: '{alertname="GravenScheduleOverdue", task="shred"}', value: 1 }
          - { labels: '{alertname="GravenScheduleFailing", task="dispose"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'up{job="graven"}', values: "1x120" }
      - { series: 'graven_ingest_last_gap_timestamp_seconds{publication="repaired"}', values: "0x10 600x110" }
      - { series: 'graven_ingest_open_gaps{publication="left"}', values: "0x10 1x50 0x60" }
      - { series: 'graven_ingest_lag_seconds{publication="slow"}', values: "1x10 900x50 1x60" }
      - { series: 'graven_ingest_connected{publication="stopped"}', values: "1x10 _x50 1x60" }
    promql_expr_test:
      - { expr: 'count(ALERTS)', eval_time: 5m, exp_samples: [] }
      - expr: 'count by (alertname, publication) (ALERTS{alertstate="firing"})'
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="GravenIngestGap", publication="repaired"}', value: 1 }
          - { labels: '{alertname="GravenIngestIncomplete", publication="left"}', value: 1 }
          - { labels: '{alertname="GravenIngestBehind", publication="slow"}', value: 1 }
          - { labels: '{alertname="GravenIngestBehind", publication="stopped"}', value: 1 }
      - { expr: 'count(ALERTS)', eval_time: 100m, exp_samples: [] }
  - interval: 1m
    input_series:
      - { series: 'up{job="graven"}', values: "1x60" }
      - { series: 'graven_recovery_point_age_seconds{vault="stuck"}', values: "0+60x60" }
      - { series: 'graven_recovery_point_interval_seconds{vault="stuck"}', values: "60x60" }
      - { series: 'graven_recovery_point_age_seconds{vault="keyless"}', values: "0+60x60" }
      - { series: 'graven_recovery_point_interval_seconds{vault="keyless"}', values: "60x60" }
      - { series: 'graven_recovery_point_age_seconds{vault="hourly"}', values: "0+60x60" }
      - { series: 'graven_recovery_point_interval_seconds{vault="hourly"}', values: "3600x60" }
      - { series: 'graven_key_backup_failing{vault="stuck"}', values: "0x10 1x50" }
      - { series: 'graven_key_backup_failing{vault="hourly"}', values: "0x60" }
      - { series: 'graven_key_backup_failing{vault="hung"}', values: "0x60" }
      - { series: 'graven_key_backup_shred_pending{vault="hung"}', values: "0x10 1x50" }
      - { series: 'graven_vault_keyring_unbacked_files{vault="busy"}', values: "1x60" }
      - { series: 'graven_key_backup_last_success_timestamp_seconds{vault="busy"}', values: "0+60x60" }
      - { series: 'graven_vault_keyring_unbacked_files{vault="hung"}', values: "1x60" }
      - { series: 'graven_key_backup_last_success_timestamp_seconds{vault="hung"}', values: "0x60" }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [] }
      - expr: 'count by (alertname, vault) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="GravenRecoveryPointOld", vault="stuck"}', value: 1 }
          - { labels: '{alertname="GravenNoKeyBackup", vault="keyless"}', value: 1 }
          - { labels: '{alertname="GravenKeyBackupFailing", vault="stuck"}', value: 1 }
          - { labels: '{alertname="GravenKeyBackupFailing", vault="hung"}', value: 1 }
          - { labels: '{alertname="GravenKeyringNotBackedUp", vault="hung"}', value: 1 }
  # The tests of package server also give these two rules the metrics of real outages.
  - interval: 1m
    input_series:
      - { series: 'up{job="graven"}', values: "1x40" }
      - { series: 'graven_safeguard_failing{vault="main", safeguard="backup"}', values: "0x10 1x20 0x8" }
      - { series: 'graven_safeguard_failing{vault="brief", safeguard="witness"}', values: "0x25 1x5 0x8" }
      - { series: 'graven_safeguard_stale{vault="main", safeguard="scrub"}', values: "0x10 1x20 0x8" }
    promql_expr_test:
      - expr: 'count by (alertname, safeguard) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="GravenSafeguardFailing", safeguard="backup"}', value: 1 }
          - { labels: '{alertname="GravenSafeguardStale", safeguard="scrub"}', value: 1 }
      - { expr: 'count(ALERTS)', eval_time: 33m, exp_samples: [] }
  # The last event arrived ten minutes less than a day before the start, and the next one comes after 31 minutes.
  - interval: 1m
    input_series:
      - { series: 'up{job="graven"}', values: "1x35" }
      - { series: 'graven_events_last_arrival_timestamp_seconds{vault="main", stream="app"}', values: "-85800x30 1860x4" }
    promql_expr_test:
      - { expr: 'count(ALERTS)', eval_time: 10m, exp_samples: [] }
      - expr: 'count by (alertname, stream) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="GravenEventStreamSilent", stream="app"}', value: 1 }
      - { expr: 'count(ALERTS)', eval_time: 32m, exp_samples: [] }
