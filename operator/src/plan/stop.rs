//! Stops all pods of a service that has the annotation `byzantine.dev/stopped`, as for a cold
//! backup.

use super::objects::delete;
use crate::action::Action;
use crate::observe::observed::Observed;
use crate::shared::object::Kind;
use crate::situation::Claims;

/// The only actions of a stopped service, or `None` if it is not stopped. Its `StatefulSet`s are
/// deleted, and its claims and their record stay up to date. The revisions remain, so the same pods
/// return.
pub(super) fn actions(observed: &Observed, claims: &Claims) -> Option<Vec<Action>> {
    if !observed.is_stopped() {
        return None;
    }
    let updates = claims.actions.iter();
    let updates = updates.filter_map(|it| unless_changed(observed, it));
    let sets = observed.all(Kind::StatefulSet);
    let sets = sets.filter(|it| observed.owns(it) && !it.is_going());
    let deletions = sets.map(|it| delete(Kind::StatefulSet, it));
    let retention = super::secret::retention(observed).into_iter();
    Some(retention.chain(updates).chain(deletions).collect())
}

/// An update that fails if the claim has changed since it was read. `byz recover` takes claims away
/// from a stopped service, and a late update would give them back.
fn unless_changed(observed: &Observed, action: &Action) -> Option<Action> {
    let Action::Apply { object, uid } = action else {
        return None;
    };
    let (mut object, uid) = (object.clone(), Some(uid.clone()?));
    let read = &observed.object(object.kind, &object.name)?.body["metadata"];
    object.body["metadata"]["resourceVersion"] = read["resourceVersion"].clone();
    Some(Action::Apply { object, uid })
}
