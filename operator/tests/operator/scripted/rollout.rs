//! When the replacement of a pod ends, if too few replicas run to confirm that it has caught up.

use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::plan;
use serde_json::json;

use super::kubelet::{self, REPLICAS};
use super::story::Story;

#[test]
fn a_replacement_does_not_end_on_the_status_of_a_pod_whose_sidecar_is_silent() {
    let (observed, replaced) = with_a_new_pod();
    let others = [(replaced + 1) % REPLICAS, (replaced + 2) % REPLICAS];
    assert_eq!(replacing(observed, &others), Some(replaced));
}

/// Otherwise no rollout could repair a service that has no quorum.
#[test]
fn a_replacement_ends_without_a_quorum_once_the_new_sidecar_answers() {
    let (observed, replaced) = with_a_new_pod();
    let two = [replaced, (replaced + 1) % REPLICAS];
    assert_eq!(replacing(observed, &two), None);
}

#[test]
fn an_operator_that_reaches_no_sidecar_relies_on_the_status_of_the_pod() {
    let (observed, _) = with_a_new_pod();
    assert_eq!(replacing(observed, &[]), None);
}

/// A rollout whose first new pod runs but is not ready, with the ordinal of that pod.
fn with_a_new_pod() -> (Observed, u32) {
    let mut story = Story::new(1);
    story.until("serving", |inner| {
        (0..REPLICAS).all(|it| kubelet::is_well(inner, it))
    });
    story.change(|inner| {
        inner.edit(|service| {
            let resources = &mut service.spec.0.app.resources;
            resources.insert("requests".to_owned(), json!({"cpu": "10m"}));
        });
    });
    story.until("deleted", |inner| inner.disturbed.is_some());
    story.until("running", |inner| {
        kubelet::reports(inner).contains_key(&inner.disturbed.unwrap())
    });
    let observed = story.observe(false);
    let replaced = observed.status().replacing.unwrap().ordinal;
    (observed, replaced)
}

/// The replica that is being replaced after a reconcile in which only these sidecars are left.
fn replacing(mut observed: Observed, left: &[u32]) -> Option<u32> {
    observed.reports.retain(|ordinal, _| left.contains(ordinal));
    for peer in observed.reports.values_mut().flat_map(|it| &mut it.peers) {
        peer.connected = left.contains(&peer.replica.into());
    }
    let status = plan(&observed).statement.unwrap().status;
    status.replacing.map(|turn| turn.ordinal)
}
