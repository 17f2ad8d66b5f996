//! Sends an app the calls that its state lacks.

use std::sync::Arc;

use byzantine_consensus::{Execution, Sequence};

use super::failure::{CallFailure, Setback};
use super::instance::Instance;
use super::recovery::{AppState, LONGEST_PAUSE};
use super::{Executor, MAX_ATTEMPTS, ordinal};
use crate::config::StateKind;
use crate::ledger::LedgerError;
use crate::tasks::beside;

/// Batches read from the ledger at a time. One has 1 MiB of requests, or a single longer one: 8 MiB
/// of memory with the default `http.maxBodyBytes`, 72 MiB with the largest.
const REPLAYED_BATCHES: usize = 8;

impl Executor {
    /// Sends the calls from `first` up to, without, `end`, and notes how far that went.
    pub(super) async fn replay(&mut self, instance: &Instance, first: u64, end: u64) {
        if let Err(setback) = self.try_replay(instance, first, end).await {
            if let Setback::History(LedgerError::Pruned { first, .. }) = setback {
                return self.await_snapshot(instance, Sequence(first)).await;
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
        let mut sequence = self.batch_of(first).await?;
        while sequence <= self.executing {
            let mut batches = self.read_history(sequence, REPLAYED_BATCHES).await?;
            // What was handed over and not begun yet has its turn later.
            batches.retain(|batch| batch.sequence <= self.executing);
            let Some(last) = batches.last() else { break };
            sequence = last.sequence.next();
            for batch in &batches {
                self.replay_batch(instance, batch, first, end).await?;
            }
        }
        Ok(())
    }

    async fn replay_batch(
        &mut self,
        instance: &Instance,
        batch: &Execution,
        first: u64,
        end: u64,
    ) -> Result<(), Setback> {
        for item in &batch.items {
            let wanted =
                |number: &u64| (first..end).contains(number) && !self.left_out.contains(*number);
            let Some(ordinal) = ordinal(item).filter(wanted) else {
                continue;
            };
            let admitted = self.responder.admit(item.place, &item.request);
            let request = admitted.ok().and_then(|_| self.begun(batch, item, ordinal));
            let Some(request) = request else { continue };
            self.announce(false, true, "");
            self.snapshots.note_replayed();
            let called = match self.call(request, instance, ordinal).await {
                Err(CallFailure::Late) => self.late_call_done().await,
                called => called.map(drop),
            };
            match called {
                Ok(()) | Err(CallFailure::Unreadable(_) | CallFailure::Late) => {}
                Err(failure) => {
                    self.note_stumble(ordinal, &failure);
                    return Err(failure.into());
                }
            }
            self.applied(instance.clone(), ordinal);
        }
        Ok(())
    }

    /// A call that the app does not survive is left out, or each rebuilding would end there.
    pub(super) fn note_stumble(&mut self, ordinal: u64, failure: &CallFailure) {
        if !matches!(failure, CallFailure::Broken(_)) {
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
