//! Runs the relay of a service that names none, for as long as any version of its app may call it.

use super::objects::{delete, delete_owned};
use crate::action::Action;
use crate::observe::pod::is_on_lost_node;
use crate::render::relay::{self, TEMPLATE_ANNOTATION};
use crate::shared::names;
use crate::shared::object::{Kind, Object};
use crate::situation::Situation;

/// The relay's objects. It cannot start before there are members whose votes it counts.
pub(super) fn wanted(situation: &Situation<'_>) -> Vec<Object> {
    let Some(members) = situation
        .pinned
        .current()
        .filter(|_| situation.has_own_relay())
    else {
        return Vec::new();
    };
    let mut objects = relay::surroundings(situation.subject(), members);
    objects.extend(stateful_set(situation));
    objects
}

/// Deletes what is not among the `wanted` objects, and a pod that must make way for another.
pub(super) fn deletions(situation: &Situation<'_>, wanted: &[Object]) -> Vec<Action> {
    let (observed, name) = (situation.observed, situation.subject().name());
    let find = |kind, name: &str| wanted.iter().find(|it| it.kind == kind && it.name == name);
    let is_kept = |kind| kind == Kind::StatefulSet && situation.has_own_relay();
    let unwanted = relay::object_names(&name).into_iter();
    let unwanted = unwanted.filter(|(kind, name)| find(*kind, name).is_none() && !is_kept(*kind));
    let mut actions =
        Vec::from_iter(unwanted.filter_map(|(kind, it)| delete_owned(observed, kind, &it)));
    if let Some(pod) = observed.relay_pod() {
        let set = observed.object(Kind::StatefulSet, &names::relay(&name));
        let next = set.map(|it| &it.body["spec"]["template"]["metadata"]["annotations"]);
        let is_stale = next.is_some_and(|it| {
            it[TEMPLATE_ANNOTATION].as_str() != pod.annotation(TEMPLATE_ANNOTATION)
        });
        // Its successor has another key, so the two can never both be the service's relay.
        let is_due = (is_stale && !pod.is_going()) || is_on_lost_node(pod, observed.now);
        actions.extend(is_due.then(|| delete(Kind::Pod, pod)));
    }
    actions
}

/// `None` while the existing one must stay as it is: the serving version may call an upstream that
/// the spec has lost, and a new pod's key could not be agreed during a pause or a switch.
fn stateful_set(situation: &Situation<'_>) -> Option<Object> {
    let (subject, spec) = (situation.subject(), &situation.observed.service.spec);
    let agreed = situation
        .agreed_outcalls()
        .map_or(&[][..], |it| it.upstreams());
    let is_listed = |name: &String| spec.outbound.upstreams.iter().any(|it| it.name == *name);
    let observed = situation.observed;
    let exists = observed
        .object(Kind::StatefulSet, &names::relay(&subject.name()))
        .is_some();
    let keeps_key = observed.relay_key().is_some() && (spec.paused || situation.is_switching());
    let is_held = keeps_key || (exists && !agreed.iter().all(is_listed));
    let has_work = !spec.outbound.upstreams.is_empty() && !subject.settings.relay_image.is_empty();
    (has_work && !is_held).then(|| relay::stateful_set(subject))
}
