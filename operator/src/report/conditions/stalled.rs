//! The condition `Stalled`: why a service cannot reach its spec without the user's help.

use super::{keys_pinned, members_agree, quorum_available};
use crate::observe::pod::Trouble;
use crate::report::deadlines::TURNOVER;
use crate::report::{Inputs, Reason, Verdict, app_failures, losses, members, name_conflicts};
use crate::shared::names;
use crate::situation::{ClaimTrouble, Step};

/// Each returns a cause that waiting will not remove. The first one is reported.
const CAUSES: &[fn(&Inputs<'_>) -> Option<Verdict>] = &[
    name_conflict,
    |inputs| losses::quorum(inputs.situation),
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
    inputs: &Inputs<'_>,
    ready: &Verdict,
    progressing: Option<&Verdict>,
) -> Option<Verdict> {
    let cause = CAUSES.iter().find_map(|cause| cause(inputs));
    let cause = cause.or_else(|| refused_change(inputs, ready, progressing?))?;
    Some(Verdict::yes(cause.reason, cause.message))
}

fn name_conflict(inputs: &Inputs<'_>) -> Option<Verdict> {
    let lasting = !inputs.conflicts.is_empty() && !name_conflicts::awaits_collection(inputs);
    lasting.then(|| name_conflicts::verdict(inputs.conflicts))
}

/// Reports a replica that has lost its keys, unless the spec already replaces it.
fn lost_keys(inputs: &Inputs<'_>) -> Option<Verdict> {
    let pinned = keys_pinned::pinned(inputs);
    let is_lost = matches!(pinned.reason, Reason::KeyChanged | Reason::ForeignVolume);
    let mut all = 0..inputs.situation.replicas();
    let is_replacing = all.any(|it| inputs.situation.is_abandoned(it));
    let mut troubles = inputs.claims.troubles.iter();
    let is_left = troubles.any(|(ordinal, trouble)| {
        *trouble != ClaimTrouble::LedgerGoing && !inputs.situation.is_abandoned(*ordinal)
    });
    (is_lost && (is_left || !is_replacing)).then_some(pinned)
}

/// Reports pods that are stuck. Only pods with the desired revision count, because the others say
/// nothing about the current spec.
fn stuck_pods(inputs: &Inputs<'_>) -> Option<Verdict> {
    let situation = inputs.situation;
    let stuck = situation.pods.iter().filter(|(ordinal, pod)| {
        let awaits_claim = matches!(pod.trouble, Some(Trouble::VolumePending { .. }));
        inputs.is_stuck(**ordinal, pod)
            && pod.revision == situation.desired.digest(**ordinal)
            && !(awaits_claim && situation.is_abandoned(**ordinal))
    });
    let troubles = stuck.map(|(ordinal, pod)| {
        let trouble = pod.trouble.clone();
        (*ordinal, trouble.unwrap_or(Trouble::PodNotStarted))
    });
    let cause = members::common_cause(situation, &troubles.collect::<Vec<_>>())?;
    Some(app_failures::naming_stopped_write(inputs, cause))
}

/// Reports a pod that its `StatefulSet` has not created in time, as when a quota or an admission
/// policy refuses it.
fn missing_pods(inputs: &Inputs<'_>) -> Option<Verdict> {
    let is_known = inputs.previous("Stalled").is_some_and(|it| {
        let generation = inputs.situation.observed.service.metadata.generation;
        Reason::PodNotStarted.is(&it.reason) && it.observed_generation == generation
    });
    let unready = inputs.duration_of("Ready", "False");
    let waited = unready.min(inputs.duration_of("Reconciling", "True"));
    let situation = inputs.situation;
    let missing = inputs.members.iter().find(|it| {
        let is_due = situation.awaited_placement(it.ordinal).is_none();
        inputs.is_local(it.ordinal) && it.pod.is_none() && !inputs.had_pod(it) && is_due
    })?;
    // If a new service already has its first pod, then the cluster admits its pods, and the wait
    // may have been for that pod's node.
    let follows_first = situation.pinned.membership.is_none() && !situation.pods.is_empty();
    let set = names::replica(&situation.subject().name(), missing.ordinal);
    let app = &situation.observed.service.spec.app;
    let (limit, root) = match app.security_context.run_as_user {
        Some(0) if !follows_first => (inputs.situation.timeout().min(TURNOVER), AS_ROOT),
        _ => (inputs.situation.timeout(), ""),
    };
    let message = format!(
        "replica {} has no pod. Next: kubectl describe statefulset {set} shows why it was not \
         created{root}",
        missing.ordinal
    );
    (is_known || waited >= limit).then(|| Verdict::yes(Reason::PodNotStarted, message))
}

/// Reports a rollout that waits because no sidecar answers. It continues only when the sidecars
/// report that all replicas have caught up.
fn no_reports(inputs: &Inputs<'_>) -> Option<Verdict> {
    let waits = matches!(inputs.course.step, Step::Waiting(_));
    let lasting = inputs.duration_of("QuorumAvailable", "Unknown") >= TURNOVER;
    quorum_available::no_reports(inputs).filter(|_| waits && lasting)
}

/// Reports a change that has failed or is held back: `Progressing` is false although the replicas
/// do not run the spec.
fn refused_change(inputs: &Inputs<'_>, ready: &Verdict, progressing: &Verdict) -> Option<Verdict> {
    let is_replaying = |ordinal| {
        let pod = inputs.situation.pods.get(ordinal);
        pod.is_some_and(|it| matches!(it.trouble, Some(Trouble::Replaying { .. })))
    };
    let reason = match (progressing.reason, &inputs.course.step) {
        _ if progressing.is_true() => return None,
        (Reason::Stalled, Step::Overdue(ordinal)) if is_replaying(ordinal) => return None,
        (Reason::Stalled, Step::Overdue(_) | Step::Failed { .. }) => Reason::RolloutFailed,
        (Reason::Stalled, Step::UpToDate) if ready.is_true() => Reason::ChangeHeldBack,
        // The user asked for a pause, and other blockers may end once the replicas have started or
        // been replaced.
        (Reason::Paused | Reason::Stalled, _) => return None,
        (reason, _) => reason,
    };
    Some(Verdict::yes(reason, progressing.message.clone()))
}
