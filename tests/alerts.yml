# Tests of the alert rules for `promtool test rules`: `./justw check-alerts`.
rule_files: [../examples/monitoring/alerts.yml]
tests:
  - name: a healthy service raises nothing, also during a takeover
    interval: 1m
    input_series:
      - { series: 'up{job="manes",instance="a"}', values: 1x30 }
      - { series: 'manes_leader{job="manes",instance="a"}', values: 1x9 0 1x19 }
      - { series: 'manes_partition_info{job="manes",instance="a",partition="0"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="erasure"}', values: 1x9 0x20 }
      - { series: 'manes_incoming_messages{job="manes",instance="a"}', values: 5x30 }
      - { series: 'manes_events_total{job="manes",instance="a"}', values: 0+100x30 }
      - { series: 'manes_queued_events{job="manes",instance="a",agent="clerk"}', values: 3x30 }
      - { series: 'manes_agent_ready{job="manes",instance="a",agent="clerk"}', values: 1x30 }
      - { series: 'manes_open_decisions{job="manes",instance="a",agent="clerk"}', values: 1x9 0x20 }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: [] }
  - name: each state raises its alert
    interval: 1m
    input_series:
      - { series: 'up{job="manes",instance="c"}', values: 0x30 }
      - { series: 'manes_leader{job="manes",instance="a"}', values: 1x30 }
      - { series: 'manes_leader{job="manes",instance="b"}', values: 0x30 }
      - { series: 'manes_partition_info{job="manes",instance="a",partition="0"}', values: 1x30 }
      - { series: 'manes_partition_info{job="manes",instance="b",partition="1"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="b",kind="missing_records"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="b",kind="fork"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="b",kind="server"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="rival"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="partition"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="incoming"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="outgoing"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="schedule"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="retention"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="notify"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="traces"}', values: 1x30 }
      - { series: 'manes_section_backlog{job="manes",instance="a",section="nats.out.o"}', values: 1001x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="space"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="erasure"}', values: 1x30 }
      - { series: 'manes_problem{job="manes",instance="a",kind="verification"}', values: 1x30 }
      - { series: 'manes_witness_conflict{job="manes",instance="a",witness="w"}', values: 1x30 }
      - { series: 'manes_witness_lag_seconds{job="manes",instance="a",witness="w"}', values: 4000+60x30 }
      - { series: 'manes_ledger_stuck{job="manes",instance="a"}', values: 1x30 }
      - { series: 'manes_incoming_messages{job="manes",instance="a"}', values: 5x30 }
      - { series: 'manes_events_total{job="manes",instance="a"}', values: 7x30 }
      - { series: 'manes_standby_lag_messages{job="manes",instance="b"}', values: 2000x30 }
      - { series: 'manes_open_dead_letters{job="manes",instance="a"}', values: 1x30 }
      - { series: 'manes_queued_events{job="manes",instance="a",agent="clerk"}', values: 3x30 }
      - { series: 'manes_agent_ready{job="manes",instance="a",agent="clerk"}', values: 0x30 }
      - { series: 'manes_open_decisions{job="manes",instance="a",agent="clerk"}', values: 1x30 }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ManesHostDown"}', value: 1 }
          - { labels: '{alertname="ManesNoLeader"}', value: 1 }
          - { labels: '{alertname="ManesRecordsMissing"}', value: 2 }
          - { labels: '{alertname="ManesVerificationFailed"}', value: 1 }
          - { labels: '{alertname="ManesWitnessConflict"}', value: 1 }
          - { labels: '{alertname="ManesWitnessBehind"}', value: 1 }
          - { labels: '{alertname="ManesLedgerStuck"}', value: 1 }
          - { labels: '{alertname="ManesWorkRefused"}', value: 3 }
          - { labels: '{alertname="ManesEventsStopped"}', value: 2 }
          - { labels: '{alertname="ManesDutyStopped"}', value: 4 }
          - { labels: '{alertname="ManesSectionBacklog"}', value: 1 }
          - { labels: '{alertname="ManesIncomingBacklog"}', value: 1 }
          - { labels: '{alertname="ManesStandbyBehind"}', value: 1 }
          - { labels: '{alertname="ManesStreamLimit"}', value: 1 }
          - { labels: '{alertname="ManesErasureUnfinished"}', value: 1 }
          - { labels: '{alertname="ManesDeadLetters"}', value: 1 }
          - { labels: '{alertname="ManesAgentWaits"}', value: 1 }
          - { labels: '{alertname="ManesQuestions"}', value: 1 }
