# Unit tests of whether a service serves: promtool test rules helm/tests/serving.yaml
# `serving` and `tolerance` are the queries of the dashboard's tiles, which must agree with the alerts.
rule_files: [../byzantine-operator/files/alerts.yaml]
evaluation_interval: 30s
tests:
  - name: a service has another condition every ten minutes
    interval: 1m
    input_series:
      - {series: byzantine_operator_reconciles_total, values: 1x120}
      - {series: 'byzantine_operator_service_ready_replicas{service_namespace="n", service_name="w"}', values: 4x9 3x9 4x9 4x9 4x9 4x9 4x9 4x9 4x9 4x9 4x9 0x9}
      - {series: 'byzantine_operator_service_desired_replicas{service_namespace="n", service_name="w"}', values: 4x120}
      - {series: 'byzantine_view{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 0x120}
      - {series: 'byzantine_quorum{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 3x120}
      - {series: 'byzantine_fault_tolerance{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 1x120}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="0"}', values: 0x120}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="1"}', values: 0x120}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="2"}', values: 0x120}
      - {series: 'byzantine_divergences_total{namespace="n", byzantine_dev_service="w", pod="w-0-0", replica="3"}', values: 0x120}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 3x99 1x9 3x9}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 3x99 1x9 3x9}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 3x99 1x9 3x9}
      - {series: 'byzantine_peers_connected{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 3x99 1x9 3x9}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-0-0", condition="impaired"}', values: 0x9 0x9 0x9 1x9 0x9 0x9 0x9 0x9 1x9 0x9 0x9 1x9}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-1-0", condition="impaired"}', values: 0x9 0x9 0x9 1x9 0x9 0x9 0x9 0x9 1x9 0x9 0x9 1x9}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-2-0", condition="impaired"}', values: 0x9 0x9 0x9 1x9 0x9 0x9 0x9 0x9 1x9 0x9 0x9 1x9}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-3-0", condition="impaired"}', values: 0x9 1x9 0x9 1x9 0x9 0x9 0x9 0x9 1x9 1x9 0x9 1x9}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-0-0", condition="no_reader"}', values: 0x29 1x9 0x79}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-0-0", condition="requests_failing"}', values: 0x49 1x9 0x59}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-1-0", condition="requests_failing"}', values: 0x49 1x9 0x59}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-2-0", condition="requests_failing"}', values: 0x49 1x9 0x59}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-3-0", condition="requests_failing"}', values: 0x49 1x9 0x29 1x9 0x19}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-0-0", condition="disk_full"}', values: 0x69 1x9 0x39}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-3-0", condition="disk_full"}', values: 0x69 1x9 0x9 1x9 0x19}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-0-0", condition="paused"}', values: 0x79 1x9 0x29}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-1-0", condition="paused"}', values: 0x79 1x9 0x29}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-2-0", condition="paused"}', values: 0x79 1x9 0x29}
      - {series: 'byzantine_condition{namespace="n", byzantine_dev_service="w", pod="w-3-0", condition="paused"}', values: 0x29 1x9 0x39 1x9 0x29}
    promql_expr_test:
      # All is well.
      - eval_time: 9m
        expr: &serving >-
          (quantile(0.5, byzantine_condition{namespace="n", byzantine_dev_service="w", condition="paused"}) >= 0.5) * 0 + 2 or (quantile(0.5, byzantine_peers_connected{namespace="n", byzantine_dev_service="w"}) + 1 - sum(byzantine_condition{namespace="n", byzantine_dev_service="w", condition="impaired"} == 1 or ignoring (condition) byzantine_peers_connected{namespace="n", byzantine_dev_service="w"} * 0) < quantile(0.5, byzantine_quorum{namespace="n", byzantine_dev_service="w"}) or quantile(0.5, byzantine_condition{namespace="n", byzantine_dev_service="w", condition="requests_failing"}) >= 0.5 or min(byzantine_condition{namespace="n", byzantine_dev_service="w", condition="disk_full"}) == 1) * 0 or quantile(0.5, byzantine_quorum{namespace="n", byzantine_dev_service="w"}) * 0 + 1
        exp_samples: [{value: 1}]
      - eval_time: 9m
        expr: &tolerance >-
          clamp_min(quantile(0.5, byzantine_peers_connected{namespace="n", byzantine_dev_service="w"}) + 1 - sum(byzantine_condition{namespace="n", byzantine_dev_service="w", condition="impaired"} == 1 or ignoring (condition) byzantine_peers_connected{namespace="n", byzantine_dev_service="w"} * 0) - max(count by (pod) (byzantine_divergences_total{namespace="n", byzantine_dev_service="w"})) + quantile(0.5, byzantine_fault_tolerance{namespace="n", byzantine_dev_service="w"}), 0)
        exp_samples: [{value: 1}]
      - eval_time: 9m
        expr: &firing count by (alertname) (ALERTS{alertstate="firing"}) > bool 0
        exp_samples: []
      # One app is dead.
      - {eval_time: 19m, expr: *serving, exp_samples: [{value: 1}]}
      - {eval_time: 19m, expr: *tolerance, exp_samples: [{value: 0}]}
      - eval_time: 19m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ByzantineFaultBudgetSpent"}', value: 1}
          - {labels: '{alertname="ByzantineReplicaNotServing"}', value: 1}
      # It is back.
      - {eval_time: 29m, expr: *serving, exp_samples: [{value: 1}]}
      - {eval_time: 29m, expr: *tolerance, exp_samples: [{value: 1}]}
      - eval_time: 29m
        expr: *firing
        exp_samples: []
      # No reader starts, and replica 3 claims a pause.
      - {eval_time: 39m, expr: *serving, exp_samples: [{value: 0}]}
      - {eval_time: 39m, expr: *tolerance, exp_samples: [{value: 0}]}
      - eval_time: 39m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ByzantineFaultBudgetSpent"}', value: 1}
          - {labels: '{alertname="ByzantineReplicaNotServing"}', value: 1}
          - {labels: '{alertname="ByzantineNotServing"}', value: 1}
          - {labels: '{alertname="ByzantineNoReader"}', value: 1}
      # All apps differ.
      - {eval_time: 59m, expr: *serving, exp_samples: [{value: 0}]}
      - {eval_time: 59m, expr: *tolerance, exp_samples: [{value: 1}]}
      - eval_time: 59m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ByzantineNotServing"}', value: 1}
      # All disks are full.
      - {eval_time: 79m, expr: *serving, exp_samples: [{value: 0}]}
      - {eval_time: 79m, expr: *tolerance, exp_samples: [{value: 1}]}
      - eval_time: 79m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ByzantineNotServing"}', value: 1}
      # The app is being switched.
      - {eval_time: 89m, expr: *serving, exp_samples: [{value: 2}]}
      - {eval_time: 89m, expr: *tolerance, exp_samples: [{value: 0}]}
      - eval_time: 89m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ByzantineFaultBudgetSpent"}', value: 1}
          - {labels: '{alertname="ByzantineReplicaNotServing"}', value: 1}
      # Replica 3 claims all kinds of failure.
      - {eval_time: 99m, expr: *serving, exp_samples: [{value: 1}]}
      - {eval_time: 99m, expr: *tolerance, exp_samples: [{value: 0}]}
      - eval_time: 99m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ByzantineFaultBudgetSpent"}', value: 1}
          - {labels: '{alertname="ByzantineReplicaNotServing"}', value: 1}
      # The network is split in half.
      - {eval_time: 109m, expr: *serving, exp_samples: [{value: 0}]}
      - {eval_time: 109m, expr: *tolerance, exp_samples: [{value: 0}]}
      - eval_time: 109m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ByzantineFaultBudgetSpent"}', value: 1}
          - {labels: '{alertname="ByzantineQuorumLost"}', value: 1}
          - {labels: '{alertname="ByzantineReplicaUnreachable"}', value: 1}
      # All apps are dead.
      - {eval_time: 119m, expr: *serving, exp_samples: [{value: 0}]}
      - {eval_time: 119m, expr: *tolerance, exp_samples: [{value: 0}]}
      - eval_time: 119m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="ByzantineFaultBudgetSpent"}', value: 1}
          - {labels: '{alertname="ByzantineReplicaNotServing"}', value: 1}
          - {labels: '{alertname="ByzantineServiceDown"}', value: 1}

  - name: a busy service is healthy, although its replicas are scraped 7.5 s apart
    interval: 30s
    input_series:
      - {series: byzantine_operator_reconciles_total, values: 1x60}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 0+30000x60}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-1-0"}', values: 7500+30000x60}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-2-0"}', values: 15000+30000x60}
      - {series: 'byzantine_executed_sequence{namespace="n", byzantine_dev_service="w", pod="w-3-0"}', values: 22500+30000x60}
      - {series: 'byzantine_lag_sequences{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 2x60}
      - {series: 'byzantine_verdicts_total{namespace="n", byzantine_dev_service="w", pod="w-0-0"}', values: 0x60}
      - {series: 'byzantine_http_request_duration_seconds_count{namespace="n", byzantine_dev_service="w", pod="w-0-0", code="200"}', values: 0+30000x60}
    promql_expr_test:
      - {eval_time: 30m, expr: *firing, exp_samples: []}
