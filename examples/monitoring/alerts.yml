# Alert rules for the hosts of Manes. Each job is expected to be one service, and its name to begin with "manes".
# docs/monitoring.md says what to do about each alert.
groups:
  - name: manes
    rules:
      - alert: ManesHostDown
        expr: up{job=~"manes.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      - alert: ManesNoLeader
        # Only the hosts of a shared ledger report a partition.
        expr: sum by (job, partition) (manes_leader * on (job, instance) group_left (partition) manes_partition_info) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No host leads partition {{ $labels.partition }} of {{ $labels.job }}"
      - alert: ManesRecordsMissing
        expr: manes_problem{kind=~"missing_records|fork"} == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot take over ({{ $labels.kind }}); run `manes hosts`"
      - alert: ManesVerificationFailed
        expr: manes_problem{kind="verification"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The daily verification has failed on {{ $labels.instance }}; run `manes verify`"
      - alert: ManesWitnessConflict
        expr: manes_witness_conflict == 1
        labels: { severity: critical }
        annotations:
          summary: "The witness {{ $labels.witness }} knows another history of {{ $labels.job }}; run `manes doctor`"
      - alert: ManesWitnessBehind
        expr: manes_witness_lag_seconds > 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Records of {{ $labels.job }} have waited over an hour for the witness {{ $labels.witness }}"
      - alert: ManesLedgerStuck
        expr: manes_ledger_stuck == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write its ledger, so all work waits"
      - alert: ManesWorkRefused
        expr: manes_problem{kind=~"partition|rival|server"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot take work ({{ $labels.kind }}); run `manes hosts`"
      - alert: ManesEventsStopped
        expr: manes_problem{kind=~"incoming|outgoing|subjects"} == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not exchange {{ $labels.kind }} events with NATS; run `manes doctor`"
      - alert: ManesDutyStopped
        expr: manes_problem{kind=~"schedule|retention|notify|traces|verifier"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A duty of {{ $labels.instance }} has stopped ({{ $labels.kind }}); run `manes doctor`"
      - alert: ManesSectionBacklog
        expr: manes_section_backlog > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} messages or events wait for [{{ $labels.section }}] of {{ $labels.job }}"
      - alert: ManesIncomingBacklog
        expr: manes_incoming_messages > 1000 or (manes_incoming_messages > 0 and rate(manes_events_total[5m]) == 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} messages wait on NATS to become events of {{ $labels.job }}"
      - alert: ManesStandbyBehind
        expr: manes_standby_lag_messages > 1000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} messages behind the leader"
      - alert: ManesStreamLimit
        expr: manes_problem{kind="space"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A stream of {{ $labels.job }} is nearly full, or deletes waiting messages; run `manes hosts`"
      - alert: ManesErasureUnfinished
        expr: manes_problem{kind="erasure"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} still stores content that it was told to erase"
      - alert: ManesDeadLetters
        expr: manes_open_dead_letters > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} dead letters of {{ $labels.job }} wait for a person; run `manes dead`"
      - alert: ManesAgentWaits
        expr: manes_queued_events > 0 and manes_agent_ready == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} events wait for {{ $labels.agent }}, which is paused or held; run `manes agents`"
      - alert: ManesQuestions
        expr: manes_open_decisions > 0
        for: 15m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.agent }} of {{ $labels.job }} waits for a person; run `manes answer`"
