# Input and expected alerts for docs/alerts.yml. Run: promtool test rules tests/deployment/metrics/alerts.yml
rule_files: [../../../docs/alerts.yml]
evaluation_interval: 15s
tests:
  - name: three healthy nodes, one of which leads
    interval: 15s
    input_series:
      - {series: 'up{job="raftpi", instance="pi1"}', values: "1x400"}
      - {series: 'raftpi_up{job="raftpi", instance="pi1"}', values: "1x400"}
      - {series: 'raftpi_has_leader{job="raftpi", instance="pi1"}', values: "1x400"}
      - {series: 'raftpi_has_leader{job="raftpi", instance="pi2"}', values: "0x400"}
      - {series: 'raftpi_voters{job="raftpi", instance="pi1"}', values: "3x400"}
      - {series: 'raftpi_voters_spare{job="raftpi", instance="pi1"}', values: "1x400"}
      - {series: 'raftpi_role{job="raftpi", instance="pi1", role="leader"}', values: "1x400"}
      - {series: 'raftpi_role{job="raftpi", instance="pi2", role="leader"}', values: "0x400"}
      - {series: 'raftpi_peer_silent{job="raftpi", instance="pi1", peer="pi2"}', values: "0x400"}
      # Only the leader hears all members.
      - {series: 'raftpi_peer_silent{job="raftpi", instance="pi2", peer="pi3"}', values: "1x400"}
      - {series: 'raftpi_backup_age_seconds{job="raftpi", instance="pi1"}', values: "90000x400"}
      - {series: 'raftpi_backup_age_seconds{job="raftpi", instance="pi2"}', values: "900000x400"}
      - {series: 'raftpi_term{job="raftpi", instance="pi1"}', values: "5x200 6x200"}
      - {series: 'raftpi_lag_seconds{job="raftpi", instance="pi1"}', values: "0x400"}
      - {series: 'raftpi_data_bytes{job="raftpi", instance="pi1"}', values: "89x400"}
      - {series: 'raftpi_data_limit_bytes{job="raftpi", instance="pi1"}', values: "100x400"}
      - {series: 'raftpi_card_full{job="raftpi", instance="pi1"}', values: "0x400"}
      - {series: 'raftpi_needs_person{job="raftpi", instance="pi1"}', values: "0x400"}
      - {series: 'raftpi_scrub_rot_total{job="raftpi", instance="pi1"}', values: "1x400"}
      - {series: 'raftpi_sync_pending_seconds{job="raftpi", instance="pi1"}', values: "0.1x400"}
      - {series: 'raftpi_card_life_seconds{job="raftpi", instance="pi1"}', values: "315360000x400"}
      - {series: 'raftpi_sync_duration_seconds_bucket{job="raftpi", instance="pi1", le="0.005"}', values: "0+10x400"}
      - {series: 'raftpi_sync_duration_seconds_bucket{job="raftpi", instance="pi1", le="+Inf"}', values: "0+10x400"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 55m}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 90m}

  - name: every problem at once
    interval: 15s
    input_series:
      - {series: 'up{job="raftpi", instance="pi3"}', values: "0x400"}
      - {series: 'raftpi_up{job="raftpi", instance="pi2"}', values: "0x400"}
      - {series: 'raftpi_has_leader{job="raftpi", instance="pi1"}', values: "0x400"}
      - {series: 'raftpi_voters{job="raftpi", instance="pi1"}', values: "3x400"}
      - {series: 'raftpi_voters_spare{job="raftpi", instance="pi1"}', values: "0x400"}
      - {series: 'raftpi_role{job="raftpi", instance="pi1", role="leader"}', values: "1x400"}
      - {series: 'raftpi_peer_silent{job="raftpi", instance="pi1", peer="pi3"}', values: "1x400"}
      - {series: 'raftpi_backup_age_seconds{job="raftpi", instance="pi1"}', values: "172801+15x400"}
      - {series: 'raftpi_problem{job="raftpi", instance="pi1", id="elections"}', values: "1x400"}
      - {series: 'raftpi_lag_seconds{job="raftpi", instance="pi1"}', values: "31x400"}
      - {series: 'raftpi_data_bytes{job="raftpi", instance="pi1"}', values: "91x400"}
      - {series: 'raftpi_data_limit_bytes{job="raftpi", instance="pi1"}', values: "100x400"}
      - {series: 'raftpi_card_full{job="raftpi", instance="pi1"}', values: "1x400"}
      - {series: 'raftpi_needs_person{job="raftpi", instance="pi1"}', values: "1x400"}
      - {series: 'raftpi_scrub_rot_total{job="raftpi", instance="pi1"}', values: "0x200 1x200"}
      - {series: 'raftpi_sync_pending_seconds{job="raftpi", instance="pi1"}', values: "11x400"}
      - {series: 'raftpi_card_life_seconds{job="raftpi", instance="pi1"}', values: "31000000x400"}
      - {series: 'raftpi_sync_duration_seconds_bucket{job="raftpi", instance="pi1", le="0.5"}', values: "0x400"}
      - {series: 'raftpi_sync_duration_seconds_bucket{job="raftpi", instance="pi1", le="1.0"}', values: "0+10x400"}
      - {series: 'raftpi_sync_duration_seconds_bucket{job="raftpi", instance="pi1", le="+Inf"}', values: "0+10x400"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="RaftpiBackupOld"}', value: 1}
          - {labels: '{alertname="RaftpiBoardDown"}', value: 1}
          - {labels: '{alertname="RaftpiCardFull"}', value: 1}
          - {labels: '{alertname="RaftpiCardHangs"}', value: 1}
          - {labels: '{alertname="RaftpiCardRots"}', value: 1}
          - {labels: '{alertname="RaftpiCardSlow"}', value: 1}
          - {labels: '{alertname="RaftpiCardWearsOut"}', value: 1}
          - {labels: '{alertname="RaftpiLeadersChange"}', value: 1}
          - {labels: '{alertname="RaftpiMemberSilent"}', value: 1}
          - {labels: '{alertname="RaftpiMemoryFull"}', value: 1}
          - {labels: '{alertname="RaftpiNeedsPerson"}', value: 1}
          - {labels: '{alertname="RaftpiNoAnswer"}', value: 1}
          - {labels: '{alertname="RaftpiNoLeader"}', value: 1}
          - {labels: '{alertname="RaftpiNodeDown"}', value: 1}
          - {labels: '{alertname="RaftpiNodeLags"}', value: 1}
          - {labels: '{alertname="RaftpiProblem"}', value: 1}
          - {labels: '{alertname="RaftpiQuorumAtRisk"}', value: 1}

  - name: no backup has an age
    interval: 15s
    input_series:
      - {series: 'raftpi_backups{job="raftpi", instance="pi1"}', values: "7x400"}
      - {series: 'raftpi_backups{job="without", instance="pi1"}', values: "0x400"}
      - {series: 'raftpi_backups{job="fine", instance="pi1"}', values: "7x400"}
      - {series: 'raftpi_backup_age_seconds{job="fine", instance="pi2"}', values: "60x400"}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="RaftpiBackupOld", job="raftpi"}', value: 1}

  - name: a failure does not silence its own warning
    interval: 15s
    input_series:
      - {series: 'raftpi_backup_expected_seconds{job="never"}', values: "172801+15x400"}
      - {series: 'raftpi_backup_expected_seconds{job="new"}', values: "0+15x400"}
      - {series: 'raftpi_backup_expected_seconds{job="fine"}', values: "172801+15x400"}
      - {series: 'raftpi_backup_age_seconds{job="fine"}', values: "60x400"}
      - {series: 'raftpi_backup_directory_failed{job="gone"}', values: "1x400"}
      - {series: 'raftpi_scrub_unacknowledged{job="restarted"}', values: "1x400"}
      - {series: 'raftpi_scrub_unacknowledged{job="acknowledged"}', values: "0x400"}
      - {series: 'raftpi_scrub_rot_total{job="acknowledged"}', values: "0x200 1x200"}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="RaftpiBackupOld", job="never"}', value: 1}
          - {labels: '{alertname="RaftpiBackupOld", job="gone"}', value: 1}
          - {labels: '{alertname="RaftpiCardRots", job="restarted"}', value: 1}

  - name: a lasting problem is one alert until it ends, even if a scrape lacks it
    interval: 15s
    input_series:
      - {series: 'raftpi_problem{job="raftpi", instance="pi1", id="replicas_differ:pi3"}', values: "1x20 stale 1x20 stale"}
      - {series: 'raftpi_problem{job="raftpi", instance="pi2", id="replicas_differ:pi3"}', values: "1x20 stale 1x20 stale"}
    alert_rule_test:
      - alertname: RaftpiProblem
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: raftpi, id: "replicas_differ:pi3", severity: warning}
            exp_annotations:
              summary: "raftpi has the problem replicas_differ:pi3: `raftpi status --check` says what to do"
      - {alertname: RaftpiProblem, eval_time: 12m}

  - name: an upgrade in which each board is away for five minutes
    interval: 15s
    input_series:
      - {series: 'raftpi_problem{job="raftpi", instance="pi1", id="silent:pi3"}', values: "1x20 stale"}
      - {series: 'raftpi_problem{job="raftpi", instance="pi1", id="silent:pi2"}', values: "_x20 1x20 stale"}
      - {series: 'raftpi_problem{job="raftpi", instance="pi1", id="silent:pi1"}', values: "_x40 1x20 stale"}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m}

  - name: transfers are no elections
    interval: 1m
    input_series:
      - {series: 'raftpi_term{job="raftpi", instance="pi1"}', values: "1+1x20"}
    alert_rule_test:
      - {alertname: RaftpiLeadersChange, eval_time: 15m}

  - name: a lasting problem is an alert also if scrapes are minutes apart
    interval: 3m
    input_series:
      - {series: 'raftpi_problem{job="raftpi", instance="pi1", id="silent:pi3"}', values: "1x10"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="RaftpiProblem"}', value: 1}

  - name: no node answers, in a cluster and nowhere else
    interval: 15s
    input_series:
      - {series: 'up{job="boards off", instance="pi1"}', values: "1x8 0x400"}
      - {series: 'raftpi_up{job="boards off", instance="pi1"}', values: "1x8 stale"}
      - {series: 'up{job="daemons down", instance="pi1"}', values: "1x400"}
      - {series: 'raftpi_up{job="daemons down", instance="pi1"}', values: "1x8 0x400"}
      - {series: 'up{job="pods gone", instance="pi1"}', values: "1x8 stale"}
      - {series: 'raftpi_up{job="pods gone", instance="pi1"}', values: "1x8 stale"}
      - {series: 'up{job="one is left", instance="pi1"}', values: "1x400"}
      - {series: 'raftpi_up{job="one is left", instance="pi1"}', values: "1x400"}
      - {series: 'raftpi_up{job="one is left", instance="pi2"}', values: "0x400"}
      - {series: 'up{job="back", instance="pi1"}', values: "1x8 0x20 1x400"}
      - {series: 'raftpi_up{job="back", instance="pi1"}', values: "1x8 stale _x20 1x400"}
      - {series: 'up{job="raftpi-node-exporter", instance="pi1"}', values: "1x20 0x400"}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftpiNoAnswer", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{job="boards off"}', value: 1}
          - {labels: '{job="daemons down"}', value: 1}
          - {labels: '{job="pods gone"}', value: 1}
      - expr: count by (job) (ALERTS{alertname="RaftpiNoAnswer"})
        eval_time: 90m
        exp_samples:
          - {labels: '{job="boards off"}', value: 1}
          - {labels: '{job="daemons down"}', value: 1}

  - name: a leader that commits nothing is critical at once, until it commits
    interval: 15s
    input_series:
      - {series: 'raftpi_problem{job="raftpi", instance="pi1", id="no_writes"}', values: "1x4 stale"}
      - {series: 'raftpi_problem{job="raftpi", instance="pi2", id="no_writes"}', values: "1x4 stale"}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15s
        exp_samples:
          - {labels: 'ALERTS{alertname="RaftpiNoWrites", alertstate="firing", job="raftpi", severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 90s}

  - name: one scrape without a leader is no alert, also if it is the last
    interval: 15s
    input_series:
      - {series: 'raftpi_has_leader{job="raftpi", instance="pi1"}', values: "_x8 0 stale"}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[5m])', eval_time: 5m}

  - name: acknowledged damage does not return while its board is off
    interval: 15s
    input_series:
      - {series: 'raftpi_scrub_rot_total{job="acknowledged"}', values: "0x4 1x8 stale"}
      - {series: 'raftpi_scrub_unacknowledged{job="acknowledged"}', values: "0x4 1x3 0x4 stale"}
      - {series: 'raftpi_scrub_rot_total{job="not yet"}', values: "0x4 1x8 stale"}
      - {series: 'raftpi_scrub_unacknowledged{job="not yet"}', values: "0x4 1x8 stale"}
      - {series: 'raftpi_scrub_rot_total{job="downgraded"}', values: "0x8 1x40"}
      - {series: 'raftpi_scrub_unacknowledged{job="downgraded"}', values: "0x4 stale"}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS)
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RaftpiCardRots", job="not yet"}', value: 1}
          - {labels: '{alertname="RaftpiCardRots", job="downgraded"}', value: 1}
