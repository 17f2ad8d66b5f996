//! Rollouts: pods are replaced one at a time, the primary last.
//!
//! Replicas that are down go first. A replica that serves is replaced only while all others are
//! ready and caught up. Once the status names a replica, every later plan continues with that
//! replica, so that two operators, or an outdated one, cannot take two replicas down. The exception
//! is a pod that becomes a [last copy](Situation::last_copies) before it is deleted.
//!
//! A restarted replica sits out its current view. The rollout does not wait for that view to end:
//! it may last indefinitely, and ends at once if too few replicas are left in it. So the primary
//! may change during a rollout.

use byzantine_resource::OnFailure;

use super::restart;
use crate::crd::status::Replacement;
use crate::observe::facts::count;
use crate::observe::pod::PodView;
use crate::situation::{Course, Situation, Step, claims};

/// Decides the next step of the rollout.
pub(crate) fn course(situation: &Situation<'_>) -> Course {
    if situation.is_changing_versions() || situation.replaces_all_at_once() {
        return Course::default();
    }
    let status = situation.observed.service.status.as_ref();
    let current = status.and_then(|status| status.replacing.clone());
    let current = current.filter(|turn| turn.ordinal < situation.replicas());
    if situation.observed.service.spec.paused {
        let step = if current.is_some() || needs(situation).next().is_some() {
            Step::Paused
        } else {
            Step::UpToDate
        };
        return Course {
            replacing: current,
            step,
            failed: None,
        };
    }
    match current {
        Some(turn) if is_done(situation, &turn) => next(situation),
        Some(turn) => Some(proceed(situation, turn))
            .filter(|it| !deletes_last_copy(situation, it))
            .unwrap_or_else(|| next(situation)),
        None => next(situation),
    }
}

fn deletes_last_copy(situation: &Situation<'_>, course: &Course) -> bool {
    course.replacing.as_ref().is_some_and(|turn| {
        let pod = situation.pods.get(&turn.ordinal);
        pod.is_some_and(|it| turn.pods.contains(&it.uid)) && situation.is_last_copy(turn.ordinal)
    })
}

/// The replicas whose pods must be replaced: they lack the target revision, or a restart was
/// requested.
fn needs<'a>(situation: &'a Situation<'_>) -> impl Iterator<Item = u32> + 'a {
    (0..situation.replicas()).filter(|ordinal| {
        let Some(assigned) = situation.revisions.assigned(*ordinal) else {
            return false;
        };
        let pod = situation.pods.get(ordinal);
        let target = target(situation, *ordinal, &assigned.digest);
        assigned.digest != target
            || pod.is_some_and(|pod| pod.revision != target && !pod.going)
            || restart::is_requested(situation.observed, *ordinal)
    })
}

/// The digest of the replica's desired revision, or `otherwise` if that revision has failed on it.
fn target(situation: &Situation<'_>, ordinal: u32, otherwise: &str) -> String {
    let desired = situation.desired.digest(ordinal);
    let failed = situation.revisions.failure(ordinal, desired).is_some();
    if failed { otherwise } else { desired }.to_owned()
}

fn next(situation: &Situation<'_>) -> Course {
    if let Some((ordinal, reason)) = failure(situation) {
        let step = Step::Failed { ordinal, reason };
        let mut replicas = 0..situation.replicas();
        let unfinished =
            replicas.find(|it| can_go_back(situation, *it) && !situation.is_last_copy(*it));
        let replacing = unfinished.and_then(|other| begin(situation, other));
        return Course {
            step,
            replacing,
            failed: None,
        };
    }
    if let Some(ordinal) = situation.outvoted() {
        let reason = "its new version of the app responds differently from the others".to_owned();
        return Course {
            step: Step::Failed { ordinal, reason },
            ..Course::default()
        };
    }
    let mut waiting: Vec<u32> = needs(situation).collect();
    waiting.sort_by_key(|it| (situation.is_last_copy(*it), rank(situation, *it)));
    let Some(first) = waiting.first().copied() else {
        return Course::default();
    };
    if situation.is_last_copy(first) || !is_free(situation, first) {
        return Course {
            step: Step::Waiting(first),
            ..Course::default()
        };
    }
    Course {
        replacing: begin(situation, first),
        step: Step::Replacing(first),
        failed: None,
    }
}

/// Whether the replica's assigned revision has failed, and there is an earlier one to roll back to.
fn can_go_back(situation: &Situation<'_>, ordinal: u32) -> bool {
    let assigned = situation.revisions.assigned(ordinal);
    let assigned = assigned.filter(|kept| kept.failed.is_some());
    assigned.is_some_and(|kept| situation.revisions.before(ordinal, &kept.digest).is_some())
}

/// The first replica on which the desired revision has failed, with the reason.
fn failure(situation: &Situation<'_>) -> Option<(u32, String)> {
    (0..situation.replicas()).find_map(|ordinal| {
        let desired = situation.desired.digest(ordinal);
        let reason = situation.revisions.failure(ordinal, desired)?;
        Some((ordinal, reason.to_owned()))
    })
}

/// The sort key of a rollout: replicas that are down first, then diverged ones, and the primary
/// last.
fn rank(situation: &Situation<'_>, ordinal: u32) -> (bool, bool, bool, u32) {
    let facts = situation.observed.facts();
    let is_primary = facts.view().is_some_and(|(_, primary)| primary == ordinal);
    let agrees = !facts.diverged().contains(&ordinal);
    (!is_down(situation, ordinal), agrees, is_primary, ordinal)
}

fn is_down(situation: &Situation<'_>, ordinal: u32) -> bool {
    if situation.is_remote(ordinal) {
        return !situation.observed.facts().participates(ordinal);
    }
    !situation.pods.get(&ordinal).is_some_and(|pod| pod.ready)
        || situation.runs_on_other_claims(ordinal)
}

/// Whether the replica's pod can be replaced without endangering the quorum.
fn is_free(situation: &Situation<'_>, ordinal: u32) -> bool {
    let facts = situation.observed.facts();
    let others = || (0..situation.sizes.replicas).filter(|other| *other != ordinal);
    if is_down(situation, ordinal) {
        // A pod that is not ready may still vote. If it does, replace it only if the others are a
        // quorum without it, or are no quorum even with it.
        let voting = count(others().filter(|other| facts.participates(*other)));
        let quorum = situation.sizes.quorum();
        return !facts.participates(ordinal) || voting >= quorum || voting + 1 < quorum;
    }
    let pinned = situation.pinned.membership.is_some();
    let well = |other: u32| !is_down(situation, other) && (facts.is_caught_up(other) || !pinned);
    // A restart without which a remote member stays unreachable is worth a short outage.
    others().all(|other| well(other) || situation.lacks_address(ordinal, other))
}

/// Begins the rollout step for a replica, and lists the pod to delete.
fn begin(situation: &Situation<'_>, ordinal: u32) -> Option<Replacement> {
    let assigned = situation.revisions.assigned(ordinal)?;
    let previous = situation
        .revisions
        .before(ordinal, situation.desired.digest(ordinal));
    let fallback = previous.unwrap_or(assigned);
    let revision = target(situation, ordinal, &fallback.digest);
    let mut turn = Replacement {
        ordinal,
        restart: revision == assigned.digest && restart::is_requested(situation.observed, ordinal),
        revision,
        started: situation.observed.now,
        pods: Vec::new(),
        was_down: is_down(situation, ordinal),
    };
    mark_for_deletion(situation, &mut turn);
    Some(turn)
}

/// Adds the replica's pod to the pods to delete, if it has another revision or must restart.
fn mark_for_deletion(situation: &Situation<'_>, turn: &mut Replacement) {
    let pod = situation.pods.get(&turn.ordinal);
    let restarts = restart::is_requested(situation.observed, turn.ordinal);
    if let Some(pod) = pod.filter(|pod| (restarts || pod.revision != turn.revision) && !pod.going)
        && !turn.pods.contains(&pod.uid)
    {
        turn.pods.push(pod.uid.clone());
    }
}

fn proceed(situation: &Situation<'_>, mut turn: Replacement) -> Course {
    let ordinal = turn.ordinal;
    let wanted = target(situation, ordinal, &turn.revision);
    if wanted != turn.revision {
        turn.revision = wanted;
        turn.restart = false;
        turn.started = situation.observed.now;
    }
    let pod = situation.pods.get(&ordinal);
    // Restart the timeout during a repair, so that the replica has at least half of it left to
    // start. Doing so more often would only cause more status writes.
    if pod.is_some_and(|it| situation.awaits_repair(turn.ordinal, it))
        && age(situation, &turn) >= situation.timeout() / 2
    {
        turn.started = situation.observed.now;
    }
    let mut course = Course {
        step: Step::Replacing(ordinal),
        ..Course::default()
    };
    if age(situation, &turn) >= situation.timeout() {
        overdue(situation, &mut turn, &mut course);
    } else if let Some((ordinal, reason)) = failure(situation) {
        course.step = Step::Failed { ordinal, reason };
    }
    mark_for_deletion(situation, &mut turn);
    course.replacing = Some(turn);
    course
}

fn age(situation: &Situation<'_>, turn: &Replacement) -> i64 {
    situation.observed.now.saturating_sub(turn.started)
}

/// Handles a step that exceeded `rollout.timeout`. With `onFailure: Rollback`, marks the new
/// revision as failed and returns to the previous one. A replica that was already down is not
/// rolled back, because the new revision may not be the cause.
fn overdue(situation: &Situation<'_>, turn: &mut Replacement, course: &mut Course) {
    let ordinal = turn.ordinal;
    course.step = Step::Overdue(ordinal);
    let rollback = situation.observed.service.spec.rollout.on_failure == OnFailure::Rollback;
    let new = turn.revision == situation.desired.digest(ordinal);
    if !rollback || turn.was_down || turn.restart || !new || situation.has_other_claims(ordinal) {
        return;
    }
    let Some(previous) = situation.revisions.before(ordinal, &turn.revision) else {
        return;
    };
    // The revision is already marked if the operator stopped between marking it and writing the
    // status.
    let marked = situation.revisions.failure(ordinal, &turn.revision);
    let reason = marked.map_or_else(|| cause(situation.pods.get(&ordinal)), str::to_owned);
    course.failed = Some((ordinal, turn.revision.clone(), reason.clone()));
    course.step = Step::Failed { ordinal, reason };
    turn.revision.clone_from(&previous.digest);
    turn.started = situation.observed.now;
}

fn cause(pod: Option<&PodView>) -> String {
    match pod.and_then(|pod| pod.trouble.as_ref()) {
        Some(trouble) => trouble.to_string(),
        None if pod.is_some_and(|pod| pod.ready) => {
            "the replica became ready, but did not catch up in time".to_owned()
        }
        None => "the replica did not become ready in time".to_owned(),
    }
}

/// Whether a rollout step is complete: a new pod runs the target revision, and is healthy.
fn is_done(situation: &Situation<'_>, turn: &Replacement) -> bool {
    let Some(pod) = situation.pods.get(&turn.ordinal) else {
        return false;
    };
    let right = pod.revision == turn.revision && !turn.pods.contains(&pod.uid) && !pod.going;
    let wanted = target(situation, turn.ordinal, &turn.revision) == turn.revision;
    right && wanted && is_well(situation, turn.ordinal, pod)
}

/// Whether a new pod is ready and caught up. A running pod suffices while the replica is not a
/// member, or too few replicas take part to form a quorum.
fn is_well(situation: &Situation<'_>, ordinal: u32, pod: &PodView) -> bool {
    if situation.pinned.membership.is_none() {
        return pod.running;
    }
    if situation.is_outside(ordinal) {
        return pod.running || claims::ledger_is_lost(situation, ordinal);
    }
    let facts = situation.observed.facts();
    let others = (0..situation.sizes.replicas).filter(|other| *other != ordinal);
    let voting = count(others.filter(|other| facts.participates(*other)));
    if voting + 1 < situation.sizes.quorum() {
        // The pod's status can be older than the reports, and the quorum can be missing because
        // this very pod has gone. If no sidecar answers, the status is all that is known.
        let reports = &situation.observed.reports;
        return pod.running && (reports.contains_key(&ordinal) || reports.is_empty());
    }
    pod.ready && facts.is_caught_up(ordinal)
}
