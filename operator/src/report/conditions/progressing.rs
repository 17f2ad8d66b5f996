//! The condition `Progressing`: whether a change of the spec is being applied, and what holds it
//! back.

use crate::render::Volume;
use crate::report::{
    Inputs, Reason, Verdict, exec_and_purge, losses, members, reconfiguration, switch, upgrade,
};
use crate::shared::names;
use crate::shared::object::Kind;
use crate::situation::Step;

/// Computes the condition.
pub(super) fn progressing(inputs: &Inputs<'_>) -> Verdict {
    if let Some(lost) = losses::quorum(inputs.situation) {
        return Verdict::no(Reason::Stalled, lost.message);
    }
    if let Some(verdict) = switch::under_way(inputs) {
        return verdict;
    }
    // A waiting rollout may be waiting for a reconfiguration that replaces a replica, so report
    // that first.
    if matches!(inputs.course.step, Step::UpToDate | Step::Waiting(_))
        && let Some(verdict) = reconfiguration::progressing(inputs)
    {
        return verdict;
    }
    match &inputs.course.step {
        Step::Paused => Verdict::no(
            Reason::Paused,
            "rollouts are suspended by spec.paused. Next: set it to false to resume",
        ),
        Step::Failed { ordinal, reason } => {
            Verdict::no(Reason::Stalled, failed(inputs, *ordinal, reason))
        }
        Step::Overdue(ordinal) => Verdict::no(Reason::Stalled, overdue(inputs, *ordinal)),
        Step::Replacing(ordinal) => replacing(inputs, *ordinal),
        Step::Waiting(ordinal) => Verdict::yes(Reason::WaitingForCatchUp, waiting(*ordinal)),
        Step::UpToDate if !inputs.is_member() => {
            Verdict::yes(Reason::Enrolling, "the replicas are enrolling their keys")
        }
        Step::UpToDate => switch::held(inputs).unwrap_or_else(|| match &inputs.claims.larger {
            Some(larger) => Verdict::no(Reason::Stalled, format!("held back: {}", smaller(larger))),
            None => unretained_secret(inputs)
                .or_else(|| upgrade::waiting(inputs))
                .or_else(|| switch::unconfirmed(inputs))
                .or_else(|| exec_and_purge::spent(inputs))
                .unwrap_or_else(|| Verdict::no(Reason::UpToDate, "all replicas are up to date")),
        }),
    }
}

/// Warns if the retention has changed to `Retain`, but the Secret would still be deleted because
/// the resource is its only owner.
fn unretained_secret(inputs: &Inputs<'_>) -> Option<Verdict> {
    let (observed, name) = (inputs.situation.observed, inputs.situation.subject().name());
    let (secret, warning) = (names::secret(&name), names::secret_warning(&name));
    let map = observed.object(Kind::ConfigMap, &warning)?;
    let patch = r#"{"metadata":{"ownerReferences":null}}"#;
    let message = format!(
        "held back: spec.storage.retention is Retain, but the Secret {secret} may still be \
         deleted with the resource. Next: kubectl patch secret {secret} --type=merge -p '{patch}' \
         && kubectl delete configmap {warning}"
    );
    observed
        .owns(map)
        .then(|| Verdict::no(Reason::Stalled, message))
}

fn replacing(inputs: &Inputs<'_>, ordinal: u32) -> Verdict {
    let pod = inputs.situation.pods.get(&ordinal);
    let back = pod.is_some_and(|pod| pod.ready && !pod.going);
    let turn = inputs.course.replacing.as_ref();
    let new = pod
        .zip(turn)
        .is_some_and(|(pod, turn)| pod.revision == turn.revision);
    if back && new {
        let message = format!("replica {ordinal} has restarted and is catching up");
        return Verdict::yes(Reason::WaitingForCatchUp, message);
    }
    let message = format!(
        "replica {ordinal} is being replaced; the others continue to serve \
        requests"
    );
    Verdict::yes(Reason::RollingOut, message)
}

fn waiting(ordinal: u32) -> String {
    format!(
        "replica {ordinal} will be replaced once all others are ready and caught up. Next: check \
         status.members and restore the unhealthy replicas"
    )
}

fn failed(inputs: &Inputs<'_>, ordinal: u32, reason: &str) -> String {
    if inputs.situation.outvoted() == Some(ordinal) && inputs.course.replacing.is_none() {
        return format!(
            "the rollout stopped at replica {ordinal}: {reason}. Next: revert the app; once all \
             replicas run the old version, apply the new one with spec.rollout.app: Switch"
        );
    }
    let back = inputs.course.replacing.is_some();
    let now = if back {
        "it is being rolled back to"
    } else {
        "it was rolled back to"
    };
    format!(
        "the rollout stopped at replica {ordinal}: {reason}. The other replicas were not changed, \
         and {now} the previous revision. Next: correct the spec; a failed revision is not retried \
         unless the annotation byzantine.dev/failed is removed from its ControllerRevision"
    )
}

fn overdue(inputs: &Inputs<'_>, ordinal: u32) -> String {
    let pod = inputs.situation.pods.get(&ordinal);
    let trouble = pod.and_then(|pod| pod.trouble.as_ref());
    let cause = trouble.map_or_else(
        || "it has not restarted or caught up yet".to_owned(),
        |it| members::described(inputs.situation, ordinal, it),
    );
    format!(
        "replacing replica {ordinal} exceeded spec.rollout.timeout: {cause}. No further replica is \
         replaced. Next: fix the cause, or revert the spec"
    )
}

fn smaller((volume, size): &(Volume, String)) -> String {
    let field = match volume {
        Volume::Ledger => "spec.storage.ledger.size",
        Volume::App => "spec.storage.app.size",
    };
    format!(
        "{field} was decreased, but volumes of {size} cannot shrink. Next: restore the \
        previous value"
    )
}
