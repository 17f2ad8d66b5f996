//! Rules 60 and 61: the void calls that a replay skips, and the calls that this replica would void.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use byzantine_base::error::LedgerError;
use byzantine_base::message::outcall::OutcallResponse;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::limits::OUTCALLS;
use byzantine_consensus::{Body, Execution, ExecutionItem, OutcallVote, Sequence};
use byzantine_proof::Chain;
use byzantine_recovery::Position;
use byzantine_recovery::replay::Event;
use byzantine_status::{OutcallOutcome, RecordedOutcall};
use byzantine_store::void_log::{VoidLog, position};
use byzantine_submission::voids::{Blocker, VoidView};
use tokio::sync::watch;

use super::Replayer;
use crate::app::failure::ReplayError;
use crate::app::health::Health;
use crate::app::stamp::{ordinal, summary};
use crate::replay::check::{has_failed, is_write};

/// The most calls that are looked up in the ledger between two batches.
const MAX_LOOKUPS: usize = 16;

/// What a replayer knows about voiding.
pub(crate) struct Voids {
    log: VoidLog,
    chain: watch::Receiver<Chain>,
    view: watch::Sender<VoidView>,
    /// The calls that were skipped, each with its position if it is a read or has failed.
    judged: BTreeMap<u64, Option<Position>>,
    /// The write at which the last replay has stopped.
    blocker: Option<Blocker>,
}

impl Voids {
    pub(crate) fn new(chain: watch::Receiver<Chain>, view: watch::Sender<VoidView>) -> Self {
        Self {
            log: VoidLog::default(),
            chain,
            view,
            judged: BTreeMap::new(),
            blocker: None,
        }
    }

    /// The last sequence before the latest recovery.
    fn last_recovery(&self) -> Option<Sequence> {
        let chain = self.chain.borrow();
        let mut steps = chain.steps().iter();
        let step = steps.rfind(|it| it.proof().recovery_digest().is_some())?;
        Some(Sequence(step.sequence()))
    }

    fn publish_log(&self) {
        self.view.send_modify(|it| it.log.clone_from(&self.log));
    }
}

impl Replayer {
    /// Counts the votes up to the batch that is about to be executed.
    pub(crate) async fn count_votes(&mut self, batch: &Execution) -> Result<(), ReplayError> {
        if self.voids.log.passes(batch) {
            return Ok(());
        }
        self.read_votes(batch.sequence, None).await?;
        self.voids.log.count(batch, &self.voids.chain.borrow());
        self.voids.publish_log();
        Ok(())
    }

    /// Before a replay that begins in this batch, to an app that has the calls up to `applied`.
    pub(super) async fn prepare_voids(
        &mut self,
        first: Sequence,
        applied: u64,
        health: &Health,
    ) -> Result<(), ReplayError> {
        let voids = &mut self.voids;
        voids.blocker = None;
        voids.view.send_modify(|it| it.blocker = None);
        self.read_votes(first, Some(health)).await?;
        let executed = self.executed_void(applied).await?;
        executed.map_or(Ok(()), |call| Err(ReplayError::VoidWrite(call)))
    }

    async fn read_votes(
        &mut self,
        from: Sequence,
        health: Option<&Health>,
    ) -> Result<(), ReplayError> {
        let voids = &mut self.voids;
        loop {
            let (history, chain) = (Arc::clone(&self.history), voids.chain.borrow().clone());
            let mut log = std::mem::take(&mut voids.log);
            let read = run_blocking(move || (log.read(&*history, &chain, from), log));
            let is_done;
            (is_done, voids.log) = read.await;
            if is_done? {
                voids.publish_log();
                return Ok(());
            }
            if let Some(health) = health {
                health.rebuilding("Reading the log for void requests.");
            }
        }
    }

    /// The first void write that an app with the calls up to `applied` may have executed.
    ///
    /// An app that is past the deciding vote was checked there. A call whose body is pruned is final,
    /// because no replica can go back before it. So are those of [`Replayer::final_snapshot`].
    pub(crate) async fn executed_void(&mut self, applied: u64) -> Result<Option<u64>, ReplayError> {
        let all = self.voids.log.voids().iter();
        let pending = all.filter(|(_, void)| void.decided_at > applied);
        let mut pending: Vec<_> = pending.map(|(call, _)| *call).collect();
        if !pending.is_empty() {
            let last = self.final_snapshot().await?;
            pending.retain(|call| Some(Sequence(call.sequence())) > last);
        }
        let (mut lacking, mut executed) = (Vec::new(), None);
        for call in pending {
            let batches = match self.read_history(Sequence(call.sequence()), 1).await {
                Err(ReplayError::History(LedgerError::Pruned { .. })) => continue,
                batches => batches?,
            };
            let mut items = batches.iter().flat_map(|it| &it.items);
            let Some(item) = items.find(|it| position(it) == call) else {
                continue;
            };
            let Some(number) = ordinal(item).filter(|it| *it <= applied) else {
                break;
            };
            if is_write(item) && !self.planner.has_skipped(number) {
                executed = Some(number);
                break;
            }
            lacking.push(number);
        }
        self.plan(|it| it.note_void(lacking));
        Ok(executed)
    }

    /// The last snapshot that no other state can replace: a version's first one, or the one that a
    /// recovery has installed if the log no longer leads to it. No member knows which calls that one
    /// lacks, so all would give it up at once.
    async fn final_snapshot(&self) -> Result<Option<Sequence>, ReplayError> {
        let floor = self.snapshots.floor().map(|it| it.sequence);
        let recovered = self.voids.last_recovery();
        let installed = self.snapshots.newest().filter(|it| Some(*it) <= recovered);
        if installed <= floor {
            return Ok(floor);
        }
        match self.read_history(floor.unwrap_or_default().next(), 1).await {
            Err(ReplayError::History(LedgerError::Pruned { .. })) => Ok(installed),
            batches => batches.map(|_| floor),
        }
    }

    /// Whether the state that was certified after this batch and call had a write that
    /// administrators gave up later.
    pub(crate) async fn had_approved_void(
        &mut self,
        batch: Sequence,
        ordinal: u64,
        health: &Health,
    ) -> Result<bool, ReplayError> {
        self.read_votes(batch.next(), Some(health)).await?;
        Ok(self.has_given_up_write(batch, ordinal))
    }

    /// The write that the next rebuild skips on trial. A correct member has voted for it.
    pub(crate) fn next_trial(&mut self) -> Option<u64> {
        let log = &self.voids.log;
        let is_voted = |call| log.done_without().contains(&call) || log.voids().contains_key(&call);
        let trial = self.planner.next_trial(is_voted);
        self.plan(|_| trial)
    }

    /// Whether the app lacks a failed write that is not void, so that other apps may have its effect.
    pub(crate) async fn has_done_without(&self) -> bool {
        let voids = &self.voids;
        for call in self.planner.harmful().rev().take(MAX_LOOKUPS) {
            if let Ok(Judged::Dispensable(at, true)) = self.judge(call).await
                && Some(Sequence(at.sequence())) > self.snapshots.newest()
                && !voids.log.voids().contains_key(&at)
            {
                return true;
            }
        }
        false
    }

    pub(super) fn is_void(&self, item: &ExecutionItem) -> bool {
        self.voids.log.voids().contains_key(&position(item))
    }

    /// Whether a certified batch lies between a void call and the vote that decided that.
    pub(crate) fn precedes_decision(&self, batch: &Execution) -> bool {
        let last = batch.items.iter().rev().find_map(ordinal);
        last.is_some_and(|last| self.voids.log.voids_later(batch.sequence, last))
            && batch.sequence <= self.history.last_certified()
    }

    /// Whether one of these calls is void, by the votes that have arrived until now.
    pub(super) async fn has_void(&mut self, calls: &[u64]) -> Result<bool, ReplayError> {
        for call in calls {
            let sequence = self.batch_of(*call).await?;
            self.read_votes(sequence, None).await?;
            let batches = self.read_history(sequence, 1).await?;
            let mut items = batches.iter().flat_map(|it| &it.items);
            if items.any(|it| ordinal(it) == Some(*call) && self.is_void(it)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether administrators have voided a write up to this batch, after the call `ordinal`.
    pub(crate) fn has_given_up_write(&self, batch: Sequence, ordinal: u64) -> bool {
        let next = Position::new(batch.next().0, 0);
        self.voids.log.excuses(next, ordinal)
    }

    pub(super) fn is_excused(&self, item: &ExecutionItem, ordinal: u64) -> bool {
        self.voids.log.excuses(position(item), ordinal)
    }

    /// The replay has stopped at this write, which an administrator may void.
    pub(super) fn offer_void(&mut self, item: &ExecutionItem) {
        let blocker = Blocker {
            call: position(item),
            summary: summary(item),
            records: self.records_after(item.place.sequence),
        };
        self.voids.blocker = Some(blocker);
    }

    /// The position and outcome of each record that follows a request. These few reads may block, because
    /// the replay has ended.
    fn records_after(&self, request: Sequence) -> Vec<RecordedOutcall> {
        let describe = |number| {
            let batches = self
                .history
                .calls_from(request + u64::from(number), 1)
                .ok()?;
            let record = batches.first()?.items.first()?;
            let outcall = OutcallVote::claimed_by(&record.request)?.outcall;
            let outcome = match &record.request.body {
                Body::Inline(body) => match OutcallResponse::of_record(body) {
                    (response, OutcallOutcome::Responded) => response.status.to_string(),
                    (_, failure) => failure.name().to_owned(),
                },
                Body::Blob(_) => OutcallOutcome::Responded.name().to_owned(),
            };
            let position = position(record);
            (outcall.batch.sequence == request).then_some(RecordedOutcall { position, outcome })
        };
        (1..=OUTCALLS).map_while(describe).collect()
    }

    /// Whether the write at which the last replay stopped has become void. It is reported once.
    pub(crate) fn is_unblocked(&mut self) -> bool {
        let is_void = |blocker: &mut Blocker| self.voids.log.voids().contains_key(&blocker.call);
        self.voids.blocker.take_if(is_void).is_some()
    }

    /// Publishes for which calls this replica votes.
    pub(crate) async fn publish_void_view(&mut self, is_up_to_date: bool, stopped: bool) {
        let mut dispensable = BTreeSet::new();
        if is_up_to_date {
            self.observe(Event::UpToDate);
            dispensable = self.dispensable().await;
        }
        let blocker = self.voids.blocker.clone().filter(|_| stopped);
        self.voids
            .view
            .send_modify(|view| (view.dispensable, view.blocker) = (dispensable, blocker));
    }

    /// Rule 60: the reads and failed writes without which the app gave only certified responses.
    /// Calls that a snapshot covers need no vote.
    async fn dispensable(&mut self) -> BTreeSet<Position> {
        let voids = &mut self.voids;
        let calls = self.planner.unmissed();
        voids.judged.retain(|call, _| calls.contains(call));
        let unjudged = calls.iter().filter(|it| !voids.judged.contains_key(it));
        let mut judged = Vec::new();
        for call in unjudged.take(MAX_LOOKUPS).copied().collect::<Vec<_>>() {
            match self.judge(call).await {
                Ok(Judged::Dispensable(position, _)) => judged.push((call, Some(position))),
                Ok(Judged::Needed) | Err(ReplayError::History(LedgerError::Pruned { .. })) => {
                    judged.push((call, None));
                }
                Ok(Judged::Uncertified) | Err(_) => {}
            }
        }
        let voids = &mut self.voids;
        voids.judged.extend(judged);
        let positions = voids.judged.values().flatten().copied();
        let is_open = |it: &Position| {
            Some(Sequence(it.sequence())) > self.snapshots.newest()
                && !voids.log.voids().contains_key(it)
        };
        positions.filter(is_open).collect()
    }

    async fn judge(&self, call: u64) -> Result<Judged, ReplayError> {
        let batches = self.read_history(self.batch_of(call).await?, 1).await?;
        let Some(batch) = batches.first().filter(|it| it.recorded.is_some()) else {
            return Ok(Judged::Uncertified);
        };
        let index = batch.items.iter().position(|it| ordinal(it) == Some(call));
        let index = index.filter(|it| !is_write(&batch.items[*it]) || has_failed(batch, *it));
        Ok(index.map_or(Judged::Needed, |it| {
            Judged::Dispensable(position(&batch.items[it]), is_write(&batch.items[it]))
        }))
    }
}

/// What the log says about a call that was skipped.
enum Judged {
    Uncertified,
    /// True if it is a write.
    Dispensable(Position, bool),
    Needed,
}
