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
              summary: 'n/w replaced its primary'
              description: >-
                There was a view change in the last ten minutes. This is expected after a restart.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineprimaryreplaced
      - eval_time: 6m
        alertname: ByzantineFaultBudgetSpent
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w cannot tolerate another fault'
              description: >-
                Replicas that serve: 3. One more fault may stop the service.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinefaultbudgetspent
      - eval_time: 9m
        alertname: ByzantineReplicaUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w has an unreachable replica'
              description: >-
                A replica has been unreachable for five minutes. Connected replicas: 3.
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
              summary: 'n/w has no quorum'
              description: >-
                Connected replicas: 2. Requests fail until a quorum is restored. No certified data is lost.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinequorumlost
      - eval_time: 5m
        alertname: ByzantineNoPrimary
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w has no primary'
              description: >-
                No replica reports itself as primary. A view change is not completing, or too few replicas remain to
                start one.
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
              summary: 'Replica 2 of n/w diverged'
              description: >-
                Responses of replica 2 differed from the quorum's. Clients did not receive them. Replicas that
                report this: 2. A lone reporter may itself be faulty.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicadiverged
      - eval_time: 5m
        alertname: ByzantineReplicaEquivocates
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w, replica: "2"}
            exp_annotations:
              summary: 'Replica 2 of n/w signed conflicting messages'
              description: >-
                Treat the node of replica 2 as compromised. Replicas that report proof: 1.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicaequivocates
      - eval_time: 5m
        alertname: ByzantineInvalidMessages
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w, pod: w-0-0, kind: signature}
            exp_annotations:
              summary: 'w-0-0 received invalid messages (signature)'
              description: >-
                Invalid messages in the last ten minutes: 2. The pod's /status names the sender.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineinvalidmessages

  - name: a page differs on all replicas, and replica 3 also lies and excuses itself
    interval: 15s
    input_series:
      - {series: 'byzantine_differing_requests_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", cause="app"}', values: 0x8 5x32}
      - {series: 'byzantine_differing_requests_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", cause="app"}', values: 0x8 5x32}
      - {series: 'byzantine_differing_requests_total{namespace="n", byzantine_dev_service="w", pod="w-2-0", cause="app"}', values: 0x8 5x32}
      - {series: 'byzantine_differing_requests_total{namespace="n", byzantine_dev_service="w", pod="w-3-0", cause="app"}', values: 0x8 5x32}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="1"}', values: 0x8 5x32}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="1"}', values: 0x8 5x32}
      - {series: 'byzantine_divergence_excused{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="1"}', values: 0x12 1x28}
      - {series: 'byzantine_divergence_excused{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="1"}', values: 0x12 1x28}
      - {series: 'byzantine_divergence_excused{namespace="n", byzantine_dev_service="w", pod="w-2-0", replica="1"}', values: 0x12 1x28}
      - {series: 'byzantine_divergence_excused{namespace="n", byzantine_dev_service="w", pod="w-3-0", replica="1"}', values: 0x40}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="3"}', values: 0x8 5x32}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="3"}', values: 0x8 5x32}
      - {series: 'byzantine_divergence_excused{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="3"}', values: 0x40}
      - {series: 'byzantine_divergence_excused{namespace="n", byzantine_dev_service="w", pod="w-1-0", replica="3"}', values: 0x40}
      - {series: 'byzantine_divergence_excused{namespace="n", byzantine_dev_service="w", pod="w-2-0", replica="3"}', values: 0x40}
      - {series: 'byzantine_divergence_excused{namespace="n", byzantine_dev_service="w", pod="w-3-0", replica="3"}', values: 0x12 1x28}
    alert_rule_test:
      - {eval_time: 1m, alertname: ByzantineResponsesDiffer, exp_alerts: []}
      - {eval_time: 3m, alertname: ByzantineReplicaDiverged, exp_alerts: []}
      - eval_time: 5m
        alertname: ByzantineResponsesDiffer
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'The app of n/w is not deterministic'
              description: >-
                Correct replicas gave different responses, and some of those requests get a 502. byz status lists
                the pages.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineresponsesdiffer
      - eval_time: 5m
        alertname: ByzantineReplicaDiverged
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w, replica: "3"}
            exp_annotations:
              summary: 'Replica 3 of n/w diverged'
              description: >-
                Responses of replica 3 differed from the quorum's. Clients did not receive them. Replicas that
                report this: 2. A lone reporter may itself be faulty.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicadiverged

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
              summary: 'n/w has frequent view changes'
              description: >-
                There were 15 view changes in 15 minutes. Each one pauses requests.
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
              summary: 'w-3-0 is lagging'
              description: >-
                The replica has lagged for five minutes and is at least 200 sequences behind.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicalagging
      - eval_time: 15m
        alertname: ByzantineCheckpointsStalled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w has stopped certifying responses'
              description: >-
                Clients are waiting. Executed sequences without a certificate: 30.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinecheckpointsstalled

  - name: a replica of a busy service is ten seconds behind
    interval: 1m
    input_series:
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 200+1200x30}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 200+1200x30}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 0+1200x30}
      - {series: 'byzantine_lag_sequences{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 200x30}
    alert_rule_test:
      - eval_time: 10m
        alertname: ByzantineReplicaLagging
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w, pod: w-3-0}
            exp_annotations:
              summary: 'w-3-0 is lagging'
              description: 'The replica has lagged for five minutes and is at least 200 sequences behind.'
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicalagging

  - name: every request gets a certified 502, and an app is dead, beside sidecars of an earlier release
    interval: 1m
    input_series:
      - {series: 'byzantine_operator_service_ready_replicas{service_namespace="n", service_name="w"}', values: 3x120}
      - {series: 'byzantine_operator_service_desired_replicas{service_namespace="n", service_name="w"}', values: 4x120}
      - {series: 'byzantine_verdicts_total{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 0+60x30}
      - {series: 'byzantine_verdicts_total{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 0+60x30}
      - {series: 'byzantine_http_request_duration_seconds_count{namespace="n", byzantine_dev_service="w", pod="w-0-0", code="502"}', values: 0+30x30}
      - {series: 'byzantine_http_request_duration_seconds_count{namespace="n", byzantine_dev_service="w", pod="w-1-0", code="502"}', values: 0+30x30}
    alert_rule_test:
      - eval_time: 10m
        alertname: ByzantineRequestsFailing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'Requests to n/w get a certified 502'
              description: 'For 100% of requests, no quorum of replicas gave the same response.'
              runbook_url: https://byzantine.dev/docs/runbook#byzantinerequestsfailing
      - eval_time: 10m
        alertname: ByzantineReplicaNotServing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w has a replica that does not serve'
              description: 'Replicas that are not ready, or cannot execute requests: 1. byz status names them.'
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicanotserving

  - name: reads fail without readers, files differ, and a conviction outlasts its counter
    interval: 1m
    input_series:
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-0-0", condition="no_reader"}', values: 1x30}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-0-0", condition="requests_failing"}', values: 1x30}
      - {series: 'byzantine_directory_differs{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 1x30}
      - {series: 'byzantine_convicted{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="2"}', values: 1x30}
    alert_rule_test:
      - eval_time: 3m
        alertname: ByzantineNotServing
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w is not serving'
              description: 'Its replicas are connected, but requests fail. byz status has the cause and the next step.'
              runbook_url: https://byzantine.dev/docs/runbook#byzantinenotserving
      - eval_time: 3m
        alertname: ByzantineNoReader
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w, pod: w-0-0}
            exp_annotations:
              summary: 'n/w-0-0 has no reader'
              description: 'None of its readers starts. Reads get a 502 unless a quorum of replicas has one.'
              runbook_url: https://byzantine.dev/docs/runbook#byzantinenoreader
      - eval_time: 11m
        alertname: ByzantineDirectoriesDiffer
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w, pod: w-0-0}
            exp_annotations:
              summary: 'The files of n/w-0-0 differ from those of its peers'
              description: 'No snapshot is certified unless a quorum has the same files. byz status names them.'
              runbook_url: https://byzantine.dev/docs/runbook#byzantinedirectoriesdiffer
      - eval_time: 11m
        alertname: ByzantineReplicaEquivocates
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w, replica: "2"}
            exp_annotations:
              summary: 'Replica 2 of n/w signed conflicting messages'
              description: 'Treat the node of replica 2 as compromised. Replicas that report proof: 1.'
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicaequivocates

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
              summary: 'w-0-0 has a slow disk'
              description: >-
                The 99th percentile of journal fsync time is 995ms. Every response needs three consecutive fsyncs.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinejournalslow
      - eval_time: 20m
        alertname: ByzantineQuorumLatencyHigh
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w has high quorum latency'
              description: >-
                The 99th percentile of the time from proposal to certificate is 1.99s.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinequorumlatencyhigh
      - eval_time: 20m
        alertname: ByzantineRequestsRefused
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w is failing requests'
              description: >-
                10% of requests fail with 503 or 504.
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
              summary: 'The operator in s is failing to reconcile'
              description: >-
                Reconciliation has been failing for ten minutes. See the services' Stalled condition and Events.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinereconcilesfailing
      - eval_time: 16m
        alertname: ByzantineEnrolmentRefused
        exp_alerts:
          - exp_labels: {severity: warning, namespace: s, result: ForeignPod}
            exp_annotations:
              summary: 'A replica enrolment was rejected (ForeignPod)'
              description: >-
                The service's Events name the replica and the source of the request.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineenrolmentrefused
      - eval_time: 30m
        alertname: ByzantineOperatorAbsent
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'The Byzantine operator is down or not scraped'
              description: >-
                Services keep serving without the operator. Enrolment, repair of objects and rollouts wait for it.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineoperatorabsent

  - name: w loses all replicas, new is starting, and hidden is not scraped
    interval: 1m
    input_series:
      - {series: 'byzantine_operator_service_ready_replicas{namespace="s", service_namespace="n", service_name="w"}', values: 4x9 0x10}
      - {series: 'byzantine_operator_service_desired_replicas{namespace="s", service_namespace="n", service_name="w"}', values: 4x20}
      - {series: 'byzantine_operator_service_starting{namespace="s", service_namespace="n", service_name="w"}', values: 0x20}
      - {series: 'byzantine_operator_service_ready_replicas{namespace="s", service_namespace="n", service_name="new"}', values: 0x20}
      - {series: 'byzantine_operator_service_desired_replicas{namespace="s", service_namespace="n", service_name="new"}', values: 4x20}
      - {series: 'byzantine_operator_service_starting{namespace="s", service_namespace="n", service_name="new"}', values: 1x20}
      - {series: 'byzantine_operator_service_ready_replicas{namespace="s", service_namespace="n", service_name="hidden"}', values: 4x20}
      - {series: 'byzantine_operator_service_desired_replicas{namespace="s", service_namespace="n", service_name="hidden"}', values: 4x20}
      - {series: 'byzantine_operator_service_starting{namespace="s", service_namespace="n", service_name="hidden"}', values: 0x20}
      - {series: 'byzantine_view{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 0x9 stale}
      - {series: 'byzantine_operator_watch_errors_total{namespace="s"}', values: 0+2x20}
    alert_rule_test:
      - {eval_time: 9m, alertname: ByzantineServiceDown, exp_alerts: []}
      - {eval_time: 9m, alertname: ByzantineWatchesFailing, exp_alerts: []}
      - eval_time: 11m
        alertname: ByzantineServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w has no ready replica'
              description: All requests fail. The service's Ready condition has the cause.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineservicedown
      - eval_time: 9m
        alertname: ByzantineSidecarsNotScraped
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: hidden}
            exp_annotations:
              summary: 'n/hidden is not monitored'
              description: Replicas are ready, but Prometheus has no metrics from them, so most alerts cannot fire.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinesidecarsnotscraped
      - eval_time: 15m
        alertname: ByzantineWatchesFailing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: s}
            exp_annotations:
              summary: 'The operator in s cannot watch the API server'
              description: It notices changes late or not at all. Its log has the error.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinewatchesfailing
  - name: one volume fills, one is nearly full, and a body stays damaged
    interval: 1m
    input_series:
      - {series: 'byzantine_volume_size_bytes{namespace="n", pod="w-0-0", volume="ledger"}', values: 10000x120}
      - {series: 'byzantine_volume_reserve_bytes{namespace="n", pod="w-0-0", volume="ledger"}', values: 100x120}
      - {series: 'byzantine_volume_free_bytes{namespace="n", pod="w-0-0", volume="ledger"}', values: 4000-2x120}
      - {series: 'byzantine_volume_size_bytes{namespace="n", pod="w-1-0", volume="app"}', values: 10000x120}
      - {series: 'byzantine_volume_reserve_bytes{namespace="n", pod="w-1-0", volume="app"}', values: 100x120}
      - {series: 'byzantine_volume_free_bytes{namespace="n", pod="w-1-0", volume="app"}', values: 500x120}
      - {series: 'byzantine_volume_size_bytes{namespace="n", pod="w-2-0", volume="ledger"}', values: 10000x120}
      - {series: 'byzantine_volume_reserve_bytes{namespace="n", pod="w-2-0", volume="ledger"}', values: 100x120}
      - {series: 'byzantine_volume_free_bytes{namespace="n", pod="w-2-0", volume="ledger"}', values: 9000-2x120}
      - {series: 'byzantine_damaged_bodies{namespace="n", pod="w-0-0"}', values: 1x120}
      - {series: 'byzantine_damaged_bodies{namespace="n", pod="w-1-0"}', values: 0x115 1x4}
    alert_rule_test:
      - eval_time: 2h
        alertname: ByzantineVolumeFilling
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, pod: w-0-0, volume: ledger}
            exp_annotations:
              summary: 'The ledger volume of n/w-0-0 is filling up'
              description: At the current rate, requests are rejected within four days.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinevolumefilling
      - eval_time: 2h
        alertname: ByzantineVolumeNearlyFull
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, pod: w-1-0, volume: app}
            exp_annotations:
              summary: 'The app volume of n/w-1-0 is nearly full'
              description: Requests are rejected, or will be soon. Enlarge the volume.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinevolumenearlyfull
      - eval_time: 2h
        alertname: ByzantineBodiesDamaged
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, pod: w-0-0}
            exp_annotations:
              summary: 'n/w-0-0 has damaged bodies'
              description: They are corrupt or missing, and no other replica has replaced them.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinebodiesdamaged

  - name: one ledger fills soon and one in months, and one archive keeps failing
    interval: 1m
    input_series:
      - {series: 'byzantine_ledger_full_in_seconds{namespace="n", pod="w-0-0"}', values: 900000-60x120}
      - {series: 'byzantine_ledger_full_in_seconds{namespace="n", pod="w-1-0"}', values: 9000000-60x120}
      - {series: 'byzantine_ledger_not_pruning{namespace="n", pod="w-0-0", reason="ArchiveFailing"}', values: 1x120}
      - {series: 'byzantine_ledger_not_pruning{namespace="n", pod="w-1-0", reason="ArchiveFailing"}', values: 0x110 1x9}
      - {series: 'byzantine_ledger_not_pruning{namespace="n", pod="w-1-0", reason="HistoryKept"}', values: 1x120}
    alert_rule_test:
      - eval_time: 2h
        alertname: ByzantineLedgerWillFill
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, pod: w-0-0}
            exp_annotations:
              summary: 'The ledger volume of n/w-0-0 will be full within two weeks'
              description: The condition LedgerBounded says whether the ledger prunes, and why not.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineledgerwillfill
      - eval_time: 2h
        alertname: ByzantineArchiveFailing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, pod: w-0-0, reason: ArchiveFailing}
            exp_annotations:
              summary: 'n/w-0-0 cannot write its archive'
              description: Its ledger prunes nothing meanwhile, and grows.
              runbook_url: https://byzantine.dev/docs/runbook#byzantinearchivefailing

  - name: a backup stops the service for ten minutes, and its replicas need three to start
    interval: 1m
    input_series:
      - {series: 'byzantine_operator_service_ready_replicas{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 4x9 0x12 4x30}
      - {series: 'byzantine_operator_service_desired_replicas{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 4x60}
      - {series: 'byzantine_operator_service_stopped{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 0x9 1x9 0x40}
    alert_rule_test:
      - {eval_time: 11m, alertname: ByzantineServiceDown, exp_alerts: []}
      - {eval_time: 19m, alertname: ByzantineServiceDown, exp_alerts: []}
      - {eval_time: 22m, alertname: ByzantineServiceDown, exp_alerts: []}
      - {eval_time: 30m, alertname: ByzantineServiceDown, exp_alerts: []}

  - name: a service stays stopped
    interval: 1m
    input_series:
      - {series: 'byzantine_operator_service_ready_replicas{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 4x9 0x50}
      - {series: 'byzantine_operator_service_desired_replicas{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 4x60}
      - {series: 'byzantine_operator_service_stopped{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 0x9 1x50}
    alert_rule_test:
      - {eval_time: 38m, alertname: ByzantineServiceDown, exp_alerts: []}
      - eval_time: 41m
        alertname: ByzantineServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w has no ready replica'
              description: All requests fail. The service's Ready condition has the cause.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineservicedown

  - name: a service does not come back after a backup
    interval: 1m
    input_series:
      - {series: 'byzantine_operator_service_ready_replicas{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 4x9 0x50}
      - {series: 'byzantine_operator_service_desired_replicas{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 4x60}
      - {series: 'byzantine_operator_service_stopped{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 0x9 1x4 0x45}
    alert_rule_test:
      - {eval_time: 18m, alertname: ByzantineServiceDown, exp_alerts: []}
      - eval_time: 21m
        alertname: ByzantineServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: w}
            exp_annotations:
              summary: 'n/w has no ready replica'
              description: All requests fail. The service's Ready condition has the cause.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineservicedown

  - name: a service fails while another is stopped, and the operator is replaced
    interval: 1m
    input_series:
      - {series: 'byzantine_operator_service_ready_replicas{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 4x9 0x2 stale}
      - {series: 'byzantine_operator_service_desired_replicas{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 4x12 stale}
      - {series: 'byzantine_operator_service_stopped{namespace="s", pod="o", service_namespace="n", service_name="w"}', values: 0x9 1x2 stale}
      - {series: 'byzantine_operator_service_ready_replicas{namespace="s", pod="p", service_namespace="n", service_name="w"}', values: _x13 0x9}
      - {series: 'byzantine_operator_service_desired_replicas{namespace="s", pod="p", service_namespace="n", service_name="w"}', values: _x13 4x9}
      - {series: 'byzantine_operator_service_stopped{namespace="s", pod="p", service_namespace="n", service_name="w"}', values: _x13 1x9}
      - {series: 'byzantine_operator_service_ready_replicas{namespace="s", pod="o", service_namespace="n", service_name="failed"}', values: 4x9 0x12}
      - {series: 'byzantine_operator_service_desired_replicas{namespace="s", pod="o", service_namespace="n", service_name="failed"}', values: 4x22}
      - {series: 'byzantine_operator_service_stopped{namespace="s", pod="o", service_namespace="n", service_name="failed"}', values: 0x22}
    alert_rule_test:
      - eval_time: 16m
        alertname: ByzantineServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, byzantine_dev_service: failed}
            exp_annotations:
              summary: 'n/failed has no ready replica'
              description: All requests fail. The service's Ready condition has the cause.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineservicedown

  - name: an old failure of an outcall returns after a gap in the scrapes
    interval: 1m
    input_series:
      - {series: 'byzantine_fault_tolerance{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 1x40 _x8 1x30}
      - {series: 'byzantine_outcalls_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", upstream="pay", outcome="timed_out"}', values: 1x40 _x8 1x30}
      - {series: 'byzantine_outcalls_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", upstream="pay", outcome="timed_out"}', values: 1x40 _x8 1x30}
    alert_rule_test:
      - {eval_time: 57m, alertname: ByzantineOutcallsFailing, exp_alerts: []}

  - name: one replica alone reports failed outcalls, then a first one times out, and later the relay is gone
    interval: 1m
    input_series:
      - {series: 'byzantine_fault_tolerance{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 1x60}
      - {series: 'byzantine_outcalls_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", upstream="pay", outcome="responded"}', values: 0+5x60}
      - {series: 'byzantine_outcalls_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", upstream="pay", outcome="responded"}', values: 0+5x60}
      - {series: 'byzantine_outcalls_total{namespace="n", byzantine_dev_service="w", pod="w-3-0", upstream="pay", outcome="differing"}', values: 0+1x60}
      - {series: 'byzantine_outcalls_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", upstream="pay", outcome="timed_out"}', values: _x15 1x45}
      - {series: 'byzantine_outcalls_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", upstream="pay", outcome="timed_out"}', values: _x15 1x45}
      - {series: 'byzantine_outcalls_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", upstream="mail", outcome="no_relay"}', values: 0x40 1+1x19}
      - {series: 'byzantine_outcalls_total{namespace="n", byzantine_dev_service="w", pod="w-1-0", upstream="mail", outcome="no_relay"}', values: 0x40 1+1x19}
    alert_rule_test:
      - {eval_time: 5m, alertname: ByzantineOutcallsFailing, exp_alerts: []}
      - eval_time: 17m
        alertname: ByzantineOutcallsFailing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w, upstream: pay, outcome: timed_out}
            exp_annotations:
              summary: 'Outcalls of n/w to pay fail (timed_out)'
              description: The app got no response from the upstream, which may still have run the call. byz status has the next step.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineoutcallsfailing
      - {eval_time: 35m, alertname: ByzantineOutcallsFailing, exp_alerts: []}
      - eval_time: 45m
        alertname: ByzantineOutcallsFailing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, byzantine_dev_service: w, upstream: mail, outcome: no_relay}
            exp_annotations:
              summary: 'Outcalls of n/w to mail fail (no_relay)'
              description: The app got no response from the upstream, which may still have run the call. byz status has the next step.
              runbook_url: https://byzantine.dev/docs/runbook#byzantineoutcallsfailing
