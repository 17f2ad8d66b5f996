//! Finds the next restart point. Feeds committed batches to the [`PointFinder`] as they execute,
//! and reads from the history any that it has missed.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::StateDirectory;
use byzantine_base::error::LedgerError;
use byzantine_base::message::point_request::{
    has_requested_points, is_point_request, read_point_request,
};
use byzantine_base::message::void_vote::for_sidecars;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::{Execution, Sequence};
use byzantine_proof::{Chain, Digest};
use byzantine_recovery::directory::Event;
use byzantine_recovery::{
    LastPoint, Pause, PointCause, PointFinder, PointRequest, Renewals, RestartPlace,
    RestartSchedule,
};
use byzantine_store::directory_snapshots::{DirectorySnapshots, RestartPoint};
use byzantine_store::ledger::{History, call_range};
use byzantine_submission::restart_points::DuePoint;
use tokio::sync::watch;

use crate::acknowledged::{AcknowledgedWrites, take_acknowledged};
use crate::app::stamp::ordinal;

/// Sequences read from the history at a time. More than a window, so that one read reaches the
/// last batch from the end of the ledger.
const READ_AT_ONCE: usize = 256;

/// Sequences read from the history at a time if their requests are read too, as in a replay.
const READ_BATCHES: usize = 8;

/// Tracks where the running app's next restart point lies, as far as the committed batches
/// determine it.
pub(super) struct Placement {
    finder: PointFinder,
    history: Arc<dyn History>,
    chain: watch::Receiver<Chain>,
    store: Arc<DirectorySnapshots>,
    quiet_time: Duration,
    /// The agreed time of the app's first start.
    first_start: u64,
    /// The next call after the previous point lies after this sequence.
    passed: Sequence,
    /// The last call that a recovery has followed directly, with the sequence before the next call.
    renewed: Option<(u64, Sequence)>,
    due: watch::Sender<Option<DuePoint>>,
}

impl Placement {
    /// Creates the placement, which publishes on `due` when the primary should propose an empty
    /// batch.
    pub(super) fn new(
        (config, first_start): (&StateDirectory, u64),
        (history, chain): (Arc<dyn History>, watch::Receiver<Chain>),
        store: Arc<DirectorySnapshots>,
        due: watch::Sender<Option<DuePoint>>,
    ) -> Self {
        let schedule = RestartSchedule::new(config.restart_every, config.restart_at_most, 0);
        Self {
            finder: PointFinder::new(schedule),
            history,
            chain,
            store,
            quiet_time: config.quiet_time,
            first_start,
            passed: Sequence(0),
            renewed: None,
            due,
        }
    }

    /// The finder with the pauses that are known now. The chain has each before any later call.
    pub(super) fn finder(&self) -> PointFinder {
        let chain = self.chain.borrow();
        self.finder
            .with_pauses(Pause::places(&chain, self.first_start))
    }

    /// Whether `point` is that of a pause which has not ended.
    pub(super) fn is_paused_at(&self, point: RestartPoint) -> bool {
        let chain = self.chain.borrow();
        chain.current().switch().is_some() && chain.start() == point.sequence.0
    }

    pub(super) const fn schedule(&self) -> &RestartSchedule {
        self.finder.schedule()
    }

    /// Counts towards the next restart point from `point`, or from the start of the log.
    pub(super) fn count_from(&mut self, point: Option<RestartPoint>) {
        let last = point.map(|it| LastPoint::new(it.ordinal, it.time));
        self.finder.count_from(last.unwrap_or_default());
        let renewed = (self.renewed).filter(|(call, _)| *call == self.schedule().origin());
        let passed = renewed.map(|(_, sequence)| sequence);
        self.passed = passed
            .or(point.map(|point| point.sequence))
            .unwrap_or_default();
        self.announce();
    }

    /// Rule 107: the recoveries before and after the previous point.
    pub(super) fn renewals(&self) -> Renewals {
        Renewals::around(&self.chain.borrow(), self.passed)
    }

    /// Rule 107: lets the previous point stand for `point`, which a recovery has put after the same call.
    pub(super) const fn reuse_for(&mut self, point: RestartPoint) {
        self.renewed = Some((point.ordinal, point.sequence));
        self.passed = point.sequence;
        self.finder.start_over();
    }

    /// Puts the first point after this call.
    pub(super) fn begin_after(&mut self, call: u64) {
        if self.finder.begin_after(call) {
            self.announce();
        }
    }

    pub(super) fn observe(&mut self, execution: &Execution) {
        show(
            &mut self.finder,
            execution,
            (&self.chain.borrow(), self.passed),
        );
        self.post();
    }

    /// Rule 85: the adoption of kept files in `batch`, if it has one. An adoption applies even if
    /// the app's replay has stopped at an earlier call.
    pub(super) fn adoption_in(&self, batch: &Execution) -> Option<(Digest, RestartPoint)> {
        let mut requests = batch
            .items
            .iter()
            .filter(|it| is_point_request(&it.request));
        requests.find_map(|item| {
            let PointRequest::Adoption(digest) = read_point_request(item, &self.chain.borrow())?
            else {
                return None;
            };
            let (sequence, times, calls) = call_range(batch)?;
            let place = RestartPlace::after_request(ordinal(item)?, (sequence, times, &calls));
            Some((digest, place.into()))
        })
    }

    /// Rule 83: whether the members agree on skipping this point, instead of each deciding alone.
    pub(super) fn are_skips_agreed_at(&self, point: RestartPoint) -> bool {
        has_requested_points(self.chain.borrow().at(point.sequence.0))
    }

    /// Whether the other members answer this replica's point report with their own. They do not
    /// during a switch.
    pub(super) fn do_peers_report(&self) -> bool {
        let chain = self.chain.borrow();
        has_requested_points(chain.current()) && chain.current().switch().is_none()
    }

    /// Whether an idle app whose last call is `applied` may have reached its next restart point.
    pub(super) fn may_have_reached(&self, applied: u64) -> bool {
        let (schedule, certified) = (self.schedule(), self.history.last_certified());
        let is_known = schedule.needed_sequence().is_none_or(|it| it <= certified);
        let is_idle_point = !schedule.is_exact() && schedule.last_call() <= applied && is_known;
        is_idle_point || !self.finder().is_clear_through(applied)
    }

    /// Rules 46, 66 and 82: the next point, if the history has reached it.
    pub(super) async fn find(&mut self) -> Result<Option<(RestartPoint, PointCause)>, LedgerError> {
        if self.finder().point().is_none() {
            let (history, mut finder) = (Arc::clone(&self.history), self.finder());
            let (chain, passed) = (self.chain.clone(), self.passed);
            let read = move || {
                read_requests(&*history, (&chain, passed), &mut finder)?;
                read_on(&*history, finder)
            };
            self.finder = run_blocking(read).await?;
        }
        self.post();
        Ok(self.finder().point().map(|(at, cause)| (at.into(), cause)))
    }

    /// Whether a call after `call` has been ordered. Returns false if the history cannot be read.
    pub(super) async fn has_call_after(&self, call: u64) -> bool {
        let history = Arc::clone(&self.history);
        let later = move || history.call_ranges(history.batch_of_call(call + 1)?, READ_AT_ONCE);
        let later = run_blocking(later).await.unwrap_or_default();
        later.iter().any(|(.., calls)| calls.contains(&(call + 1)))
    }

    pub(super) async fn has_acknowledged_write_after(&self, call: u64) -> bool {
        let history = Arc::clone(&self.history);
        let first = move || AcknowledgedWrites::default().first_after(call, &*history);
        run_blocking(first).await.is_some()
    }

    /// Rule 84: takes the certified writes out of those that the app has `failed`, and records the
    /// acknowledged ones.
    pub(super) async fn record_failed(&self, failed: &mut Vec<(Sequence, u64)>) {
        if failed.is_empty() {
            return;
        }
        let (history, store) = (Arc::clone(&self.history), Arc::clone(&self.store));
        let mut open = failed.clone();
        let record = move || {
            store.note_failed_writes(&take_acknowledged(&mut open, &*history));
            open
        };
        *failed = run_blocking(record).await;
    }

    /// The agreed time of `call`, or of the last certified batch if the ledger lacks that call.
    /// Returns 0 if neither can be read.
    pub(super) async fn time_of(&self, call: u64) -> u64 {
        let history = Arc::clone(&self.history);
        let read = move || {
            let last = history.last_certified();
            let sequence = history.batch_of_call(call).map_or(last, |it| it.min(last));
            history.call_ranges(sequence, 1)
        };
        let ranges = run_blocking(read).await.unwrap_or_default();
        ranges
            .first()
            .map_or(0, |(_, times, _)| times.of(call).millis().0)
    }

    fn announce(&self) {
        let due = DuePoint {
            call: self.schedule().due(),
            quiet_time: self.quiet_time,
        };
        self.due
            .send_replace((!self.schedule().is_exact()).then_some(due));
        self.post();
    }

    fn post(&self) {
        let finder = self.finder();
        let ordered = Event::Ordered(finder.last_point(), finder.last_app_call());
        self.store.point_state().tell(ordered);
    }
}

fn show(finder: &mut PointFinder, batch: &Execution, (chain, passed): (&Chain, Sequence)) {
    let Some(calls) = call_range(batch) else {
        return;
    };
    let mut items = batch.items.iter();
    finder.renew_after(Renewals::around(chain, passed).next);
    finder.observe(calls, |call| {
        let item = items.find(|it| ordinal(it) == Some(call))?;
        for_sidecars(item, chain)
    });
}

/// Feeds `finder` the calls from the history, up to the next restart point.
fn read_requests(
    history: &dyn History,
    (chain, passed): (&watch::Receiver<Chain>, Sequence),
    finder: &mut PointFinder,
) -> Result<(), LedgerError> {
    let Some(first) = finder.needed_call() else {
        return Ok(());
    };
    let mut next = history.batch_of_call(first)?;
    while finder.point().is_none() && finder.needed_call().is_some() {
        let batches = history.calls_from(next, READ_BATCHES)?;
        let Some(last) = batches.last() else { break };
        next = last.sequence.next();
        for batch in &batches {
            finder.skip_to(batch.items.iter().find_map(ordinal).unwrap_or_default());
            show(finder, batch, (&chain.borrow(), passed));
        }
    }
    Ok(())
}

/// Feeds `finder` the sequences that follow those calls. A sequence without calls can place a
/// restart point.
fn read_on(history: &dyn History, mut finder: PointFinder) -> Result<PointFinder, LedgerError> {
    let mut next: Option<Sequence> = finder.schedule().needed_sequence();
    while let Some(first) = next.take().filter(|_| finder.point().is_none()) {
        let ranges = history.call_ranges(first, READ_AT_ONCE)?;
        for (sequence, times, calls) in &ranges {
            finder.observe_calls(*sequence, *times, calls);
            next = (ranges.len() == READ_AT_ONCE).then(|| sequence.next());
        }
    }
    Ok(finder)
}
