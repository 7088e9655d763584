# Like alerts.yml, but with few evaluations, because the outage lasts three weeks.
rule_files: [../../../docs/alerts.yml]
evaluation_interval: 12h
tests:
  - name: the alert outlasts the last sample of the cluster
    interval: 12h
    input_series:
      - {series: 'up{job="home", instance="pi1"}', values: "1 0x50"}
      - {series: 'raftpi_up{job="home", instance="pi1"}', values: "1 stale"}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 3w
        exp_samples:
          - {labels: '{alertname="RaftpiNoAnswer", job="home"}', value: 1}
