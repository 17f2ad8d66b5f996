//! Rules 45 to 47: the trial of a new app version, the pause, and the outcome.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use byzantine_proof::{Change, Configuration, Handover, Switch};
use byzantine_sidecar::telemetry::status::{AppVersionStatus, Status, VersionPhase};

use super::Reconciler;
use crate::error::CliError;
use crate::run::readiness::serves;
use crate::run::version::{self, Version};

/// How long to wait for a replica that the others can spare.
const SPARE_TIMEOUT: Duration = Duration::from_mins(2);

/// The sidecar ends a slow trial itself, with a better reason; this is for one that cannot.
const TRIAL_MARGIN: Duration = Duration::from_secs(30);

/// Why the old version keeps serving.
struct Refusal(String);

impl From<CliError> for Refusal {
    fn from(error: CliError) -> Self {
        Self(error.to_string())
    }
}

impl Reconciler {
    /// Whether an earlier run has approved the switch that this one is to make.
    pub(super) fn is_switch_approved(&self) -> bool {
        let pending = self.pending().unwrap_or_default();
        let switch = pending.as_ref().unwrap_or(&self.current).switch();
        let both = switch.zip(self.next.as_ref());
        both.is_some_and(|(switch, next)| switch.version == next.label)
    }

    /// Switches to the next version, if there is one, and reports the outcome.
    pub(super) async fn switch(&mut self) {
        let Some(next) = self.next.clone() else {
            return;
        };
        let outcome = self.attempt(&next).await;
        if outcome.is_ok() {
            self.serving = next.clone();
        }
        self.next = None;
        if let Err(error) = self.conclude().await {
            self.console.complain(error).await;
        }
        self.supervisor.expect_crashes(false);
        let (label, old) = (&next.label, &self.serving.label);
        match outcome {
            Ok(()) => {
                let text = format!("switched: version {label} is serving");
                self.console.announce(text).await;
            }
            Err(Refusal(why)) => {
                let text = format!(
                    "version {label} was refused: {why}\n  Version {old} keeps serving with all its \
                     data.\n  next: fix the new version, and start again with --switch"
                );
                self.console.complain(text).await;
            }
        }
    }

    async fn attempt(&mut self, next: &Version) -> Result<(), Refusal> {
        if !self.is_switch_approved() {
            let paused = self.try_out(next).await?;
            self.local.approve(&paused)?;
        }
        self.supervisor.expect_crashes(true);
        while self.current.switch().is_none() && self.is_switch_approved() {
            self.report("switching: pausing the service".to_owned())
                .await;
            self.tick().await;
        }
        let mut why = "the switch was withdrawn, or the pause ran out".to_owned();
        while let Some(switch) = self.current.switch().cloned() {
            let statuses = self.statuses().await;
            if self.can_load(next, &switch, &statuses) {
                let text = format!("switching: paused; starting {} on all replicas", next.label);
                self.console.announce(text).await;
                self.run_everywhere(next).await?;
            }
            why = self
                .failure(next, &statuses)
                .or_else(|| disagreement(next, &statuses))
                .unwrap_or(why);
            self.tick().await;
        }
        if self.current.app() == next.label {
            return Ok(());
        }
        let statuses = self.statuses().await;
        Err(Refusal(self.failure(next, &statuses).unwrap_or(why)))
    }

    /// Rule 45. Returns the paused configuration that may now be approved.
    async fn try_out(&mut self, next: &Version) -> Result<Configuration, Refusal> {
        let current = self.settled().await?;
        let limit = next.plan.service.spec.rollout.max_pause.duration();
        let (limit, handover) = (limit.unwrap_or_default(), next.handover(&self.serving));
        let paused = current.successor(Change::Pause(Switch {
            version: next.label.clone(),
            handover,
            max_pause_ms: u64::try_from(limit.as_millis()).unwrap_or(u64::MAX),
        }));
        let paused = paused.map_err(CliError::Succession)?;
        if self.size() == 1 {
            // A single provider has no replica to spare. The pause is its trial, and can be undone.
            return Ok(self.serving.forget_others(0).map(|()| paused)?);
        }
        let trial = self.spare_replica().await?;
        (0..self.size()).try_for_each(|replica| self.serving.forget_others(replica))?;
        let members = self.member_files();
        let proposed = members.iter().try_for_each(|it| it.propose(&paused));
        proposed.map_err(CliError::from)?;
        let (old, new) = (self.serving.clone(), &next.label);
        let state = match handover {
            Handover::Nothing => "no state",
            Handover::Snapshot => "a snapshot",
            Handover::Replay => "a replay of all requests",
        };
        let text = format!("switching: trying {new} on replica {trial} with {state}");
        self.console.announce(text).await;
        self.wait_for(trial, &old, VersionPhase::Prepared, limit)
            .await?;
        self.supervisor.expect_crashes(true);
        self.supervisor.stop(|replica| replica == trial).await;
        self.supervisor.start(trial, next)?;
        self.wait_for(trial, next, VersionPhase::Passed, limit / 2 + TRIAL_MARGIN)
            .await?;
        self.console.announce("switching: the trial passed").await;
        Ok(paused)
    }

    /// A backup without which a quorum still serves.
    async fn spare_replica(&mut self) -> Result<usize, Refusal> {
        let (started, needed) = (Instant::now(), self.current.membership().order_quorum() + 1);
        loop {
            let statuses = self.statuses().await;
            let serving: Vec<&Status> = statuses.iter().flatten().filter(|it| serves(it)).collect();
            let backup = serving.iter().rfind(|it| it.primary != it.replica);
            if let Some(backup) = backup.filter(|_| serving.len() >= needed) {
                return Ok(backup.replica.into());
            }
            let text = format!(
                "a trial needs {needed} ready replicas, and {} are ready",
                serving.len()
            );
            if started.elapsed() > SPARE_TIMEOUT {
                return Err(Refusal(format!(
                    "{text}; repair or replace the others first"
                )));
            }
            self.report(format!("switching: {text}")).await;
            self.tick().await;
        }
    }

    async fn wait_for(
        &mut self,
        replica: usize,
        version: &Version,
        phase: VersionPhase,
        limit: Duration,
    ) -> Result<(), Refusal> {
        let started = Instant::now();
        loop {
            let statuses = self.statuses().await;
            let own = reports(version, &statuses).find(|(number, _)| *number == replica);
            if own.is_some_and(|(_, own)| own.phase == phase) {
                return Ok(());
            }
            if let Some(why) = self.failure_of(replica, own.map(|(_, own)| own)) {
                return Err(Refusal(why));
            }
            if started.elapsed() > limit {
                let (label, limit) = (&version.label, humantime::format_duration(limit));
                let detail = own.map_or("its sidecar does not respond", |(_, own)| &own.detail);
                let why = format!("{label} on replica {replica} took more than {limit}: {detail}");
                return Err(Refusal(why));
            }
            self.tick().await;
        }
    }

    /// Rule 46: whether the old version has handed over its state and can be stopped.
    fn can_load(&self, next: &Version, switch: &Switch, statuses: &[Option<Status>]) -> bool {
        let switched = (0..self.size()).filter(|it| next.is_active(*it)).count();
        let paused =
            reports(&self.serving, statuses).filter(|(_, it)| it.phase == VersionPhase::Paused);
        let largest = by_snapshot(paused).into_values().map(|it| it.len()).max();
        let is_handed_over = switch.handover != Handover::Snapshot
            || largest >= Some(self.current.membership().order_quorum())
            // More than the trial's replica: an interrupted run got this far.
            || switched > 1;
        is_handed_over && switched < self.size()
    }

    /// Restarts, together, the replicas that run another version.
    async fn run_everywhere(&mut self, version: &Version) -> Result<(), CliError> {
        let others =
            (0..self.size()).filter(|it| !(version.is_active(*it) && self.supervisor.has(*it)));
        let others: Vec<usize> = others.collect();
        self.supervisor
            .stop(|replica| others.contains(&replica))
            .await;
        others
            .into_iter()
            .try_for_each(|it| self.supervisor.start(it, version))
    }

    /// Runs the version that has won, and forgets the attempt.
    async fn conclude(&mut self) -> Result<(), CliError> {
        version::promote_if_serving(self.local.path(), &self.current)?;
        self.distribute(None)?;
        self.run_everywhere(&self.serving.clone()).await?;
        // A failure in the middle of the pause leaves the outcome to the next run.
        if self.current.switch().is_none() {
            version::discard_next(self.local.path())?;
        }
        Ok(())
    }

    /// The first failure of either version.
    fn failure(&self, next: &Version, statuses: &[Option<Status>]) -> Option<String> {
        let mut all = reports(next, statuses).chain(reports(&self.serving, statuses));
        all.find_map(|(replica, report)| self.failure_of(replica, Some(report)))
    }

    fn failure_of(&self, replica: usize, report: Option<&AppVersionStatus>) -> Option<String> {
        let failed = report.filter(|report| report.phase == VersionPhase::Failed);
        let failed = failed.map(|it| format!("on replica {replica}: {}", it.detail));
        match (failed, self.supervisor.last_crash(replica)) {
            (Some(failed), Some(crash)) => Some(format!("{failed}\n  {}", crash.text)),
            (failed, crash) => failed.or(crash.filter(|it| it.is_final).map(|it| it.text)),
        }
    }
}

/// What the replicas that run `version` report about it.
fn reports<'a>(
    version: &'a Version,
    statuses: &'a [Option<Status>],
) -> impl Iterator<Item = (usize, &'a AppVersionStatus)> {
    let present = statuses.iter().flatten();
    let all = present.filter_map(|it| Some((usize::from(it.replica), it.app_version.as_ref()?)));
    all.filter(|(_, report)| report.label == version.label)
}

fn by_snapshot<'a>(
    reports: impl Iterator<Item = (usize, &'a AppVersionStatus)>,
) -> BTreeMap<&'a str, Vec<usize>> {
    let mut groups: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (replica, report) in reports {
        if let Some(snapshot) = &report.snapshot {
            groups.entry(snapshot).or_default().push(replica);
        }
    }
    groups
}

/// Which replicas have which snapshot of the new version, if these differ.
fn disagreement(next: &Version, statuses: &[Option<Status>]) -> Option<String> {
    let passed = reports(next, statuses).filter(|(_, it)| it.phase == VersionPhase::Passed);
    let groups = by_snapshot(passed);
    let described = groups
        .iter()
        .map(|(digest, replicas)| format!("{digest:.16} on {replicas:?}"));
    let described: Vec<String> = described.collect();
    (groups.len() > 1).then(|| {
        format!(
            "its snapshots differ between replicas: {}",
            described.join(", ")
        )
    })
}
