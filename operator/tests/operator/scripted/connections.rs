//! `spec.app.connections` and `spec.outbound.direct`, which only a switch changes.

use byzantine_resource::{AppRollout, Connections, OutboundDirect, OutboundReplays, State};
use serde_json::{Value, json};

use super::members::World;
use super::reapply::{condition, delete_and_apply};
use super::sealing::{add, as_directory, assert_held, config};
use super::switch::{switch_to, wallet};

fn set(world: &mut World, connections: Connections) {
    add(&mut world.observed, |it| it.app.connections = connections);
}

#[track_caller]
fn assert_all_have(world: &World, expected: &Value) {
    for ordinal in 0..4 {
        assert_eq!(config(&world.observed, ordinal)["connections"], *expected);
    }
}

#[test]
fn a_change_is_a_switch_with_either_kind_of_rollout() {
    let stateless = World::new(|spec| {
        spec.app.state = serde_json::from_value::<State>(json!({"type": "None"})).unwrap();
    });
    let worlds = [wallet(), World::new(as_directory), stateless];
    let rollouts = [AppRollout::Switch, AppRollout::Rolling, AppRollout::Rolling];
    for (mut world, rollout) in worlds.into_iter().zip(rollouts) {
        world.spec().rollout.app = rollout;
        for (connections, expected) in [
            (Connections::Reuse, json!("Reuse")),
            (Connections::PerCall, Value::Null),
        ] {
            let label = world.label(0);
            set(&mut world, connections);
            world.settle();
            assert_ne!(world.label(0), label);
            assert_all_have(&world, &expected);
        }
    }
}

#[test]
fn only_the_new_version_has_the_new_value() {
    let mut world = wallet();
    set(&mut world, Connections::Reuse);
    switch_to(&mut world, "silent");
    assert_eq!(world.status().change, "Testing on r3");
    assert_eq!(config(&world.observed, 3)["connections"], "Reuse");
    assert_eq!(config(&world.observed, 0)["connections"], Value::Null);

    switch_to(&mut world, "late");
    assert_eq!(world.progress().0, "SwitchRefused");
    assert_all_have(&world, &Value::Null);
}

#[test]
fn a_change_that_is_held_back_replaces_no_pod() {
    let mut world = World::new(|spec| spec.rollout.app = AppRollout::Rolling);
    world.deleted_pods.clear();
    set(&mut world, Connections::Reuse);
    world.settle();
    assert_held(&world, "spec.rollout.replay");
    assert_eq!(world.deleted_pods, [""; 0]);
}

#[test]
fn retained_volumes_need_their_value() {
    let mut world = wallet();
    world.pin_genesis();
    world.spec().rollout.app = AppRollout::Rolling;
    set(&mut world, Connections::Reuse);
    world.settle();
    delete_and_apply(&mut world);
    set(&mut world, Connections::PerCall);
    world.settle();
    let (_, message) = condition(&world, "Stalled");
    assert!(message.contains("set it to Reuse"), "{message}");

    set(&mut world, Connections::Reuse);
    world.settle();
    assert_all_have(&world, &json!("Reuse"));
}

#[test]
fn direct_calls_change_only_with_the_version() {
    let allowed = |world: &World, ordinal| {
        config(&world.observed, ordinal)["outbound"]["allowDirect"] == true
    };
    let direct =
        |world: &mut World, value| add(&mut world.observed, |it| it.outbound.direct = Some(value));
    let mut world = wallet();
    world.spec().rollout.app = AppRollout::Rolling;
    let label = world.label(0);
    direct(&mut world, OutboundDirect::Block);
    world.settle();
    assert_eq!(world.label(0), label, "that is the default");
    direct(&mut world, OutboundDirect::Allow);
    world.settle();
    assert_ne!(world.label(0), label);
    assert!((0..4).all(|it| allowed(&world, it)));

    let mut world = wallet();
    direct(&mut world, OutboundDirect::Allow);
    switch_to(&mut world, "silent");
    assert!(allowed(&world, 3) && !allowed(&world, 0));
}

#[test]
fn no_replay_makes_the_calls_that_were_refused() {
    let mut world = World::new(|spec| spec.rollout.replay = true);
    let label = world.label(0);
    add(&mut world.observed, |it| {
        it.outbound.direct = Some(OutboundDirect::Allow);
    });
    world.settle();
    assert_held(&world, "the calls that were refused");
    add(&mut world.observed, |it| {
        it.outbound.replays = OutboundReplays::Block;
    });
    world.settle();
    assert_ne!(world.label(0), label);
}
