//! Adapts the plan of a service with `spec.members`, some of whose replicas run in other clusters.

use serde_json::json;

use crate::observe::facts::count;
use crate::render;
use crate::shared::object::{Kind, Object};
use crate::situation::Situation;

/// Adapts the wanted objects, and adds the peer Services and the first membership.
pub(super) fn adapt(situation: &Situation<'_>, objects: &mut Vec<Object>) {
    if !situation.observed.service.spec.is_distributed() {
        return;
    }
    for object in objects.iter_mut() {
        match object.kind {
            Kind::NetworkPolicy => render::open_peer_port(object),
            Kind::PodDisruptionBudget => {
                object.body["spec"]["minAvailable"] = json!(min_available(situation));
            }
            _ => {}
        }
    }
    let (subject, local) = (situation.subject(), situation.local());
    objects.extend(local.map(|ordinal| render::external_peer_service(subject, ordinal)));
    if situation.pinned.membership.is_none()
        && let Ok(membership) = situation.first_membership()
    {
        objects.push(render::epoch_config_map(subject, &membership));
    }
}

/// The disruption budget's `minAvailable`. One local pod may be evicted, and none while a remote
/// member is unhealthy.
fn min_available(situation: &Situation<'_>) -> u32 {
    let facts = situation.observed.facts();
    let local = count(
        situation
            .local()
            .filter(|it| *it < situation.sizes.replicas),
    );
    let healthy = situation.remote().all(|it| facts.is_caught_up(it));
    local.saturating_sub(healthy.into())
}

/// Whether this operator creates the randomness Secret, which it does if it runs replica 0.
/// Administrators copy the Secret to the other clusters.
pub(super) fn creates_secret(situation: &Situation<'_>) -> bool {
    !situation.is_remote(0)
}

/// How many remote members the local sidecars have seen execute a sequence after `start`.
pub(super) fn executed_after(situation: &Situation<'_>, start: u64) -> u32 {
    let seen = |ordinal: &u32| {
        let reports = situation.observed.reports.values();
        let peers = reports.flat_map(|it| &it.peers);
        let mut views = peers
            .filter(|it| u32::from(it.replica) == *ordinal)
            .peekable();
        views.peek().is_some() && views.all(|it| it.connected && it.executed_sequence > start)
    };
    count(situation.remote().filter(seen))
}
