//! Restarts an app that hangs or fails in a replay, and detects an app that has exited. Nothing
//! here changes the app's data.

use std::time::Duration;

use byzantine_base::config::StateKind;
use byzantine_base::telemetry::detail::Detail;
use byzantine_recovery::replay::{End, Event, Planner};
use tokio::time::Instant;

use super::Lifecycle;
use super::phase::Phase;
use crate::app::caller::LateResult;
use crate::app::failure::{CallFailure, ReplayError};
use crate::app::instance::Instance;
use crate::app::probe::LONGEST_PAUSE;
use crate::replay::Waited;

const HUNG: &str = "The app has stopped responding. Restart it, and keep its data.";

const FAILED_ON_REUSE: &str = "A call failed on a reused connection, and may have been executed. \
    Restart the app: it is rebuilt by replay.";

const WITHOUT_OUTCOME: &str = "The app did not get the outcome of an outcall. \
    Restart the app: it is rebuilt by replay.";

const WITHOUT_TIMERS: &str = "The process `byz-timers`, which fires the app's timers, has ended or \
    hangs. Restart the app: it is rebuilt by replay.";

pub(super) const WITHOUT_FAILED_WRITES: &str = "The replay depends on writes that had failed. \
    Restart the app: it is rebuilt with only those that had taken effect.";

const AFTER_ERROR: &str = "The app gave an error in its last replay, whose cause may have passed. \
    Restart the app: it is rebuilt by replay.";

/// How long calls wait for a requested restart. After that their answers are lost.
const RESTART_WAIT: Duration = Duration::from_mins(1);

/// How often an app that does not come up is checked for a hang.
const HANG_CHECK: Duration = Duration::from_secs(10);

impl Lifecycle {
    /// Waits until the instance that the kubelet or `byz run` has started is up. Returns `None` if
    /// it hangs.
    pub(super) async fn next_instance(&mut self) -> Option<Instance> {
        let instance = self.wait_until_up().await?;
        self.note_exit();
        self.replayer.suspect(self.app.take_dropped());
        Some(instance)
    }

    /// Waits for a call that has exceeded `app.timeout`, and meanwhile reports the app as blocked.
    /// Returns `None` if there is no such call, or if a void call blocks the app, which is then
    /// restarted.
    pub(super) async fn await_late_call(&mut self) -> Option<LateResult> {
        let report = || self.health.set_blocked(true);
        let waited = self
            .replayer
            .finish_late_call(&mut self.app, report)
            .await?;
        self.health.set_blocked(false);
        match waited {
            Waited::Finished(late) => Some(*late),
            Waited::BlockedByVoid(instance) => {
                self.restart(instance, HUNG).await;
                None
            }
        }
    }

    /// Handles a call that did not reach the app: waits until the app is up, or has it rebuilt if
    /// the sidecar starts it.
    pub(super) async fn wait_after(&mut self, failure: &CallFailure) {
        if self.is_directory() {
            return self.forget_state();
        }
        self.app.prober().note_down(failure);
        self.note_exit();
        self.wait_until_up().await;
    }

    /// Handles a replay error that restoring a snapshot cannot resolve.
    pub(super) async fn handle_replay_error(&mut self, instance: Instance, error: ReplayError) {
        match error {
            ReplayError::Mismatch(detail) => self.retry_or_halt(instance, detail).await,
            ReplayError::FailedWrites => self.restart(instance, WITHOUT_FAILED_WRITES).await,
            ReplayError::VoidWrite(call) => {
                self.void_write = Some((instance.clone(), call));
                self.phase.enter(Phase::Halted { instance });
            }
            ReplayError::Call(CallFailure::Hung) => self.restart_hung(instance).await,
            ReplayError::Call(failure) if failure.needs_rebuild() => {
                self.doubt(instance, &failure).await;
            }
            error => self.replay_failed(instance, &error).await,
        }
    }

    async fn replay_failed(&mut self, instance: Instance, error: &ReplayError) {
        tracing::warn!(
            setback = %error,
            "bringing the app up to date failed"
        );
        let detail = match error {
            ReplayError::Call(failure) => failure.detail(),
            _ => error.to_string().into(),
        };
        self.health
            .unhealthy(detail.within(|it| format!("Replaying earlier calls failed: {it}.")));
        match error {
            ReplayError::Call(failure) if !failure.may_have_run() => {
                self.wait_after(failure).await;
            }
            _ if self.app.kind() == StateKind::Memory => {
                self.phase.enter(Phase::Doubtful { instance });
            }
            _ => {
                self.forget_state();
                tokio::time::sleep(LONGEST_PAUSE).await;
            }
        }
    }

    /// Waits until the app is up. `None` if it hangs instead, and a restart was requested.
    async fn wait_until_up(&mut self) -> Option<Instance> {
        loop {
            let up = self.app.prober().wait_until_up(&self.health);
            if let Ok(instance) = tokio::time::timeout(HANG_CHECK, up).await {
                return Some(instance);
            }
            if self.check_for_hang().await {
                return None;
            }
        }
    }

    /// Handles a failed probe. Restarts an instance that has worked before and has now hung for as
    /// long as a call may take. Returns true if it requested a restart.
    pub(super) async fn check_for_hang(&mut self) -> bool {
        let has_worked = |it: &Instance| {
            matches!(self.phase.get(), Phase::Running { instance, .. } if instance == it)
                || self.app.instances().was_used(it)
        };
        let instance = self.app.instances().current().filter(has_worked);
        let before = self.hung_since.take();
        let Some(instance) = instance else {
            return false;
        };
        if !self.app.prober().hangs().await {
            return false;
        }
        let since = before.filter(|(hung, _)| *hung == instance);
        let since = since.map_or_else(Instant::now, |(_, since)| since);
        if since.elapsed() < self.app.late_timeout() {
            self.hung_since = Some((instance, since));
            return false;
        }
        self.restart_hung(instance).await;
        true
    }

    pub(super) async fn restart_hung(&mut self, instance: Instance) {
        self.replayer.observe(Event::Ended(End::Hang));
        self.restart(instance, HUNG).await;
    }

    /// Handles a failure that the call did not cause, after which `instance` may or may not have
    /// executed the call. This can happen on all replicas at once, so later calls wait for the
    /// rebuild instead of losing their answers.
    pub(super) async fn doubt(&mut self, instance: Instance, why: &CallFailure) {
        if self.app.kind().is_replayed() {
            let detail = match why {
                CallFailure::OnReuse => FAILED_ON_REUSE,
                CallFailure::WithoutTimers => WITHOUT_TIMERS,
                _ => WITHOUT_OUTCOME,
            };
            self.restart(instance, detail).await;
        } else {
            self.forget_state();
        }
    }

    /// Handles a replay that has differed: tries another one without the failed writes, or else
    /// halts the app.
    async fn retry_or_halt(&mut self, old: Instance, last: Detail) {
        let Err(text) = self.replayer.plan(|it| it.retry(last.text.clone())) else {
            return self.restart(old, WITHOUT_FAILED_WRITES).await;
        };
        self.trial = self.replayer.next_trial();
        if self.trial.is_some() {
            self.phase.enter(Phase::Halted { instance: old });
        } else {
            // The planner may return the difference of an earlier attempt, which names no write to
            // void.
            self.halt(old, if text == last.text { last } else { text.into() });
            if self.replayer.plan(Planner::may_pass) && !self.has_other_start {
                self.retries.schedule(Instant::now());
            }
        }
    }

    /// Replays again, with a backoff, after a replay has halted because the app gave a 5xx. An
    /// adoption that is under way comes first.
    pub(super) fn retry_if_due(&mut self) {
        let (Phase::Halted { instance }, now) = (self.phase.get(), Instant::now()) else {
            return;
        };
        let directory = self.directory.get();
        let is_adopting = directory.is_some_and(|own| own.point_state().member().awaits_adoption());
        if is_adopting || !self.retries.take_due(now) {
            return;
        }
        let instance = instance.clone();
        self.mismatch = None;
        self.replayer.observe(Event::Stopped);
        if self.is_directory() {
            self.forget_state();
        } else {
            self.request_restart(instance, AFTER_ERROR.into());
        }
    }

    pub(super) async fn restart(&mut self, instance: Instance, detail: &str) {
        self.replayer.observe(Event::Stopped);
        if self.is_directory() {
            tracing::warn!(detail, "restarting the app");
            return self.forget_state();
        }
        self.request_restart(instance.clone(), detail.into());
        let deadline = Instant::now() + RESTART_WAIT.min(self.app.late_timeout());
        let instances = self.app.instances();
        while instances.current().is_none_or(|now| now == instance) && Instant::now() < deadline {
            tokio::time::sleep(instances.check_interval()).await;
        }
    }

    /// Tells the replayer if the instance that responded last is gone.
    pub(super) fn note_exit(&mut self) {
        let present = self.app.instances().current();
        let last = self.replayer.planner().last_instance();
        if last.is_none_or(|it| Some(it) == present.as_ref()) {
            return;
        }
        if self.is_halted() {
            self.replayer.observe(Event::Stopped);
        } else {
            self.replayer.observe(Event::Ended(End::Exit));
        }
    }
}
