//! Replaces the headless peer Services of earlier releases, since `clusterIP` is immutable.
//!
//! Established links do not depend on a Service. Only one is missing at a time, so a cluster that
//! refuses the new ones costs one replica its name at most.

use super::objects::delete;
use crate::action::Action;
use crate::names;
use crate::object::{Existing, Kind};
use crate::situation::Situation;

/// Drops the updates of headless peer Services, and deletes the first one. The next plan creates it
/// again.
pub(super) fn replace_headless_services(situation: &Situation<'_>, actions: &mut Vec<Action>) {
    let (observed, name) = (situation.observed, situation.subject().name());
    let peers = (0..situation.replicas()).map(|ordinal| names::replica(&name, ordinal));
    let peers = peers.filter_map(|name| observed.object(Kind::Service, &name));
    let peers: Vec<_> = peers.filter(|it| observed.owns(it)).collect();
    let is_headless = |it: &&Existing| it.body["spec"]["clusterIP"] == "None";
    let headless: Vec<_> = peers.iter().copied().filter(is_headless).collect();
    actions.retain(|action| {
        action.kind() != Kind::Service || headless.iter().all(|it| it.name() != action.name())
    });
    let creates = |action: &Action| action.kind() == Kind::Service && action.makes_new();
    if !actions.iter().any(creates) && !peers.iter().any(|it| it.is_going()) {
        actions.extend(headless.first().map(|it| delete(Kind::Service, it)));
    }
}
