//! Deletes the pods and claims of a replica's earlier incarnations.

use crate::action::Action;
use crate::observe::pod::is_on_lost_node;
use crate::plan::objects::delete;
use crate::shared::claim_names::ClaimNames;
use crate::shared::object::Kind;
use crate::situation::Situation;

/// Deletes the pods that mount other claims than their replica should use. A terminating pod on a
/// lost node is deleted again, by force. That is safe because its successor shares neither a volume
/// nor a key with it.
pub(crate) fn pods(situation: &Situation<'_>) -> Vec<Action> {
    let moved = situation
        .local()
        .filter(|it| situation.runs_on_other_claims(*it));
    let pods = moved.filter_map(|ordinal| situation.pod_object(ordinal));
    let due = pods.filter(|it| !it.is_going() || is_on_lost_node(it, situation.observed.now));
    due.map(|it| delete(Kind::Pod, it)).collect()
}

/// Deletes the claims of earlier incarnations of replicas that vote again.
pub(crate) fn claims(situation: &Situation<'_>) -> Vec<Action> {
    let (service, mut actions) = (situation.subject().name(), Vec::new());
    for ordinal in situation.local().filter(|it| votes(situation, *it)) {
        let current = situation.claim_names(ordinal).number();
        let claims = situation.observed.all(Kind::PersistentVolumeClaim);
        let earlier = claims.filter(|claim| {
            let names = ClaimNames::containing(&service, ordinal, claim.name());
            names.is_some_and(|it| it.number() < current)
                && !claim.is_going()
                && situation.owns_claim(claim, ordinal)
        });
        actions.extend(earlier.map(|it| delete(Kind::PersistentVolumeClaim, it)));
    }
    actions
}

/// Whether the members have admitted the replica's current incarnation, and it has executed
/// everything that was ordered before that.
fn votes(situation: &Situation<'_>, ordinal: u32) -> bool {
    let (observed, current) = (situation.observed, situation.claim_names(ordinal));
    let number = situation
        .pinned
        .configuration
        .as_ref()
        .map(byzantine_proof::Configuration::number);
    let has_begun = observed.reports.get(&ordinal).is_some_and(|report| {
        let own = report.configuration.as_ref();
        own.is_some_and(|it| {
            it.member && Some(it.number) == number && report.executed_sequence >= it.start
        })
    });
    let ledger = observed.object(Kind::PersistentVolumeClaim, &current.ledger());
    situation.pinned.incarnation(ordinal) >= Some(current.number())
        && ledger.is_some_and(|it| !it.is_going())
        && situation.pods.get(&ordinal).is_some_and(|it| it.ready)
        && !situation.runs_on_other_claims(ordinal)
        && observed.facts().is_caught_up(ordinal)
        && has_begun
}
