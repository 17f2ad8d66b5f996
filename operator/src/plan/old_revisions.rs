//! Deletes the `ControllerRevision`s that no replica needs any more.

use crate::action::Action;
use crate::shared::object::Kind;
use crate::situation::{Course, Situation};

/// The number of revisions that are kept for each replica, including the assigned one.
const HISTORY: usize = 3;

/// Deletes older revisions, except the desired one, which may be marked as failed, and the target
/// of the current rollout step.
pub(super) fn actions(situation: &Situation<'_>, course: &Course) -> Vec<Action> {
    let mut actions = Vec::new();
    for ordinal in 0..situation.replicas() {
        let desired = situation.desired.digest(ordinal);
        let turn = course
            .replacing
            .as_ref()
            .filter(|turn| turn.ordinal == ordinal);
        let old = situation.revisions.history(ordinal).iter().skip(HISTORY);
        let needed =
            |digest: &str| digest == desired || turn.is_some_and(|turn| turn.revision == digest);
        for kept in old.filter(|kept| !needed(&kept.digest)) {
            actions.push(Action::Delete {
                kind: Kind::ControllerRevision,
                name: kept.name.clone(),
                uid: kept.uid.clone(),
            });
        }
    }
    actions
}
