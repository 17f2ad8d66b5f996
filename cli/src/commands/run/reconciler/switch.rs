//! Carries out the stages of an app switch that [`Planner`] decides on.

use std::os::unix::fs::MetadataExt as _;
use std::time::{Duration, Instant};

use byzantine_config::Operation;
use byzantine_proof::{Configuration, Handover, Switch};
use byzantine_status::Status;
use byzantine_switch::{Attempt, Hold, Planner, Replica, Stage, Terms};
use tokio::task::block_in_place;

use super::Reconciler;
use crate::commands::run::readiness::serves;
use crate::commands::run::sightings;
use crate::commands::run::version::Version;
use crate::error::CliError;
use crate::local::versions;

/// How long to wait for a replica that the others can spare.
const SPARE_TIMEOUT: Duration = Duration::from_mins(2);

/// How long to wait for a silent replica that may know why the pause was aborted.
const CAUSE_TIMEOUT: Duration = Duration::from_secs(15);

const CANCELLED: &str = "it was cancelled\n  next: run it again, if you still want it";

/// Whoever starts a switch here runs both versions, so asking for it is consent to a replay.
const REPLAY_WARNING: &str = "warning: this switch replays every request into the new version, \
    which thereby gets the old version's random numbers\n  On Kubernetes it would be held back \
    without spec.rollout.replay: true.\n  next: nothing, if you trust the new version with them; in a \
    manifest (-f), that field ends this warning, and spec.app.state.snapshotPath avoids the replay";

/// What stays the same during an attempt.
struct Switching<'a> {
    next: &'a Version,
    terms: Terms,
    /// The configuration in which this run took the attempt up.
    first: Configuration,
    started: Instant,
}

/// Why the old version keeps serving.
struct Refusal(String);

impl From<CliError> for Refusal {
    fn from(error: CliError) -> Self {
        Self(error.to_string())
    }
}

impl Reconciler {
    /// Whether the switch that this run is to make has been approved, perhaps by an earlier run.
    pub(super) fn is_switch_approved(&self) -> bool {
        self.approved_switch().is_some()
    }

    fn approved_switch(&self) -> Option<Switch> {
        let pending = self.pending().unwrap_or_default();
        let switch = pending.as_ref().unwrap_or(&self.current).switch()?;
        (switch.version == self.next.as_ref()?.label).then(|| switch.clone())
    }

    /// Switches to the next version, if there is one, and reports the outcome.
    pub(super) async fn switch(&mut self) {
        let Some(mut next) = self.next.clone() else {
            return;
        };
        let outcome = self.attempt(&mut next).await;
        // A purge has changed its base meanwhile.
        if let Some(loaded) = self.next.take().filter(|_| outcome.is_ok()) {
            self.serving = loaded;
        }
        let concluded = self.conclude().await.and_then(|()| {
            // After a failure in the middle of the pause, the new version may still win.
            let is_refused = self.current.switch().is_none() && self.current.app() != next.label;
            let mut tried = (0..self.size()).filter(|_| is_refused);
            tried.try_for_each(|replica| next.forget(replica))
        });
        if let Err(error) = concluded {
            self.console.complain(error).await;
        }
        self.supervisor.expect_crashes(false);
        let (label, old) = (&next.label, &self.serving.label);
        let noted = match &outcome {
            Ok(()) => self.desk().note(label, Stage::Switched, ""),
            Err(Refusal(why)) => self.desk().note(label, Stage::Refused, why),
        };
        if let Err(error) = noted {
            self.console.complain(error).await;
        }
        match outcome {
            Err(Refusal(why)) if Operation::of_label(label).is_some() => {
                let text = format!("version {old} keeps serving in place of {label}: {why}");
                self.console.announce(text).await;
            }
            Ok(()) => {
                let text = format!("switched: version {label} is serving");
                self.console.announce(text).await;
            }
            Err(Refusal(why)) => {
                let text = format!(
                    "version {label} was refused: {why}\n  Version {old} keeps serving with all its \
                     data.\n  next: fix that, and start again with --switch"
                );
                self.console.complain(text).await;
            }
        }
    }

    async fn attempt(&mut self, next: &mut Version) -> Result<(), Refusal> {
        let approved = self.approved_switch();
        let mut terms = next.terms(&self.serving).allowing_replay();
        if let Some(request) = self.request() {
            terms = request.max_pause.map_or(terms, |it| terms.lasting(it));
            terms = terms.dry_run(request.is_dry_run);
        }
        let (terms, first) = match &approved {
            Some(it) => (
                terms.lasting(Duration::from_millis(it.max_pause_ms)),
                self.current.clone(),
            ),
            None => (terms, self.settled().await?),
        };
        // An administrator already waits for the label of an operation.
        if approved.is_none() && self.request().is_none() {
            next.follow(&self.serving, &first)?;
            self.next = Some(next.clone());
        }
        let next = &*next;
        let switching = Switching {
            next,
            terms,
            first,
            started: Instant::now(),
        };
        let mut attempt = match approved {
            Some(_) => self.resume(&switching).await,
            None => self.begin(&switching).await?,
        };
        loop {
            // After a restart, no pause can be ordered until the apps have been rebuilt.
            if !self.supervisor.has_been_ready() {
                attempt.since = switching.started.elapsed();
            }
            let replicas = self.observe(&switching, &attempt).await;
            let (before, objection) = (attempt.stage, self.objection(&attempt));
            let planner = self.planner(&switching, &replicas);
            attempt = planner.advance(attempt, objection);
            let mut step =
                (planner.abort(&attempt)).map_or(Ok(()), |it| self.distribute(Some(&it)));
            match attempt.stage {
                Stage::Switched => return Ok(()),
                Stage::Refused
                    if before == Stage::Pausing
                        && self.current.number() == attempt.configuration =>
                {
                    let hint =
                        "The replicas did not order the pause; `byz status` shows their state.";
                    return Err(Refusal(format!("{}\n  {hint}", attempt.detail)));
                }
                Stage::Refused => return Err(Refusal(attempt.detail)),
                Stage::Loading => step = self.load(next, &replicas).await,
                stage if stage != before => self.enter(&switching, &mut attempt).await?,
                Stage::Pausing => self.report("switching: pausing the service".into()).await,
                Stage::Preparing | Stage::Testing => {}
            }
            // Only the members end a pause, so an error in it is no refusal. The step is repeated.
            self.show(&attempt, step.as_ref().err());
            self.complain_once(step).await;
            self.tick().await;
        }
    }

    fn is_dry_run(&self) -> bool {
        self.request().is_some_and(|it| it.is_dry_run)
    }

    /// An approved pause may be ordered at any moment, so the administrator can cancel only before it.
    fn objection(&self, attempt: &Attempt) -> Option<&'static str> {
        match attempt.stage {
            Stage::Pausing => (!self.is_switch_approved()).then_some("the switch was withdrawn"),
            _ => self.is_cancelled().then_some(CANCELLED),
        }
    }

    /// Asks the replicas after the configuration was read, so that they can explain how a pause ended.
    async fn observe(&mut self, switching: &Switching<'_>, attempt: &Attempt) -> Vec<Replica> {
        let began = Instant::now();
        loop {
            let replicas = self.replicas().await;
            let awaits_cause = self.planner(switching, &replicas).awaits_cause(attempt);
            if !awaits_cause || began.elapsed() > CAUSE_TIMEOUT {
                return replicas;
            }
            self.tick().await;
        }
    }

    async fn begin(&mut self, switching: &Switching<'_>) -> Result<Attempt, Refusal> {
        let (next, faults) = (switching.next, self.current.membership().f());
        self.watch_apps()?;
        if let Some(why) = sightings::objection(&self.serving, next, faults)? {
            return Err(Refusal(why));
        }
        if next.terms(&self.serving).handover().is_err() {
            self.console.announce(REPLAY_WARNING).await;
        }
        let mut attempt = loop {
            let mut replicas = self.replicas().await;
            block_in_place(|| self.add_directories(&mut replicas));
            let planner = self.planner(switching, &replicas);
            match planner.begin(&next.label) {
                _ if self.is_cancelled() => return Err(Refusal(CANCELLED.to_owned())),
                Ok(attempt) => break attempt,
                Err(hold @ (Hold::PurgeObstacle { .. } | Hold::NoRoom { .. })) => {
                    return Err(Refusal(format!("{hold}\n  next: {}", hold.next_step())));
                }
                Err(hold) if switching.started.elapsed() > SPARE_TIMEOUT => {
                    let why = format!("{hold}; repair or replace the others first");
                    return Err(Refusal(why));
                }
                Err(hold) => {
                    self.desk()
                        .note(&next.label, Stage::Preparing, &format!("waiting: {hold}"))?;
                    self.report(format!("switching: {hold}")).await;
                }
            }
            self.tick().await;
        };
        if attempt.configuration != switching.first.number() {
            let why = "the service was reconfigured before the trial";
            return Err(Refusal(why.to_owned()));
        }
        if !self.is_dry_run() {
            (0..self.size()).try_for_each(|replica| self.serving.forget_others(replica))?;
        }
        self.enter(switching, &mut attempt).await?;
        Ok(attempt)
    }

    async fn resume(&self, switching: &Switching<'_>) -> Attempt {
        self.supervisor.expect_crashes(true);
        let members = (0..).zip(0..self.size());
        let started = members.filter(|(_, replica)| switching.next.is_active(*replica));
        let started: Vec<u32> = started.map(|(number, _)| number).collect();
        let replicas = self.replicas().await;
        let planner = self.planner(switching, &replicas);
        planner.resume(&switching.next.label, &started)
    }

    /// Does what a stage before the pause begins with, and then starts the stage's clock.
    async fn enter(
        &mut self,
        switching: &Switching<'_>,
        attempt: &mut Attempt,
    ) -> Result<(), Refusal> {
        let (next, trial) = (switching.next, attempt.trial as usize);
        let paused = switching.terms.pause(&switching.first, &next.label);
        let paused = paused.map_err(Refusal)?;
        self.give_command(attempt)?;
        match attempt.stage {
            Stage::Preparing => {
                let members = self.member_files();
                let proposed = members.iter().try_for_each(|it| it.propose(&paused));
                proposed.map_err(CliError::from)?;
                let state = match paused.switch().map(|it| it.handover) {
                    Some(Handover::Snapshot) => "a snapshot",
                    Some(Handover::Replay) => "a replay of all requests",
                    Some(Handover::Nothing) | None => "no state",
                };
                let new = &next.label;
                let text = format!("switching: trying {new} on replica {trial} with {state}");
                self.console.announce(text).await;
            }
            Stage::Testing => {
                self.supervisor.expect_crashes(true);
                self.supervisor.stop(|replica| replica == trial).await;
                self.supervisor.start(trial, next)?;
            }
            Stage::Pausing => {
                if trial < self.size() {
                    self.console.announce("switching: the trial passed").await;
                }
                self.local.approve(&paused)?;
                self.supervisor.expect_crashes(true);
            }
            Stage::Loading | Stage::Switched | Stage::Refused => {}
        }
        attempt.since = switching.started.elapsed();
        Ok(())
    }

    async fn load(&mut self, next: &Version, replicas: &[Replica]) -> Result<(), CliError> {
        if (0..self.size()).all(|replica| self.supervisor.has(replica)) {
            if (0..self.size()).all(|replica| next.is_active(replica)) {
                return Ok(());
            }
            let text = format!("switching: paused; starting {} on all replicas", next.label);
            self.console.announce(text).await;
        }
        let next = self.without_earlier_data(self.next.as_ref().unwrap_or(next), replicas)?;
        self.next = Some(next.clone());
        self.run_everywhere(&next).await
    }

    fn planner<'a>(&'a self, switching: &'a Switching<'_>, replicas: &'a [Replica]) -> Planner<'a> {
        // Only the sidecars know configuration 0 exactly. A trial needs its digest, so it asked them.
        let is_first = self.current.number() == switching.first.number();
        let current = if is_first {
            &switching.first
        } else {
            &self.current
        };
        Planner::new(
            switching.terms,
            current,
            replicas,
            switching.started.elapsed(),
        )
    }

    async fn replicas(&self) -> Vec<Replica> {
        let statuses = self.statuses::<Status>().await.into_iter().enumerate();
        statuses
            .map(|(number, status)| self.replica(number, status))
            .collect()
    }

    /// Here each version of the app has directories of its own, on the disk of the replica's ledger.
    fn add_directories(&self, replicas: &mut [Replica]) {
        for (number, replica) in replicas.iter_mut().enumerate() {
            if let Some(room) = &mut replica.room {
                let ledger = self.serving.run.replica(number).ledger();
                replica.disk = ledger.metadata().ok().map(|about| about.dev());
                let growth = self.serving.growth_in_switch(number);
                room.needed_bytes = room.needed_bytes.saturating_add(growth);
            }
        }
    }

    fn replica(&self, number: usize, status: Option<Status>) -> Replica {
        let mut replica = Replica::default();
        if let Some(crash) = self.supervisor.last_crash(number) {
            (replica.trouble, replica.has_crashed) = (Some(crash.text), crash.is_final);
        }
        let Some(status) = status else {
            let silence = "its sidecar does not respond";
            replica.trouble.get_or_insert_with(|| silence.to_owned());
            return replica;
        };
        replica.serves = serves(&status);
        let held = status.held.unwrap_or_default();
        (replica.purge_obstacle, replica.room) = (held.purge_obstacle, held.switch_room);
        replica.is_primary = status.primary == status.replica;
        let successor = status.configuration.and_then(|it| it.successor);
        replica.successor = successor.map(|it| it.digest);
        replica.app = status.app_version;
        replica
    }

    /// Restarts, together, the replicas that run another version.
    async fn run_everywhere(&mut self, version: &Version) -> Result<(), CliError> {
        let others =
            (0..self.size()).filter(|it| !(version.is_active(*it) && self.supervisor.has(*it)));
        let others: Vec<usize> = others.collect();
        self.supervisor
            .stop(|replica| others.contains(&replica))
            .await;
        let started = others
            .into_iter()
            .map(|it| self.supervisor.start(it, version));
        let started = started.fold(Ok(()), Result::and);
        if started.is_err() {
            // Each tick tries them again.
            self.arranged = None;
        }
        started
    }

    /// Runs the version that has won, and forgets the attempt.
    async fn conclude(&mut self) -> Result<(), CliError> {
        versions::promote_if_serving(self.local.path(), &self.current)?;
        let withdrawn = match self.pending() {
            Ok(Some(pending)) if pending.switch().is_some() => self.local.withdraw(),
            other => other.map(drop),
        };
        self.distribute(None)?;
        let started = self.run_everywhere(&self.serving.clone()).await;
        // A failure in the middle of the pause leaves the outcome to the next run.
        if self.current.switch().is_none() {
            self.withdraw_command()?;
            versions::discard_next(self.local.path())?;
        }
        started.and(withdrawn)
    }
}
