//! Runs the relay of a service that names none, for as long as any version of its app may call it.

use byzantine_proof::Outcalls;

use super::objects::{delete, delete_owned};
use crate::action::Action;
use crate::observe::pod::is_on_lost_node;
use crate::render::relay;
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
        // Its successor has another key, so the two can never both be the service's relay.
        let is_replaced = observed.is_relay_pod_stale() && !pod.is_going() && !keeps_key(situation);
        let is_due = is_replaced || is_on_lost_node(pod, observed.now);
        actions.extend(is_due.then(|| delete(Kind::Pod, pod)));
    }
    actions
}

/// Whether the relay's pod works, and the key of another could not be agreed now.
fn keeps_key(situation: &Situation<'_>) -> bool {
    let observed = situation.observed;
    observed.relay_key().is_some() && (observed.service.spec.paused || situation.is_switching())
}

/// `None` while the existing one must stay as it is, because the serving version may call an upstream
/// that the spec has lost. It keeps its image until it is the service's turn for an upgrade.
fn stateful_set(situation: &Situation<'_>) -> Option<Object> {
    let observed = situation.observed;
    let (upstreams, existing) = (
        &observed.service.spec.outbound.upstreams,
        observed.relay_image(),
    );
    let agreed = situation
        .agreed_outcalls()
        .map_or_default(Outcalls::upstreams);
    let is_listed = |name: &String| upstreams.iter().any(|it| it.name == *name);
    let is_held = existing.is_some() && !agreed.iter().all(is_listed);
    let kept = existing.filter(|_| situation.upgrade.stage.is_waiting());
    let image = kept.unwrap_or(&observed.settings.relay_image);
    let has_work = !upstreams.is_empty() && !image.is_empty();
    (has_work && !is_held).then(|| relay::stateful_set(situation.subject(), image))
}
