//! Switches the app to a new version: a trial on one replica, a pause, and then all others.
//!
//! The operator only starts pods and approves the pause. The members decide whether it ends with
//! the new version or the old one, and the pods follow that decision.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use byzantine_proof::{Change, Configuration, Handover, Switch};
use byzantine_resource::{Spec, StateType};
use serde_json::json;

use super::succession::reconfigurable;
use super::{Course, Hindrance, Situation, Step, Succession};
use crate::crd::switch::{Stage, SwitchStatus};
use crate::digest;
use crate::pod::Trouble;
use crate::render::AppVersion;
use crate::report::{VersionPhase, VersionReport, quoted};

/// The pause at which a Deployment is released is not meant to end.
const RELEASE_PAUSE: Duration = Duration::from_hours(365 * 24);

/// Why a new version is not tried yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Hold {
    /// It could get its state only by a replay, which the spec does not allow.
    Replay,
    /// Some replicas run elsewhere, and operators do not coordinate a switch.
    Distributed,
    /// No reconfiguration is possible.
    Hindrance(Hindrance),
    /// A replica is unhealthy, or another change is under way.
    Busy,
    /// It was refused, and the spec has not changed since.
    Refused,
}

/// What is decided about switches.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Switching {
    /// The latest attempt, as it is to be written to the status.
    pub(crate) attempt: Option<SwitchStatus>,
    /// The paused configuration, until the members have ordered it.
    pub(crate) successor: Option<Configuration>,
    /// Why no attempt begins although the spec has another version.
    pub(crate) hold: Option<Hold>,
}

impl Switching {
    /// Decides.
    pub(crate) fn new(situation: &Situation<'_>, course: &Course, succession: &Succession) -> Self {
        let last = situation.observed.status().app.switch;
        let current = situation.pinned.configuration.as_ref();
        let (attempt, hold) = match (last, current) {
            (Some(last), _) if last.is_release() => (Some(last), None),
            (Some(last), Some(current)) if last.is_active() => {
                let attempt = advance(situation, current, last);
                let refused = attempt.stage == Stage::Refused;
                (Some(attempt), refused.then_some(Hold::Refused))
            }
            (last, _) if !situation.desired.held_back.app => (last, None),
            (last, _) => match begin(situation, course, succession, last.as_ref()) {
                Ok(attempt) => (Some(attempt), None),
                Err(hold) => (last, Some(hold)),
            },
        };
        let active = attempt.as_ref().filter(|it| it.is_active()).zip(current);
        let spec = &situation.observed.service.spec;
        Self {
            successor: active.and_then(|(attempt, current)| paused(spec, current, attempt)),
            attempt,
            hold,
        }
    }
}

fn begin(
    situation: &Situation<'_>,
    course: &Course,
    succession: &Succession,
    last: Option<&SwitchStatus>,
) -> Result<SwitchStatus, Hold> {
    let observed = situation.observed;
    let (spec, facts) = (&observed.service.spec, observed.facts());
    let generation = observed.service.metadata.generation.unwrap_or_default();
    // An edit of a ConfigMap or a Deployment changes the version, and not the generation.
    let refused = last.filter(|it| it.stage == Stage::Refused && it.generation == generation);
    if refused.is_some_and(|it| it.wanted == wanted(situation)) {
        return Err(Hold::Refused);
    }
    if spec.is_distributed() {
        return Err(Hold::Distributed);
    }
    handover(spec).ok_or(Hold::Replay)?;
    let current = reconfigurable(situation).map_err(Hold::Hindrance)?;
    if spec.paused {
        return Err(Hold::Hindrance(Hindrance::Paused));
    }
    let members = 0..situation.sizes.replicas;
    let is_well = |ordinal: u32| {
        situation.pods.get(&ordinal).is_some_and(|pod| pod.ready) && facts.is_caught_up(ordinal)
    };
    let idle = course.step == Step::UpToDate && succession.next.is_none();
    if !idle || situation.is_changing_versions() || !members.clone().all(is_well) {
        return Err(Hold::Busy);
    }
    let primary = facts.view().map(|(_, primary)| primary);
    let backups = members.filter(|it| Some(*it) != primary);
    let trial = backups.max_by_key(|it| (AppVersion::is_common(spec, *it), *it));
    // Rule 45: a single provider has no trial, so it names a replica that does not exist.
    let (stage, trial) = match situation.sizes.replicas {
        1 => (Stage::Pausing, 1),
        _ => (Stage::Preparing, trial.ok_or(Hold::Busy)?),
    };
    Ok(SwitchStatus {
        stage,
        since: observed.now,
        version: format!("v{}.{generation}", observed.now),
        from: current.app().to_owned(),
        wanted: wanted(situation),
        generation,
        configuration: current.number(),
        trial,
        detail: String::new(),
    })
}

fn advance(
    situation: &Situation<'_>,
    current: &Configuration,
    mut attempt: SwitchStatus,
) -> SwitchStatus {
    if attempt.stage == Stage::Loading || current.number() > attempt.configuration {
        let found = failure(situation, &attempt);
        attempt.detail = found.unwrap_or(attempt.detail);
    }
    let next = match current.switch() {
        _ if current.app() == attempt.version => Ok(Stage::Switched),
        Some(switch) if switch.version == attempt.version => {
            let begun = attempt.stage == Stage::Loading || can_hand_over(situation, switch);
            Ok(if begun {
                Stage::Loading
            } else {
                Stage::Pausing
            })
        }
        _ if current.number() == attempt.configuration => {
            before_pause(situation, current, &attempt)
        }
        _ if attempt.detail.is_empty() => {
            Err("no quorum had loaded the new version when the pause ended".to_owned())
        }
        _ => Err(attempt.detail.clone()),
    };
    let stage = next.unwrap_or_else(|detail| {
        attempt.detail = detail;
        Stage::Refused
    });
    if stage == Stage::Switched {
        attempt.detail.clear();
    }
    if stage != attempt.stage {
        (attempt.stage, attempt.since) = (stage, situation.observed.now);
    }
    attempt
}

/// The next stage while the old version still serves, or why the attempt ends.
fn before_pause(
    situation: &Situation<'_>,
    current: &Configuration,
    attempt: &SwitchStatus,
) -> Result<Stage, String> {
    let (observed, spec) = (situation.observed, &situation.observed.service.spec);
    let unchanged = attempt.wanted == wanted(situation) && situation.desired.held_back.app;
    // Once it is approved, the pause may be ordered whatever the spec says.
    let next =
        paused(spec, current, attempt).filter(|_| unchanged || attempt.stage == Stage::Pausing);
    let next = next.ok_or("the spec changed during the trial")?;
    if let Some(ordinal) = situation.old_sidecar() {
        return Err(format!("the sidecar of r{ordinal} cannot reconfigure"));
    }
    let stage = match attempt.stage {
        Stage::Preparing => preparing(situation, &next, attempt.trial)?,
        Stage::Testing => testing(situation, attempt)?,
        stage => stage,
    };
    let waited = u64::try_from(observed.now - attempt.since).unwrap_or_default();
    if stage != attempt.stage || Duration::from_secs(waited) <= max_pause(spec) {
        return Ok(stage);
    }
    let pod = situation.pods.get(&attempt.trial);
    let trouble = pod.and_then(|it| it.trouble.as_ref());
    let cause = trouble.map(|it| format!(": {it}")).unwrap_or_default();
    Err(format!(
        "{stage:?} took longer than rollout.maxPause{cause}"
    ))
}

fn preparing(situation: &Situation<'_>, next: &Configuration, trial: u32) -> Result<Stage, String> {
    let report = situation.observed.reports.get(&trial).filter(|report| {
        let successor = report
            .configuration
            .as_ref()
            .and_then(|it| it.successor.as_ref());
        successor.is_some_and(|it| it.digest == next.digest().to_string())
    });
    let by_snapshot = next
        .switch()
        .is_some_and(|it| it.handover == Handover::Snapshot);
    match report.and_then(|it| it.app_version.as_ref()) {
        Some(own) if own.phase == VersionPhase::Failed => Err(quoted(&own.detail)),
        Some(own) if own.phase == VersionPhase::Prepared || !by_snapshot => Ok(Stage::Testing),
        _ => Ok(Stage::Preparing),
    }
}

fn testing(situation: &Situation<'_>, attempt: &SwitchStatus) -> Result<Stage, String> {
    let mut reports = versions(situation);
    let own =
        reports.find(|(ordinal, it)| *ordinal == attempt.trial && it.label == attempt.version);
    let pod = situation.pods.get(&attempt.trial).filter(|_| own.is_some());
    match (own, pod.and_then(|it| it.trouble.as_ref())) {
        (Some((_, own)), _) if own.phase == VersionPhase::Passed => Ok(Stage::Pausing),
        (Some((_, own)), _) if own.phase == VersionPhase::Failed => Err(quoted(&own.detail)),
        (_, Some(trouble @ (Trouble::Crashing { .. } | Trouble::Launcher { .. }))) => {
            Err(quoted(&trouble.to_string()))
        }
        _ => Ok(Stage::Testing),
    }
}

/// Whether the old version may stop: a quorum has the same snapshot on disk, if one is needed.
fn can_hand_over(situation: &Situation<'_>, switch: &Switch) -> bool {
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    for (_, own) in versions(situation).filter(|(_, it)| it.phase == VersionPhase::Paused) {
        if let Some(snapshot) = &own.snapshot {
            *counts.entry(snapshot).or_default() += 1;
        }
    }
    let quorum = situation.sizes.quorum();
    switch.handover != Handover::Snapshot || counts.into_values().any(|count| count >= quorum)
}

/// What the sidecars say went wrong during the pause. It is shown, and decides nothing.
fn failure(situation: &Situation<'_>, attempt: &SwitchStatus) -> Option<String> {
    let mut all = versions(situation);
    if let Some((ordinal, own)) = all.find(|(_, it)| it.phase == VersionPhase::Failed) {
        return Some(format!("r{ordinal}: {}", quoted(&own.detail)));
    }
    let loaded = versions(situation)
        .filter(|(_, it)| it.label == attempt.version && it.phase == VersionPhase::Passed);
    let loaded = loaded.filter(|(ordinal, _)| *ordinal != attempt.trial);
    let snapshots: BTreeSet<_> = loaded.filter_map(|(_, it)| it.snapshot.as_ref()).collect();
    (snapshots.len() > 1).then(|| "the new version's snapshots differ between replicas".to_owned())
}

/// What the members say about their apps' versions.
fn versions<'a>(
    situation: &Situation<'a>,
) -> impl Iterator<Item = (u32, &'a VersionReport)> + use<'a> {
    let reports = situation.observed.reports.range(..situation.sizes.replicas);
    reports.filter_map(|(ordinal, report)| Some((*ordinal, report.app_version.as_ref()?)))
}

/// The configuration that pauses the service for an attempt, unless one has followed already.
fn paused(spec: &Spec, current: &Configuration, attempt: &SwitchStatus) -> Option<Configuration> {
    let pause = if attempt.is_release() {
        RELEASE_PAUSE
    } else {
        max_pause(spec)
    };
    let switch = Switch {
        version: attempt.version.clone(),
        handover: handover(spec)?,
        max_pause_ms: u64::try_from(pause.as_millis()).ok()?,
    };
    let next = current.successor(Change::Pause(switch)).ok();
    next.filter(|_| current.number() == attempt.configuration)
}

fn handover(spec: &Spec) -> Option<Handover> {
    match spec.app.state.kind {
        StateType::None => Some(Handover::Nothing),
        StateType::Directory => Some(Handover::Snapshot),
        _ if spec.app.state.snapshot_path.is_some() => Some(Handover::Snapshot),
        _ => spec.rollout.replay.then_some(Handover::Replay),
    }
}

fn max_pause(spec: &Spec) -> Duration {
    spec.rollout.max_pause.duration().unwrap_or_default()
}

/// Names the versions that the spec asks all members to run.
fn wanted(situation: &Situation<'_>) -> String {
    let spec = &situation.observed.service.spec;
    let all = (0..situation.sizes.replicas).map(|it| AppVersion::wanted(spec, it));
    digest::short(&json!(all.collect::<Vec<_>>()))
}
