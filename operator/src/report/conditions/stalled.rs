//! Why a service cannot reach its spec without help: the causes of the condition `Stalled`.

use super::{keys_pinned, members_agree, quorum_available};
use crate::observe::pod::Trouble;
use crate::report::deadlines::TURNOVER;
use crate::report::{Assessment, Reason, Verdict, app_failures, losses, members, name_conflicts};
use crate::shared::names;
use crate::situation::{ClaimTrouble, Step};

/// Each returns a cause that waiting will not remove. The first one is reported.
const CAUSES: &[fn(&Assessment<'_>) -> Option<Verdict>] = &[
    name_conflict,
    |assessment| losses::quorum(assessment.situation),
    members_agree::stall,
    lost_keys,
    stuck_pods,
    missing_pods,
    no_reports,
];

const AS_ROOT: &str = "; the app runs as root, which a namespace that enforces the restricted Pod \
    Security Standard refuses";

/// The condition `Stalled`, given `Ready` and, if a change is pending, `Progressing`.
pub(super) fn stall(
    assessment: &Assessment<'_>,
    ready: &Verdict,
    progressing: Option<&Verdict>,
) -> Option<Verdict> {
    let cause = CAUSES.iter().find_map(|cause| cause(assessment));
    let cause = cause.or_else(|| refused_change(assessment, ready, progressing?))?;
    Some(Verdict::yes(cause.reason, cause.message))
}

fn name_conflict(assessment: &Assessment<'_>) -> Option<Verdict> {
    let lasting =
        !assessment.conflicts.is_empty() && !name_conflicts::awaits_collection(assessment);
    lasting.then(|| name_conflicts::verdict(assessment.conflicts))
}

/// A replica has lost its keys, and the spec does not replace it.
fn lost_keys(assessment: &Assessment<'_>) -> Option<Verdict> {
    let pinned = keys_pinned::pinned(assessment);
    let is_lost = matches!(pinned.reason, Reason::KeyChanged | Reason::ForeignVolume);
    let mut all = 0..assessment.situation.replicas();
    let is_replacing = all.any(|it| assessment.situation.is_abandoned(it));
    let mut troubles = assessment.claims.troubles.iter();
    let is_left = troubles.any(|(ordinal, trouble)| {
        *trouble != ClaimTrouble::LedgerGoing && !assessment.situation.is_abandoned(*ordinal)
    });
    (is_lost && (is_left || !is_replacing)).then_some(pinned)
}

/// Only pods with the desired revision count: the others say nothing about the current spec.
fn stuck_pods(assessment: &Assessment<'_>) -> Option<Verdict> {
    let situation = assessment.situation;
    let stuck = situation.pods.iter().filter(|(ordinal, pod)| {
        let awaits_claim = matches!(pod.trouble, Some(Trouble::VolumePending { .. }));
        assessment.is_stuck(**ordinal, pod)
            && pod.revision == situation.desired.digest(**ordinal)
            && !(awaits_claim && situation.is_abandoned(**ordinal))
    });
    let troubles = stuck.map(|(ordinal, pod)| {
        let trouble = pod.trouble.clone();
        (*ordinal, trouble.unwrap_or(Trouble::PodNotStarted))
    });
    let cause = members::common_cause(situation, &troubles.collect::<Vec<_>>())?;
    Some(app_failures::naming_stopped_write(assessment, cause))
}

/// A quota or an admission policy keeps the `StatefulSet`s from creating a quorum of pods.
fn missing_pods(assessment: &Assessment<'_>) -> Option<Verdict> {
    let is_known = assessment.previous("Stalled").is_some_and(|it| {
        let generation = assessment.situation.observed.service.metadata.generation;
        Reason::PodNotStarted.is(&it.reason) && it.observed_generation == generation
    });
    let unready = assessment.duration_of("Ready", "False");
    let waited = unready.min(assessment.duration_of("Reconciling", "True"));
    let situation = assessment.situation;
    let missing = assessment.members.iter().find(|it| {
        let is_due = situation.awaited_placement(it.ordinal).is_none();
        assessment.is_local(it.ordinal) && it.pod.is_none() && !assessment.had_pod(it) && is_due
    })?;
    // The first pod of a new service was admitted, and may have waited long for its node.
    let follows_first = situation.pinned.membership.is_none() && !situation.pods.is_empty();
    let set = names::replica(&situation.subject().name(), missing.ordinal);
    let app = &situation.observed.service.spec.app;
    let (limit, root) = match app.security_context.run_as_user {
        Some(0) if !follows_first => (assessment.situation.timeout().min(TURNOVER), AS_ROOT),
        _ => (assessment.situation.timeout(), ""),
    };
    let message = format!(
        "replica {} has no pod. Next: kubectl describe statefulset {set} shows why it was not \
         created{root}",
        missing.ordinal
    );
    (is_known || waited >= limit).then(|| Verdict::yes(Reason::PodNotStarted, message))
}

/// A rollout continues only when the sidecars report that all replicas have caught up.
fn no_reports(assessment: &Assessment<'_>) -> Option<Verdict> {
    let waits = matches!(assessment.course.step, Step::Waiting(_));
    let lasting = assessment.duration_of("QuorumAvailable", "Unknown") >= TURNOVER;
    quorum_available::no_reports(assessment).filter(|_| waits && lasting)
}

/// `Progressing` is false although the replicas do not run the spec.
fn refused_change(
    assessment: &Assessment<'_>,
    ready: &Verdict,
    progressing: &Verdict,
) -> Option<Verdict> {
    let is_replaying = |ordinal| {
        let pod = assessment.situation.pods.get(ordinal);
        pod.is_some_and(|it| matches!(it.trouble, Some(Trouble::Replaying { .. })))
    };
    let reason = match (progressing.reason, &assessment.course.step) {
        _ if progressing.is_true() => return None,
        (Reason::Stalled, Step::Overdue(ordinal)) if is_replaying(ordinal) => return None,
        (Reason::Stalled, Step::Overdue(_) | Step::Failed { .. }) => Reason::RolloutFailed,
        (Reason::Stalled, Step::UpToDate) if ready.is_true() => Reason::ChangeHeldBack,
        // A pause is wanted, and a blocker may end when the replicas have started or are replaced.
        (Reason::Paused | Reason::Stalled, _) => return None,
        (reason, _) => reason,
    };
    Some(Verdict::yes(reason, progressing.message.clone()))
}
