//! Switches of the app: describes the replicas to the [`Planner`], and records what it decides in
//! the status.

mod exec_and_purge;
mod label;
pub(super) mod old_versions;

use std::time::Duration;

use byzantine_config::Operation;
use byzantine_proof::{Configuration, is_version_label};
use byzantine_resource::StateType;
use byzantine_status::AppVersionStatus;
use byzantine_switch::{Attempt, Planner, Replica, Terms, refuses_unasked};
use serde_json::json;

use super::reconfiguration::reconfigurable;
use crate::crd::operation::{self, Request};
use crate::crd::switch::{Stage, SwitchStatus};
use crate::observe::pod::Trouble;
use crate::render::{AppVersion, USER};
use crate::shared::digest;
use crate::shared::quotation::quoted;
use crate::situation::{Blocker, Course, Hold, Obstacle, Situation, Step, Succession, Switching};

/// The pause at which a Deployment is released is not meant to end.
const RELEASE_PAUSE: Duration = Duration::from_hours(365 * 24);

impl Switching {
    /// Advances the current attempt, or begins one if the spec asks for it.
    pub(crate) fn new(situation: &Situation<'_>, course: &Course, succession: &Succession) -> Self {
        let last = situation.observed.status().app.switch;
        let current = situation.pinned.configuration.as_ref();
        let request = Request::of(&situation.observed.service);
        let request = request.as_ref();
        let (attempt, hold) = match (last, current) {
            (Some(last), _) if last.is_release() => (Some(last), None),
            (Some(last), Some(current))
                if request.is_none() && is_overtaken(situation, current, &last) =>
            {
                (Some(withdrawn(situation, last)), Some(Hold::Busy))
            }
            (Some(last), Some(current)) if last.is_active() => {
                let attempt = advance(situation, current, last, request);
                let refused = attempt.stage == Stage::Refused;
                (Some(attempt), refused.then_some(Hold::Refused))
            }
            (Some(last), _) if stays_refused(situation, &last, request) => {
                (Some(last), Some(Hold::Refused))
            }
            (last, _) if !is_asked(situation, request) => (last, None),
            (last, _) => match begin(situation, course, succession, request) {
                Ok(attempt) => (Some(attempt), None),
                Err(hold) => (last, Some(hold)),
            },
        };
        let active = attempt.as_ref().filter(|it| it.is_active()).zip(current);
        let switched = attempt.as_ref().filter(|it| it.stage == Stage::Switched);
        Self {
            is_applied: request.is_some()
                && switched.is_some_and(|it| it.wanted == wanted(situation, request)),
            successor: active.and_then(|(attempt, current)| {
                paused(situation, current, attempt).or_else(|| abort(situation, current, attempt))
            }),
            attempt,
            hold,
        }
    }
}

/// Whether an adoption of a behavior version has taken the number of the attempt's pause.
fn is_overtaken(
    situation: &Situation<'_>,
    current: &Configuration,
    attempt: &SwitchStatus,
) -> bool {
    let before = situation.observed.status().current_configuration();
    let before = before.filter(|it| it.number() == attempt.configuration);
    attempt.is_active()
        && before.is_some_and(|it| it.http().behavior != current.http().behavior)
        // A pause, its end and an adoption would be three.
        && current.number() <= attempt.configuration + 2
}

/// Ends an attempt through no fault of its version, so that the next one begins by itself.
fn withdrawn(situation: &Situation<'_>, attempt: SwitchStatus) -> SwitchStatus {
    SwitchStatus {
        stage: Stage::Refused,
        since: situation.observed.now,
        wanted: String::new(),
        detail: "the replicas adopted a behavior version first, so the switch begins again"
            .to_owned(),
        ..attempt
    }
}

/// Whether the spec has another version, or an operation with the current ticket.
fn is_asked(situation: &Situation<'_>, request: Option<&Request>) -> bool {
    situation.desired.held_back.app || request.is_some_and(|it| situation.is_due(it))
}

/// Whether the spec still asks for what was refused. Only a new ticket tries an operation again.
fn stays_refused(
    situation: &Situation<'_>,
    last: &SwitchStatus,
    request: Option<&Request>,
) -> bool {
    let generation = situation.observed.service.metadata.generation;
    let is_unedited =
        situation.desired.held_back.app && last.generation == generation.unwrap_or_default();
    // An edit of a ConfigMap or a Deployment changes the version, and not the generation.
    last.stage == Stage::Refused
        && (request.is_some() || is_unedited)
        && last.wanted == wanted(situation, request)
}

fn begin(
    situation: &Situation<'_>,
    course: &Course,
    succession: &Succession,
    request: Option<&Request>,
) -> Result<SwitchStatus, Hold> {
    let observed = situation.observed;
    let spec = &observed.service.spec;
    let generation = observed.service.metadata.generation.unwrap_or_default();
    if let Some(obstacle) = request.and_then(|it| situation.obstacle(it)) {
        return Err(Hold::Operation(obstacle));
    }
    check(situation)?;
    if super::legacy::has_old_sidecars(observed) {
        return Err(Hold::Blocker(Blocker::OldSidecars));
    }
    let current = reconfigurable(situation).map_err(Hold::Blocker)?;
    if spec.paused {
        return Err(Hold::Blocker(Blocker::Paused));
    }
    let replicas = replicas(situation, None);
    // The operator begins no change while another is under way, and only a purge while a member is
    // unwell.
    let idle = course.step == Step::UpToDate && succession.next.is_none();
    let are_well = !situation.is_changing_versions() && replicas.iter().all(|it| it.serves);
    let is_purge = request.is_some_and(|it| it.operation() == Operation::Purge);
    if !idle || !(are_well || is_purge) {
        return Err(Hold::Busy);
    }
    let label = label(situation, current, request)?;
    let terms = situation.terms(request);
    let planner = Planner::new(terms, current, &replicas, time(observed.now));
    let attempt = planner.begin(&label).map_err(|hold| match hold {
        byzantine_switch::Hold::PurgeObstacle { replica } => {
            let why = replicas[replica as usize].purge_obstacle.clone();
            Hold::Operation(Obstacle::Replica(replica, why.unwrap_or_default()))
        }
        byzantine_switch::Hold::NoRoom { .. } if request.is_some() => {
            Hold::Operation(Obstacle::Terms(hold))
        }
        byzantine_switch::Hold::NoRoom { .. } => Hold::Settings(hold),
        _ => Hold::Busy,
    })?;
    Ok(SwitchStatus {
        stage: attempt.stage,
        since: observed.now,
        version: attempt.version,
        from: attempt.from,
        wanted: wanted(situation, request),
        generation,
        configuration: attempt.configuration,
        trial: attempt.trial,
        detail: attempt.detail,
    })
}

/// The label of the version that is to follow the serving one.
fn label(
    situation: &Situation<'_>,
    current: &Configuration,
    request: Option<&Request>,
) -> Result<String, Hold> {
    let (observed, prefix) = (situation.observed, operation::prefix_after(current.app()));
    let generation = observed.service.metadata.generation.unwrap_or_default();
    let name = match request {
        Some(request) => request.name(current),
        // The operators of several clusters must all arrive at the same text.
        None if observed.service.spec.is_distributed() => {
            format!("{prefix}{}", current.number() + 2)
        }
        None => format!("{prefix}{}.{generation}", observed.now),
    };
    let mut refused = situation.direct_connections();
    refused.retain(|it| refuses_unasked(&observed.service.spec, it));
    if !refused.is_empty() && situation.later_library(&name, current).is_some() {
        return Err(Hold::Connections(refused));
    }
    let label = situation
        .new_label(&name, current)
        .map_err(Hold::Unsealed)?;
    if request.is_some() && !is_version_label(&label) {
        return Err(Hold::Operation(Obstacle::LongLabel));
    }
    Ok(label)
}

/// Whether the spec asks for a switch that is possible, and allowed.
fn check(situation: &Situation<'_>) -> Result<(), Hold> {
    let (spec, change) = (
        &situation.observed.service.spec,
        &situation.desired.settings,
    );
    let only_rotates = !situation.desired.has_other_app && change.new.keeps_state_as(&change.old);
    if spec.is_distributed() && !only_rotates {
        return Err(Hold::Distributed);
    }
    let converts = change.old.state.kind != change.new.state.kind;
    let current = situation.pinned.configuration.as_ref();
    let serving = current.map(|it| situation.as_version(it.app()));
    let owner = serving.and_then(|it| it.spec.app.security_context.run_as_user);
    let users = [spec.app.security_context.run_as_user, owner];
    match change.terms.handover() {
        _ if converts && users.iter().flatten().any(|it| *it != USER) => Err(Hold::User),
        _ if converts_on_writable_root(situation) => Err(Hold::WritableRoot),
        Err(byzantine_switch::Hold::Replay) if !converts => Err(Hold::Replay),
        Err(hold) => Err(Hold::Settings(hold)),
        Ok(_) => Ok(()),
    }
}

/// Rule 75: the trial restarts the app's process, which the files of its container survive.
fn converts_on_writable_root(situation: &Situation<'_>) -> bool {
    let app = &situation.observed.service.spec.app;
    app.state.kind == StateType::Directory
        && situation.desired.settings.old.state.kind == StateType::Memory
        && app.security_context.read_only_root_filesystem == Some(false)
}

fn advance(
    situation: &Situation<'_>,
    current: &Configuration,
    mut status: SwitchStatus,
    request: Option<&Request>,
) -> SwitchStatus {
    let observed = situation.observed;
    let replicas = replicas(situation, Some(&status.version));
    // Any edit of `spec.exec` ends its trial, so the field still says whether this trial is a dry
    // run.
    let is_dry_run = request.is_some_and(|it| it.is_dry_run);
    let terms = situation.desired.settings.terms.dry_run(is_dry_run);
    let planner = Planner::new(terms, current, &replicas, time(observed.now));
    let objection = objection(situation, &status, request);
    let attempt = planner.advance(attempt_of(&status), objection.as_deref());
    if attempt.stage != status.stage {
        (status.stage, status.since) = (attempt.stage, observed.now);
    }
    status.detail = quoted(&attempt.detail.replace("\n  ", "; "));
    status
}

fn attempt_of(status: &SwitchStatus) -> Attempt {
    let mut attempt = Attempt::default();
    (attempt.stage, attempt.since) = (status.stage, time(status.since));
    (attempt.configuration, attempt.trial) = (status.configuration, status.trial);
    attempt.version.clone_from(&status.version);
    attempt.from.clone_from(&status.from);
    attempt.detail.clone_from(&status.detail);
    attempt
}

/// The configuration that ends a pause which could only time out. That of a release must not end.
fn abort(
    situation: &Situation<'_>,
    current: &Configuration,
    attempt: &SwitchStatus,
) -> Option<Configuration> {
    let replicas = replicas(situation, Some(&attempt.version));
    let (terms, now) = (situation.desired.settings.terms, situation.observed.now);
    let planner = Planner::new(terms, current, &replicas, time(now));
    let abort = planner.abort(&attempt_of(attempt));
    abort.filter(|_| !attempt.is_release())
}

/// Why the operator must give up an attempt, if it must.
fn objection(
    situation: &Situation<'_>,
    attempt: &SwitchStatus,
    request: Option<&Request>,
) -> Option<String> {
    let unchanged = attempt.wanted == wanted(situation, request)
        && (situation.desired.held_back.app || request.is_some())
        && !converts_on_writable_root(situation);
    // Once the pause is approved, the members may order it whatever the spec says. With remote
    // members it may wait for other operators, so the user must still be able to withdraw it.
    let may_wait = situation.observed.service.spec.is_distributed();
    if !unchanged && (attempt.stage != Stage::Pausing || may_wait) {
        return Some("the spec changed during the trial".to_owned());
    }
    let change = &situation.desired.settings;
    let awaits_removal = change.new.rotates(&change.old) && change.next_secret.is_none();
    let has_seen = awaits_removal && attempt.stage != Stage::Pausing;
    has_seen.then(|| "a member is to leave first, and has seen the new secret".to_owned())
}

/// Describes the members for the planner. `new` is the label of the version that is being tried.
fn replicas(situation: &Situation<'_>, new: Option<&str>) -> Vec<Replica> {
    let (observed, facts) = (situation.observed, situation.observed.facts());
    let primary = facts.view().map(|(_, primary)| primary);
    let describe = |ordinal: u32| {
        let (pod, report) = (situation.pods.get(&ordinal), observed.reports.get(&ordinal));
        let trouble = pod.and_then(|it| it.trouble.as_ref());
        let configuration = report.and_then(|it| it.configuration.as_ref());
        let mut replica = Replica {
            is_remote: situation.is_remote(ordinal),
            ..Replica::default()
        };
        let runs = replica.is_remote || pod.is_some_and(|it| it.ready);
        replica.serves = runs && facts.is_caught_up(ordinal);
        replica.is_primary = primary == Some(ordinal);
        replica.is_overridden = !AppVersion::is_common(&observed.service.spec, ordinal);
        replica.successor =
            configuration.and_then(|it| Some(it.successor.as_ref()?.digest.clone()));
        replica.app = report
            .and_then(|it| it.app_version.as_ref())
            .map(|version| AppVersionStatus {
                detail: quoted(&version.detail),
                ..version.clone()
            });
        let held = observed.held_data(ordinal).unwrap_or_default();
        replica.purge_obstacle = held.purge_obstacle.as_deref().map(quoted);
        replica.room = held.switch_room;
        replica.trouble = trouble.map(ToString::to_string);
        // Until its sidecar reports the new label, the pod may be that of the old version.
        let is_new = replica
            .app
            .as_ref()
            .is_some_and(|it| Some(it.label.as_str()) == new);
        replica.has_crashed = is_new
            && matches!(
                trouble,
                Some(Trouble::Crashing { .. } | Trouble::Launcher { .. })
            );
        replica
    };
    (0..situation.sizes.replicas).map(describe).collect()
}

/// The configuration that pauses the service for an attempt, unless one has followed already.
fn paused(
    situation: &Situation<'_>,
    current: &Configuration,
    attempt: &SwitchStatus,
) -> Option<Configuration> {
    let (change, spec) = (
        &situation.desired.settings,
        &situation.observed.service.spec,
    );
    let terms = if attempt.is_release() {
        Terms::new(&change.old.state, &change.old.state, &spec.rollout).lasting(RELEASE_PAUSE)
    } else {
        change.terms
    };
    let next = terms.pause(current, &attempt.version).ok();
    next.filter(|_| current.number() == attempt.configuration)
}

fn time(seconds: i64) -> Duration {
    Duration::from_secs(u64::try_from(seconds).unwrap_or_default())
}

/// A digest of the app versions and the operation that the spec asks for.
fn wanted(situation: &Situation<'_>, request: Option<&Request>) -> String {
    if let Some(request) = request {
        return digest::short(&json!([wanted(situation, None), request.digest()]));
    }
    let spec = &situation.observed.service.spec;
    let all = (0..situation.sizes.replicas).map(|it| AppVersion::wanted(spec, it));
    let (all, change) = (json!(all.collect::<Vec<_>>()), &situation.desired.settings);
    if !change.new.need_switch(&change.old) {
        return digest::short(&all);
    }
    let seal = change.new.seal("").to_string();
    digest::short(&json!([all, seal, change.new.secret_generation]))
}
