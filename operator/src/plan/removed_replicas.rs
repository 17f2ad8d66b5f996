//! Deletes the objects of replicas that are neither members nor about to join.

use super::objects::delete;
use super::remote;
use crate::action::Action;
use crate::observe::facts::count;
use crate::shared::names;
use crate::shared::object::{Existing, Kind};
use crate::situation::Situation;

/// Returns the deletions. Volumes are deleted only after a reconfiguration has removed their
/// replica, because a withdrawn successor may still be ordered, and then needs the replicas that
/// were to join.
pub(super) fn actions(situation: &Situation<'_>) -> Vec<Action> {
    let (observed, pinned) = (situation.observed, &situation.pinned);
    let known = pinned.membership.is_none() || pinned.configuration.is_some();
    if !known || !(situation.leaving.is_empty() || has_begun(situation)) {
        return Vec::new();
    }
    let is_surplus = |kind: Kind, existing: &Existing| {
        let ordinal = existing.label(names::REPLICA_LABEL)?.parse::<u32>().ok()?;
        Some(match kind {
            Kind::PersistentVolumeClaim => {
                situation.leaving.contains(&ordinal) && situation.owns_claim(existing, ordinal)
            }
            _ => ordinal >= situation.replicas() && observed.owns(existing),
        })
    };
    let mut actions = Vec::new();
    for kind in [
        Kind::StatefulSet,
        Kind::Service,
        Kind::ControllerRevision,
        Kind::PersistentVolumeClaim,
    ] {
        let all = observed.all(kind).filter(|it| !it.is_going());
        let surplus = all.filter(|it| is_surplus(kind, it) == Some(true));
        actions.extend(surplus.map(|existing| delete(kind, existing)));
    }
    actions
}

/// Whether a quorum has certified a sequence of the current configuration. Until then the members
/// may need what only the removed replicas have.
fn has_begun(situation: &Situation<'_>) -> bool {
    let current = situation.pinned.configuration.as_ref();
    let reports = situation.observed.reports.range(..situation.sizes.replicas);
    let begun = reports.filter(|(_, report)| {
        let pair = report.configuration.as_ref().zip(current);
        pair.is_some_and(|(own, current)| {
            own.number >= current.number() && report.executed_sequence > own.start
        })
    });
    let start = current.and_then(|it| situation.observed.facts().start(it.number()));
    let remote = start.map_or(0, |start| remote::executed_after(situation, start));
    count(begun) + remote >= situation.sizes.quorum()
}
