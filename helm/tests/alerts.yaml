# Unit tests of the alerts: promtool test rules helm/tests/alerts.yaml
# `a+bxn` is a series that begins at a and grows by b, n times; `_` is no sample.
rule_files: [../byzantine-operator/files/alerts.yaml]
evaluation_interval: 15s
tests:
  - name: all is well, and nothing fires
    interval: 15s
    input_series: &well
      - {series: 'byzantine_quorum{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 3x240}
      - {series: 'byzantine_quorum{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 3x240}
      - {series: 'byzantine_quorum{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 3x240}
      - {series: 'byzantine_quorum{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 3x240}
      - {series: 'byzantine_fault_tolerance{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 1x240}
      - {series: 'byzantine_fault_tolerance{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 1x240}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 3x240}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 3x240}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 3x240}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 3x240}
      - {series: 'byzantine_is_primary{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 1x240}
      - {series: 'byzantine_is_primary{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 0x240}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="0"}', values: 0x240}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="1"}', values: 0x240}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="2"}', values: 0x240}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="3"}', values: 0x240}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 0+10x240}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 0+10x240}
      - {series: 'byzantine_certified_sequence{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 0+10x240}
      - {series: 'byzantine_certified_sequence{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 0+10x240}
      - {series: 'byzantine_http_request_duration_seconds_count{namespace="n", byzantine_dev_service="w", pod="w-1-0", code="200"}', values: 0+100x240}
    alert_rule_test: &silence
      - {eval_time: 45m, alertname: ByzantineQuorumLost, exp_alerts: []}
      - {eval_time: 45m, alertname: ByzantineFaultBudgetSpent, exp_alerts: []}
      - {eval_time: 45m, alertname: ByzantineReplicaUnreachable, exp_alerts: []}
      - {eval_time: 45m, alertname: ByzantineNoPrimary, exp_alerts: []}
      - {eval_time: 45m, alertname: ByzantinePrimaryReplaced, exp_alerts: []}
      - {eval_time: 45m, alertname: ByzantineViewChangesFrequent, exp_alerts: []}
      - {eval_time: 45m, alertname: ByzantineReplicaDiverged, exp_alerts: []}
      - {eval_time: 45m, alertname: ByzantineReplicaLagging, exp_alerts: []}
      - {eval_time: 45m, alertname: ByzantineCheckpointsStalled, exp_alerts: []}
      - {eval_time: 45m, alertname: ByzantineRequestsRefused, exp_alerts: []}

  - name: the primary is killed, the others replace it, and one fault is spent
    interval: 15s
    input_series:
      - {series: 'byzantine_is_primary{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 1x8 stale}
      - {series: 'byzantine_is_primary{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 0x9 1x60}
      - {series: 'byzantine_is_primary{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 0x69}
      - {series: 'byzantine_is_primary{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 0x69}
      - {series: 'byzantine_view_changes_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", reason="request"}', values: 0x8 stale}
      - {series: 'byzantine_view_changes_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", reason="request"}', values: 0x9 1x60}
      - {series: 'byzantine_view_changes_total{namespace="n", byzantine_dev_service="w", pod="w-2-0", reason="request"}', values: 0x9 1x60}
      - {series: 'byzantine_view_changes_total{namespace="n", byzantine_dev_service="w", pod="w-3-0", reason="request"}', values: 0x9 1x60}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 3x8 stale}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 3x8 2x60}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 3x8 2x60}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 3x8 2x60}
      - {series: 'byzantine_quorum{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 3x69}
      - {series: 'byzantine_fault_tolerance{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 1x69}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="0"}', values: 0x69}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="1"}', values: 0x69}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="2"}', values: 0x69}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="3"}', values: 0x69}
    alert_rule_test:
      - {eval_time: 2m, alertname: ByzantinePrimaryReplaced, exp_alerts: []}
      - eval_time: 4m
        alertname: ByzantinePrimaryReplaced
        exp_alerts:
          - exp_labels: {severity: info, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: n/w replaced its primary
              description: The replicas left a view in the last ten minutes. That is what they are for.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineprimaryreplaced
      - eval_time: 6m
        alertname: ByzantineFaultBudgetSpent
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: n/w tolerates no further fault
              description: Only 3 replicas reach each other. The service answers, and may stop at the next fault.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinefaultbudgetspent
      - eval_time: 9m
        alertname: ByzantineReplicaUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: n/w misses a replica
              description: Only 3 replicas reach each other, for five minutes.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicaunreachable
      - {eval_time: 9m, alertname: ByzantineQuorumLost, exp_alerts: []}
      - {eval_time: 9m, alertname: ByzantineNoPrimary, exp_alerts: []}

  - name: two of four are cut off, whatever the one liar among the others says
    interval: 15s
    input_series:
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 3x40}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 1x40}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 0x40}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 1x40}
      - {series: 'byzantine_quorum{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 0x40}
      - {series: 'byzantine_quorum{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 3x40}
      - {series: 'byzantine_quorum{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 3x40}
      - {series: 'byzantine_quorum{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 3x40}
      - {series: 'byzantine_is_primary{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 0x40}
      - {series: 'byzantine_is_primary{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 0x40}
    alert_rule_test:
      - eval_time: 5m
        alertname: ByzantineQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: n/w has no quorum
              description: >-
                Replicas reach only 2 of their number, themselves included. Requests are refused with
                503 until a quorum is back. Nothing that was certified is lost.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinequorumlost
      - eval_time: 5m
        alertname: ByzantineNoPrimary
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: n/w has no primary
              description: >-
                No replica says that it is primary: a view change does not finish, or too few are left to begin one.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinenoprimary

  - name: a liar is outvoted, then contradicts itself, and sends signatures of nobody
    interval: 15s
    input_series:
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="2"}', values: 0x8 5x32}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="2"}', values: 0x8 5x32}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-3-0", replica="2"}', values: 0x40}
      - {series: 'byzantine_equivocations_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="2"}', values: 0x8 1x32}
      - {series: 'byzantine_rejections_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", kind="signature"}', values: 0x8 2x32}
      - {series: 'byzantine_rejections_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", kind="wrong_view"}', values: 0+5x40}
    alert_rule_test:
      - {eval_time: 1m, alertname: ByzantineReplicaDiverged, exp_alerts: []}
      - eval_time: 5m
        alertname: ByzantineReplicaDiverged
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w, replica: "2"}
            exp_annotations:
              summary: replica 2 of n/w answers wrongly
              description: >-
                2 replicas saw answers of replica 2 that differ from the settled ones. Clients
                did not get them. A single witness may be the liar itself.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicadiverged
      - eval_time: 5m
        alertname: ByzantineReplicaEquivocates
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w, replica: "2"}
            exp_annotations:
              summary: replica 2 of n/w signed contradictions
              description: >-
                1 replicas hold two statements signed by replica 2 where one is allowed. Treat its
                node as owned by an attacker.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicaequivocates
      - eval_time: 5m
        alertname: ByzantineInvalidMessages
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w, pod: w-0-0, kind: signature}
            exp_annotations:
              summary: w-0-0 receives messages that no correct replica sends (signature)
              description: 2 in ten minutes. The pod's /status names the sender.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineinvalidmessages

  - name: a primary that is too slow is replaced again and again
    interval: 1m
    input_series:
      - {series: 'byzantine_view_changes_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", reason="request"}', values: 0+1x30}
      - {series: 'byzantine_view_changes_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", reason="request"}', values: 0+1x30}
      - {series: 'byzantine_view_changes_total{namespace="n", byzantine_dev_service="w", pod="w-2-0", reason="request"}', values: 0+1x30}
    alert_rule_test:
      - {eval_time: 3m, alertname: ByzantineViewChangesFrequent, exp_alerts: []}
      - eval_time: 20m
        alertname: ByzantineViewChangesFrequent
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: n/w keeps replacing its primary
              description: 15 views were left in 15 minutes; each costs a pause.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineviewchangesfrequent

  - name: rollouts under load end views, and certificates follow a little behind
    interval: 1m
    input_series:
      - {series: 'byzantine_view_changes_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", reason="restart"}', values: 0+1x30}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 2+100x30}
      - {series: 'byzantine_certified_sequence{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 0+100x30}
    alert_rule_test:
      - {eval_time: 20m, alertname: ByzantineViewChangesFrequent, exp_alerts: []}
      - {eval_time: 20m, alertname: ByzantineCheckpointsStalled, exp_alerts: []}

  - name: one replica lags, and nothing is certified
    interval: 1m
    input_series:
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 1000x30}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 1000x30}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 1000x30}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 800x30}
      - {series: 'byzantine_certified_sequence{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 970x30}
      - {series: 'byzantine_certified_sequence{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 970x30}
      - {series: 'byzantine_certified_sequence{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 970x30}
      - {series: 'byzantine_certified_sequence{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 800x30}
    alert_rule_test:
      - eval_time: 10m
        alertname: ByzantineReplicaLagging
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w, pod: w-3-0}
            exp_annotations:
              summary: w-3-0 lags behind
              description: It has 200 sequences to catch up with, for five minutes.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicalagging
      - eval_time: 15m
        alertname: ByzantineCheckpointsStalled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: n/w certifies nothing
              description: 30 executed sequences wait for a certificate, and their clients with them.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinecheckpointsstalled

  - name: a disk that syncs in a second makes agreement slow, and clients are refused
    interval: 1m
    input_series:
      - {series: 'byzantine_journal_fsync_duration_seconds_bucket{namespace="n", byzantine_dev_service="w", pod="w-0-0", le="0.5"}', values: 0x30}
      - {series: 'byzantine_journal_fsync_duration_seconds_bucket{namespace="n", byzantine_dev_service="w", pod="w-0-0", le="1"}', values: 0+60x30}
      - {series: 'byzantine_journal_fsync_duration_seconds_bucket{namespace="n", byzantine_dev_service="w", pod="w-0-0", le="+Inf"}', values: 0+60x30}
      - {series: 'byzantine_quorum_latency_seconds_bucket{namespace="n", byzantine_dev_service="w", pod="w-0-0", phase="attest", le="1"}', values: 0x30}
      - {series: 'byzantine_quorum_latency_seconds_bucket{namespace="n", byzantine_dev_service="w", pod="w-0-0", phase="attest", le="2"}', values: 0+60x30}
      - {series: 'byzantine_quorum_latency_seconds_bucket{namespace="n", byzantine_dev_service="w", pod="w-0-0", phase="attest", le="+Inf"}', values: 0+60x30}
      - {series: 'byzantine_http_request_duration_seconds_count{namespace="n", byzantine_dev_service="w", pod="w-0-0", code="200"}', values: 0+90x30}
      - {series: 'byzantine_http_request_duration_seconds_count{namespace="n", byzantine_dev_service="w", pod="w-0-0", code="503"}', values: 0+10x30}
    alert_rule_test:
      - eval_time: 20m
        alertname: ByzantineJournalSlow
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w, pod: w-0-0}
            exp_annotations:
              summary: the disk of w-0-0 is slow
              description: >-
                The slowest hundredth of syncs takes 995ms. Each answer waits for three in a row,
                so the replica answers no faster than that.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinejournalslow
      - eval_time: 20m
        alertname: ByzantineQuorumLatencyHigh
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: n/w agrees slowly
              description: >-
                The slowest hundredth of batches takes 1.99s from proposal to certificate,
                half of the default requestTimeout or more.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinequorumlatencyhigh
      - eval_time: 20m
        alertname: ByzantineRequestsRefused
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: n/w refuses requests
              description: 10% of requests end in 503 or 504.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinerequestsrefused

  - name: an operator that fails, then goes; and one stranger who tried once
    interval: 1m
    input_series:
      - {series: 'byzantine_operator_reconciles_total{namespace="s", result="error"}', values: 0+3x20 stale}
      - {series: 'byzantine_operator_reconciles_total{namespace="s", result="ok"}', values: 0+9x20 stale}
      - {series: 'byzantine_operator_enrolments_total{namespace="s", result="complete"}', values: 4x20}
      - {series: 'byzantine_operator_enrolments_total{namespace="s", result="ForeignPod"}', values: _x14 1x6}
    alert_rule_test:
      - {eval_time: 10m, alertname: ByzantineOperatorAbsent, exp_alerts: []}
      - {eval_time: 12m, alertname: ByzantineEnrolmentRefused, exp_alerts: []}
      - eval_time: 15m
        alertname: ByzantineReconcilesFailing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: s}
            exp_annotations:
              summary: the operator in s cannot do its work
              description: For ten minutes it could not do all that a service needs. Condition Stalled and the Events of the services say what, and why.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereconcilesfailing
      - eval_time: 16m
        alertname: ByzantineEnrolmentRefused
        exp_alerts:
          - exp_labels: {severity: warning, namespace: s, result: ForeignPod}
            exp_annotations:
              summary: somebody was refused as a replica (ForeignPod)
              description: The Events of the service say which replica was asked for, and from where.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineenrolmentrefused
      - eval_time: 30m
        alertname: ByzantineOperatorAbsent
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: no operator looks after the Byzantine services
              description: >-
                Services answer and heal without the operator. Enrolment, repair of their objects and rollouts wait for it.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineoperatorabsent
