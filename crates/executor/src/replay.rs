//! Sends an app the calls that its state lacks, and checks its responses.
//!
//! The [`Planner`] decides. This module reads the log, calls the app and stores the markers for it.

pub(super) mod check;
mod declared;
mod markers;
mod uncertified;
mod voids;

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::limits::REPLAYED_BATCHES;
use byzantine_base::config::{ReplayCheck, StateKind};
use byzantine_base::error::LedgerError;
use byzantine_base::message::legacy::migrated::migrated_base;
use byzantine_base::message::void_vote::is_vote;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_base::telemetry::status::{ReplayDifferences, ReplayProgress};
use byzantine_behavior::Feature;
use byzantine_config::ReadPaths;
use byzantine_consensus::limits::BLOB_BYTES;
use byzantine_consensus::{Answer, Execution, ExecutionItem, OutcallVote, Outcome, Sequence};
use byzantine_determinism::Drift;
use byzantine_recovery::differences;
use byzantine_recovery::replay::{
    Call, Difference, End, Event, Kind, Planner, Reason, Remedy, Step,
};
use byzantine_store::blobs::BlobStore;
use byzantine_store::ledger::History;
use byzantine_store::snapshots::{Snapshots, Stored};
use byzantine_store::versions::LEFT_OUT;
use byzantine_store::void_log::position;
use check::{Expected, Finding, certified, difference, is_failure, is_success, is_write};
use declared::Declared;
use markers::Markers;
use tokio::time::Instant;
use uncertified::Uncertified;
use voids::Voids;

use super::app::caller::{CallResult, Caller, LateResult, OrderedCall};
use super::app::failure::{CallFailure, ReplayError};
use super::app::health::Health;
use super::app::instance::Instance;
use super::app::pass::{Prepared, Sent};
use super::app::probe::LONGEST_PAUSE;
use super::app::stamp::ordinal;
use super::determinism::Occasion;

/// How the wait for the late call ended.
pub(crate) enum Waited {
    Finished(Box<LateResult>),
    /// This instance must be restarted. Nothing counts as skipped or failed: the late call may be
    /// innocent, and a `Durable` app may have stored it.
    BlockedByVoid(Instance),
}

const AFTER_OMISSION: &str = ", after the replay has omitted a write that had failed. That write may \
    have had an effect, or have drawn a random number";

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

/// Replays calls.
pub(super) struct Replayer {
    history: Arc<dyn History>,
    blobs: Arc<BlobStore>,
    snapshots: Arc<Snapshots>,
    kind: StateKind,
    planner: Planner<Instance>,
    /// The moment from which the planner's time counts.
    began: Instant,
    markers: Markers,
    /// The differences of the running instance that have not stopped it.
    differences: Option<ReplayDifferences>,
    voids: Voids,
    read_paths: ReadPaths,
    /// Whether one of the differences is at such a path.
    has_declared_difference: bool,
    /// Whether one of them is a refused request that has succeeded.
    has_admitted: bool,
    /// The last write whose certified response the app must repeat.
    owed: u64,
    uncertified: Uncertified,
}

/// One replay: the app, and how far to bring it.
pub(super) struct Replay<'a> {
    pub(super) app: &'a mut Caller,
    pub(super) instance: &'a Instance,
    /// Told of each call that the app has got, or does without.
    pub(super) passed: &'a mut (dyn FnMut(u64) + Send + Sync),
    pub(super) health: &'a mut Health,
    pub(super) calls: Range<u64>,
    /// Later batches have been handed over, but it is not their turn yet.
    pub(super) last_batch: Sequence,
    /// The last call that is known, by which progress is measured.
    pub(super) due: u64,
}

/// A call of a replay.
#[derive(Clone, Copy)]
struct Replayed<'a> {
    ordered: OrderedCall<'a>,
    planned: Call,
    expected: Option<&'a Expected<'a>>,
}

impl Replayer {
    /// `records` is the directory of this app version.
    pub(super) fn new(parts: &crate::ExecutorParts, records: &Path) -> Self {
        let (markers, kind) = (
            Markers::new(records.join(LEFT_OUT)),
            parts.config.app.state.kind,
        );
        let mut planner = Planner::new(!kind.is_replayed(), markers.skipped());
        if let Some(check) = parts.config.replay_check() {
            planner.set_strict(check == ReplayCheck::Strict);
        }
        Self {
            history: Arc::clone(&parts.history),
            blobs: Arc::clone(&parts.blobs),
            snapshots: Arc::clone(&parts.snapshots),
            kind,
            planner,
            began: Instant::now(),
            markers,
            differences: None,
            voids: Voids::new(parts.port.chain.clone(), parts.port.voids.clone()),
            read_paths: parts.config.read_paths.clone(),
            has_declared_difference: false,
            has_admitted: false,
            owed: u64::MAX,
            uncertified: Uncertified::default(),
        }
    }

    /// Rule 92: an app that gives another response to a later write only counts as outvoted.
    pub(super) const fn set_owed(&mut self, call: u64) {
        self.owed = call;
    }

    /// Takes note of this replica's outcomes for the items of a batch, from `first` on. A `Durable` app
    /// would store the wrong one of two differing responses for good, so only a certificate judges it.
    pub(super) fn note_given(&mut self, batch: &Execution, first: usize, outcomes: &[Outcome]) {
        if self.kind.is_replayed() {
            let certified = self.history.last_certified();
            (self.uncertified).note_given((batch, first), outcomes, certified);
        }
    }

    /// The outcomes so far came from a wrong state, so no replay must repeat them.
    pub(super) fn disown_given(&mut self) {
        self.uncertified = Uncertified::default();
    }

    pub(super) const fn planner(&self) -> &Planner<Instance> {
        &self.planner
    }

    /// Lets the planner decide, and stores what the next process must know of that.
    pub(super) fn plan<T>(&mut self, decide: impl FnOnce(&mut Planner<Instance>) -> T) -> T {
        let decision = decide(&mut self.planner);
        if let Some(ordinal) = self.planner.take_abandoned() {
            tracing::warn!(
                ordinal,
                "the app crashed on a call or did not respond to it; replays will skip it"
            );
        }
        if let Some(skipped) = self.planner.take_unstored() {
            self.markers.set_skipped(skipped);
        }
        decision
    }

    pub(super) fn observe(&mut self, event: Event) {
        let now = self.began.elapsed();
        self.plan(|it| it.observe(event, now));
    }

    /// Forgets the differences of earlier replays: a new instance starts from the beginning.
    pub(super) fn start_over(&mut self, health: &mut Health) {
        self.observe(Event::Rebuilding);
        (self.differences, self.has_declared_difference) = (None, false);
        self.has_admitted = false;
        self.uncertified.start_over();
        health.set_differences(None);
    }

    /// The mismatch of an earlier replay, if a durable app has stored that call.
    pub(super) async fn stored_mismatch(&self, applied: u64) -> Option<String> {
        let (call, finding) = self.markers.mismatch()?;
        let is_stored = self.planner.is_strict() && applied >= call;
        if is_stored && self.is_declared_since(call, &finding).await != Some(true) {
            return Some(finding);
        }
        self.markers.clear_mismatch();
        None
    }

    /// Whether the replay that made a stored finding would now continue.
    async fn is_declared_since(&self, call: u64, finding: &str) -> Option<bool> {
        let sequence = self.batch_of(call).await.ok()?;
        let batch = self.read_history(sequence, 1).await.ok()?.pop()?;
        let item = batch.items.iter().find(|it| ordinal(it) == Some(call))?;
        let is_tolerable = check::has_kept_status(finding, item);
        let declared = Declared::of(&self.read_paths, item, &self.blobs, is_tolerable);
        Some(matches!(declared, Declared::Read))
    }

    /// Another mark keeps that data out of use now.
    pub(super) fn forget_stored_mismatch(&self) {
        self.markers.clear_mismatch();
    }

    /// Sends the calls.
    pub(super) async fn run(&mut self, mut replay: Replay<'_>) -> Result<(), ReplayError> {
        self.observe(Event::Replaying);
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
        if self.plan(Planner::needs_another_replay) {
            return Err(ReplayError::FailedWrites);
        }
        Ok(())
    }

    async fn replay_batch(
        &mut self,
        replay: &mut Replay<'_>,
        batch: &Execution,
        reported: &mut Reported,
    ) -> Result<(), ReplayError> {
        let indices = 0..batch.items.len();
        let responses: Vec<_> = indices.map(|it| Expected::of(batch, it)).collect();
        let (mut prepared, has_watcher) = (Prepared::default(), replay.app.has_watcher());
        let occasion = Occasion::of(batch, &*self.history);
        for (index, item) in batch.items.iter().enumerate() {
            let Some(ordinal) = ordinal(item).filter(|it| replay.calls.contains(it)) else {
                continue;
            };
            if replay.app.is_for_reader(item) {
                self.note_missed(ordinal);
                (replay.passed)(ordinal);
                self.pause_after(replay, item, ordinal).await?;
                continue;
            }
            let expected = responses[index].as_ref();
            let certified = certified(batch, index, expected);
            let mut planned = Call::new(ordinal, position(item), self.kind_of(item), certified);
            let rules = || replay.app.rules(item.place);
            if planned.is_failed_write() && !rules().responder.rules().has(Feature::OmittedFailures)
            {
                planned = planned.of_earlier_release();
            }
            let call = Replayed {
                ordered: OrderedCall {
                    batch,
                    item,
                    ordinal,
                },
                planned,
                expected,
            };
            if self.sends(replay.health, call)? {
                replay.report_progress(ordinal, reported);
                // If any call is prepared, this one is the first.
                prepared.fill(replay.app, batch, index);
                let sent = prepared.send_next(replay.app, occasion, replay.instance, has_watcher);
                match sent.await {
                    Some((_, sent)) => self.check(replay, call, sent).await?,
                    None => self.replay_call(replay, call).await?,
                }
            } else if self.kind_of(item) != Kind::Vote {
                Box::pin(replay.app.omit(call.ordered, replay.instance, occasion)).await;
            }
            (replay.passed)(ordinal);
            self.pause_after(replay, item, ordinal).await?;
        }
        Ok(())
    }

    fn kind_of(&self, item: &ExecutionItem) -> Kind {
        match item {
            _ if self.is_void(item) => Kind::Void,
            _ if is_vote(&item.request) => Kind::Vote,
            _ if OutcallVote::claimed_by(&item.request).is_some() => Kind::Vote,
            _ if is_write(item) => Kind::Write,
            _ => Kind::Read,
        }
    }

    /// Asks the planner whether the app gets this call.
    fn sends(&mut self, health: &mut Health, call: Replayed<'_>) -> Result<bool, ReplayError> {
        let OrderedCall { item, ordinal, .. } = call.ordered;
        let snapshots = Arc::clone(&self.snapshots);
        // A replica that loads a snapshot with the write would keep it.
        let is_older = |it: &Stored| it.manifest.ordinal < ordinal;
        let may_be_voided = || snapshots.newest_first().iter().all(is_older);
        let step = self.plan(|it| it.next(&call.planned, may_be_voided));
        match step {
            Step::Stop(harm, remedy) => {
                self.found(health, item, check::harm(harm), Some(remedy))?;
            }
            Step::Skip(Reason::Lost(harm)) => self.found(health, item, check::harm(harm), None)?,
            Step::Skip(Reason::Failed) => {
                tracing::warn!(ordinal, "the replay omits a write that had failed");
            }
            _ => {}
        }
        Ok(step == Step::Send)
    }

    /// Gives the app time to exit or hang, if this call is among the suspects.
    async fn pause_after(
        &mut self,
        replay: &Replay<'_>,
        item: &ExecutionItem,
        ordinal: u64,
    ) -> Result<(), ReplayError> {
        let Some((pause, end)) = self.planner.pause_after(ordinal) else {
            return Ok(());
        };
        let (app, place) = (&*replay.app, item.place);
        replay.health.rebuilding(format!(
            "Checking that the app survives request {}.{}.",
            place.sequence, place.index
        ));
        let survives = app
            .client()
            .survives(app.instances(), replay.instance, pause);
        // A timer that the call has set may end the app.
        if !app.client().timers().during(survives).await {
            return Err(CallFailure::InstanceChanged.into());
        }
        if end == End::Hang && app.prober().hangs().await {
            return Err(CallFailure::Hung.into());
        }
        self.observe(Event::Survived(pause));
        Ok(())
    }

    const fn finding<'a>(&self, item: &'a ExecutionItem, how: &'a str) -> Finding<'a> {
        let is_new_version = self.planner.is_new_version();
        Finding {
            item,
            how,
            is_new_version,
            drift: None,
        }
    }

    /// Makes known that the replay of a call went as `how` says. With a remedy, the replay ends.
    fn found(
        &mut self,
        health: &mut Health,
        item: &ExecutionItem,
        how: &str,
        remedy: Option<Remedy>,
    ) -> Result<(), ReplayError> {
        self.act_on(health, &self.finding(item, how), remedy)
    }

    fn act_on(
        &mut self,
        health: &mut Health,
        finding: &Finding<'_>,
        remedy: Option<Remedy>,
    ) -> Result<(), ReplayError> {
        if let Some(call) = ordinal(finding.item) {
            self.note_missed(call);
        }
        let detail = match remedy {
            Some(Remedy::Void) => {
                self.offer_void(finding.item);
                finding.blocked(self.kind)
            }
            Some(Remedy::Correction) => finding.unexplained(self.kind).into(),
            Some(Remedy::Repair(first)) => {
                let detail = finding.rejected(self.kind);
                if self.kind == StateKind::Durable {
                    self.markers.set_mismatch(first, &detail);
                }
                detail.into()
            }
            _ => {
                self.report(health, finding.explained());
                finding.how.into()
            }
        };
        remedy.map_or(Ok(()), |_| Err(ReplayError::Mismatch(detail)))
    }

    fn report(&mut self, health: &mut Health, found: String) {
        self.report_first(health, found, false);
    }

    fn report_first(&mut self, health: &mut Health, found: String, takes_its_place: bool) {
        if !self.planner.is_collecting() {
            check::report(&mut self.differences, found, takes_its_place);
            health.set_differences(self.differences.clone());
        }
    }

    async fn replay_call(
        &mut self,
        replay: &mut Replay<'_>,
        call: Replayed<'_>,
    ) -> Result<(), ReplayError> {
        let (batch, item, expected) = (call.ordered.batch, call.ordered.item, call.expected);
        let responder = &replay.app.rules(item.place).responder;
        let admitted = || responder.admit(item.place, &item.request);
        let base = match migrated_base(batch, item).map_or_else(admitted, Ok) {
            Ok(base) => base,
            Err(refusal) if expected.is_none_or(|it| it.is_met_by(&refusal)) => return Ok(()),
            Err(_) => {
                let how = "was refused by this sidecar, whose `http` settings differ from the \
                           other replicas'";
                let remedy = self.plan(|it| it.judge(&call.planned, Difference::Refused));
                return self.found(replay.health, item, how, remedy);
            }
        };
        let (app, occasion) = (&mut *replay.app, Occasion::of(batch, &*self.history));
        let request = app
            .begin_when_readable(call.ordered, occasion, replay.health)
            .await;
        let Some(request) = request.map_err(|_| ReplayError::MissingBody(batch.sequence))? else {
            return Ok(());
        };
        let result = app
            .call(request, replay.instance, call.ordered.ordinal)
            .await;
        self.check(replay, call, Sent { base, result }).await
    }

    /// Tells the planner what came of a replayed call.
    async fn check(
        &mut self,
        replay: &mut Replay<'_>,
        call: Replayed<'_>,
        Sent { base, result }: Sent,
    ) -> Result<(), ReplayError> {
        let OrderedCall { item, ordinal, .. } = call.ordered;
        self.snapshots.note_replayed();
        let result = match result {
            Err(CallFailure::Late) => self.wait_for(replay, item).await?,
            Err(failure)
                if replay.app.has_failed_on_reuse()
                    && !self.planner.tolerates_failure_on_reuse(&call.planned) =>
            {
                return Err(failure.into());
            }
            result => result,
        };
        let answer = match result {
            // It may be an accident, such as a worker process that died, so it is tried again.
            Err(CallFailure::Dropped) if self.planner.requires(&call.planned) => {
                Err(CallFailure::Dropped)
            }
            result => replay.app.answer(item, &base, ordinal, result),
        };
        match answer {
            Ok(answer) => {
                let now = Some(self.began.elapsed());
                self.planner.responded(replay.instance, ordinal, now);
                let is_disputed = call.ordered.batch.recorded.is_some() && call.expected.is_none();
                if is_disputed && is_write(item) && is_failure(&answer) {
                    let failed = differences::Event::FailedAgain(ordinal);
                    self.snapshots.differences().tell(failed);
                }
                self.compare(replay.health, call, &answer, replay.app.drift_of(ordinal))?;
                self.watch_for_exit(replay, ordinal).await
            }
            Err(CallFailure::Late) => Ok(()),
            // The app has closed a connection that cut its response off, but we have closed that of
            // a slow stream, which may have stopped the handler.
            Err(failure @ CallFailure::SlowStream) if self.planner.requires(&call.planned) => {
                self.observe(Event::Failed(ordinal));
                Err(failure.into())
            }
            Err(failure) if failure.is_lost_answer() => {
                self.pass_unchecked(replay.instance, call);
                Ok(())
            }
            Err(failure) => {
                self.note_failure(ordinal, &failure);
                Err(failure.into())
            }
        }
    }

    /// The app has executed a call whose answer is lost. That is no difference, and confirms nothing.
    fn pass_unchecked(&mut self, instance: &Instance, call: Replayed<'_>) {
        let now = Some(self.began.elapsed());
        self.planner.responded(instance, call.ordered.ordinal, now);
        if call.expected.is_some() {
            self.plan(|it| it.judge(&call.planned, Difference::Excused));
            self.note_missed(call.ordered.ordinal);
        }
    }

    fn compare(
        &mut self,
        health: &mut Health,
        call: Replayed<'_>,
        answer: &Answer,
        drift: Option<Drift>,
    ) -> Result<(), ReplayError> {
        let OrderedCall { item, ordinal, .. } = call.ordered;
        // An error page with a status below 500 can also be the cause of a certified 502.
        let is_revived = is_success(answer) || (call.expected.is_some() && !is_failure(answer));
        if is_revived && call.planned.is_failed_write() && self.planner.collects_failed_writes() {
            let remedy = self.plan(|planner| planner.judge(&call.planned, Difference::Success));
            let how = "has succeeded, although it had failed";
            return remedy.map_or(Ok(()), |_| self.found(health, item, how, remedy));
        }
        let given = self.uncertified.must_repeat(call.ordered, answer);
        let given = given.as_ref().and_then(|it| Expected::of_answer(item, it));
        let is_unmet = |expected: &&Expected<'_>| !expected.is_met_by(answer);
        let Some(expected) = call.expected.or(given.as_ref()).filter(is_unmet) else {
            return Ok(());
        };
        if ordinal > self.owed && !self.planner.is_new_version() {
            self.plan(|it| it.judge(&call.planned, Difference::Excused));
            let outvoted = differences::Event::Outvoted(ordinal);
            self.snapshots.differences().tell(outvoted);
            return Ok(());
        }
        let mut how = difference(answer, &self.with_content(expected.answer));
        if self.planner.has_omitted() {
            how.push_str(AFTER_OMISSION);
        }
        let difference = self.kind_of_difference(call.ordered, answer);
        let is_tolerable = expected.tolerates(answer);
        let declared = Declared::of(&self.read_paths, item, &self.blobs, is_tolerable);
        let judged = match declared {
            Declared::Read => call.planned.as_read(),
            _ => call.planned,
        };
        let remedy = self.plan(|it| it.judge(&judged, difference));
        if difference == Difference::Excused {
            self.report(health, self.finding(item, &how).excused());
            return Ok(());
        }
        if remedy.is_none()
            && expected.is_admitted_by(answer)
            && !std::mem::replace(&mut self.has_admitted, true)
        {
            self.note_missed(ordinal);
            self.report_first(health, self.finding(item, &how).admitted(), true);
            return Ok(());
        }
        let how = match remedy {
            None | Some(Remedy::Repair(_)) => {
                declared.explain(how, expected.status(), remedy.is_some())
            }
            _ => how,
        };
        let finding = Finding {
            drift,
            ..self.finding(item, &how)
        };
        // An earlier difference in a harmless read must not hide this one.
        if matches!((declared, remedy), (Declared::Read, None))
            && !std::mem::replace(&mut self.has_declared_difference, true)
            && self.differences.is_some()
        {
            check::log(&finding.explained());
        }
        self.act_on(health, &finding, remedy)
    }

    /// Rule 90: the app has not given the certified response to this call.
    fn note_missed(&self, call: u64) {
        let missed = differences::Event::Missed(call);
        self.snapshots.differences().tell(missed);
    }

    fn kind_of_difference(&self, call: OrderedCall<'_>, answer: &Answer) -> Difference {
        match answer {
            _ if self.is_excused(call.item, call.ordinal) => Difference::Excused,
            // The replay is repeated, since the certificate may yet overrule this replica's response.
            _ if is_failure(answer) || call.batch.recorded.is_none() => Difference::Failure,
            _ => Difference::Success,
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
        if let Some(call) = dropped {
            self.observe(Event::Dropped(call));
        }
    }

    /// An app may drop a connection and take a while to exit.
    async fn watch_for_exit(
        &mut self,
        replay: &Replay<'_>,
        ordinal: u64,
    ) -> Result<(), ReplayError> {
        let (app, instance) = (&*replay.app, replay.instance);
        if !app.has_dropped(ordinal) || !self.planner.expects_exit(ordinal) {
            return Ok(());
        }
        let survives = app.client().survives(app.instances(), instance, SLOW_EXIT);
        if survives.await {
            return Ok(());
        }
        self.observe(Event::Abandoned(ordinal));
        Err(CallFailure::Dropped.into())
    }

    /// A call that the app does not survive is skipped, or every rebuild would end there.
    pub(super) fn note_failure(&mut self, ordinal: u64, failure: &CallFailure) {
        if matches!(
            failure,
            CallFailure::Broken(_)
                | CallFailure::Dropped
                | CallFailure::Unfinished(_)
                | CallFailure::TimedOut
                | CallFailure::Hung
        ) {
            self.observe(Event::Failed(ordinal));
        }
    }

    /// Whether the app lacks a write that the others may still acknowledge.
    pub(super) fn has_unconfirmed(&self) -> bool {
        self.planner.first_unconfirmed().is_some()
    }

    /// The first write that was skipped before its certification, and has been acknowledged since.
    pub(super) async fn wrongly_skipped(&mut self) -> Option<u64> {
        while let Some((call, sequence)) = self.planner.first_unconfirmed()
            && sequence <= self.history.last_certified().0
        {
            let is_acknowledged = match self.read_history(Sequence(sequence), 1).await {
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
            self.observe(Event::Unacknowledged(call));
        }
        None
    }

    /// The first write that was replayed before its certification, and has another response since.
    pub(super) async fn wrongly_replayed(&mut self) -> Option<u64> {
        while let Some((batch, replayed)) = self.uncertified.first_unchecked() {
            let call = replayed.0;
            let differs = self.contradicts(batch, &[replayed]).await?;
            self.uncertified.note_checked(call);
            if differs {
                return Some(call);
            }
        }
        None
    }

    /// Whether one of these responses to calls of a batch is not the certified one. `None` while that
    /// cannot be known.
    pub(super) async fn contradicts(
        &self,
        batch: Sequence,
        answers: &[(u64, Answer)],
    ) -> Option<bool> {
        if batch > self.history.last_certified() {
            return None;
        }
        let batches = match self.read_history(batch, 1).await {
            // A snapshot has passed the batch, and the app's next one is compared with others.
            Err(ReplayError::History(LedgerError::Pruned { .. })) => return Some(false),
            read => read.ok()?,
        };
        let batch = batches.first()?;
        let differs = |(call, answer): &(u64, Answer)| {
            let position = batch.items.iter().position(|it| ordinal(it) == Some(*call));
            let expected = position.and_then(|it| Expected::of(batch, it));
            expected.is_some_and(|it| !it.is_met_by(answer))
        };
        Some(answers.iter().any(differs))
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
        Ok(run_blocking(move || history.calls_from(from, limit)).await?)
    }

    async fn batch_of(&self, ordinal: u64) -> Result<Sequence, ReplayError> {
        let history = Arc::clone(&self.history);
        Ok(run_blocking(move || history.batch_of_call(ordinal)).await?)
    }

    /// Waits for the late call, if there is one, and calls `still_blocked` from time to time.
    /// Later replays skip the calls that are abandoned.
    pub(crate) async fn finish_late_call(
        &mut self,
        app: &mut Caller,
        still_blocked: impl Fn(),
    ) -> Option<Waited> {
        let ((instance, calls), kind) = (app.blocking_calls()?, app.kind());
        let mut finishing = Box::pin(app.finish_late_call());
        let late = loop {
            if let Ok(late) = tokio::time::timeout(LONGEST_PAUSE, &mut finishing).await {
                break late?;
            }
            still_blocked();
            if self.is_blocked_by_void(kind, &calls).await {
                tracing::warn!(?calls, "a void request blocks the app");
                drop(finishing);
                app.forget_blocking_calls();
                self.observe(Event::Stopped);
                return Some(Waited::BlockedByVoid(instance));
            }
        };
        for ordinal in &late.abandoned {
            self.observe(Event::Abandoned(*ordinal));
        }
        Some(Waited::Finished(Box::new(late)))
    }

    /// Rule 61: whether one of the calls that block the app is void. If the log cannot be read,
    /// they have their usual limit.
    pub(crate) async fn is_blocked_by_void(&mut self, kind: StateKind, calls: &[u64]) -> bool {
        kind != StateKind::None && self.has_void(calls).await.unwrap_or(false)
    }

    /// Waits for a replayed call that exceeds `app.timeout`.
    pub(super) async fn wait_for(
        &mut self,
        replay: &mut Replay<'_>,
        item: &ExecutionItem,
    ) -> Result<CallResult, ReplayError> {
        let limit = humantime::format_duration(replay.app.late_timeout());
        replay.health.rebuilding(format!(
            "The replay is waiting for request {}.{}, which exceeds app.timeout. It is \
             skipped if it takes longer than {limit}.",
            item.place.sequence, item.place.index
        ));
        match self.finish_late_call(replay.app, || {}).await {
            Some(Waited::Finished(late)) => Ok(late.result),
            Some(Waited::BlockedByVoid(_)) => Err(CallFailure::Hung.into()),
            None => Ok(Err(CallFailure::Late)),
        }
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
        let detail = format!("Replayed {done} of {total} calls.");
        self.health.publish(detail, |it| {
            (it.rebuilding, it.replay) = (true, Some(ReplayProgress { done, total }));
        });
    }
}
