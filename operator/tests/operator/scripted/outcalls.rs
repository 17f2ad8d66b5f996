//! `spec.outbound.upstreams`: ports first, then the configuration, then the version that calls.

use byzantine_operator::plan::plan;
use byzantine_proof::SecretKey;
use byzantine_resource::{Credential, Relay, Upstream};
use serde_json::{Value, json};

use super::members::World;
use super::sealing::{add, as_directory, config};
use super::switch::switch_to;

fn wallet() -> World {
    let state = json!({"type": "Memory", "snapshotPath": "/s"});
    World::new(|spec| spec.app.state = serde_json::from_value(state).unwrap())
}

fn relay(seed: u8) -> Relay {
    let key = SecretKey::from_seed(&[seed; 32]).public_key();
    Relay::new("relay.payments:15084", key.to_base64())
}

fn set(world: &mut World, names: &[&str]) {
    let upstream = |name: &&str| {
        let mut upstream = Upstream::new(*name, name.to_uppercase(), "https://far.example");
        upstream.credential = Some(Credential::new("Authorization", "/far/key"));
        upstream
    };
    add(&mut world.observed, |it| {
        it.outbound.upstreams = names.iter().map(upstream).collect();
        it.outbound.paths = names.iter().map(|it| format!("/{it}")).collect();
        it.outbound.relay = names.first().map(|_| relay(1));
    });
}

fn calling(names: &[&str]) -> World {
    let mut world = wallet();
    set(&mut world, names);
    world.settle();
    world
}

fn agreed(world: &World) -> Vec<String> {
    let outcalls = world.current().outcalls();
    outcalls.map_or_else(Vec::new, |it| it.upstreams().to_vec())
}

/// The upstreams of a replica's sidecar, in the order of their ports.
fn ports(world: &World, ordinal: u32) -> Vec<Value> {
    let config = config(&world.observed, ordinal);
    let all = config["outbound"]["upstreams"].as_array().into_iter();
    all.flatten().map(|it| it["name"].clone()).collect()
}

fn has_variable(world: &World, ordinal: u32, name: &str, port: u16) -> bool {
    let variable = json!({"name": name, "value": format!("http://127.0.0.1:{port}")});
    let pod = world.pod(ordinal).to_string();
    pod.contains(&variable.to_string())
}

#[test]
fn an_upstream_is_agreed_after_its_ports_and_before_its_variable() {
    let mut world = wallet();
    let label = world.label(0);
    set(&mut world, &["pay"]);
    while agreed(&world).is_empty() {
        assert!(world.step(), "{:?}", world.progress());
    }
    for ordinal in 0..4 {
        assert_eq!(ports(&world, ordinal), ["pay"]);
        assert!(!has_variable(&world, ordinal, "PAY", 14100));
    }
    world.settle();
    assert_ne!(world.label(0), label);
    for ordinal in 0..4 {
        assert!(has_variable(&world, ordinal, "PAY", 14100));
        let given = json!([world.pod(ordinal), config(&world.observed, ordinal)]).to_string();
        assert!(!given.contains("far.example") && !given.contains("/far/key"));
    }
}

#[test]
fn a_version_keeps_its_ports_until_it_is_replaced() {
    for wanted in [&["pay"][..], &[]] {
        let mut world = calling(&["mail", "pay"]);
        set(&mut world, wanted);
        switch_to(&mut world, "silent");
        assert_eq!(world.status().change, "Testing on r3");
        assert_eq!(ports(&world, 0), ["mail", "pay"]);
        assert!(config(&world.observed, 0)["outbound"]["relay"].is_string());
        assert_eq!(ports(&world, 3), wanted);
        assert_eq!(agreed(&world), ["mail", "pay"]);

        switch_to(&mut world, "wallet:2");
        assert_eq!(ports(&world, 0), wanted);
        assert_eq!(agreed(&world), wanted);
    }
}

#[test]
fn paths_the_key_and_what_only_the_relay_uses_replace_no_pod() {
    let mut world = calling(&["pay"]);
    world.deleted_pods.clear();
    add(&mut world.observed, |it| {
        it.outbound.relay = Some(relay(2));
        it.outbound.paths.push("/refunds".to_owned());
        it.outbound.upstreams[0] = Upstream::new("pay", "PAY", "https://other.example");
    });
    world.settle();
    let outcalls = world.current().outcalls().unwrap();
    assert_eq!(Some(*outcalls.relay()), relay(2).key());
    assert_eq!(outcalls.paths(), ["/pay", "/refunds"]);
    assert!(world.deleted_pods.is_empty());
}

/// Adoption: outcalls wait for it, and do not hold it up.
#[test]
fn outcalls_of_an_earlier_behavior_version_follow_its_adoption() {
    let mut world = World::of_version(7, |spec| spec.http.behavior = Some(7));
    set(&mut world, &["pay"]);
    world.settle();
    let (reason, message) = world.progress();
    assert_eq!(reason, "Reconfiguring");
    assert!(message.contains("to adopt behavior version 8"), "{message}");
    assert_eq!(world.status().successor(), None);

    world.delay = None;
    world.settle();
    assert_eq!(agreed(&world), ["pay"]);
}

#[test]
fn only_a_new_service_is_not_ready_before_it_can_make_outcalls() {
    let ready = |world: &World| {
        let status = plan(&world.observed).statement.unwrap().status;
        let ready = status.conditions.into_iter().find(|it| it.type_ == "Ready");
        ready.unwrap().reason
    };
    let mut world = wallet();
    world.admits = false;
    set(&mut world, &["pay"]);
    world.settle();
    assert_eq!(ready(&world), "Serving");
    let status = world.observed.service.status.as_mut().unwrap();
    status.conditions.clear();
    assert_eq!(ready(&world), "Starting");
    world.admits = true;
    world.settle();
    assert_eq!(ready(&world), "Serving");
}

#[test]
fn readers_get_the_variables_and_leave_the_ports_of_upstreams_free() {
    let mut world = World::new(as_directory);
    add(&mut world.observed, |it| {
        (it.app.readers, it.app.state.crash_safe) = (1, Some(true));
    });
    set(&mut world, &["pay"]);
    world.settle();
    let config = config(&world.observed, 0);
    assert_eq!(config["outbound"]["upstreams"][0]["port"], 14100);
    let reader = &config["readers"]["processes"][0];
    assert_eq!(reader["address"], "127.0.0.1:15100");
    assert_eq!(world.pod(0).to_string().matches("\"PAY\"").count(), 2);
}
