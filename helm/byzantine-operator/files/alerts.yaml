# Prometheus alerting rules. docs/runbook.md has an entry for each alert.
#
# A service is identified by the labels `namespace` and `byzantine_dev_service`; the latter comes
# from the pod label byzantine.dev/service. A faulty replica can report false metrics, so values on
# which replicas should agree use the median, which up to f faulty replicas cannot move outside the
# range of the correct ones. Reports about another replica are shown with the number of reporters.
#
# The replicas that serve are the connected ones less the impaired ones. That also holds where Prometheus
# scrapes only some of a service's replicas. The dashboard and `byz status` count in the same way.
groups:
  - name: byzantine-service
    rules:
      # The first two rules use the operator's gauges, because the series of a dead sidecar disappear.
      - alert: ByzantineServiceDown
        # A planned stop may last 30 minutes in all, of which 5 are for the replicas to start again.
        expr: |
          max by (namespace, byzantine_dev_service) (label_replace(label_replace(
            byzantine_operator_service_ready_replicas == 0
              and byzantine_operator_service_desired_replicas > 0
              unless byzantine_operator_service_starting == 1
              unless on (service_namespace, service_name) (
                max_over_time(byzantine_operator_service_stopped[5m]) == 1
                  and on (service_namespace, service_name)
                    max_over_time(byzantine_operator_service_ready_replicas[30m]) > 0),
            "namespace", "$1", "service_namespace", "(.*)"), "byzantine_dev_service", "$1", "service_name", "(.*)"))
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} has no ready replica'
          description: >-
            All requests fail. The service's Ready condition has the cause.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineservicedown
      - alert: ByzantineSidecarsNotScraped
        expr: |
          max by (namespace, byzantine_dev_service) (label_replace(label_replace(
            byzantine_operator_service_ready_replicas > 0,
            "namespace", "$1", "service_namespace", "(.*)"), "byzantine_dev_service", "$1", "service_name", "(.*)"))
          unless on (namespace, byzantine_dev_service) byzantine_view
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} is not monitored'
          description: >-
            Replicas are ready, but Prometheus has no metrics from them, so most alerts cannot fire.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinesidecarsnotscraped
      - alert: ByzantineQuorumLost
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5, byzantine_peers_connected) + 1
            < quantile by (namespace, byzantine_dev_service) (0.5, byzantine_quorum)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} has no quorum'
          description: >-
            Connected replicas: {{ $value }}. Requests fail until a quorum is restored. No certified data is
            lost.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinequorumlost
      - alert: ByzantineNotServing
        # A planned pause is no outage. ByzantineServiceDown and ByzantineQuorumLost report their own cases.
        expr: |
          (quantile by (namespace, byzantine_dev_service) (0.5, byzantine_peers_connected) + 1
            - sum by (namespace, byzantine_dev_service) (
                byzantine_condition{condition="impaired"} == 1 or ignoring (condition) byzantine_peers_connected * 0)
            < quantile by (namespace, byzantine_dev_service) (0.5, byzantine_quorum)
            or quantile by (namespace, byzantine_dev_service) (0.5, byzantine_condition{condition="requests_failing"}) >= 0.5
            or min by (namespace, byzantine_dev_service) (byzantine_condition{condition="disk_full"}) == 1)
          unless quantile by (namespace, byzantine_dev_service) (0.5, byzantine_condition{condition="paused"}) >= 0.5
          unless quantile by (namespace, byzantine_dev_service) (0.5, byzantine_peers_connected) + 1
            < quantile by (namespace, byzantine_dev_service) (0.5, byzantine_quorum)
          unless max by (namespace, byzantine_dev_service) (label_replace(label_replace(
            byzantine_operator_service_ready_replicas == 0,
            "namespace", "$1", "service_namespace", "(.*)"), "byzantine_dev_service", "$1", "service_name", "(.*)"))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} is not serving'
          description: >-
            Its replicas are connected, but requests fail. byz status has the cause and the next step.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinenotserving
      - alert: ByzantineFaultBudgetSpent
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5, byzantine_peers_connected) + 1
            - sum by (namespace, byzantine_dev_service) (
                byzantine_condition{condition="impaired"} == 1 or ignoring (condition) byzantine_peers_connected * 0)
            <= quantile by (namespace, byzantine_dev_service) (0.5,
                 count by (namespace, byzantine_dev_service, pod) (byzantine_divergences_total))
             - quantile by (namespace, byzantine_dev_service) (0.5, byzantine_fault_tolerance)
          unless quantile by (namespace, byzantine_dev_service) (0.5, byzantine_fault_tolerance) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} cannot tolerate another fault'
          description: >-
            Replicas that serve: {{ $value }}. One more fault may stop the service.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinefaultbudgetspent
      - alert: ByzantineReplicaUnreachable
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5, byzantine_peers_connected) + 1
            < quantile by (namespace, byzantine_dev_service) (0.5,
                count by (namespace, byzantine_dev_service, pod) (byzantine_divergences_total))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} has an unreachable replica'
          description: >-
            A replica has been unreachable for five minutes. Connected replicas: {{ $value }}.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicaunreachable
      - alert: ByzantineReplicaNotServing
        # The operator's gauges also cover a pod that does not run, and a sidecar of an earlier release.
        expr: |
          max by (namespace, byzantine_dev_service) (label_replace(label_replace(
            byzantine_operator_service_desired_replicas - (byzantine_operator_service_ready_replicas > 0) > 0,
            "namespace", "$1", "service_namespace", "(.*)"), "byzantine_dev_service", "$1", "service_name", "(.*)"))
          or count by (namespace, byzantine_dev_service) (byzantine_condition{condition="impaired"} == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} has a replica that does not serve'
          description: >-
            Replicas that are not ready, or cannot execute requests: {{ $value }}. byz status names them.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicanotserving
      - alert: ByzantineNoPrimary
        expr: |
          sum by (namespace, byzantine_dev_service) (byzantine_is_primary) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} has no primary'
          description: >-
            No replica reports itself as primary. A view change is not completing, or too few replicas remain to
            start one.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinenoprimary
      - alert: ByzantinePrimaryReplaced
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5,
            sum without (reason) (increase(byzantine_view_changes_total[10m]))) >= 1
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} replaced its primary'
          description: >-
            There was a view change in the last ten minutes. This is expected after a restart.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineprimaryreplaced
      - alert: ByzantineViewChangesFrequent
        # Restarts are excluded, because every rollout causes view changes.
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5,
            sum without (reason) (increase(byzantine_view_changes_total{reason!="restart"}[15m]))) >= 4
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} has frequent view changes'
          description: >-
            There were {{ $value | printf "%.0f" }} view changes in 15 minutes. Each one pauses requests.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineviewchangesfrequent
      - alert: ByzantineQuorumLatencyHigh
        expr: |
          histogram_quantile(0.99, sum by (namespace, byzantine_dev_service, le) (
            rate(byzantine_quorum_latency_seconds_bucket{phase="attest"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} has high quorum latency'
          description: >-
            The 99th percentile of the time from proposal to certificate is {{ $value | humanizeDuration }}.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinequorumlatencyhigh
      - alert: ByzantineRequestsRefused
        expr: |
          sum by (namespace, byzantine_dev_service) (
              rate(byzantine_http_request_duration_seconds_count{code=~"503|504"}[5m]))
            / sum by (namespace, byzantine_dev_service) (
                rate(byzantine_http_request_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} is failing requests'
          description: >-
            {{ $value | humanizePercentage }} of requests fail with 503 or 504.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinerequestsrefused
      - alert: ByzantineRequestsFailing
        # Every replica counts every certified 502, but a gateway counts only its own requests.
        expr: |
          clamp_max(quantile by (namespace, byzantine_dev_service) (0.5, rate(byzantine_verdicts_total[5m]))
            / sum by (namespace, byzantine_dev_service) (
                rate(byzantine_http_request_duration_seconds_count[5m])), 1) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Requests to {{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} get a certified 502'
          description: >-
            For {{ $value | humanizePercentage }} of requests, no quorum of replicas gave the same response.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinerequestsfailing
      - alert: ByzantineResponsesDiffer
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5,
            increase(byzantine_differing_requests_total{cause="app"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The app of {{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} is not deterministic'
          description: >-
            Correct replicas gave different responses, and some of those requests get a 502. byz status lists
            the pages.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineresponsesdiffer
      - alert: ByzantineOutcallsFailing
        # More than f replicas must report it. A new series has no increase yet, so its first value
        # counts instead. One that returns after a gap in the scrapes is not new.
        expr: |
          count by (namespace, byzantine_dev_service, upstream, outcome) (
            increase(byzantine_outcalls_total{outcome!="responded"}[10m]) > 0
            or (byzantine_outcalls_total{outcome!="responded"} > 0
              unless last_over_time(byzantine_outcalls_total[1d] offset 10m)))
          > on (namespace, byzantine_dev_service) group_left
            quantile by (namespace, byzantine_dev_service) (0.5, byzantine_fault_tolerance)
        labels: {severity: warning}
        annotations:
          summary: 'Outcalls of {{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} to {{ $labels.upstream }} fail ({{ $labels.outcome }})'
          description: >-
            The app got no response from the upstream, which may still have run the call. byz status has the next
            step.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineoutcallsfailing
  - name: byzantine-replica
    rules:
      - alert: ByzantineReplicaDiverged
        # The wait gives a page that differs on all replicas the time to show that it does.
        expr: |
          count by (namespace, byzantine_dev_service, replica) (
            increase(byzantine_divergences_total[10m]) > 0) > 0
          unless quantile by (namespace, byzantine_dev_service, replica) (0.5, byzantine_divergence_excused) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Replica {{ $labels.replica }} of {{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} diverged'
          description: >-
            Responses of replica {{ $labels.replica }} differed from the quorum's. Clients did not receive them.
            Replicas that report this: {{ $value }}. A lone reporter may itself be faulty.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicadiverged
      - alert: ByzantineReplicaEquivocates
        expr: |
          count by (namespace, byzantine_dev_service, replica) (
            increase(byzantine_equivocations_total[1h]) > 0 or byzantine_convicted == 1) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Replica {{ $labels.replica }} of {{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} signed conflicting messages'
          description: >-
            Treat the node of replica {{ $labels.replica }} as compromised. Replicas that report proof:
            {{ $value }}.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicaequivocates
      - alert: ByzantineInvalidMessages
        expr: |
          sum by (namespace, byzantine_dev_service, pod, kind) (
            increase(byzantine_rejections_total{kind=~"signature|cosignature|certificate|malformed"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.pod }} received invalid messages ({{ $labels.kind }})'
          description: >-
            Invalid messages in the last ten minutes: {{ $value | printf "%.0f" }}. The pod's /status names the
            sender.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineinvalidmessages
      - alert: ByzantineNoReader
        expr: |
          max by (namespace, byzantine_dev_service, pod) (byzantine_condition{condition="no_reader"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.pod }} has no reader'
          description: >-
            None of its readers starts. Reads get a 502 unless a quorum of replicas has one.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinenoreader
      - alert: ByzantineDirectoriesDiffer
        expr: |
          byzantine_directory_differs == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The files of {{ $labels.namespace }}/{{ $labels.pod }} differ from those of its peers'
          description: >-
            No snapshot is certified unless a quorum has the same files. byz status names them.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinedirectoriesdiffer
      - alert: ByzantineReplicaLagging
        # Pods are scraped at different times, so their current samples cannot be compared. A replica that does
        # not know its lag, because it is cut off or of an earlier release, is compared with an older median.
        expr: |
          max by (namespace, byzantine_dev_service, pod) (byzantine_lag_sequences) > 128
          or quantile by (namespace, byzantine_dev_service) (0.5, byzantine_executed_sequence offset 2m)
            - on (namespace, byzantine_dev_service) group_right ()
              max by (namespace, byzantine_dev_service, pod) (byzantine_executed_sequence) > 128
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.pod }} is lagging'
          description: >-
            The replica has lagged for five minutes and is at least {{ $value }} sequences behind.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicalagging
      - alert: ByzantineCheckpointsStalled
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5,
            (byzantine_executed_sequence - byzantine_certified_sequence)
              * (changes(byzantine_certified_sequence[5m]) == bool 0)) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} has stopped certifying responses'
          description: >-
            Clients are waiting. Executed sequences without a certificate: {{ $value }}.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinecheckpointsstalled
      - alert: ByzantineJournalSlow
        expr: |
          histogram_quantile(0.99, sum by (namespace, byzantine_dev_service, pod, le) (
            rate(byzantine_journal_fsync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.pod }} has a slow disk'
          description: >-
            The 99th percentile of journal fsync time is {{ $value | humanizeDuration }}. Every response needs
            three consecutive fsyncs.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinejournalslow
      - alert: ByzantineVolumeFilling
        expr: |
          predict_linear(byzantine_volume_free_bytes[6h], 4 * 86400) < byzantine_volume_reserve_bytes
            and byzantine_volume_free_bytes < 0.5 * byzantine_volume_size_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The {{ $labels.volume }} volume of {{ $labels.namespace }}/{{ $labels.pod }} is filling up'
          description: >-
            At the current rate, requests are rejected within four days.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinevolumefilling
      - alert: ByzantineVolumeNearlyFull
        expr: |
          byzantine_volume_free_bytes < byzantine_volume_reserve_bytes + 0.05 * byzantine_volume_size_bytes
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The {{ $labels.volume }} volume of {{ $labels.namespace }}/{{ $labels.pod }} is nearly full'
          description: >-
            Requests are rejected, or will be soon. Enlarge the volume.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinevolumenearlyfull
      - alert: ByzantineLedgerWillFill
        expr: |
          byzantine_ledger_full_in_seconds < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The ledger volume of {{ $labels.namespace }}/{{ $labels.pod }} will be full within two weeks'
          description: >-
            The condition LedgerBounded says whether the ledger prunes, and why not.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineledgerwillfill
      - alert: ByzantineArchiveFailing
        expr: |
          byzantine_ledger_not_pruning{reason="ArchiveFailing"} == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.pod }} cannot write its archive'
          description: >-
            Its ledger prunes nothing meanwhile, and grows.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinearchivefailing
      - alert: ByzantineBodiesDamaged
        expr: |
          byzantine_damaged_bodies > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.pod }} has damaged bodies'
          description: >-
            They are corrupt or missing, and no other replica has replaced them.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinebodiesdamaged
  - name: byzantine-operator
    rules:
      - alert: ByzantineOperatorAbsent
        expr: absent(byzantine_operator_reconciles_total)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The Byzantine operator is down or not scraped'
          description: >-
            Services keep serving without the operator. Enrolment, repair of objects and rollouts wait for it.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineoperatorabsent
      - alert: ByzantineReconcilesFailing
        expr: |
          sum by (namespace) (rate(byzantine_operator_reconciles_total{result=~"error|refused"}[15m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The operator in {{ $labels.namespace }} is failing to reconcile'
          description: >-
            Reconciliation has been failing for ten minutes. See the services' Stalled condition and Events.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereconcilesfailing
      - alert: ByzantineWatchesFailing
        expr: |
          sum by (namespace) (rate(byzantine_operator_watch_errors_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The operator in {{ $labels.namespace }} cannot watch the API server'
          description: >-
            It notices changes late or not at all. Its log has the error.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinewatchesfailing
      - alert: ByzantineEnrolmentRefused
        # A new series has no increase yet, so its first value counts instead.
        expr: |
          sum by (namespace, result) (
            increase(byzantine_operator_enrolments_total{result!~"complete|pinned|NotFound|Busy|Unavailable"}[10m]) > 0
            or (byzantine_operator_enrolments_total{result!~"complete|pinned|NotFound|Busy|Unavailable"}
                unless byzantine_operator_enrolments_total offset 10m))
        labels: {severity: warning}
        annotations:
          summary: 'A replica enrolment was rejected ({{ $labels.result }})'
          description: >-
            The service's Events name the replica and the source of the request.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineenrolmentrefused
