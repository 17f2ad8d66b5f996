//! A single provider: one replica, which no other can vouch for.

use byzantine_operator::shared::object::Kind;
use serde_json::json;

use super::kubelet::NAME;
use super::members::World;
use super::switch::switch_to;

fn condition(world: &World, name: &str) -> (String, String) {
    let mut conditions = world.status().conditions.into_iter();
    let found = conditions.find(|it| it.type_ == name).unwrap();
    (found.status, found.reason)
}

fn assert_healthy(world: &World, replicas: usize) {
    let status = world.status();
    assert_eq!(condition(world, "Ready").0, "True", "{status:#?}");
    assert_eq!(condition(world, "Degraded").0, "False", "{status:#?}");
    assert_eq!(condition(world, "Progressing").0, "False", "{status:#?}");
    assert_eq!(world.observed.all(Kind::StatefulSet).count(), replicas);
}

#[test]
fn it_is_healthy_by_itself_and_lets_its_node_be_drained() {
    let world = World::single(|_| {});
    assert_healthy(&world, 1);
    let reasons = world.status().conditions.into_iter().map(|it| it.reason);
    let reasons: Vec<String> = reasons.collect();
    assert!(reasons.contains(&"QuorumHealthy".to_owned()), "{reasons:?}");
    let budget = world.observed.object(Kind::PodDisruptionBudget, NAME);
    let budget = &budget.unwrap().body["spec"];
    assert_eq!(budget["minAvailable"], 0);
    assert_eq!(budget["unhealthyPodEvictionPolicy"], "AlwaysAllow");
}

#[test]
fn a_rollout_replaces_its_pod_once() {
    let mut world = World::single(|_| {});
    world.deleted_pods.clear();
    world.spec().app.health_path = Some("/up".to_owned());
    world.settle();
    assert_eq!(world.deleted_pods, ["wallet-0-0"]);
    assert_healthy(&world, 1);
}

#[test]
fn it_switches_without_a_trial_and_returns_from_a_version_that_fails() {
    let state = json!({"type": "Memory", "snapshotPath": "/s"});
    let mut world = World::single(|spec| spec.app.state = serde_json::from_value(state).unwrap());
    switch_to(&mut world, "ruin");
    assert_eq!(world.progress().0, "SwitchRefused");
    assert_eq!(
        (world.label(0).as_str(), world.current().number()),
        ("initial", 2)
    );
    switch_to(&mut world, "v:2");
    assert_eq!(world.label(0), world.current().app());
    assert_eq!(world.pod(0)["containers"][0]["image"], "v:2");
    assert!(!world.changes.iter().any(|it| it.contains("Testing")));
    assert_healthy(&world, 1);
}

#[test]
fn it_grows_to_four_replicas() {
    let mut world = World::single(|_| {});
    world.pin_genesis();
    world.spec().fault_tolerance = 1;
    world.settle();
    assert_eq!(world.current().membership().n(), 4);
    assert_healthy(&world, 4);
}
