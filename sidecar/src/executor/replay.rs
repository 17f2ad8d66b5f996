//! Sends an app the calls that its state lacks, and has its responses checked.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_consensus::{Answer, Execution, ExecutionItem, Sequence};

use super::failure::{CallFailure, Setback};
use super::instance::Instance;
use super::recovery::{AppState, LONGEST_PAUSE};
use super::replay_check::{Expected, difference};
use super::{Executor, MAX_ATTEMPTS, ordinal};
use crate::config::StateKind;
use crate::runtime::tasks::beside;
use crate::storage::ledger::LedgerError;
use crate::submission::AppHealth;
use crate::telemetry::status::ReplayProgress;

/// Batches read from the ledger at a time. One has 1 MiB of requests, or a single longer one: 8 MiB
/// of memory with the default `http.maxBodyBytes`, 72 MiB with the largest.
const REPLAYED_BATCHES: usize = 8;

/// How often a write with a certified response is replayed to an app that does not survive it.
const MAX_REPLAY_ATTEMPTS: usize = 3;

/// How long an app may take to exit after it has dropped a connection.
const SLOW_EXIT: Duration = Duration::from_secs(3);

/// How often the progress of a replay is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

impl Executor {
    /// Sends the calls from `first` up to, without, `end`, and notes how far that went.
    pub(super) async fn replay(&mut self, instance: &Instance, first: u64, end: u64) {
        if let Err(setback) = self.try_replay(instance, first, end).await {
            if let Setback::History(LedgerError::Pruned { first, .. }) = setback {
                return self.await_snapshot(instance, Sequence(first)).await;
            }
            if let Setback::Mismatch(detail) = setback {
                return self.halt(instance.clone(), detail);
            }
            tracing::warn!(%setback, "bringing the app up to date failed");
            self.fall_back(instance.clone(), &setback).await;
        } else if let (AppState::Current { applied, .. }, true) = (&mut self.state, end < u64::MAX)
        {
            // Numbers without a call to send count as executed.
            *applied = (*applied).max(end - 1);
        }
    }

    /// The calls before `first` are not kept any more: the others have snapshots. Waits for one, or
    /// for another start of the app.
    async fn await_snapshot(&mut self, instance: &Instance, first: Sequence) {
        let mut changes = self.snapshots.changes();
        let detail = if self.app.state.snapshot_path.is_some() {
            "It is rebuilt from a snapshot, which comes from the other replicas."
        } else {
            "Earlier calls are not kept any more, and without app.state.snapshotPath there is \
             nothing else to rebuild it from. Give this replica a copy of the others' app data."
        };
        while let AppState::Current { applied, .. } = self.state {
            changes.mark_unchanged();
            self.restore(instance, applied).await;
            let now = &self.state;
            if matches!(now, AppState::Current { applied: now, .. } if *now > applied) {
                self.snapshots.satisfied();
                return;
            }
            if self.instances.current().as_ref() != Some(instance) {
                self.state = AppState::Unknown;
                return;
            }
            self.announce(false, true, detail);
            self.snapshots.want(Sequence(first.0.saturating_sub(1)));
            // In vain is no harm: it is looked at again.
            let _ = tokio::time::timeout(LONGEST_PAUSE, changes.changed()).await;
        }
    }

    async fn fall_back(&mut self, instance: Instance, setback: &Setback) {
        self.announce(
            false,
            false,
            &format!("Replaying earlier calls failed: {setback}."),
        );
        match setback {
            Setback::Call(failure) if !failure.may_have_run() => {
                self.note_down(failure);
                self.wait_until_up().await;
            }
            _ if self.app.state.kind == StateKind::Memory => {
                self.state = AppState::Doubtful { instance };
            }
            _ => {
                self.state = AppState::Unknown;
                tokio::time::sleep(LONGEST_PAUSE).await;
            }
        }
    }

    async fn try_replay(
        &mut self,
        instance: &Instance,
        first: u64,
        end: u64,
    ) -> Result<(), Setback> {
        if first >= end {
            return Ok(());
        }
        let mut progress = Progress {
            calls: first..end,
            logged: Instant::now(),
        };
        let mut sequence = self.batch_of(first).await?;
        while sequence <= self.executing {
            let mut batches = self.read_history(sequence, REPLAYED_BATCHES).await?;
            // What was handed over and not begun yet has its turn later.
            batches.retain(|batch| batch.sequence <= self.executing);
            let Some(last) = batches.last() else { break };
            sequence = last.sequence.next();
            for batch in &batches {
                self.replay_batch(instance, batch, &mut progress).await?;
            }
        }
        Ok(())
    }

    async fn replay_batch(
        &mut self,
        instance: &Instance,
        batch: &Execution,
        progress: &mut Progress,
    ) -> Result<(), Setback> {
        for (position, item) in batch.items.iter().enumerate() {
            let Some(ordinal) = ordinal(item).filter(|it| progress.calls.contains(it)) else {
                continue;
            };
            let expected = Expected::of(batch, position);
            if expected.is_some() && self.checker.is_strict_about(item) {
                self.insist_on(item, ordinal)?;
            }
            if !self.left_out.contains(ordinal) {
                self.publish(progress.at(ordinal, self.due));
                self.replay_call(instance, (batch, item, ordinal), expected)
                    .await?;
            }
            self.applied(instance.clone(), ordinal);
        }
        Ok(())
    }

    /// A write with a certified response cannot be left out: the state would lack it.
    fn insist_on(&mut self, item: &ExecutionItem, ordinal: u64) -> Result<(), Setback> {
        self.left_out.remove(ordinal);
        if self.stumble.0 != ordinal || self.stumble.1 < MAX_REPLAY_ATTEMPTS {
            return Ok(());
        }
        self.stumble = (0, 0);
        let how = "got no response: the app closed the connection, exited or hung each time";
        self.checker
            .differed(item, ordinal, how)
            .map_err(Setback::Mismatch)
    }

    async fn replay_call(
        &mut self,
        instance: &Instance,
        (batch, item, ordinal): (&Execution, &ExecutionItem, u64),
        expected: Option<Expected<'_>>,
    ) -> Result<(), Setback> {
        let Ok(base) = self.responder.admit(item.place, &item.request) else {
            return Ok(());
        };
        let Some(request) = self.begun(batch, item, ordinal) else {
            return Ok(());
        };
        self.snapshots.note_replayed();
        let result = match self.call(request, instance, ordinal).await {
            Err(CallFailure::Late) => {
                let (place, limit) = (item.place, humantime::format_duration(self.late_timeout));
                let detail = format!(
                    "The replay waits for request {}.{}, which exceeds app.timeout. It is left out \
                     if it takes longer than {limit}.",
                    place.sequence, place.index
                );
                self.announce(false, true, &detail);
                self.late_call_done().await
            }
            result => result,
        };
        // It may be an accident, such as a connection that was closing, so it is tried again.
        let required = expected.is_some() && self.checker.is_strict_about(item);
        if required && matches!(result, Err(CallFailure::Dropped)) {
            self.note_stumble(ordinal, &CallFailure::Dropped);
            return Err(CallFailure::Dropped.into());
        }
        match self.answer((item, &base), ordinal, result) {
            Ok(answer) => {
                if let Some(expected) = expected.filter(|it| !it.is_met_by(&answer)) {
                    let how = difference(&answer, &self.with_content(expected.answer));
                    self.checker
                        .differed(item, ordinal, &how)
                        .map_err(Setback::Mismatch)?;
                }
                self.watch_for_exit(instance, ordinal).await?;
            }
            Err(CallFailure::Late) => {}
            Err(failure) => {
                self.note_stumble(ordinal, &failure);
                return Err(failure.into());
            }
        }
        Ok(())
    }

    /// An answer with its long content, as far as that can be read: it only makes a message exact.
    fn with_content(&self, answer: &Answer) -> Answer {
        let long = answer.blob().and_then(|blob| self.blobs.read(&blob).ok());
        Answer {
            content: long.unwrap_or_else(|| answer.content.clone()),
            ..answer.clone()
        }
    }

    /// An app may drop a connection and take a while to exit. If the previous instance ended after
    /// this call, and this one does too, the call is left out: the next one would be blamed for it.
    async fn watch_for_exit(&mut self, instance: &Instance, ordinal: u64) -> Result<(), Setback> {
        if self.dropped != Some(ordinal) || self.suspect.take_if(|it| *it == ordinal).is_none() {
            return Ok(());
        }
        if self
            .client
            .survives(&self.instances, instance, SLOW_EXIT)
            .await
        {
            return Ok(());
        }
        self.leave_out(ordinal);
        Err(CallFailure::Dropped.into())
    }

    /// A call that the app does not survive is left out, or each rebuilding would end there.
    pub(super) fn note_stumble(&mut self, ordinal: u64, failure: &CallFailure) {
        if !matches!(
            failure,
            CallFailure::Broken(_) | CallFailure::Dropped | CallFailure::TimedOut
        ) {
            return;
        }
        let again = self.stumble.0 == ordinal;
        self.stumble = (ordinal, if again { self.stumble.1 + 1 } else { 1 });
        if self.stumble.1 >= MAX_ATTEMPTS {
            self.leave_out(ordinal);
        }
    }

    /// This app will not be sent a call again.
    pub(super) fn leave_out(&mut self, ordinal: u64) {
        tracing::warn!(
            ordinal,
            "the app did not survive or answer a call: replays leave it out"
        );
        self.left_out.add(ordinal);
    }

    pub(super) async fn read_history(
        &self,
        from: Sequence,
        limit: usize,
    ) -> Result<Vec<Execution>, Setback> {
        let history = Arc::clone(&self.history);
        Ok(beside(move || history.calls_from(from, limit)).await?)
    }

    async fn batch_of(&self, ordinal: u64) -> Result<Sequence, Setback> {
        let history = Arc::clone(&self.history);
        Ok(beside(move || history.batch_of_call(ordinal)).await?)
    }
}

/// The calls of one replay, and when its progress was last logged.
struct Progress {
    calls: Range<u64>,
    logged: Instant,
}

impl Progress {
    /// The app's health while call `ordinal` is replayed; `due` is the last call that is known.
    fn at(&mut self, ordinal: u64, due: u64) -> AppHealth {
        let end = self.calls.end.min(due.max(ordinal) + 1);
        let (done, total) = (ordinal - self.calls.start, end - self.calls.start);
        if self.logged.elapsed() >= LOG_INTERVAL {
            self.logged = Instant::now();
            tracing::info!(done, total, "replaying calls");
        }
        AppHealth {
            rebuilding: true,
            replay: Some(ReplayProgress { done, total }),
            detail: format!("Replayed {done} of {total} calls."),
            ..AppHealth::default()
        }
    }
}
