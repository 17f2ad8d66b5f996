# The alerts, as a rules file of Prometheus. docs/runbook.md has an entry for each.
#
# Series are told apart by the pod's namespace and its label byzantine.dev/service, which both the
# PodMonitor and the usual scraping by annotations turn into `byzantine_dev_service`. A replica may
# lie in its metrics as well: what the replicas should agree on is their median, which up to f liars
# cannot move beyond what a correct replica says. What one replica says of another is shown with it.
groups:
  - name: byzantine-service
    rules:
      - alert: ByzantineQuorumLost
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5, byzantine_peers_connected) + 1
            < quantile by (namespace, byzantine_dev_service) (0.5, byzantine_quorum)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} has no quorum'
          description: >-
            Replicas reach only {{ $value }} of their number, themselves included. Requests are refused with
            503 until a quorum is back. Nothing that was certified is lost.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinequorumlost
      - alert: ByzantineFaultBudgetSpent
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5, byzantine_peers_connected) + 1
            <= max by (namespace, byzantine_dev_service) (
                 count by (namespace, byzantine_dev_service, pod) (byzantine_divergences_total))
             - quantile by (namespace, byzantine_dev_service) (0.5, byzantine_fault_tolerance)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} tolerates no further fault'
          description: >-
            Only {{ $value }} replicas reach each other. The service answers, and may stop at the next fault.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinefaultbudgetspent
      - alert: ByzantineReplicaUnreachable
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5, byzantine_peers_connected) + 1
            < max by (namespace, byzantine_dev_service) (
                count by (namespace, byzantine_dev_service, pod) (byzantine_divergences_total))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} misses a replica'
          description: Only {{ $value }} replicas reach each other, for five minutes.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicaunreachable
      - alert: ByzantineNoPrimary
        expr: |
          sum by (namespace, byzantine_dev_service) (byzantine_is_primary) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} has no primary'
          description: >-
            No replica says that it is primary: a view change does not finish, or too few are left to begin one.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinenoprimary
      - alert: ByzantinePrimaryReplaced
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5,
            sum without (reason) (increase(byzantine_view_changes_total[10m]))) >= 1
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} replaced its primary'
          description: The replicas left a view in the last ten minutes. That is what they are for.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineprimaryreplaced
      - alert: ByzantineViewChangesFrequent
        # Every rollout ends some views, since a restarted replica sits out the one that it was in.
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5,
            sum without (reason) (increase(byzantine_view_changes_total{reason!="restart"}[15m]))) >= 4
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} keeps replacing its primary'
          description: '{{ $value | printf "%.0f" }} views were left in 15 minutes; each costs a pause.'
          runbook_url: https://byzantine.dev/docs/runbook#byzantineviewchangesfrequent
      - alert: ByzantineQuorumLatencyHigh
        expr: |
          histogram_quantile(0.99, sum by (namespace, byzantine_dev_service, le) (
            rate(byzantine_quorum_latency_seconds_bucket{phase="attest"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} agrees slowly'
          description: >-
            The slowest hundredth of batches takes {{ $value | humanizeDuration }} from proposal to certificate,
            half of the default requestTimeout or more.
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
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} refuses requests'
          description: '{{ $value | humanizePercentage }} of requests end in 503 or 504.'
          runbook_url: https://byzantine.dev/docs/runbook#byzantinerequestsrefused
  - name: byzantine-replica
    rules:
      - alert: ByzantineReplicaDiverged
        expr: |
          count by (namespace, byzantine_dev_service, replica) (
            increase(byzantine_divergences_total[10m]) > 0) > 0
        labels: {severity: critical}
        annotations:
          summary: 'replica {{ $labels.replica }} of {{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} answers wrongly'
          description: >-
            {{ $value }} replicas saw answers of replica {{ $labels.replica }} that differ from the settled ones. Clients
            did not get them. A single witness may be the liar itself.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicadiverged
      - alert: ByzantineReplicaEquivocates
        expr: |
          count by (namespace, byzantine_dev_service, replica) (
            increase(byzantine_equivocations_total[1h]) > 0) > 0
        labels: {severity: critical}
        annotations:
          summary: 'replica {{ $labels.replica }} of {{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} signed contradictions'
          description: >-
            {{ $value }} replicas hold two statements signed by replica {{ $labels.replica }} where one is allowed. Treat its
            node as owned by an attacker.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicaequivocates
      - alert: ByzantineInvalidMessages
        expr: |
          sum by (namespace, byzantine_dev_service, pod, kind) (
            increase(byzantine_rejections_total{kind=~"signature|cosignature|certificate|malformed"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.pod }} receives messages that no correct replica sends ({{ $labels.kind }})'
          description: '{{ $value | printf "%.0f" }} in ten minutes. The pod''s /status names the sender.'
          runbook_url: https://byzantine.dev/docs/runbook#byzantineinvalidmessages
      - alert: ByzantineReplicaLagging
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5, byzantine_executed_sequence)
            - on (namespace, byzantine_dev_service) group_right ()
              max by (namespace, byzantine_dev_service, pod) (byzantine_executed_sequence) > 128
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.pod }} lags behind'
          description: It has {{ $value }} sequences to catch up with, for five minutes.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereplicalagging
      - alert: ByzantineCheckpointsStalled
        expr: |
          quantile by (namespace, byzantine_dev_service) (0.5,
            (byzantine_executed_sequence - byzantine_certified_sequence)
              * (changes(byzantine_certified_sequence[5m]) == bool 0)) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.byzantine_dev_service }} certifies nothing'
          description: '{{ $value }} executed sequences wait for a certificate, and their clients with them.'
          runbook_url: https://byzantine.dev/docs/runbook#byzantinecheckpointsstalled
      - alert: ByzantineJournalSlow
        expr: |
          histogram_quantile(0.99, sum by (namespace, byzantine_dev_service, pod, le) (
            rate(byzantine_journal_fsync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'the disk of {{ $labels.pod }} is slow'
          description: >-
            The slowest hundredth of syncs takes {{ $value | humanizeDuration }}. Each answer waits for three in a row,
            so the replica answers no faster than that.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinejournalslow
  - name: byzantine-operator
    rules:
      - alert: ByzantineOperatorAbsent
        expr: absent(byzantine_operator_reconciles_total)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: no operator looks after the Byzantine services
          description: >-
            Services answer and heal without the operator. Enrolment, repair of their objects and rollouts wait for it.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineoperatorabsent
      - alert: ByzantineReconcilesFailing
        expr: |
          sum by (namespace) (rate(byzantine_operator_reconciles_total{result=~"error|refused"}[15m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'the operator in {{ $labels.namespace }} cannot do its work'
          description: For ten minutes it could not do all that a service needs. Condition Stalled and the Events of the services say what, and why.
          runbook_url: https://byzantine.dev/docs/runbook#byzantinereconcilesfailing
      - alert: ByzantineEnrolmentRefused
        # A series that is new has no increase yet: its first value counts as one.
        expr: |
          sum by (namespace, result) (
            increase(byzantine_operator_enrolments_total{result!~"complete|pinned|NotFound|Busy|Unavailable"}[10m]) > 0
            or (byzantine_operator_enrolments_total{result!~"complete|pinned|NotFound|Busy|Unavailable"}
                unless byzantine_operator_enrolments_total offset 10m))
        labels: {severity: warning}
        annotations:
          summary: 'somebody was refused as a replica ({{ $labels.result }})'
          description: The Events of the service say which replica was asked for, and from where.
          runbook_url: https://byzantine.dev/docs/runbook#byzantineenrolmentrefused
