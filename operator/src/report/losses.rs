//! The status messages about lost nodes, lost volumes and a lost quorum.

use super::wording::listed;
use super::{Reason, Verdict};
use crate::observe::ledger_claims::ledgers;
use crate::observe::pod::{Trouble, is_on_lost_node};
use crate::shared::object::Kind;
use crate::situation::{ClaimTrouble, Situation, is_volume_lost};

/// The node for which the scheduler had a claim's volume made.
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";

const SURVIVOR: &str = "its volume is intact, but too few replicas remain to order requests. Next: \
    keep its claims, and see the Ready condition";

/// Reports `QuorumLost` if so many members have lost their keys that no quorum can form again.
pub(super) fn quorum(situation: &Situation<'_>) -> Option<Verdict> {
    let (lost, sizes) = (situation.incarnations().beyond_quorum(), situation.sizes);
    lost.first()?;
    let survivors: Vec<u32> = (0..sizes.replicas)
        .filter(|it| !lost.contains(it))
        .collect();
    let keep = match survivors.as_slice() {
        [] => String::new(),
        some => format!(
            "keep the claims of replicas {}, which hold the newest data, and ",
            listed(some)
        ),
    };
    let message = format!(
        "replicas {} have lost their ledger volumes and keys, and {} of {} are needed to order \
         anything, including a replacement. Waiting or increasing an incarnation does not help. \
         Next: bind the same volumes again if they still exist; otherwise {keep}run kubectl \
         byz recover {}; see QuorumLost in the runbook",
        listed(lost),
        sizes.quorum(),
        sizes.replicas,
        situation.observed.words()
    );
    Some(Verdict::no(Reason::QuorumLost, message))
}

/// For a service without a quorum, explains how a replica that was being replaced can return to its
/// old volumes.
pub(super) fn recovery_hint(situation: &Situation<'_>) -> Option<String> {
    situation.local().find_map(|ordinal| {
        let current = situation.claim_names(ordinal);
        let all = ledgers(situation.observed, ordinal);
        let mut earlier = all.iter().filter(|(it, _)| it.number() < current.number());
        (situation.is_abandoned(ordinal) && earlier.any(|(_, it)| !it.is_going() && !is_volume_lost(it))).then(|| {
            format!(
                "; replica {ordinal} cannot be admitted without a quorum, and if its old volumes \
                 work and its old pod no longer runs, it returns to them after kubectl delete pvc {}",
                current.ledger()
            )
        })
    })
}

/// Describes a problem with a replica's volume, node or incarnation. This takes precedence over the
/// message for its state.
pub(super) fn message(
    situation: &Situation<'_>,
    ordinal: u32,
    trouble: Option<ClaimTrouble>,
) -> Option<String> {
    let incarnation = situation.incarnations().get(ordinal)?;
    let beyond_quorum = situation.incarnations().beyond_quorum();
    if beyond_quorum.contains(&ordinal) {
        return Some(
            "its ledger volume is lost, and its keys with it. Next: see the Ready condition"
                .to_owned(),
        );
    }
    if !beyond_quorum.is_empty() && trouble.is_none() {
        return Some(SURVIVOR.to_owned());
    }
    if incarnation.is_withdrawn && trouble.is_none() {
        return Some(format!(
            "it is back on its old volumes, because its new ledger claim was deleted. Next: once \
             the other replicas are healthy, run {}",
            replace(situation, ordinal)
        ));
    }
    let is_retired = situation.pinned.incarnation(ordinal) > Some(incarnation.number);
    if is_retired && !incarnation.waits && situation.is_guest(ordinal) {
        let replace = replace(situation, ordinal);
        return Some(format!(
            "its volume has the keys of an earlier incarnation. Next: run {replace}"
        ));
    }
    if situation.sizes.replicas == 1 {
        return single(situation, trouble, incarnation.waits);
    }
    if incarnation.waits && trouble.is_none() {
        return Some(waiting(situation, ordinal));
    }
    let volume = trouble.map(|it| volume(situation, ordinal, it));
    volume.or_else(|| node(situation, ordinal))
}

/// The message for a single provider. It has the only copy of its data, and no quorum could admit a
/// replacement.
fn single(
    situation: &Situation<'_>,
    trouble: Option<ClaimTrouble>,
    is_raised: bool,
) -> Option<String> {
    let claim = situation.claim_names(0).ledger();
    let pod = situation.pod_object(0);
    let what = match trouble {
        Some(ClaimTrouble::LedgerGoing) => {
            return Some(format!(
                "its volume {claim}, the only copy of its data, is being deleted. Next: set the \
                 reclaim policy of its PersistentVolume to Retain before its pod stops"
            ));
        }
        Some(trouble) => return Some(volume(situation, 0, trouble)),
        None if pod.is_some_and(|it| is_on_lost_node(it, situation.observed.now)) => {
            "its node does not respond. Next: bring the node back or move the volume"
        }
        None if is_raised => "its incarnation was increased. Next: keep its claims",
        None => return None,
    };
    Some(format!("{what}; a single provider cannot be replaced"))
}

fn waiting(situation: &Situation<'_>, ordinal: u32) -> String {
    let claim = situation.claim_names(ordinal).ledger();
    if !situation.is_abandoned(ordinal) {
        return format!(
            "its incarnation was increased before it became a member. Next: delete the \
             PersistentVolumeClaim {claim}"
        );
    }
    format!(
        "its incarnation was increased, but it keeps its volumes until the other replicas are a \
         quorum that can admit a new one. Next: restore them, and see the Progressing condition; \
         only if its volume is lost for good, delete the PersistentVolumeClaim {claim}"
    )
}

fn replace(situation: &Situation<'_>, ordinal: u32) -> String {
    let (name, namespace) = (
        situation.subject().name(),
        situation.observed.service.namespace_name(),
    );
    format!("kubectl byz replace {name} {ordinal} -n {namespace}")
}

fn volume(situation: &Situation<'_>, ordinal: u32, trouble: ClaimTrouble) -> String {
    let (claim, replace) = (
        situation.claim_names(ordinal).ledger(),
        replace(situation, ordinal),
    );
    match trouble {
        ClaimTrouble::LedgerLost => format!(
            "its volume {claim} is missing, and its keys with it. The volume is not recreated \
             automatically; do not restore an old copy, which could make the replica sign \
             conflicting messages. Next: bind the same volume again if it still exists, or run \
             {replace}"
        ),
        ClaimTrouble::LedgerGoing => format!(
            "its volume {claim} is being deleted and will be removed when its pod stops. Next: set \
             the reclaim policy of its PersistentVolume to Retain before that happens, or run \
             {replace}"
        ),
        ClaimTrouble::VolumeLost => format!(
            "the volume behind {claim} is lost. Next: reattach the same volume if it still exists, \
             or run {replace}"
        ),
        ClaimTrouble::Foreign => format!(
            "a PersistentVolumeClaim that it needs has another owner. Next: delete that claim, or \
             rename the service ({claim})"
        ),
    }
}

/// Describes a replica whose node does not respond, or whose volumes are tied to a node that cannot
/// run its pod.
fn node(situation: &Situation<'_>, ordinal: u32) -> Option<String> {
    let (pod, observed) = (situation.pods.get(&ordinal)?, situation.observed);
    if situation.runs_on_other_claims(ordinal) {
        return None;
    }
    let (claim, replace) = (
        situation.claim_names(ordinal).ledger(),
        replace(situation, ordinal),
    );
    if is_on_lost_node(situation.pod_object(ordinal)?, observed.now) {
        let node = pod.node.as_ref()?;
        return Some(format!(
            "its node {node} does not respond. Next: bring the node back; if the machine is off \
             and the volume {claim} can move, run kubectl taint node {node} \
             node.kubernetes.io/out-of-service=nodeshutdown:NoExecute; otherwise run {replace}"
        ));
    }
    pod.trouble
        .as_ref()
        .filter(|it| Trouble::is_tied_to_node(it))?;
    let ledger = observed.object(Kind::PersistentVolumeClaim, &claim)?;
    let node = ledger.annotation(SELECTED_NODE)?;
    Some(format!(
        "its volume {claim} was made for node {node}, which cannot take its pod, and no other node \
         can use it. Next: uncordon that node or bring it back, or run {replace}"
    ))
}
