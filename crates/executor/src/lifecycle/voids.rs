//! Rule 61: rebuilds the app without a call that has become void, or that other replicas vote to
//! void.

use byzantine_base::config::StateKind;
use byzantine_consensus::Execution;
use byzantine_recovery::replay::Event;

use super::Lifecycle;
use super::restart::WITHOUT_FAILED_WRITES;
use super::strategy::Strategy;
use crate::app::app_state::AppState;
use crate::app::caller::Caller;
use crate::app::failure::ReplayError;
use crate::replay::Voids;

const UNBLOCKED: &str = "The request that stopped the replay is void. Restart the app: it is \
                         rebuilt without that request.";

impl Lifecycle {
    pub(crate) fn follow_votes(&mut self, voids: Voids) {
        self.tracker.replayer.follow_votes(voids);
    }

    /// Rule 61: counts the void votes in a batch before it runs, and discards the app's state if it
    /// includes a void write.
    pub(crate) async fn count_votes(&mut self, app: &mut Caller, batch: &Execution) {
        if app.kind() != StateKind::None {
            let counted = self.tracker.replayer.count_votes(batch).await;
            self.check_for_void_write(app, counted).await;
        }
    }

    /// Rule 61: whether the batch's calls must be left to a replay, which skips the void ones.
    pub(crate) fn leaves_to_replay(&self, batch: &Execution) -> bool {
        self.tracker.replayer.precedes_decision(batch)
    }

    /// Discards the app's state if it includes a void write, or if `counted` is an error.
    pub(super) async fn check_for_void_write(
        &mut self,
        app: &mut Caller,
        counted: Result<(), ReplayError>,
    ) {
        let mut executed = counted.map(|()| None);
        // A void write may be why the last replay has differed.
        let stopped = || self.tracker.replayer.planner().last_equal_call();
        if let (Ok(_), Some(applied)) = (&executed, self.tracker.applied().or_else(stopped)) {
            executed = self.tracker.replayer.executed_void(applied).await;
        }
        match (executed, &self.tracker.state) {
            (Ok(Some(call)), AppState::Current { instance, .. }) => {
                self.tracker.void_write = Some((instance.clone(), call));
                self.discard_void_write(app).await;
            }
            (Ok(Some(call)), AppState::Invalid { instance }) => {
                self.tracker.void_write = Some((instance.clone(), call));
                self.discard_void_write(app).await;
                if let Strategy::Durable(durable) = &mut self.strategy {
                    durable.restorer().supersede_stored_mismatch(&self.tracker);
                }
                self.tracker.forget_mismatch();
            }
            (Err(error), state) => {
                tracing::warn!(%error, "cannot read the votes for void requests");
                // The app must not pass a vote unchecked. The next replay reads them again.
                if matches!(state, AppState::Current { .. }) {
                    self.tracker.forget_state();
                }
            }
            _ => {}
        }
    }

    /// Discards the state in which a void write was found, if there is one.
    pub(super) async fn discard_void_write(&mut self, app: &mut Caller) {
        let Some((instance, ordinal)) = self.tracker.void_write.take() else {
            return;
        };
        tracing::warn!(ordinal, "the app has executed a write that is now void");
        self.strategy
            .discard(&mut self.tracker, app, Some(instance), ordinal)
            .await;
        self.tracker.replayer.plan(|it| it.note_void([ordinal]));
    }

    /// Replays again once the write that stopped the last replay is void, or votes name a write
    /// that may have made it differ.
    pub(super) async fn resume_if_unblocked(&mut self, app: &mut Caller) {
        self.rebuild_without_voted_write(app).await;
        if let AppState::Invalid { instance } = &self.tracker.state
            && self.tracker.replayer.is_unblocked()
        {
            let instance = instance.clone();
            self.tracker.mismatch = None;
            self.tracker.replayer.observe(Event::Unblocked);
            self.tracker.health.rebuilding(UNBLOCKED);
            self.tracker.restart(app, instance, UNBLOCKED).await;
        }
    }

    async fn rebuild_without_voted_write(&mut self, app: &mut Caller) {
        let tracker = &mut self.tracker;
        let trial = tracker.trial.take();
        let AppState::Invalid { instance } = &tracker.state else {
            return;
        };
        let instance = instance.clone();
        let Some(ordinal) = trial.or_else(|| tracker.replayer.next_trial()) else {
            return;
        };
        tracing::warn!(
            ordinal,
            "other replicas have done without a write that got a 502; the next rebuild omits it"
        );
        if let Strategy::Durable(durable) = &mut self.strategy {
            durable.restorer().give_up_from(tracker, ordinal);
            tracker.replayer.observe(Event::Trial(ordinal));
            tracker.forget_mismatch();
        } else {
            tracker.replayer.observe(Event::Trial(ordinal));
            tracker.forget_mismatch();
            tracker.health.rebuilding(WITHOUT_FAILED_WRITES);
            tracker.restart(app, instance, WITHOUT_FAILED_WRITES).await;
        }
    }

    /// Publishes the calls that this replica would vote to void: those that the app has skipped,
    /// and the one that stops its replay.
    pub(crate) async fn publish_void_view(&mut self, app: &Caller) {
        let is_up_to_date = app.kind() != StateKind::None && self.up_to_date(app).is_some();
        let stopped = matches!(self.tracker.state, AppState::Invalid { .. });
        let replayer = &mut self.tracker.replayer;
        replayer.publish_void_view(is_up_to_date, stopped).await;
    }
}
