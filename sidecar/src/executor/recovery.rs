//! Bringing the app to where the next call finds it: every earlier call executed, exactly once.
//!
//! `None` needs nothing. `Memory` is rebuilt in a fresh process, from the newest snapshot if it
//! makes them, by replaying the calls since; a process whose state is in doubt is never used again.
//! `Durable` says what it applied and goes on there, after a snapshot where it has lost its data.

use std::time::{Duration, Instant};

use byzantine_consensus::Sequence;
use serde::Deserialize;

use super::failure::CallFailure;
use super::instance::Instance;
use super::{Executor, ordinal};
use crate::config::Behavior;
use crate::config::StateKind;
use crate::submission::{AppHealth, Diverged};

/// How long to wait before a silent app is asked again, first and at most.
const FIRST_PAUSE: Duration = Duration::from_millis(25);
pub(super) const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// How often an idle app that is up to date is asked for its health.
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

/// A durable app that is further ahead has the data of another service.
const MAX_AHEAD: u64 = 64 * 1024;

/// What is known of the app's state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum AppState {
    /// Nothing.
    Unknown,
    /// This instance has executed the calls up to `applied`.
    Current {
        /// Which start of the app.
        instance: Instance,
        /// The last call executed.
        applied: u64,
    },
    /// This instance may or may not have executed a call. If it is dead, the next one is fresh.
    Doubtful {
        /// Which start of the app.
        instance: Instance,
    },
    /// The state of this instance is wrong or unknowable: only another one can be used.
    Invalid {
        /// Which start of the app.
        instance: Instance,
    },
}

/// Whether a call may be sent.
pub(super) enum Readiness {
    /// Yes, to this instance.
    Send(Instance),
    /// No: this replica cannot know the answer.
    Lost,
}

/// What a durable app serves at `appliedPath`.
#[derive(Deserialize)]
struct Applied {
    ordinal: u64,
}

impl Executor {
    /// A call was executed.
    pub(super) fn applied(&mut self, instance: Instance, ordinal: u64) {
        self.state = AppState::Current {
            instance,
            applied: ordinal,
        };
    }

    /// A call number that is not sent counts as executed.
    pub(super) fn skip(&mut self, ordinal: u64) {
        if let AppState::Current { applied, .. } = &mut self.state
            && *applied + 1 == ordinal
        {
            *applied = ordinal;
        }
    }

    /// Whether the last call may or may not have been executed.
    pub(super) fn is_in_doubt(&self) -> bool {
        matches!(self.state, AppState::Doubtful { .. } | AppState::Unknown)
    }

    /// A call failed: what that says about the app. Waits for one that is down.
    pub(super) async fn doubt(
        &mut self,
        instance: Instance,
        ordinal: u64,
        safe: bool,
        failure: &CallFailure,
    ) {
        if !failure.may_have_run() {
            self.note_down(failure);
            self.wait_until_up().await;
            return;
        }
        self.note_stumble(ordinal, failure);
        let timed_out = matches!(failure, CallFailure::Late | CallFailure::TimedOut);
        match self.app.state.kind {
            StateKind::None | StateKind::Memory if safe && timed_out => {
                self.applied(instance, ordinal);
            }
            StateKind::Memory if !safe => self.state = AppState::Doubtful { instance },
            _ => self.state = AppState::Unknown,
        }
    }

    /// Without an instance file an app that is down will be another one.
    pub(super) fn note_down(&self, failure: &CallFailure) {
        if matches!(failure, CallFailure::Unreachable { .. }) {
            self.instances.note_down();
        }
    }

    /// Makes sure that the app has executed every call before `ordinal` and not this one.
    pub(super) async fn bring_to(&mut self, ordinal: u64) -> Readiness {
        self.settle_late_call().await;
        loop {
            let present = self.instances.recent();
            match &self.state {
                AppState::Current { instance, applied } if Some(instance) == present.as_ref() => {
                    let (instance, applied) = (instance.clone(), *applied);
                    if let Some(readiness) = self.step_to(instance, applied, ordinal).await {
                        return readiness;
                    }
                }
                AppState::Invalid { instance }
                    if self.instances.current().is_none_or(|now| now == *instance) =>
                {
                    return Readiness::Lost;
                }
                _ => self.reconcile(ordinal).await,
            }
        }
    }

    /// From a known state to just before `ordinal`; `None` when there is more to do.
    async fn step_to(
        &mut self,
        instance: Instance,
        applied: u64,
        ordinal: u64,
    ) -> Option<Readiness> {
        let kind = self.app.state.kind;
        let sent_again = kind == StateKind::Durable && applied == ordinal;
        if kind == StateKind::None || applied + 1 == ordinal || sent_again {
            self.announce(true, false, "");
            return Some(Readiness::Send(instance));
        }
        if applied < ordinal {
            self.replay(&instance, applied + 1, ordinal).await;
            return None;
        }
        // It was executed in an earlier instance of this sidecar, and the answer went with that.
        if applied - ordinal > MAX_AHEAD && !self.is_state_of_others(applied) {
            self.refuse_foreign(instance, applied, ordinal);
        }
        Some(Readiness::Lost)
    }

    /// Whether the app was given the state of replicas that are ahead of this one.
    fn is_state_of_others(&self, applied: u64) -> bool {
        let newest = self.snapshots.newest_first().into_iter().next();
        newest.is_some_and(|newest| applied.saturating_sub(newest.manifest.ordinal) <= MAX_AHEAD)
    }

    /// At the start: everything that was ever executed.
    pub(super) async fn bring_up_to_date(&mut self) {
        self.reconcile(u64::MAX).await;
    }

    /// While no batch waits: replays what the app lacks, so that it is ready before the next one.
    pub(super) async fn catch_up(&mut self) {
        let mut changed = std::mem::take(&mut self.starting);
        if let Some((instance, applied)) = self.lag()
            && self.instances.current().as_ref() == Some(&instance)
        {
            self.replay(&instance, applied + 1, u64::MAX).await;
            changed = true;
        }
        if changed {
            self.announce_if_up_to_date();
        }
    }

    /// The instance and its last call, if it lacks calls of earlier batches.
    fn lag(&self) -> Option<(Instance, u64)> {
        let stateful = self.app.state.kind != StateKind::None && self.late.is_none();
        match &self.state {
            AppState::Current { instance, applied } if stateful && *applied < self.due => {
                Some((instance.clone(), *applied))
            }
            _ => None,
        }
    }

    fn announce_if_up_to_date(&self) {
        let current = matches!(self.state, AppState::Current { .. });
        if current && !self.starting && self.lag().is_none() {
            self.announce(true, false, "");
        }
    }

    /// From whatever is known to `Current`, with the calls before `end` executed, or `Invalid`.
    async fn reconcile(&mut self, end: u64) {
        self.welcome_new_instance();
        let instance = self.wait_until_up().await;
        self.suspect = self.dropped.take().or(self.suspect);
        match self.app.state.kind {
            StateKind::None => self.applied(instance, 0),
            StateKind::Memory => self.reconcile_memory(instance, end).await,
            StateKind::Durable => self.reconcile_durable(instance, end).await,
        }
        self.announce_if_up_to_date();
    }

    async fn reconcile_memory(&mut self, instance: Instance, end: u64) {
        let used = match &self.state {
            AppState::Doubtful { instance: old } | AppState::Invalid { instance: old } => {
                *old == instance
            }
            AppState::Current { instance: old, .. } if *old == instance => return,
            AppState::Current { .. } => false,
            AppState::Unknown => self.instances.may_have_been_used(&instance),
        };
        if used {
            self.invalidate(
                instance,
                "This start of the app may have executed calls whose answers are unknown here. \
                 Restart the app: it is rebuilt by replay.",
            );
            return;
        }
        tracing::info!("a new start of the app: it is rebuilt");
        self.instances.mark_used(&instance);
        self.rebuilt_from = self.executing;
        self.checker.start_over();
        self.applied(instance.clone(), 0);
        self.rebuild(&instance, end).await;
    }

    async fn reconcile_durable(&mut self, instance: Instance, end: u64) {
        let applied = match self.ask_applied().await {
            Ok(applied) => applied,
            Err(detail) => {
                self.announce(false, false, &detail);
                tokio::time::sleep(LONGEST_PAUSE).await;
                return;
            }
        };
        if let Some(detail) = self.checker.stored_mismatch(applied) {
            return self.halt(instance, detail);
        }
        match self.diverged_at {
            Some(ordinal) if applied >= ordinal => {
                let detail = format!(
                    "The app's own data differ from the other replicas' since call {ordinal}. \
                    Take its data away and start it again: it is rebuilt by replay."
                );
                tracing::error!(detail, "the app cannot be used with these data");
                self.state = AppState::Invalid { instance };
                self.publish(AppHealth {
                    diverged: Some(Diverged::Data),
                    detail,
                    ..AppHealth::default()
                });
            }
            _ => {
                self.diverged_at = None;
                self.applied(instance.clone(), applied);
                self.rebuild(&instance, end).await;
            }
        }
    }

    /// From a snapshot, if one is ahead of the app, and by replaying what came after.
    async fn rebuild(&mut self, instance: &Instance, end: u64) {
        if let AppState::Current { applied, .. } = self.state {
            self.restore(instance, applied).await;
        }
        if let AppState::Current { applied, .. } = self.state {
            self.replay(instance, applied + 1, end).await;
        }
    }

    pub(super) async fn ask_applied(&self) -> Result<u64, String> {
        let path = self.app.state.applied_path.as_deref().unwrap_or_default();
        let refused = |what: String| {
            format!(
                "GET {path} (app.state.appliedPath) should answer {{\"ordinal\": N}}, but {what}."
            )
        };
        let (status, body) = self
            .client
            .probe(path)
            .await
            .map_err(|failure| refused(failure.to_string()))?;
        if !status.is_success() {
            return Err(refused(format!("its status is {status}")));
        }
        let applied: Result<Applied, _> = serde_json::from_slice(&body);
        applied
            .map(|applied| applied.ordinal)
            .map_err(|error| refused(error.to_string()))
    }

    /// Waits for the app to answer its health path; tells which instance does.
    pub(super) async fn wait_until_up(&mut self) -> Instance {
        let mut pause = FIRST_PAUSE;
        loop {
            let before = self.instances.current();
            let up = if self.sends_probes() {
                self.check_health().await
            } else {
                self.without_probe(self.client.accepts().await)
            };
            let detail = match (up, before) {
                (Ok(()), Some(instance))
                    if self.instances.current().as_ref() == Some(&instance) =>
                {
                    let path = self.app.health_path.as_deref().unwrap_or("/");
                    if self.sends_probes() {
                        self.client.try_leftovers(&instance, path).await;
                    }
                    return instance;
                }
                (Ok(()), Some(_)) => "The app was just started anew.".to_owned(),
                (Ok(()), None) => self.instances.unknown().to_owned(),
                (Err(detail), _) => detail,
            };
            self.announce(false, false, &detail);
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
    }

    /// Whether the app is sent requests outside the order. Each replica would send them at times of
    /// its own, and they use up the random numbers that an unmodified app has drawn in advance.
    pub(super) fn sends_probes(&self) -> bool {
        let released = self.responder.rules().behavior() == Behavior::V1;
        released || self.app.health_path.is_some() || !self.inputs.are_provided()
    }

    fn without_probe(&self, checked: Result<(), CallFailure>) -> Result<(), String> {
        checked.map_err(|failure| {
            self.note_down(&failure);
            format!("The app does not listen: {failure}. Is the app running?")
        })
    }

    pub(super) async fn check_health(&self) -> Result<(), String> {
        if !self.sends_probes() {
            return self.without_probe(self.client.listens().await);
        }
        let (path, wanted) = match &self.app.health_path {
            Some(path) => (path.as_str(), 200..300),
            None => ("/", 100..500),
        };
        match self.client.probe(path).await {
            Ok((status, _)) if wanted.contains(&status.as_u16()) => Ok(()),
            Ok((status, _)) => Err(format!(
                "GET {path} (app.healthPath) answers {status}, which does not say that it is well."
            )),
            Err(failure) => {
                self.note_down(&failure);
                Err(format!(
                    "GET {path} (app.healthPath) failed: {failure}. Is the app running?"
                ))
            }
        }
    }

    /// An idle app: is it well, was it started anew, can it be used again?
    pub(super) async fn check_app(&mut self) {
        self.client.close_idle();
        if self.works_on_late_call().await {
            return;
        }
        self.settle_late_call().await;
        let present = self.instances.current();
        match &self.state {
            AppState::Invalid { instance }
                if present.as_ref().is_none_or(|now| now == instance) => {}
            AppState::Current { instance, .. } if present.as_ref() == Some(instance) => {
                if self.health_checked.elapsed() < HEALTH_INTERVAL {
                    return;
                }
                match self.check_health().await {
                    Ok(()) => self.announce_if_up_to_date(),
                    Err(detail) => self.announce(false, false, &detail),
                }
                self.health_checked = Instant::now();
            }
            _ => {
                self.welcome_new_instance();
                match self.check_health().await {
                    Ok(()) => self.reconcile(u64::MAX).await,
                    Err(detail) => self.announce(false, false, &detail),
                }
            }
        }
    }

    /// The restart that was asked for has happened: nobody shall restart the app once more.
    fn welcome_new_instance(&self) {
        if matches!(self.state, AppState::Invalid { .. }) {
            self.announce(
                false,
                false,
                "The app was started anew and does not answer yet.",
            );
        }
    }

    /// The driver says that an answer from here was not the settled one.
    pub(super) async fn note_divergence(&mut self) {
        let Some(sequence) = *self.port.diverged.borrow_and_update() else {
            return;
        };
        // What was left out here may have been executed by the others.
        self.left_out.clear();
        match (self.app.state.kind, &self.state) {
            (StateKind::Memory, AppState::Current { instance, .. })
                if sequence >= self.rebuilt_from =>
            {
                self.snapshots.give_up();
                self.invalidate(
                    instance.clone(),
                    "An answer of this app was not the one that the other replicas agreed on. \
                     Restart the app: it is rebuilt by replay.",
                );
            }
            (StateKind::Durable, _) => {
                self.snapshots.give_up();
                let ordinal = self.first_ordinal(sequence).await;
                let first = self.diverged_at.map_or(ordinal, |first| first.min(ordinal));
                self.diverged_at = Some(first);
                self.state = AppState::Unknown;
            }
            _ => {}
        }
    }

    /// The first call of a batch.
    async fn first_ordinal(&self, sequence: Sequence) -> u64 {
        let batches = self.read_history(sequence, 1).await.unwrap_or_default();
        let items = batches.first().map(|batch| batch.items.iter());
        items
            .and_then(|mut items| items.find_map(ordinal))
            .unwrap_or(1)
    }

    fn invalidate(&mut self, instance: Instance, detail: &str) {
        tracing::warn!(detail, "the app cannot be used until it is started anew");
        self.late = None;
        self.state = AppState::Invalid { instance };
        let detail = detail.to_owned();
        self.publish(AppHealth {
            diverged: Some(Diverged::Memory),
            detail,
            ..AppHealth::default()
        });
    }

    /// The replay did not reproduce the certified history. Restarting the same app would not help,
    /// so none is asked for; another instance is replayed to again.
    pub(super) fn halt(&mut self, instance: Instance, detail: String) {
        tracing::error!(detail, "replay mismatch: this replica stays unready");
        self.state = AppState::Invalid { instance };
        self.publish(AppHealth {
            replay_mismatch: true,
            detail,
            ..AppHealth::default()
        });
    }

    fn refuse_foreign(&mut self, instance: Instance, applied: u64, ordinal: u64) {
        let detail = format!(
            "The app says it applied call {applied}, but call {ordinal} is next: \
            its data belong to another service. Give this replica its own app data."
        );
        tracing::error!(detail, "the app's data are foreign");
        self.state = AppState::Invalid { instance };
        self.announce(false, false, &detail);
    }

    pub(super) fn announce(&self, healthy: bool, rebuilding: bool, detail: &str) {
        let detail = detail.to_owned();
        self.publish(AppHealth {
            healthy,
            rebuilding,
            detail,
            ..AppHealth::default()
        });
    }

    pub(super) fn publish(&self, mut health: AppHealth) {
        health.replay_differences = self.checker.reported();
        self.health.send_if_modified(|last| {
            let changed = *last != health;
            *last = health;
            changed
        });
    }
}
