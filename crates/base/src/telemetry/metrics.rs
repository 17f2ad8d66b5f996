//! The Prometheus metrics; `tests/golden/metrics.txt` holds their names.

use std::time::Duration;

use byzantine_consensus::{Fallback, Reason, Rejection};
use byzantine_proof::{Configuration, MAX_MEMBERS, Membership, ReplicaId};
use byzantine_status::{LedgerStatus, OutcallOutcome, PruningObstacle, RecentCalls, Status};
use prometheus::{
    Encoder as _, Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge,
    IntGaugeVec, Opts, Registry, TextEncoder,
};
use strum::VariantArray;

use super::status::{DirectoryStatus, EvidenceStatus, ScheduleStatus};

/// Seconds: from a fraction of a loopback round trip to an app at its limit.
const SECONDS: [f64; 16] = [
    0.0005, 0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.5, 1.0, 2.0, 5.0,
    10.0, 30.0,
];

/// Requests in a batch.
const SIZES: [f64; 9] = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0];

/// The phases of agreement, in order.
pub const PHASES: [&str; 4] = ["prepare", "commit", "result", "attest"];

/// The stages of a request, in order.
const STAGES: [&str; 3] = ["ordering", "app", "certification"];

/// The queues of `byzantine_queue_depth`.
const QUEUES: [&str; 3] = ["waiting", "in_flight", "executions"];

/// The outcome of an unordered read that was not ordered after all.
const SERVED: &str = "served";

/// How far ahead a full volume is forecast: ten years.
pub const FORECAST_SECONDS: u64 = 3650 * 86_400;

/// The reasons of `byzantine_ledger_not_pruning`.
const OBSTACLES: [PruningObstacle; 6] = [
    PruningObstacle::ArchiveFailing,
    PruningObstacle::NoSnapshots,
    PruningObstacle::PublicLedger,
    PruningObstacle::HistoryKept,
    PruningObstacle::AwaitingSwitch,
    PruningObstacle::AwaitingSnapshot,
];

/// The cause of a difference, by whether the app is known to be it.
const DIFFERENCE_CAUSES: [&str; 2] = ["unknown", "app"];

/// All metrics of a replica.
pub struct Metrics {
    registry: Registry,
    /// Time from a batch's PRE-PREPARE until a quorum completes each phase.
    pub quorum_latency: HistogramVec,
    /// The current view, or the target view during a view change.
    pub view: IntGauge,
    /// The number of view changes, by reason.
    pub view_changes: IntCounterVec,
    /// How long view changes take, in seconds.
    pub view_change_duration: Histogram,
    /// 1 while this replica is the primary, and 0 otherwise.
    pub is_primary: IntGauge,
    /// The number of other replicas that this replica is connected to.
    pub peers_connected: IntGauge,
    /// The last sequence that this replica's app has executed.
    pub executed_sequence: IntGauge,
    /// The last sequence that this replica knows to be certified.
    pub certified_sequence: IntGauge,
    /// Sequences that f+1 other replicas have reported as executed, and this replica has not.
    pub lag: IntGauge,
    conditions: IntGaugeVec,
    /// Sequences in which a replica's response differed from the certified one, by replica.
    pub divergences: IntCounterVec,
    divergence_excused: IntGaugeVec,
    differing_requests: IntCounterVec,
    /// Requests that got a certified 502 because no quorum gave the same response.
    pub verdicts: IntCounter,
    /// Proofs that a replica signed two conflicting votes, by replica.
    pub equivocations: IntCounterVec,
    convicted: IntGaugeVec,
    /// Peer messages that were rejected, by kind.
    pub rejections: IntCounterVec,
    directory_certified_ordinal: IntGauge,
    directory_differs: IntGauge,
    journal_fsync: Histogram,
    http_requests: HistogramVec,
    unordered_reads: IntCounterVec,
    request_stages: [Histogram; 3],
    app_roundtrip: Histogram,
    tentative_executions: IntCounterVec,
    outcalls: IntCounterVec,
    outcall_duration: HistogramVec,
    restart_point: HistogramVec,
    restart_point_waits: IntCounter,
    /// The number of calls that were sent to readers.
    pub reader_calls: IntCounter,
    /// Starts of readers, both after a start of the app and as replacements.
    pub reader_starts: IntCounter,
    /// The number of readers that can take a call.
    pub readers_ready: IntGauge,
    configuration: IntGauge,
    quorum: IntGauge,
    fault_tolerance: IntGauge,
    /// The number of requests in each proposed batch.
    pub batch_size: Histogram,
    /// The number of items in this replica's queues, by queue.
    pub queue_depth: IntGaugeVec,
    volumes: [IntGaugeVec; 3],
    /// Large bodies that are corrupt or missing, and not replaced yet.
    pub damaged_bodies: IntGauge,
    ledger_horizon: IntGauge,
    ledger_oldest_provable: IntGauge,
    ledger_not_pruning: IntGaugeVec,
    ledger_full_in: IntGauge,
    last_tick: IntGaugeVec,
    next_tick: IntGaugeVec,
    missed_ticks: IntCounterVec,
}

impl Metrics {
    #[allow(
        clippy::too_many_lines,
        reason = "a table with one entry for each metric"
    )]
    pub(super) fn new(membership: &Membership) -> prometheus::Result<Self> {
        let make = Maker(Registry::new_custom(Some("byzantine".to_owned()), None)?);
        let stages = make.histograms(
            "request_stage_seconds",
            "Time that this gateway's ordered requests spend in each stage.",
            "stage",
        )?;
        let metrics = Self {
            request_stages: STAGES.map(|stage| stages.with_label_values(&[stage])),
            configuration: make.gauge("configuration", "Number of reconfigurations so far.")?,
            quorum: make.gauge("quorum", "Number of replicas in a quorum (q).")?,
            fault_tolerance: make.gauge(
                "fault_tolerance",
                "Number of faulty replicas that the service tolerates (f).",
            )?,
            quorum_latency: make.histograms(
                "quorum_latency_seconds",
                "Time from a batch's PRE-PREPARE until a quorum completes each phase.",
                "phase",
            )?,
            view: make.gauge(
                "view",
                "The current view, or the target view during a view change.",
            )?,
            view_changes: make.counters(
                "view_changes_total",
                "View changes, by reason.",
                "reason",
            )?,
            view_change_duration: make
                .seconds("view_change_duration_seconds", "Duration of view changes.")?,
            is_primary: make.gauge("is_primary", "1 while this replica is the primary.")?,
            peers_connected: make.gauge(
                "peers_connected",
                "Number of other replicas that this replica is connected to.",
            )?,
            executed_sequence: make.gauge(
                "executed_sequence",
                "The last sequence that this replica's app has executed.",
            )?,
            certified_sequence: make.gauge("certified_sequence", "The last certified sequence.")?,
            lag: make.gauge(
                "lag_sequences",
                "Sequences that f+1 other replicas have reported as executed, and this one has not.",
            )?,
            conditions: make.gauges(
                "condition",
                "1 while this replica has a condition that decides whether the service serves.",
                "condition",
            )?,
            divergences: make.counters(
                "divergences_total",
                "Sequences in which a replica's response differed from the certified one, by \
                 replica.",
                "replica",
            )?,
            divergence_excused: make.gauges(
                "divergence_excused",
                "1 while an app that is not deterministic explains a replica's divergences, by \
                 replica.",
                "replica",
            )?,
            differing_requests: make.counters(
                "differing_requests_total",
                "Requests to which the replicas gave different responses, by whether the app is \
                 known to be the cause.",
                "cause",
            )?,
            verdicts: make.counter(
                "verdicts_total",
                "Requests that got a certified 502 because no quorum of replicas gave the \
                 same response.",
            )?,
            equivocations: make.counters(
                "equivocations_total",
                "Proofs that a replica signed two conflicting votes, by replica.",
                "replica",
            )?,
            convicted: make.gauges(
                "convicted",
                "1 while this replica holds an evidence file against a member's current key, by \
                 replica.",
                "replica",
            )?,
            rejections: make.counters(
                "rejections_total",
                "Peer messages that were rejected, by kind.",
                "kind",
            )?,
            directory_certified_ordinal: make.gauge("directory_certified_ordinal", "The last call in the newest certified snapshot of a Directory app.")?,
            directory_differs: make.gauge("directory_differs", "1 while this replica's snapshots of a Directory app differ from those of its \
                 peers.")?,
            journal_fsync: make.seconds(
                "journal_fsync_duration_seconds",
                "Duration of journal syncs.",
            )?,
            http_requests: make.histograms(
                "http_request_duration_seconds",
                "Duration of client requests, by status code.",
                "code",
            )?,
            unordered_reads: make.counters(
                "unordered_reads_total",
                "Requests with Byzantine-Read at this gateway, by outcome: served, or the reason \
                 for ordering them.",
                "outcome",
            )?,
            app_roundtrip: make
                .seconds("app_roundtrip_seconds", "Duration of requests to the app.")?,
            tentative_executions: make.counters(
                "tentative_executions_total",
                "Calls to the app before their batch committed, by whether the response was used \
                 or discarded.",
                "outcome",
            )?,
            outcalls: make.register(IntCounterVec::new(
                Opts::new(
                    "outcalls_total",
                    "Outcalls of this replica's app, by upstream and outcome. Replays do not count.",
                ),
                &["upstream", "outcome"],
            ))?,
            outcall_duration: make.histograms(
                "outcall_duration_seconds",
                "Time that the app waits for the outcome of an outcall, and all requests with it.",
                "upstream",
            )?,
            restart_point: make.histograms(
                "restart_point_seconds",
                "Duration of the phases of a Directory app's restart points: stop, snapshot and start.",
                "phase",
            )?,
            restart_point_waits: make.counter(
                "restart_point_waits_total",
                "Restart points of a Directory app for which a call had to wait, also in a replay.",
            )?,
            reader_calls: make.counter("reader_calls_total", "Calls that were sent to readers.")?,
            reader_starts: make.counter(
                "reader_starts_total",
                "Starts of readers: after each start of the app, and to replace one.",
            )?,
            readers_ready: make.gauge("readers_ready", "Number of readers that can take a call.")?,
            batch_size: make.histogram(
                "batch_size",
                "Number of requests in each proposed batch.",
                &SIZES,
            )?,
            queue_depth: make.gauges(
                "queue_depth",
                "Items in this replica's queues, by queue.",
                "queue",
            )?,
            volumes: [
                make.gauges("volume_size_bytes", "Size of the ledger's volume and of the app's, by volume.", "volume")?,
                make.gauges("volume_free_bytes", "Free space, including reusable space in the ledger's file, by volume.", "volume")?,
                make.gauges("volume_reserve_bytes", "The free space below which requests are rejected, by volume.", "volume")?,
            ],
            damaged_bodies: make.gauge("damaged_bodies", "Large bodies that are corrupt or missing, and not replaced yet.")?,
            ledger_horizon: make.gauge("ledger_horizon_sequence", "The last sequence whose entry was pruned, or 0.")?,
            ledger_oldest_provable: make.gauge("ledger_oldest_provable_size", "The size of the smallest checkpoint for which this replica gives consistency proofs.")?,
            ledger_not_pruning: make.gauges("ledger_not_pruning", "1 while the ledger prunes no entries, by reason.", "reason")?,
            ledger_full_in: make.gauge("ledger_full_in_seconds", "Time until the ledger's volume is full at the measured growth; ten years if that is not in sight.")?,
            last_tick: make.gauges("schedule_last_tick_timestamp_seconds", "The time of the last tick that this replica knows to have run, or 0, by schedule.", "schedule")?,
            next_tick: make.gauges("schedule_next_tick_timestamp_seconds", "The time of the next tick, by schedule.", "schedule")?,
            missed_ticks: make.counters("schedule_missed_ticks_total", "Ticks that did not run before their deadline or the next tick, by schedule.", "schedule")?,
            registry: make.0,
        };
        metrics.begin(membership);
        metrics.set_ledger(&LedgerStatus::default());
        for (condition, _) in conditions(&Status::default()) {
            metrics.conditions.with_label_values(&[condition]);
        }
        Ok(metrics)
    }

    pub(super) fn configure(&self, configuration: &Configuration) {
        // Queries take n from the number of these series. Only a missing one fails to be removed.
        for removed in configuration.membership().n()..MAX_MEMBERS {
            let _ = self
                .divergences
                .remove_label_values(&[&removed.to_string()]);
        }
        self.configuration.set(integer(configuration.number()));
        self.begin(configuration.membership());
    }

    /// Makes every known series exist at zero: an alert cannot watch one that does not.
    fn begin(&self, membership: &Membership) {
        self.quorum.set(integer(membership.order_quorum()));
        self.fault_tolerance.set(integer(membership.f()));
        for phase in PHASES {
            self.quorum_latency.with_label_values(&[phase]);
        }
        for reason in Reason::VARIANTS {
            self.view_changes.with_label_values(&[<&str>::from(reason)]);
        }
        for replica in membership.ids() {
            let replica = replica.to_string();
            self.divergences.with_label_values(&[&replica]);
            self.divergence_excused.with_label_values(&[&replica]);
            self.equivocations.with_label_values(&[&replica]);
            self.convicted.with_label_values(&[&replica]);
        }
        for cause in DIFFERENCE_CAUSES {
            self.differing_requests.with_label_values(&[cause]);
        }
        for rejection in Rejection::VARIANTS {
            self.rejections
                .with_label_values(&[<&str>::from(rejection)]);
        }
        for outcome in Fallback::VARIANTS.iter().map(<&str>::from).chain([SERVED]) {
            self.unordered_reads.with_label_values(&[outcome]);
        }
        for queue in QUEUES {
            self.queue_depth.with_label_values(&[queue]);
        }
        self.http_requests.with_label_values(&["200"]);
        self.tentative_executions();
        for gauge in &self.volumes {
            gauge.with_label_values(&["ledger"]);
        }
    }

    /// The counters of used and of discarded tentative calls.
    pub fn tentative_executions(&self) -> [IntCounter; 2] {
        ["used", "discarded"].map(|it| self.tentative_executions.with_label_values(&[it]))
    }

    /// A client was answered.
    pub fn http_request(&self, code: u16, duration: Duration) {
        // Apps choose codes; three digits bound the series.
        let code = code.clamp(100, 999).to_string();
        let series = self.http_requests.with_label_values(&[&code]);
        series.observe(duration.as_secs_f64());
    }

    /// A client asked for an unordered read, and got it unless there is a reason.
    pub fn unordered_read(&self, fallback: Option<Fallback>) {
        let outcome = fallback.map_or(SERVED, <&str>::from);
        self.unordered_reads.with_label_values(&[outcome]).inc();
    }

    /// A request of this gateway was certified after these [`STAGES`].
    pub fn request_stages(&self, stages: [Duration; 3]) {
        for (histogram, took) in self.request_stages.iter().zip(stages) {
            histogram.observe(took.as_secs_f64());
        }
    }

    /// The app answered, or did not in time.
    pub fn app_roundtrip(&self, duration: Duration) {
        self.app_roundtrip.observe(duration.as_secs_f64());
    }

    pub(super) fn expect_outcalls(&self, upstream: &str) {
        self.outcall_duration.with_label_values(&[upstream]);
        for &outcome in OutcallOutcome::ALL {
            // A record does not name its upstream.
            let is_named = outcome != OutcallOutcome::Unused;
            let labels = [if is_named { upstream } else { "" }, outcome.name()];
            self.outcalls.with_label_values(&labels);
        }
    }

    pub(super) fn outcall(&self, upstream: &str, outcome: OutcallOutcome, took: Option<Duration>) {
        (self.outcalls.with_label_values(&[upstream, outcome.name()])).inc();
        if let Some(took) = took {
            let series = self.outcall_duration.with_label_values(&[upstream]);
            series.observe(took.as_secs_f64());
        }
    }

    /// A `Directory` app has passed a restart point, with these phases.
    pub fn restart_point(
        &self,
        stop: Duration,
        snapshot: Duration,
        start: Duration,
        awaited: bool,
    ) {
        self.restart_point_waits.inc_by(u64::from(awaited));
        for (phase, took) in [("stop", stop), ("snapshot", snapshot), ("start", start)] {
            let histogram = self.restart_point.with_label_values(&[phase]);
            histogram.observe(took.as_secs_f64());
        }
    }

    /// Sets a volume's size, free space and reserve.
    pub fn set_volume(&self, volume: &str, bytes: [u64; 3]) {
        for (gauge, bytes) in self.volumes.iter().zip(bytes) {
            gauge.with_label_values(&[volume]).set(integer(bytes));
        }
    }

    /// Sets what `byz status` reads from the same document.
    pub fn set_status(&self, status: &Status) {
        for (condition, holds) in conditions(status) {
            let series = self.conditions.with_label_values(&[condition]);
            series.set(holds.into());
        }
        status.ledger.iter().for_each(|it| self.set_ledger(it));
    }

    fn set_ledger(&self, status: &LedgerStatus) {
        self.ledger_horizon.set(integer(status.horizon));
        self.ledger_oldest_provable
            .set(integer(status.oldest_provable_size));
        let seconds = status.full_in_seconds.unwrap_or(FORECAST_SECONDS);
        self.ledger_full_in.set(integer(seconds));
        let current = status.not_pruning.as_ref().map(|it| it.reason);
        for obstacle in OBSTACLES {
            let series = self
                .ledger_not_pruning
                .with_label_values(&[&format!("{obstacle:?}")]);
            series.set((current == Some(obstacle)).into());
        }
    }

    /// Updates the gauges for a `Directory` app's snapshots from `status`.
    pub fn set_directory(&self, status: &DirectoryStatus) {
        let certified = status.certified_ordinal.unwrap_or(0);
        self.directory_certified_ordinal.set(integer(certified));
        self.directory_differs
            .set(status.difference.is_some().into());
    }

    /// A removed schedule loses its series, so there are never more than schedules.
    pub(super) fn set_schedules(&self, before: &[ScheduleStatus], now: &[ScheduleStatus]) {
        for old in before {
            if now.iter().all(|it| it.name != old.name) {
                // These fail only for a series that does not exist.
                let _ = self.last_tick.remove_label_values(&[&old.name]);
                let _ = self.next_tick.remove_label_values(&[&old.name]);
                let _ = self.missed_ticks.remove_label_values(&[&old.name]);
            }
        }
        let seconds = |time: Option<u64>| integer(time.unwrap_or(0) / 1000);
        for new in now {
            let (name, old) = ([&new.name], before.iter().find(|it| it.name == new.name));
            let counted = old.map_or(0, |it| it.missed_ticks);
            let missed = self.missed_ticks.with_label_values(&name);
            missed.inc_by(new.missed_ticks.saturating_sub(counted));
            self.last_tick
                .with_label_values(&name)
                .set(seconds(new.last_tick_ms));
            self.next_tick
                .with_label_values(&name)
                .set(seconds(new.next_tick_ms));
        }
    }

    /// The series of removed members go to 0 as well.
    pub(super) fn set_convicted(&self, membership: &Membership, evidence: &[EvidenceStatus]) {
        let members = membership.ids().map(|id| id.0);
        for replica in members.chain(evidence.iter().map(|it| it.replica)) {
            let convicted = evidence.iter().any(|it| it.member && it.replica == replica);
            let series = self.convicted.with_label_values(&[&replica.to_string()]);
            series.set(convicted.into());
        }
    }

    pub(super) fn count_difference(&self, is_of_app: bool) {
        let cause = DIFFERENCE_CAUSES[usize::from(is_of_app)];
        self.differing_requests.with_label_values(&[cause]).inc();
    }

    pub(super) fn set_excused(&self, replica: u8, is_excused: bool) {
        let labels = [replica.to_string()];
        let series = self.divergence_excused.with_label_values(&labels);
        series.set(is_excused.into());
    }

    /// Where the journal's syncs are timed.
    pub fn journal_fsync(&self) -> Histogram {
        self.journal_fsync.clone()
    }

    /// Adds one to the series of `counter` that is labeled with `replica`.
    pub fn count_for(counter: &IntCounterVec, replica: ReplicaId) {
        counter.with_label_values(&[&replica.to_string()]).inc();
    }

    /// The text that Prometheus scrapes.
    pub fn to_text(&self) -> prometheus::Result<Vec<u8>> {
        let mut text = Vec::new();
        TextEncoder::new().encode(&self.registry.gather(), &mut text)?;
        Ok(text)
    }
}

/// The series of `byzantine_condition`. Queries subtract the impaired replicas from the connected
/// ones, so a replica that is cut off or no member is not impaired.
fn conditions(it: &Status) -> [(&'static str, bool); 5] {
    let is_connected = it.is_member() && !it.is_cut_off();
    let is_failing = it.recent_calls.is_some_and(RecentCalls::are_failing);
    [
        ("disk_full", it.is_full()),
        ("impaired", is_connected && !it.serves()),
        ("no_reader", it.has_no_reader()),
        ("paused", it.is_paused()),
        ("requests_failing", is_failing),
    ]
}

/// Converts `value` for a gauge. A value that does not fit becomes `i64::MAX`.
pub fn integer(value: impl TryInto<i64>) -> i64 {
    value.try_into().unwrap_or(i64::MAX)
}

/// Makes metrics and registers them.
struct Maker(Registry);

impl Maker {
    fn register<M: prometheus::core::Collector + Clone + 'static>(
        &self,
        metric: prometheus::Result<M>,
    ) -> prometheus::Result<M> {
        let metric = metric?;
        self.0.register(Box::new(metric.clone()))?;
        Ok(metric)
    }

    fn gauge(&self, name: &str, help: &str) -> prometheus::Result<IntGauge> {
        self.register(IntGauge::new(name, help))
    }

    fn gauges(&self, name: &str, help: &str, label: &str) -> prometheus::Result<IntGaugeVec> {
        self.register(IntGaugeVec::new(Opts::new(name, help), &[label]))
    }

    fn counter(&self, name: &str, help: &str) -> prometheus::Result<IntCounter> {
        self.register(IntCounter::new(name, help))
    }

    fn counters(&self, name: &str, help: &str, label: &str) -> prometheus::Result<IntCounterVec> {
        self.register(IntCounterVec::new(Opts::new(name, help), &[label]))
    }

    fn seconds(&self, name: &str, help: &str) -> prometheus::Result<Histogram> {
        self.histogram(name, help, &SECONDS)
    }

    fn histogram(&self, name: &str, help: &str, buckets: &[f64]) -> prometheus::Result<Histogram> {
        let options = HistogramOpts::new(name, help).buckets(buckets.to_vec());
        self.register(Histogram::with_opts(options))
    }

    fn histograms(&self, name: &str, help: &str, label: &str) -> prometheus::Result<HistogramVec> {
        let options = HistogramOpts::new(name, help).buckets(SECONDS.to_vec());
        self.register(HistogramVec::new(options, &[label]))
    }
}
