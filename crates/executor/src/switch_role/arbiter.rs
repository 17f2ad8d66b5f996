//! Decides how this member wants a pause to end, and reports where its app version stands.

use std::path::PathBuf;
use std::time::Duration;

use byzantine_base::telemetry::status::{AppVersionStatus, VersionPhase};
use byzantine_base::telemetry::unix_milliseconds;
use byzantine_proof::{Change, Configuration, Switch};
use byzantine_recovery::is_outnumbered;
use byzantine_submission::AppHealth;
use tokio::sync::watch;
use tokio::time::Instant;

use super::failure::FailureRecord;
use super::{Attempt, Pause, Reached, Role, Roles};

/// How often deadlines and approvals are checked while a switch is in progress.
const TICK: Duration = Duration::from_millis(100);

/// The file that records when this replica first saw the latest pause.
const PAUSE_RECORD: &str = "paused-since";

/// What an [`Arbiter`] is made of.
pub struct ArbiterParts {
    /// Tells the arbiter the current role of this member's app version.
    pub roles: Roles,
    /// From the executor.
    pub attempts: watch::Receiver<Option<Attempt>>,
    /// The current health of this member's app.
    pub health: watch::Receiver<AppHealth>,
    /// How many members approve another text than this one does; 0 if it approves none.
    pub dissent: Box<dyn Fn() -> usize + Send + Sync>,
    /// The data directory.
    pub data: PathBuf,
    /// The configuration with which this member wants to end the pause.
    pub approval: watch::Sender<Option<Configuration>>,
    /// Publishes where this member's app version stands, for the status.
    pub status: watch::Sender<AppVersionStatus>,
}

/// Turns the executor's attempts into approvals.
pub struct Arbiter {
    parts: ArbiterParts,
    role: Role,
    /// When the role's time is up.
    deadline: Option<Instant>,
    /// Why this member has given up on the new version, whatever the executor reports later.
    given_up: Option<String>,
    failures: FailureRecord,
}

impl Arbiter {
    /// Loads the record of failures from the data directory, and makes a first decision.
    pub fn new(parts: ArbiterParts) -> Self {
        let mut arbiter = Self {
            failures: FailureRecord::open(&parts.data),
            parts,
            role: Role::Serving,
            deadline: None,
            given_up: None,
        };
        arbiter.review();
        arbiter
    }

    /// Runs until it is dropped.
    pub async fn run(mut self) {
        loop {
            let is_quiet = matches!(self.role, Role::Serving | Role::Standby(None));
            tokio::select! {
                () = self.parts.roles.changed() => {}
                Ok(()) = self.parts.attempts.changed() => {}
                () = tokio::time::sleep(TICK), if !is_quiet => {}
            }
            self.review();
        }
    }

    pub(super) fn review(&mut self) {
        // In this order, a role that follows an abort has a chain that shows the abort.
        let role = self.parts.roles.current();
        let chain = self.parts.roles.chain();
        if role != self.role {
            self.deadline = self
                .time_left(&role)
                .and_then(|left| Instant::now().checked_add(left));
            (self.role, self.given_up) = (role, None);
        }
        let attempt = self.parts.attempts.borrow().clone();
        let result = attempt
            .filter(|it| it.role == self.role)
            .map(|it| it.result);
        if self.given_up.is_none() {
            self.given_up = self.reason_to_give_up(result.as_ref(), chain.current());
        }
        // The chain may be newer than the role; the next review then corrects that.
        let is_current = self
            .role
            .pause()
            .is_some_and(|it| it.sequence.0 == chain.start());
        let mut status = self.status(result.as_ref(), chain.current());
        if is_current && status.phase == VersionPhase::Failed {
            // Before the approval, which may end the pause at once.
            self.failures.note(chain.current(), &status.detail);
        }
        if matches!(self.role, Role::Serving | Role::Standby(_))
            && let Some((version, cause)) = self.failures.of_abort(&chain)
        {
            status.note_abort(version, cause);
        }
        if publish(&self.parts.status, status.clone()) && status.phase != VersionPhase::Loading {
            let (version, phase, detail) = (status.label, status.phase, status.detail);
            tracing::info!(version, ?phase, detail, "app version");
        }
        let change = self.change(result.as_ref()).filter(|_| is_current);
        let approved = change.and_then(|change| chain.current().successor(change).ok());
        publish(&self.parts.approval, approved);
    }

    fn time_left(&self, role: &Role) -> Option<Duration> {
        if let Role::Trial(switch) = role {
            return Some(max_pause(switch) / 2);
        }
        let pause = role.pause()?;
        Some(max_pause(&pause.switch).saturating_sub(self.paused_for(pause)))
    }

    /// Sidecars restart during a pause, so its beginning is kept on disk. An unreadable record only
    /// extends the pause.
    fn paused_for(&self, pause: &Pause) -> Duration {
        let (path, now) = (&self.parts.data.join(PAUSE_RECORD), unix_milliseconds());
        let prefix = format!("{} ", pause.sequence.0);
        let text = std::fs::read_to_string(path).unwrap_or_default();
        let since = text.trim_end().strip_prefix(&prefix);
        if let Some(since) = since.and_then(|it| it.parse::<u64>().ok()) {
            return Duration::from_millis(now.saturating_sub(since));
        }
        if let Err(error) =
            byzantine_files::write_atomically(path, format!("{prefix}{now}\n").as_bytes())
        {
            tracing::warn!(%error, "cannot record the start of the pause, so a restart extends it");
        }
        Duration::ZERO
    }

    fn reason_to_give_up(
        &self,
        result: Option<&Result<Reached, String>>,
        current: &Configuration,
    ) -> Option<String> {
        let is_late = self.deadline.is_some_and(|it| Instant::now() >= it);
        let members = current.membership();
        let waiting = || match result {
            None => self.parts.health.borrow().detail.clone(),
            Some(_) => String::new(),
        };
        let reason = match (&self.role, result) {
            (Role::Trial(switch), None) if is_late => format!(
                "The trial took longer than {}, half of rollout.maxPause. {}",
                humantime::format_duration(max_pause(switch) / 2),
                waiting()
            ),
            (Role::Paused(pause) | Role::Loading(pause) | Role::Standby(Some(pause)), _)
                if is_late =>
            {
                format!(
                    "No quorum approved the new version within {} (rollout.maxPause). {}",
                    humantime::format_duration(max_pause(&pause.switch)),
                    waiting()
                )
            }
            (Role::Loading(_), Some(Ok(reached)))
                if is_outnumbered((self.parts.dissent)(), members) =>
            {
                let own = reached
                    .snapshot
                    .map(|it| format!(" ({:.16})", it.to_string()));
                format!(
                    "Too many other members failed, or their snapshots of sequence {} differ from \
                     this one's{}. The new version's migration must give the same result on every \
                     replica.",
                    reached.sequence.0,
                    own.unwrap_or_default()
                )
            }
            _ => return None,
        };
        Some(reason.trim_end().to_owned())
    }

    /// Rule 47: how this member wants the pause to end.
    fn change(&self, result: Option<&Result<Reached, String>>) -> Option<Change> {
        match (&self.role, result) {
            _ if self.given_up.is_some() => Some(Change::Abort),
            (_, Some(Err(_))) => Some(Change::Abort),
            (Role::Loading(_), Some(Ok(reached))) => Some(Change::Resume(reached.snapshot)),
            _ => None,
        }
    }

    fn status(
        &self,
        result: Option<&Result<Reached, String>>,
        current: &Configuration,
    ) -> AppVersionStatus {
        use VersionPhase as Phase;
        let doing = || self.parts.health.borrow().detail.clone();
        let (phase, detail) = match (&self.role, result, &self.given_up) {
            (Role::Standby(_), ..) => {
                let mut detail = format!("The service runs app version {}.", current.app());
                detail.extend(
                    self.parts
                        .roles
                        .misfit()
                        .into_iter()
                        .flat_map(|it| [" ", it]),
                );
                (Phase::Standby, detail)
            }
            (_, Some(Err(why)), _) => (Phase::Failed, why.clone()),
            (Role::Paused(_), _, why) => (Phase::Paused, why.clone().unwrap_or_else(doing)),
            (_, _, Some(why)) => (Phase::Failed, why.clone()),
            (Role::Preparing(_), Some(Ok(_)), _) => (Phase::Prepared, String::new()),
            (Role::Serving | Role::Preparing(_), ..) => (Phase::Serving, String::new()),
            (Role::Trial(_) | Role::Loading(_), Some(Ok(_)), _) => (Phase::Passed, String::new()),
            (Role::Trial(_) | Role::Loading(_), None, _) => (Phase::Loading, doing()),
        };
        let reached = result.and_then(|it| it.as_ref().ok());
        AppVersionStatus {
            label: self.parts.roles.label().to_owned(),
            phase,
            sequence: reached.map(|it| it.sequence.0),
            snapshot: reached.and_then(|it| Some(it.snapshot?.to_string())),
            detail,
        }
    }
}

const fn max_pause(switch: &Switch) -> Duration {
    Duration::from_millis(switch.max_pause_ms)
}

/// Wakes the receivers only for a new value, and returns whether it is one.
fn publish<T: PartialEq>(sender: &watch::Sender<T>, value: T) -> bool {
    sender.send_if_modified(|last| {
        let is_new = *last != value;
        *last = value;
        is_new
    })
}
