//! Sends an app the calls that its state lacks, and checks its responses.

pub(super) mod check;
mod failed_writes;
mod omissions;
pub(super) mod skipped_calls;
pub(super) mod suspects;
mod voids;
mod waiting;

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_consensus::limits::BLOB_BYTES;
use byzantine_consensus::{Answer, Execution, ExecutionItem, Sequence};

use super::app::app_state::AppState;
use super::app::caller::{Caller, OrderedCall};
use super::app::failure::{CallFailure, ReplayError};
use super::app::health::Health;
use super::app::instance::Instance;
use super::app::pass::{Prepared, Sent};
use super::app::stamp::ordinal;
use super::determinism::Occasion;
use crate::config::ReplayCheck;
use crate::error::LedgerError;
use crate::message::legacy::migrated::migrated_base;
use crate::message::void_vote::is_vote;
use crate::runtime::tasks::beside;
use crate::storage::blobs::BlobStore;
use crate::storage::ledger::History;
use crate::storage::snapshots::Snapshots;
use crate::submission::AppHealth;
use crate::telemetry::status::ReplayProgress;

use check::{Expected, ReplayChecker, difference, has_failed, is_failure, is_write, recorded};
use failed_writes::{Certified, FailedWrites};
use omissions::Omissions;
use skipped_calls::SkippedCalls;
use suspects::{End, Suspects};
pub(super) use voids::Voids;
pub(super) use waiting::Waited;

/// How often a call that the app does not survive is sent. Once may be an accident; each further
/// attempt costs every replica a restart of its app.
pub(super) const MAX_ATTEMPTS: usize = 2;

/// Batches read from the ledger at a time. One has 1 MiB of requests, or a single longer one: 8 MiB
/// of memory with the default `http.maxBodyBytes`, 72 MiB with the largest.
const REPLAYED_BATCHES: usize = 8;

/// How often a write with a certified response is replayed to an app that does not survive it.
const MAX_REPLAY_ATTEMPTS: usize = 3;

/// How long an app may take to exit after it has dropped a connection.
const SLOW_EXIT: Duration = Duration::from_secs(3);

/// How often the progress of a replay is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// How often it is published within one percent. That wakes other threads.
const PUBLISH_INTERVAL: Duration = Duration::from_millis(20);

/// When the progress of a replay was last made known.
struct Reported {
    logged: Instant,
    published: Option<Instant>,
}

/// Replays calls, and remembers those that the app does not survive.
pub(super) struct Replayer {
    history: Arc<dyn History>,
    blobs: Arc<BlobStore>,
    snapshots: Arc<Snapshots>,
    checker: ReplayChecker,
    skipped: SkippedCalls,
    /// The last call that failed, and how many times in a row.
    failures: (u64, usize),
    /// The call whose connection the previous instance dropped last. It may have ended it.
    suspect: Option<u64>,
    suspects: Suspects,
    failed_writes: FailedWrites,
    /// The last call whose replay differed in the running instance.
    last_difference: u64,
    omissions: Omissions,
    /// Without it, no call is void.
    voids: Option<Voids>,
}

/// One replay: the app, and how far to bring it.
pub(super) struct Replay<'a> {
    pub(super) app: &'a mut Caller,
    pub(super) instance: &'a Instance,
    pub(super) state: &'a mut AppState,
    pub(super) health: &'a mut Health,
    pub(super) calls: Range<u64>,
    /// Later batches have been handed over, but it is not their turn yet.
    pub(super) last_batch: Sequence,
    /// The last call that is known, by which progress is measured.
    pub(super) due: u64,
}

impl Replayer {
    pub(super) fn new(
        history: Arc<dyn History>,
        blobs: Arc<BlobStore>,
        snapshots: Arc<Snapshots>,
        checker: ReplayChecker,
        skipped: SkippedCalls,
    ) -> Self {
        Self {
            history,
            blobs,
            snapshots,
            checker,
            skipped,
            failures: (0, 0),
            suspect: None,
            suspects: Suspects::default(),
            failed_writes: FailedWrites::default(),
            last_difference: 0,
            omissions: Omissions::default(),
            voids: None,
        }
    }

    pub(super) const fn set_mode(&mut self, mode: ReplayCheck) {
        self.checker.set_mode(mode);
    }

    pub(super) const fn check_as_new_version(&mut self, on: bool) {
        self.checker.check_as_new_version(on);
    }

    /// Forgets the differences of earlier replays: a new instance starts from the beginning.
    pub(super) fn start_over(&mut self, health: &mut Health) {
        self.checker.start_over();
        self.failed_writes.start_over();
        self.skipped.start_over();
        self.last_difference = 0;
        self.omissions.start_over();
        health.set_differences(self.checker.reported());
    }

    pub(super) const fn suspects(&mut self) -> &mut Suspects {
        &mut self.suspects
    }

    pub(super) const fn failed_writes(&mut self) -> &mut FailedWrites {
        &mut self.failed_writes
    }

    /// The mismatch of an earlier replay, if a durable app has stored that call.
    pub(super) fn stored_mismatch(&self, applied: u64) -> Option<String> {
        self.checker.stored_mismatch(applied)
    }

    /// Another mark keeps that data out of use now.
    pub(super) fn forget_stored_mismatch(&self) {
        self.checker.unmark();
    }

    /// Sends the calls, and records in the state how far that went.
    pub(super) async fn run(&mut self, mut replay: Replay<'_>) -> Result<(), ReplayError> {
        self.omissions.begin_replay();
        if replay.calls.is_empty() {
            return Ok(());
        }
        let mut reported = Reported {
            logged: Instant::now(),
            published: None,
        };
        let mut sequence = self.batch_of(replay.calls.start).await?;
        let applied = replay.calls.start - 1;
        self.prepare_voids(sequence, applied, replay.health).await?;
        while sequence <= replay.last_batch {
            let mut batches = self.read_history(sequence, REPLAYED_BATCHES).await?;
            batches.retain(|batch| batch.sequence <= replay.last_batch);
            let Some(last) = batches.last() else { break };
            sequence = last.sequence.next();
            for batch in &batches {
                self.replay_batch(&mut replay, batch, &mut reported).await?;
            }
        }
        Ok(())
    }

    async fn replay_batch(
        &mut self,
        replay: &mut Replay<'_>,
        batch: &Execution,
        reported: &mut Reported,
    ) -> Result<(), ReplayError> {
        let positions = 0..batch.items.len();
        let certified: Vec<_> = positions.map(|it| Expected::of(batch, it)).collect();
        let (mut prepared, has_watcher) = (Prepared::default(), replay.app.has_watcher());
        let occasion = Occasion::of(batch, &*self.history);
        for (position, item) in batch.items.iter().enumerate() {
            let Some(ordinal) = ordinal(item).filter(|it| replay.calls.contains(it)) else {
                continue;
            };
            let is_void = self.is_void(item);
            if is_void || is_vote(&item.request) {
                self.skipped.add_void(is_void.then_some(ordinal));
                replay.state.set_applied(replay.instance.clone(), ordinal);
                self.pause_after(replay, item, ordinal).await?;
                continue;
            }
            let expected = certified[position].as_ref();
            if expected.is_some() && self.checker.is_strict_about(item) {
                self.insist_on(replay.health, item, ordinal)?;
            }
            let call = OrderedCall {
                batch,
                item,
                ordinal,
            };
            if !self.skips(replay.health, call, expected.is_some())?
                && !self.omits(replay.app, (batch, position), expected, ordinal)
                && !self.omits_on_trial(batch, position, ordinal)
            {
                replay.report_progress(ordinal, reported);
                // If any call is prepared, this one is the first.
                prepared.fill(replay.app, batch, position);
                let sent = prepared.send_next(replay.app, occasion, replay.instance, has_watcher);
                match sent.await {
                    Some((_, sent)) => self.check(replay, call, expected, sent).await?,
                    None => self.replay_call(replay, call, expected).await?,
                }
            }
            replay.state.set_applied(replay.instance.clone(), ordinal);
            self.pause_after(replay, item, ordinal).await?;
        }
        Ok(())
    }

    /// Whether a call is left out because the app does not survive it.
    fn skips(
        &mut self,
        health: &mut Health,
        OrderedCall {
            batch,
            item,
            ordinal,
        }: OrderedCall<'_>,
        is_expected: bool,
    ) -> Result<bool, ReplayError> {
        let is_convicted = self.suspects.convicts(ordinal);
        if is_convicted {
            // A response that is not certified yet may be on its way to the client.
            if is_write(item) && (is_expected || batch.recorded.is_none()) {
                let how = "made the app exit or hang after its response, each time";
                self.did_not_survive(health, item, ordinal, how)?;
            }
            self.skip_from_now_on(ordinal);
        }
        if !self.skipped.contains(ordinal) {
            return Ok(false);
        }
        self.skipped.witness(ordinal);
        if is_write(item) && batch.recorded.is_none() {
            self.skipped.await_confirmation(ordinal, batch.sequence);
        } else if is_write(item) && is_expected && !is_convicted {
            let how = "was skipped, because the app crashes or hangs on it";
            self.differed(health, item, ordinal, how)?;
        }
        Ok(true)
    }

    fn omits(
        &mut self,
        app: &Caller,
        (batch, position): (&Execution, usize),
        expected: Option<&Expected<'_>>,
        ordinal: u64,
    ) -> bool {
        let item = &batch.items[position];
        let was_dropped = || {
            let dropped = (app.rules(item.place).responder).dropped(item.place, &item.request);
            recorded(batch, position).is_some_and(|it| it.leaf == dropped.leaf)
        };
        let outcome = || match expected {
            Some(expected) if expected.is_failure() => Certified::Failure,
            None if was_dropped() => Certified::Dropped,
            None if has_failed(batch, position) => Certified::Unknown,
            _ => Certified::Success,
        };
        let omits = is_write(item) && self.failed_writes.omits(ordinal, outcome());
        if omits {
            tracing::warn!(ordinal, "the replay omits a write that had failed");
        }
        omits
    }

    /// Gives the app time to exit or hang, if this call is among the suspects.
    async fn pause_after(
        &mut self,
        replay: &Replay<'_>,
        item: &ExecutionItem,
        ordinal: u64,
    ) -> Result<(), ReplayError> {
        let Some((pause, end)) = self.suspects.pause_after(ordinal) else {
            return Ok(());
        };
        let (app, place) = (&*replay.app, item.place);
        replay.health.rebuilding(&format!(
            "Checking that the app survives request {}.{}.",
            place.sequence, place.index
        ));
        let survives = app
            .client()
            .survives(app.instances(), replay.instance, pause);
        if !survives.await {
            return Err(CallFailure::InstanceChanged.into());
        }
        if end == End::Hang && app.prober().hangs().await {
            return Err(CallFailure::Hung.into());
        }
        self.suspects.survived(pause);
        Ok(())
    }

    /// A difference that omitting a failed write may cure, or may have caused.
    fn responded_differently(
        &mut self,
        health: &mut Health,
        item: &ExecutionItem,
        ordinal: u64,
        how: &str,
    ) -> Result<(), ReplayError> {
        if self.is_excused(item, ordinal) {
            self.checker.excused(item, how);
            self.last_difference = ordinal;
            health.set_differences(self.checker.reported());
            return Ok(());
        }
        let mut verdict = self.differed(health, item, ordinal, how);
        if verdict.is_ok() && self.failed_writes.depends_on(ordinal) {
            verdict = Err(ReplayError::Mismatch(how.to_owned()));
        }
        if verdict.is_err() && !self.checker.is_new_version() {
            self.failed_writes.note_difference(ordinal);
            self.omissions.note_difference(ordinal);
        }
        verdict
    }

    /// A write with a certified response cannot be skipped: the state would lack it.
    fn insist_on(
        &mut self,
        health: &mut Health,
        item: &ExecutionItem,
        ordinal: u64,
    ) -> Result<(), ReplayError> {
        self.skipped.remove(ordinal);
        if self.failures.0 != ordinal || self.failures.1 < MAX_REPLAY_ATTEMPTS {
            return Ok(());
        }
        self.failures = (0, 0);
        let how = "got no response: the app closed the connection, exited or hung each time";
        self.did_not_survive(health, item, ordinal, how)
    }

    fn did_not_survive(
        &mut self,
        health: &mut Health,
        item: &ExecutionItem,
        ordinal: u64,
        how: &str,
    ) -> Result<(), ReplayError> {
        if self.offer_void(item, ordinal) {
            return Err(ReplayError::Mismatch(ReplayChecker::blocked(item, how)));
        }
        self.differed(health, item, ordinal, how)
    }

    fn differed(
        &mut self,
        health: &mut Health,
        item: &ExecutionItem,
        ordinal: u64,
        how: &str,
    ) -> Result<(), ReplayError> {
        let verdict = match self.trial_before(ordinal) {
            // All data that lacks the write is wrong, even if the app has not stored this call.
            Some(omitted) => Err(self.checker.reject(item, omitted, how)),
            None => self.checker.differed(item, ordinal, how),
        };
        self.last_difference = ordinal;
        health.set_differences(self.checker.reported());
        verdict.map_err(ReplayError::Mismatch)
    }

    async fn replay_call(
        &mut self,
        replay: &mut Replay<'_>,
        call: OrderedCall<'_>,
        expected: Option<&Expected<'_>>,
    ) -> Result<(), ReplayError> {
        let OrderedCall {
            batch,
            item,
            ordinal,
        } = call;
        let responder = &replay.app.rules(item.place).responder;
        let admitted = || responder.admit(item.place, &item.request);
        let base = match migrated_base(batch, item).map_or_else(admitted, Ok) {
            Ok(base) => base,
            Err(refusal) if expected.is_none_or(|it| it.is_met_by(&refusal)) => return Ok(()),
            Err(_) => {
                let how = "was refused by this sidecar, whose `http` settings differ from the \
                           other replicas'";
                return self.differed(replay.health, item, ordinal, how);
            }
        };
        let (app, occasion) = (&mut replay.app, Occasion::of(batch, &*self.history));
        let request = app.begin_when_readable(call, occasion, replay.health).await;
        let Some(request) = request.map_err(|_| ReplayError::MissingBody(batch.sequence))? else {
            return Ok(());
        };
        let result = replay.app.call(request, replay.instance, ordinal).await;
        self.check(replay, call, expected, Sent { base, result })
            .await
    }

    /// Compares what came of a replayed call with the certified response.
    async fn check(
        &mut self,
        replay: &mut Replay<'_>,
        OrderedCall {
            batch,
            item,
            ordinal,
        }: OrderedCall<'_>,
        expected: Option<&Expected<'_>>,
        Sent { base, result }: Sent,
    ) -> Result<(), ReplayError> {
        self.snapshots.note_replayed();
        let is_needed = expected.is_some() || batch.recorded.is_none();
        let result = match result {
            Err(CallFailure::Late) => self.wait_for(replay, item).await?,
            // This does not count against the call: the next replay sends it on a new connection.
            Err(failure) if replay.app.has_failed_on_reuse() => {
                if is_needed {
                    return Err(failure.into());
                }
                self.failed_writes.note_failure_on_reuse();
                Err(failure)
            }
            result => result,
        };
        // It may be an accident, such as a worker process that died, so it is tried again.
        let required = expected.is_some() && self.checker.is_strict_about(item);
        if required && matches!(result, Err(CallFailure::Dropped)) {
            self.note_failure(ordinal, &CallFailure::Dropped);
            return Err(CallFailure::Dropped.into());
        }
        match replay.app.answer(item, &base, ordinal, result) {
            Ok(answer) => {
                let now = Some(Instant::now());
                self.suspects.responded(replay.instance, ordinal, now);
                if let Some(expected) = expected.filter(|it| !it.is_met_by(&answer)) {
                    if !is_failure(&answer) {
                        self.failed_writes.note_success(ordinal);
                    }
                    let how = difference(&answer, &self.with_content(expected.answer));
                    self.responded_differently(replay.health, item, ordinal, &how)?;
                }
                self.watch_for_exit(replay, ordinal).await
            }
            Err(CallFailure::Late) => Ok(()),
            Err(failure) => {
                self.note_failure(ordinal, &failure);
                Err(failure.into())
            }
        }
    }

    /// An answer with its long content, as far as that can be read: it only makes a message exact.
    fn with_content(&self, answer: &Answer) -> Answer {
        let short = answer.blob().filter(|it| it.length <= BLOB_BYTES as u64);
        let long = short.and_then(|blob| self.blobs.read(&blob).ok());
        Answer {
            content: long.unwrap_or_else(|| answer.content.clone()),
            ..answer.clone()
        }
    }

    /// Records the call whose connection an instance dropped last before it was replaced.
    pub(super) fn suspect(&mut self, dropped: Option<u64>) {
        self.suspect = dropped.or(self.suspect);
    }

    /// An app may drop a connection and take a while to exit. If the previous instance ended after
    /// this call, and this one does too, the call is skipped: the next one would be blamed for it.
    async fn watch_for_exit(
        &mut self,
        replay: &Replay<'_>,
        ordinal: u64,
    ) -> Result<(), ReplayError> {
        let (app, instance) = (&*replay.app, replay.instance);
        if !app.has_dropped(ordinal) || self.suspect.take_if(|it| *it == ordinal).is_none() {
            return Ok(());
        }
        let survives = app.client().survives(app.instances(), instance, SLOW_EXIT);
        if survives.await {
            return Ok(());
        }
        self.skip_from_now_on(ordinal);
        Err(CallFailure::Dropped.into())
    }

    /// A call that the app does not survive is skipped, or every rebuild would end there.
    pub(super) fn note_failure(&mut self, ordinal: u64, failure: &CallFailure) {
        if !matches!(
            failure,
            CallFailure::Broken(_)
                | CallFailure::Dropped
                | CallFailure::TimedOut
                | CallFailure::Hung
        ) {
            return;
        }
        let again = self.failures.0 == ordinal;
        self.failures = (ordinal, if again { self.failures.1 + 1 } else { 1 });
        if self.failures.1 >= MAX_ATTEMPTS {
            self.skip_from_now_on(ordinal);
        }
    }

    /// This app will not be sent the call again.
    pub(super) fn skip_from_now_on(&mut self, ordinal: u64) {
        tracing::warn!(
            ordinal,
            "the app crashed on a call or did not respond to it; replays will skip it"
        );
        self.skipped.add(ordinal);
        self.suspects.explained();
    }

    /// The app's state goes past this skipped call without it.
    pub(super) fn witness_skip(&mut self, ordinal: u64) {
        self.skipped.witness(ordinal);
    }

    /// A durable app has stored this call, although it never responded.
    pub(super) fn note_stored(&mut self, ordinal: u64) {
        self.skipped.remove(ordinal);
    }

    pub(super) fn forget_skipped(&mut self) {
        self.skipped.clear();
        self.failed_writes = FailedWrites::default();
    }

    /// The state that lacked those writes is given up.
    pub(super) fn forget_unconfirmed(&mut self) {
        self.skipped.clear_unconfirmed();
    }

    /// Whether the app lacks a write that the others may still acknowledge.
    pub(super) fn has_unconfirmed(&self) -> bool {
        self.skipped.first_unconfirmed().is_some()
    }

    /// The first write that was skipped before its certification, and has been acknowledged since.
    pub(super) async fn wrongly_skipped(&mut self) -> Option<u64> {
        while let Some((call, sequence)) = self.skipped.first_unconfirmed()
            && sequence <= self.history.last_certified()
        {
            let is_acknowledged = match self.read_history(sequence, 1).await {
                Ok(batches) => {
                    let batch = batches.first().filter(|it| it.recorded.is_some())?;
                    let position = batch.items.iter().position(|it| ordinal(it) == Some(call));
                    position.is_some_and(|it| Expected::of(batch, it).is_some())
                }
                // All replicas may have skipped it rightly, so their data is not given up for this.
                Err(ReplayError::History(LedgerError::Pruned { .. })) => false,
                Err(_) => return None,
            };
            if is_acknowledged {
                return Some(call);
            }
            self.skipped.confirm(call);
        }
        None
    }

    /// Whether this batch came from peers with its certificate.
    pub(super) fn was_fetched(&self, batch: Sequence) -> bool {
        self.history.was_fetched(batch)
    }

    /// The first call of a batch.
    pub(super) async fn first_ordinal(&self, sequence: Sequence) -> u64 {
        let batches = self.read_history(sequence, 1).await.unwrap_or_default();
        let items = batches.first().map(|batch| batch.items.iter());
        items
            .and_then(|mut items| items.find_map(ordinal))
            .unwrap_or(1)
    }

    async fn read_history(
        &self,
        from: Sequence,
        limit: usize,
    ) -> Result<Vec<Execution>, ReplayError> {
        let history = Arc::clone(&self.history);
        Ok(beside(move || history.calls_from(from, limit)).await?)
    }

    async fn batch_of(&self, ordinal: u64) -> Result<Sequence, ReplayError> {
        let history = Arc::clone(&self.history);
        Ok(beside(move || history.batch_of_call(ordinal)).await?)
    }
}

impl Replay<'_> {
    /// Publishes that call `ordinal` is being replayed, and logs it, each from time to time.
    fn report_progress(&self, ordinal: u64, Reported { logged, published }: &mut Reported) {
        let end = self.calls.end.min(self.due.max(ordinal) + 1);
        let (done, total) = (ordinal - self.calls.start, end - self.calls.start);
        let is_whole_percent = done % total.div_ceil(100) == 0;
        if !is_whole_percent && published.is_some_and(|it| it.elapsed() < PUBLISH_INTERVAL) {
            return;
        }
        *published = Some(Instant::now());
        if logged.elapsed() >= LOG_INTERVAL {
            *logged = Instant::now();
            tracing::info!(done, total, "replaying calls");
        }
        self.health.publish(AppHealth {
            rebuilding: true,
            replay: Some(ReplayProgress { done, total }),
            detail: format!("Replayed {done} of {total} calls."),
            ..AppHealth::default()
        });
    }
}
