//! What people and alerts see: metrics, observations, divergences.
//!
//! Metric names are an interface and golden-tested. Label values come from closed sets, so that
//! nobody outside can make series grow; observations and divergences are bounded lists.

mod calls;
mod convictions;
pub mod detail;
mod divergences;
mod drifts;
pub mod logging;
mod metrics;
mod observations;
mod outcalls;
mod pages;
pub mod status;

use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use byzantine_determinism::Drift;
use byzantine_evidence::Verdict;
use byzantine_proof::{Configuration, Membership};
use byzantine_status::{Differences, OutcallCount, OutcallOutcome, RecentCalls};
pub use calls::Page;
pub use drifts::Drifts;
pub use metrics::Metrics;
pub use metrics::{FORECAST_SECONDS, PHASES, integer};
pub use observations::Sighting;
pub use pages::Split;

use crate::error::SidecarError;
use crate::runtime::tasks::lock;
use crate::telemetry::status::{
    Counters, Divergence, EvidenceStatus, Observation, ObservationKind, ScheduleStatus,
};

/// Everything one replica tells about itself and others.
pub struct Telemetry {
    metrics: Metrics,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    observations: observations::Observations,
    divergences: divergences::Divergences,
    pages: pages::Pages,
    calls: calls::Calls,
    outcalls: outcalls::Outcalls,
    /// The most members that a configuration with differences has had.
    members: usize,
    /// By sequence and index.
    drifts: Drifts<(u64, u32)>,
    convictions: convictions::Convictions,
    counters: Counters,
    schedules: Vec<ScheduleStatus>,
}

impl Telemetry {
    /// All metrics of a member, at zero.
    pub fn new(membership: &Membership) -> Result<Self, SidecarError> {
        let metrics = Metrics::new(membership);
        Ok(Self {
            metrics: metrics.map_err(|source| SidecarError::Metrics { source })?,
            seen: Mutex::default(),
        })
    }

    /// The metrics.
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Notes something about a replica or the service; repetitions are counted.
    pub fn observe(&self, sighting: Sighting) {
        lock(&self.seen)
            .observations
            .add(sighting, unix_milliseconds());
    }

    /// Notes that two replicas' answers to one request differ.
    pub fn diverged(&self, divergence: Divergence) {
        let seen = &mut *lock(&self.seen);
        seen.pages.set_reordered(&divergence.request, false);
        seen.divergences.add(divergence);
    }

    /// Notes that the last such difference on this method and target is only one of order.
    pub fn reordered(&self, request: &str) {
        lock(&self.seen).pages.set_reordered(request, true);
    }

    /// Notes that a replica's answer to a request is not the settled one.
    pub fn outvoted(&self, replica: u8, own: u8, sequence: u64, index: u32) {
        let mut seen = lock(&self.seen);
        seen.divergences.outvoted(replica, own, sequence, index);
    }

    /// Notes who was opposed on a request, in a configuration with these n and f.
    pub fn split(&self, split: &Split, members: usize, faults: usize) {
        let seen = &mut *lock(&self.seen);
        seen.members = seen.members.max(members);
        seen.pages.add(split, faults, unix_milliseconds());
        let found = self.judge(seen);
        if split.is_new {
            let is_of_app = split.opposed.iter().any(|it| found.excuses(*it));
            self.metrics.count_difference(is_of_app);
        }
    }

    /// The pages whose responses differed, and whose fault that is.
    pub fn differences(&self) -> Differences {
        let seen = &mut *lock(&self.seen);
        let mut found = self.judge(seen);
        found.pages = seen.pages.list();
        found
    }

    /// Also withdraws the charge against each member whose wrong responses the app explains.
    fn judge(&self, seen: &mut Seen) -> Differences {
        let found = seen.pages.judge(unix_milliseconds());
        for replica in (0..=u8::MAX).take(seen.members) {
            self.metrics.set_excused(replica, found.excuses(replica));
            if found.excuses(replica) {
                seen.observations
                    .forget(ObservationKind::WrongAnswer, replica);
            }
        }
        found
    }

    /// Notes certified calls of this agreed time, each with its page and whether it got a certified 502.
    pub fn note_calls(&self, certified: impl Iterator<Item = (Page, bool)>, time_ms: u64) {
        let (calls, time_ms) = (
            &mut lock(&self.seen).calls,
            time_ms.min(unix_milliseconds()),
        );
        certified.for_each(|(page, has_failed)| calls.add(page, has_failed, time_ms));
    }

    /// The latest calls of this configuration.
    pub fn recent_calls(&self) -> RecentCalls {
        lock(&self.seen).calls.recent(unix_milliseconds())
    }

    /// Begins a configuration, whose app may be another.
    pub fn configure(&self, configuration: &Configuration) {
        lock(&self.seen).calls = calls::Calls::default();
        self.metrics.configure(configuration);
    }

    /// Starts the series of these upstreams at zero, so that an alert sees their first failure.
    pub fn expect_outcalls<'a>(&self, upstreams: impl IntoIterator<Item = &'a str>) {
        for upstream in upstreams {
            self.metrics.expect_outcalls(upstream);
        }
    }

    /// Notes how an outcall has ended, during which request, and how long it waited for the log.
    pub fn note_outcall(
        &self,
        upstream: &str,
        outcome: OutcallOutcome,
        request: Option<&str>,
        took: Option<Duration>,
    ) {
        self.metrics.outcall(upstream, outcome, took);
        let outcalls = &mut lock(&self.seen).outcalls;
        outcalls.add((upstream, outcome), request, unix_milliseconds());
    }

    /// A copy of the current counts of the app's outcalls.
    pub fn outcalls(&self) -> Vec<OutcallCount> {
        lock(&self.seen).outcalls.list()
    }

    /// Notes why the own app's answer to a request may depend on this machine.
    pub fn note_drift(&self, sequence: u64, index: u32, drift: Drift) {
        lock(&self.seen).drifts.set((sequence, index), Some(drift));
    }

    /// What was noted for that request, or without an index for any of the sequence.
    pub fn drift(&self, sequence: u64, index: Option<u32>) -> Option<Drift> {
        let matches = |it: (u64, u32)| it == (sequence, index.unwrap_or(it.1));
        lock(&self.seen).drifts.find(matches)
    }

    /// Changes the counters that the status shows.
    pub fn count(&self, change: impl FnOnce(&mut Counters)) {
        change(&mut lock(&self.seen).counters);
    }

    /// The counters.
    pub fn counters(&self) -> Counters {
        lock(&self.seen).counters
    }

    /// Publishes the schedules. The core of a new configuration may not know their last ticks.
    pub fn set_schedules(&self, mut all: Vec<ScheduleStatus>) {
        let known = &mut lock(&self.seen).schedules;
        for now in &mut all {
            let before = known.iter().find(|it| it.name == now.name);
            now.last_tick_ms = now.last_tick_ms.or(before.and_then(|it| it.last_tick_ms));
            (now.last_status, now.failed_ticks) =
                before.map_or_default(|job| (job.last_status, job.failed_ticks));
        }
        if *known != all {
            self.metrics.set_schedules(known, &all);
            *known = all;
        }
    }

    /// Notes certified responses to ticks, each with its schedule's name and its status code. They
    /// are read only if the service has schedules.
    pub fn note_ticks(&self, responses: impl Iterator<Item = (String, u16)>) {
        if lock(&self.seen).schedules.is_empty() {
            return;
        }
        for (name, status) in responses {
            let schedules = &mut lock(&self.seen).schedules;
            if let Some(job) = schedules.iter_mut().find(|job| job.name == name) {
                job.note_response(status);
            }
        }
    }

    /// The schedules.
    pub fn schedules(&self) -> Vec<ScheduleStatus> {
        lock(&self.seen).schedules.clone()
    }

    /// What was noticed, oldest first.
    pub fn observations(&self) -> Vec<Observation> {
        let seen = &mut *lock(&self.seen);
        self.judge(seen);
        seen.observations.list()
    }

    /// Where answers differed, oldest first.
    pub fn divergences(&self) -> Vec<Divergence> {
        lock(&self.seen).divergences.list()
    }

    /// Publishes a verified evidence file, and returns a name for each key that it newly convicts.
    pub fn convict(&self, verdict: &Verdict, text: &str) -> Vec<String> {
        let convictions = &mut lock(&self.seen).convictions;
        let culprits = verdict.culprits.iter();
        let names = culprits.filter_map(|it| convictions.add(*it, verdict, text));
        names.collect()
    }

    /// Works out which members of the current membership are convicted.
    pub fn follow_convictions(&self, membership: &Membership) {
        let convictions = &mut lock(&self.seen).convictions;
        convictions.follow(membership);
        self.metrics.set_convicted(membership, &convictions.list());
    }

    /// Forgets the equivocations of replicas whose numbers have passed to other keys.
    pub fn forget_replaced(&self, before: &Membership, after: &Membership) {
        let is_kept =
            |id| before.member(id).map(|it| it.vote) == after.member(id).map(|it| it.vote);
        for replica in before.ids().filter(|id| !is_kept(*id)) {
            let observations = &mut lock(&self.seen).observations;
            observations.forget(ObservationKind::Equivocation, replica.0);
        }
    }

    /// The evidence files that this replica holds, without their contents.
    pub fn evidence(&self) -> Vec<EvidenceStatus> {
        lock(&self.seen).convictions.list()
    }

    /// The evidence files that this replica holds, with the contents of those against current
    /// members.
    pub fn evidence_report(&self) -> Vec<EvidenceStatus> {
        lock(&self.seen).convictions.report()
    }

    /// The contents of one evidence file.
    pub fn evidence_file(&self, name: &str) -> Option<Arc<str>> {
        lock(&self.seen).convictions.file(name)
    }
}

/// The wall clock, in milliseconds since 1970. It runs ahead with Tokio's clock, which only tests
/// set forward.
pub fn unix_milliseconds() -> u64 {
    let lead = tokio::time::Instant::now()
        .into_std()
        .duration_since(std::time::Instant::now());
    let since = (SystemTime::now() + lead).duration_since(UNIX_EPOCH);
    let milliseconds = since.unwrap_or_default().as_millis();
    u64::try_from(milliseconds).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Reconfiguration;

    use super::*;

    #[test]
    fn missed_ticks_add_up_across_configurations_until_their_schedule_is_removed() {
        let members = Membership::parse(include_str!("../../evidence/vectors/membership"));
        let telemetry = Telemetry::new(&members.unwrap()).unwrap();
        for (last, missed) in [(Some(60_000), 2), (None, 0), (None, 1)] {
            let mut job = ScheduleStatus::default();
            (job.name, job.last_tick_ms, job.missed_ticks) = ("job".to_owned(), last, missed);
            telemetry.set_schedules(vec![job]);
        }
        let text = || String::from_utf8(telemetry.metrics().to_text().unwrap()).unwrap();
        assert!(text().contains("missed_ticks_total{schedule=\"job\"} 3\n"));
        assert!(text().contains("last_tick_timestamp_seconds{schedule=\"job\"} 60\n"));
        telemetry.set_schedules(Vec::new());
        assert!(!text().contains("schedule=\"job\""));
    }

    #[test]
    fn a_wrong_response_is_withdrawn_once_the_app_explains_it() {
        let members = Membership::parse(include_str!("../../evidence/vectors/membership"));
        let telemetry = Telemetry::new(&members.unwrap()).unwrap();
        for (loser, is_named) in [(2, true), (2, true), (1, false), (2, false)] {
            let split = Split {
                request: "GET /coin".to_owned(),
                is_new: true,
                has_failed: false,
                opposed: vec![loser],
            };
            telemetry.split(&split, 4, 1);
            telemetry.observe(Sighting {
                kind: ObservationKind::WrongAnswer,
                replica: Some(loser),
                sequence: None,
                detail: String::new(),
                next_step: "",
            });
            assert_eq!(telemetry.observations().len(), usize::from(is_named));
        }
        let text = String::from_utf8(telemetry.metrics().to_text().unwrap()).unwrap();
        assert!(text.contains("differing_requests_total{cause=\"app\"} 2\n"));
        assert!(text.contains("divergence_excused{replica=\"2\"} 1\n"));
        assert!(!text.contains("coin"));
    }

    #[test]
    fn a_replacement_is_not_blamed_for_its_predecessors_equivocation() {
        let before = Membership::parse(include_str!("../../evidence/vectors/membership"));
        // It replaces replica 3.
        let proof = Reconfiguration::parse(include_str!("../../evidence/vectors/epochs"));
        let (before, after) = (before.unwrap(), Configuration::parse(proof.unwrap().text()));
        let telemetry = Telemetry::new(&before).unwrap();
        for replica in [2, 3] {
            telemetry.observe(Sighting {
                kind: ObservationKind::Equivocation,
                replica: Some(replica),
                sequence: None,
                detail: String::new(),
                next_step: "",
            });
        }
        telemetry.forget_replaced(&before, after.unwrap().membership());
        let blamed = telemetry.observations().into_iter().map(|it| it.replica);
        assert_eq!(blamed.collect::<Vec<_>>(), [Some(2)]);
    }
}
