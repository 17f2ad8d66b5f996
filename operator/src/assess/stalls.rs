//! Why a service cannot reach its spec without help: the causes of the condition `Stalled`.

use super::deadlines::TURNOVER;
use super::{Picture, Reason, Verdict, conflicts, execution, keys, losses, members, readiness};
use crate::pod::Trouble;
use crate::situation::{ClaimTrouble, Step};

/// Each returns a cause that waiting will not remove. The first one is reported.
const CAUSES: &[fn(&Picture<'_>) -> Option<Verdict>] = &[
    name_conflict,
    lost_quorum,
    super::remote::stall,
    lost_keys,
    stuck_pods,
    missing_pods,
    no_reports,
];

const AS_ROOT: &str = "; the app runs as root, which a namespace that enforces the restricted Pod \
    Security Standard refuses";

/// The condition `Stalled`, given `Ready` and, if a change is pending, `Progressing`.
pub(super) fn stall(
    picture: &Picture<'_>,
    ready: &Verdict,
    progressing: Option<&Verdict>,
) -> Option<Verdict> {
    let cause = CAUSES.iter().find_map(|cause| cause(picture));
    let cause = cause.or_else(|| refused_change(picture, ready, progressing?))?;
    Some(Verdict::yes(cause.reason, cause.message))
}

fn name_conflict(picture: &Picture<'_>) -> Option<Verdict> {
    let lasting = !picture.conflicts.is_empty() && !conflicts::awaits_collection(picture);
    lasting.then(|| conflicts::verdict(picture.conflicts))
}

fn lost_quorum(picture: &Picture<'_>) -> Option<Verdict> {
    losses::quorum(picture.situation)
}

/// A replica has lost its keys, and the spec does not replace it.
fn lost_keys(picture: &Picture<'_>) -> Option<Verdict> {
    let pinned = keys::pinned(picture);
    let is_lost = matches!(pinned.reason, Reason::KeyChanged | Reason::ForeignVolume);
    let mut all = 0..picture.situation.replicas();
    let is_replacing = all.any(|it| picture.situation.is_abandoned(it));
    let mut troubles = picture.claims.troubles.iter();
    let is_left = troubles.any(|(ordinal, trouble)| {
        *trouble != ClaimTrouble::LedgerGoing && !picture.situation.is_abandoned(*ordinal)
    });
    (is_lost && (is_left || !is_replacing)).then_some(pinned)
}

/// Only pods with the desired revision count: the others say nothing about the current spec.
fn stuck_pods(picture: &Picture<'_>) -> Option<Verdict> {
    let situation = picture.situation;
    let stuck = situation.pods.iter().filter(|(ordinal, pod)| {
        let awaits_claim = matches!(pod.trouble, Some(Trouble::VolumePending { .. }));
        picture.is_stuck(pod)
            && pod.revision == situation.desired.digest(**ordinal)
            && !(awaits_claim && situation.is_abandoned(**ordinal))
    });
    let troubles = stuck.map(|(ordinal, pod)| {
        let trouble = pod.trouble.clone();
        (*ordinal, trouble.unwrap_or(Trouble::PodNotStarted))
    });
    let cause = members::common_cause(&troubles.collect::<Vec<_>>())?;
    Some(execution::naming_stopped_write(picture, cause))
}

/// A quota or an admission policy keeps the `StatefulSet`s from creating a quorum of pods.
fn missing_pods(picture: &Picture<'_>) -> Option<Verdict> {
    let is_known = picture.previous("Stalled").is_some_and(|it| {
        let generation = picture.situation.observed.service.metadata.generation;
        Reason::PodNotStarted.is(&it.reason) && it.observed_generation == generation
    });
    let unready = picture.duration_of("Ready", "False");
    let waited = unready.min(picture.duration_of("Reconciling", "True"));
    let missing = picture
        .members
        .iter()
        .find(|it| picture.is_local(it.ordinal) && it.pod.is_none() && !picture.had_pod(it))?;
    let set = crate::names::replica(&picture.situation.subject().name(), missing.ordinal);
    let app = &picture.situation.observed.service.spec.app;
    let (limit, root) = match app.security_context.run_as_user {
        Some(0) => (picture.timeout().min(TURNOVER), AS_ROOT),
        _ => (picture.timeout(), ""),
    };
    let message = format!(
        "replica {} has no pod. Next: kubectl describe statefulset {set} shows why it was not \
         created{root}",
        missing.ordinal
    );
    (is_known || waited >= limit).then(|| Verdict::yes(Reason::PodNotStarted, message))
}

/// A rollout continues only when the sidecars report that all replicas have caught up.
fn no_reports(picture: &Picture<'_>) -> Option<Verdict> {
    let waits = matches!(picture.course.step, Step::Waiting(_));
    let lasting = picture.duration_of("QuorumAvailable", "Unknown") >= TURNOVER;
    readiness::no_reports(picture).filter(|_| waits && lasting)
}

/// `Progressing` is false although the replicas do not run the spec.
fn refused_change(
    picture: &Picture<'_>,
    ready: &Verdict,
    progressing: &Verdict,
) -> Option<Verdict> {
    let is_replaying = |ordinal| {
        let pod = picture.situation.pods.get(ordinal);
        pod.is_some_and(|it| matches!(it.trouble, Some(Trouble::Replaying { .. })))
    };
    let reason = match (progressing.reason, &picture.course.step) {
        _ if progressing.is_true() => return None,
        (Reason::Stalled, Step::Overdue(ordinal)) if is_replaying(ordinal) => return None,
        (Reason::Stalled, Step::Overdue(_) | Step::Failed { .. }) => Reason::RolloutFailed,
        (Reason::Stalled, Step::UpToDate) if ready.is_true() => Reason::ChangeHeldBack,
        // A pause is wanted, and a hindrance may end when the replicas have started or are replaced.
        (Reason::Paused | Reason::Stalled, _) => return None,
        (reason, _) => reason,
    };
    Some(Verdict::yes(reason, progressing.message.clone()))
}
