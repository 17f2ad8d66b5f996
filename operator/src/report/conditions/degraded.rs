//! The condition `Degraded`: whether any replica is unhealthy, or short of disk space.

use byzantine_status::Cause;

use super::quorum_available;
use crate::crd::status::{Member, MemberState};
use crate::observe::facts::count;
use crate::report::{Inputs, Reason, Verdict, app_failures, replay};
use crate::situation::ClaimTrouble;

/// Computes the condition.
pub(in crate::report) fn degraded(inputs: &Inputs<'_>) -> Verdict {
    if !inputs.is_member() {
        let message = "the service has not started yet; see the Ready condition";
        return Verdict::unknown(Reason::AllHealthy, message);
    }
    if let Some(full) = full_ledger(inputs) {
        return Verdict::yes(Reason::LedgerFull, full);
    }
    let verdict = replicas(inputs);
    let Some(full) = full_app_volume(inputs) else {
        return verdict;
    };
    if matches!(verdict.reason, Reason::AllHealthy | Reason::ReplicaStarting) {
        return Verdict::yes(Reason::AppUnhealthy, full);
    }
    // The worse finding gives the reason, but the full volume may be its cause.
    let message = format!("{}; {full}", verdict.message);
    Verdict { message, ..verdict }
}

/// The worst finding about the replicas, apart from their free space.
fn replicas(inputs: &Inputs<'_>) -> Verdict {
    if let Some(unknown) = quorum_available::no_reports(inputs) {
        return unknown;
    }
    let order = [
        (MemberState::Convicted, Reason::ReplicaConvicted),
        (MemberState::Diverged, Reason::ReplicaDiverged),
        (MemberState::Down, Reason::ReplicaDown),
        (MemberState::Rebuilding, Reason::ReplicaLagging),
        (MemberState::CatchingUp, Reason::ReplicaLagging),
    ];
    let unwell = inputs.members.iter();
    let unwell = unwell.filter(|member| order.iter().any(|(state, _)| member.state == *state));
    let (starting, failing): (Vec<_>, Vec<_>) = unwell.partition(|it| inputs.is_starting(it));
    for (state, reason) in order {
        let of = failing.iter().filter(|member| member.state == state);
        let of: Vec<&Member> = of.copied().collect();
        if !of.is_empty() {
            let reason = replay::reason(inputs, &of).unwrap_or(reason);
            return Verdict::yes(reason, listed(&of));
        }
    }
    if let Some(outage) = app_failures::outage(inputs) {
        return Verdict::yes(Reason::AppUnhealthy, outage);
    }
    if let Some(deleted) = deleted_ledger(inputs) {
        return Verdict::yes(Reason::KeyChanged, deleted);
    }
    let impaired: Vec<&Member> = inputs.impaired().collect();
    if !impaired.is_empty() {
        return Verdict::yes(Reason::AppUnhealthy, listed(&impaired));
    }
    if let Some(reason) = replay::reason(inputs, &starting) {
        return Verdict::yes(reason, listed(&starting));
    }
    if !starting.is_empty() {
        let each = starting
            .iter()
            .map(|it| format!("replica {} is starting", it.ordinal));
        return Verdict::yes(Reason::ReplicaStarting, each.collect::<Vec<_>>().join("; "));
    }
    Verdict::no(
        Reason::AllHealthy,
        "all replicas are participating and caught up",
    )
}

fn listed(members: &[&Member]) -> String {
    let each = members.iter().enumerate().map(|(index, member)| {
        let (ordinal, state) = (member.ordinal, member.state);
        // Replicas with the same cause share it.
        let next = members.get(index + 1);
        if next.is_some_and(|it| it.message == member.message) {
            return format!("replica {ordinal} is {state:?}");
        }
        let cause = if member.message.is_empty() {
            "Next: check its pod's log"
        } else {
            &member.message
        };
        format!("replica {ordinal} is {state:?}: {cause}")
    });
    each.collect::<Vec<_>>().join("; ")
}

/// Describes the replicas whose ledger claims are being deleted. They still serve, and lose their
/// keys as soon as their pods stop.
fn deleted_ledger(inputs: &Inputs<'_>) -> Option<String> {
    let is_deleted = |member: &&Member| {
        inputs.claims.troubles.get(&member.ordinal) == Some(&ClaimTrouble::LedgerGoing)
    };
    let each = inputs.members.iter().filter(is_deleted);
    let each: Vec<_> = each
        .map(|it| format!("replica {}: {}", it.ordinal, it.message))
        .collect();
    let risk = match each.len() {
        0 => return None,
        _ if count(each.iter()) + inputs.quorum() > inputs.situation.sizes.replicas => {
            "the quorum is lost for good if these pods stop, so retain their volumes first; "
        }
        _ => "",
    };
    Some(risk.to_owned() + &each.join("; "))
}

/// Describes a nearly full ledger volume. One report suffices, because it concerns only the
/// reporter's own disk.
fn full_ledger(inputs: &Inputs<'_>) -> Option<String> {
    let observed = inputs.situation.observed;
    let ordinal = observed.reporter_of(&Cause::DiskFull)?;
    Some(format!(
        "replica {ordinal} reports that its ledger volume is nearly full. Next: increase \
         spec.storage.ledger.size, or \
         shorten keepBodies"
    ))
}

fn full_app_volume(inputs: &Inputs<'_>) -> Option<String> {
    let observed = inputs.situation.observed;
    let ordinal = observed.reporter_of(&Cause::AppVolumeFull)?;
    Some(format!(
        "replica {ordinal} reports that its app's volume is nearly full, and rejects most writes. \
         Next: enlarge that volume, or have the app delete data"
    ))
}
