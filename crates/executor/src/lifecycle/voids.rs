//! Rule 61: rebuilds the app without a call that has become void, or that other replicas vote to
//! void.

use byzantine_base::config::StateKind;
use byzantine_consensus::Execution;
use byzantine_recovery::replay::Event;

use super::Lifecycle;
use super::phase::Phase;
use super::restart::WITHOUT_FAILED_WRITES;
use crate::app::failure::ReplayError;

const UNBLOCKED: &str = "The request that stopped the replay is void. Restart the app: it is \
                         rebuilt without that request.";

impl Lifecycle {
    /// Rule 61: counts the void votes in a batch before it runs, and discards the app's state if it
    /// includes a void write.
    pub(crate) async fn count_votes(&mut self, batch: &Execution) {
        if self.app.kind() != StateKind::None {
            let counted = self.replayer.count_votes(batch).await;
            self.check_for_void_write(counted).await;
        }
    }

    /// Rule 61: whether the batch's calls must be left to a replay, which skips the void ones.
    pub(crate) fn leaves_to_replay(&self, batch: &Execution) -> bool {
        self.replayer.precedes_decision(batch)
    }

    /// Discards the app's state if it includes a void write, or if `counted` is an error.
    pub(crate) async fn check_for_void_write(&mut self, counted: Result<(), ReplayError>) {
        let mut executed = counted.map(|()| None);
        // A void write may be why the last replay has differed.
        let stopped = || self.replayer.planner().last_equal_call();
        if let (Ok(_), Some(applied)) = (&executed, self.applied().or_else(stopped)) {
            executed = self.replayer.executed_void(applied).await;
        }
        match (executed, self.phase.get()) {
            (Ok(Some(call)), Phase::Running { instance, .. } | Phase::Halted { instance }) => {
                let was_halted = self.is_halted();
                self.void_write = Some((instance.clone(), call));
                self.discard_void_write().await;
                if was_halted {
                    self.supersede_stored_mismatch();
                    self.forget_mismatch();
                }
            }
            (Err(error), state) => {
                tracing::warn!(%error, "cannot read the votes for void requests");
                // The app must not pass a vote unchecked. The next replay reads them again.
                if matches!(state, Phase::Running { .. }) {
                    self.forget_state();
                }
            }
            _ => {}
        }
    }

    /// Discards the state in which a void write was found, if there is one.
    pub(crate) async fn discard_void_write(&mut self) {
        let Some((instance, ordinal)) = self.void_write.take() else {
            return;
        };
        tracing::warn!(ordinal, "the app has executed a write that is now void");
        self.discard(Some(instance), ordinal).await;
        self.replayer.plan(|it| it.note_void([ordinal]));
    }

    /// Replays again once the write that stopped the last replay is void, or votes name a write
    /// that may have made it differ, or its cause may have passed.
    pub(crate) async fn resume_if_unblocked(&mut self) {
        self.rebuild_without_voted_write().await;
        self.retry_if_due();
        if let Phase::Halted { instance } = self.phase.get()
            && self.replayer.is_unblocked()
        {
            let instance = instance.clone();
            self.mismatch = None;
            self.replayer.observe(Event::Unblocked);
            self.health.rebuilding(UNBLOCKED);
            self.restart(instance, UNBLOCKED).await;
        }
    }

    async fn rebuild_without_voted_write(&mut self) {
        let trial = self.trial.take();
        let Phase::Halted { instance } = self.phase.get() else {
            return;
        };
        let instance = instance.clone();
        let Some(ordinal) = trial.or_else(|| self.replayer.next_trial()) else {
            return;
        };
        tracing::warn!(
            ordinal,
            "other replicas have done without a write that got a 502; the next rebuild omits it"
        );
        if self.app.kind() == StateKind::Durable {
            self.give_up_from(ordinal);
            self.replayer.observe(Event::Trial(ordinal));
            self.forget_mismatch();
        } else {
            self.replayer.observe(Event::Trial(ordinal));
            self.forget_mismatch();
            self.health.rebuilding(WITHOUT_FAILED_WRITES);
            self.restart(instance, WITHOUT_FAILED_WRITES).await;
        }
    }

    /// Publishes the calls that this replica would vote to void: those that the app has skipped,
    /// and the one that stops its replay.
    pub(crate) async fn publish_void_view(&mut self) {
        let is_up_to_date =
            self.app.kind() != StateKind::None && !self.starting && self.up_to_date().is_some();
        let stopped = self.is_halted();
        let replayer = &mut self.replayer;
        replayer.publish_void_view(is_up_to_date, stopped).await;
    }
}
