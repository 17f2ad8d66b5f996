//! The relay that the operator runs, and the Secrets that only it may get.

use byzantine_operator::crd::upgrade::UpgradeStage;
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::Kind;
use byzantine_proof::{PublicKey, SecretKey};
use byzantine_resource::Spec;
use serde_json::{Value, json};

use super::kubelet::NAME;
use super::members::World;
use super::reapply::condition;
use super::sealing::{add, as_directory, config};
use super::switch::switch_to;

fn set(world: &mut World, names: &[&str]) {
    let upstream = |name: &&str| {
        let secret = json!({"name": "providers", "key": name});
        let credential = json!({"header": "Authorization", "secretKeyRef": secret});
        json!({"name": name, "env": name.to_uppercase(), "url": "https://far.example", "credential": credential})
    };
    let paths = Vec::from_iter(names.iter().map(|it| format!("/{it}")));
    let outbound = json!({"paths": paths, "upstreams": Vec::from_iter(names.iter().map(upstream))});
    add(&mut world.observed, |it| {
        it.outbound = serde_json::from_value(outbound).unwrap();
    });
}

fn template(world: &World) -> Value {
    let set = world
        .observed
        .object(Kind::StatefulSet, &names::relay(NAME));
    set.unwrap().body["spec"]["template"].clone()
}

/// Gives the relay a new pod, and returns the key that this reports.
fn start_pod(world: &mut World, seed: u8, ready: &str) -> PublicKey {
    let key = SecretKey::from_seed(&[seed; 32]).public_key();
    let set = world
        .observed
        .object(Kind::StatefulSet, &names::relay(NAME));
    let mut pod = template(world);
    pod["metadata"]["ownerReferences"] = json!([{"controller": true, "uid": set.unwrap().uid()}]);
    let ended = json!({"terminated": {"exitCode": 0, "message": key.to_base64()}});
    pod["status"] = json!({
        "conditions": [{"type": "Ready", "status": ready}],
        "initContainerStatuses": [{"name": "key", "state": ended}],
    });
    world.put(Kind::Pod, &names::relay_pod(NAME), pod);
    world.settle();
    key
}

fn relaying(names: &[&str]) -> World {
    let mut world = World::new(as_directory);
    set(&mut world, names);
    world.settle();
    start_pod(&mut world, 1, "True");
    world
}

fn agreed_key(world: &World) -> Option<PublicKey> {
    world.current().outcalls().map(|it| *it.relay())
}

#[test]
fn the_key_of_each_ready_pod_is_agreed_and_no_replica_gets_the_secret() {
    let mut world = World::new(as_directory);
    set(&mut world, &["pay"]);
    world.settle();
    start_pod(&mut world, 1, "False");
    assert_eq!(agreed_key(&world), None);
    assert_eq!(condition(&world, "RelayReady").0, "RelayStarting");
    assert!(template(&world).to_string().contains("providers"));
    assert!(
        template(&world)["metadata"]["labels"]
            .get(names::SERVICE_LABEL)
            .is_none()
    );
    start_pod(&mut world, 1, "True");
    world.deleted_pods.clear();
    for seed in 2..4 {
        let key = start_pod(&mut world, seed, "True");
        assert_eq!(agreed_key(&world), Some(key));
        assert_eq!(condition(&world, "RelayReady").0, "Relaying");
        world.remove(Kind::Pod, &names::relay_pod(NAME));
        world.settle();
        assert_eq!(agreed_key(&world), Some(key));
    }
    assert!(world.deleted_pods.is_empty());
    let config = config(&world.observed, 0);
    assert_eq!(
        config["outbound"]["relay"],
        format!("{NAME}-relay.default.svc:15084")
    );
    assert!(
        !json!([world.pod(0), config])
            .to_string()
            .contains("providers")
    );
}

#[test]
fn a_changed_url_replaces_only_the_relay() {
    let mut world = relaying(&["pay"]);
    world.deleted_pods.clear();
    add(&mut world.observed, |it| {
        "https://other.example".clone_into(&mut it.outbound.upstreams[0].url);
    });
    world.settle();
    assert_eq!(world.deleted_pods, [names::relay_pod(NAME)]);
    assert!(template(&world).to_string().contains("other.example"));
}

#[test]
fn the_serving_version_keeps_its_relay_until_it_is_replaced() {
    for wanted in [&["pay"][..], &[]] {
        let mut world = relaying(&["mail", "pay"]);
        let before = template(&world);
        set(&mut world, wanted);
        switch_to(&mut world, "ruin");
        assert!(world.status().change.starts_with("Refused"));
        world.remove(Kind::Pod, &names::relay_pod(NAME));
        world.settle();
        assert_eq!(template(&world), before);
        let key = start_pod(&mut world, 2, "True");
        assert_eq!(agreed_key(&world), Some(key));

        switch_to(&mut world, "wallet:2");
        for kind in [
            Kind::StatefulSet,
            Kind::Service,
            Kind::ConfigMap,
            Kind::NetworkPolicy,
        ] {
            assert_eq!(
                world.has(kind, &names::relay(NAME)),
                !wanted.is_empty(),
                "{kind}"
            );
        }
        assert!(wanted.is_empty() || !template(&world).to_string().contains("mail"));
    }
}

#[test]
fn env_from_is_part_of_the_version_and_cannot_take_a_credential() {
    let mut world = relaying(&["pay"]);
    let sources = |world: &mut World, secret: &str| {
        let all = json!([{"configMapRef": {"name": "settings"}}, {"secretRef": {"name": secret}}]);
        add(&mut world.observed, |it| {
            it.app.env_from = serde_json::from_value(all).unwrap();
        });
        world.settle();
        world.pod(0)["containers"][0]["envFrom"].clone()
    };
    let mut labels = Vec::new();
    for value in ["1", "2"] {
        world.put(
            Kind::ConfigMap,
            "settings",
            json!({"data": {"LIMIT": value}}),
        );
        let taken = sources(&mut world, "own");
        let copy = world.observed.object(
            Kind::ConfigMap,
            taken[0]["configMapRef"]["name"].as_str().unwrap(),
        );
        assert_eq!(
            (
                &copy.unwrap().body["immutable"],
                &taken[1]["secretRef"]["name"]
            ),
            (&json!(true), &json!("own"))
        );
        labels.push(world.label(0));
    }
    assert_ne!(labels[0], labels[1]);
    assert_eq!(
        sources(&mut world, "providers")[1]["secretRef"]["name"],
        "own"
    );
    let (reason, message) = condition(&world, "Stalled");
    assert!(
        reason == "InvalidSpec" && message.contains("spec.app.envFrom"),
        "{message}"
    );
}

#[test]
fn a_working_relay_outlasts_a_switch_that_begins_with_its_change() {
    let mut world = relaying(&["pay"]);
    add(&mut world.observed, |it| {
        "https://other.example".clone_into(&mut it.outbound.upstreams[0].url);
        "wallet:2".clone_into(&mut it.app.image);
    });
    let mut steps = 0;
    while world.has(Kind::Pod, &names::relay_pod(NAME)) {
        world.step();
        steps += 1;
        assert!(steps < 2000, "the relay is never replaced");
    }
    assert!((0..4).all(|it| world.label(it) != "initial"));
}

#[test]
fn a_relay_keeps_its_image_until_it_is_its_services_turn() {
    let mut world = relaying(&["pay"]);
    "byz:2".clone_into(&mut world.observed.settings.relay_image);
    world.settle();
    assert_eq!(template(&world)["spec"]["containers"][0]["image"], "byz:1");
    let status = world.observed.service.status.as_mut().unwrap();
    status.upgrade.as_mut().unwrap().stage = UpgradeStage::Running;
    world.settle();
    assert_eq!(template(&world)["spec"]["containers"][0]["image"], "byz:2");

    let stage = |world: &World| world.status().upgrade.unwrap().stage;
    start_pod(&mut world, 2, "False");
    assert_eq!(stage(&world), UpgradeStage::Running);
    let pod = (Kind::Pod, names::relay_pod(NAME));
    let waiting = json!([{"name": "key", "state": {"waiting": {"reason": "ImagePullBackOff"}}}]);
    world.observed.objects.get_mut(&pod).unwrap().body["status"]["initContainerStatuses"] = waiting;
    world.settle();
    assert_eq!(stage(&world), UpgradeStage::Failed);
    start_pod(&mut world, 2, "True");
    assert_eq!(stage(&world), UpgradeStage::Current);
}

fn stateless(spec: &mut Spec) {
    spec.app.state = serde_json::from_value(json!({"type": "None"})).unwrap();
}

fn variable(world: &World, name: &str) -> Value {
    let mut all = world.pod(0)["containers"][0]["env"]
        .as_array()
        .unwrap()
        .iter();
    all.find(|it| it["name"] == name)
        .map_or_default(|it| it["value"].clone())
}

#[test]
fn a_stateless_app_gets_the_addresses_that_the_library_would_give_it() {
    let mut world = World::new(stateless);
    set(&mut world, &["mail", "pay"]);
    world.settle();
    assert_eq!(variable(&world, "PAY"), "http://127.0.0.2:14101");
    assert_eq!(variable(&world, "no_proxy"), "127.0.0.1,127.0.0.2");
    world.spec().app.env_from =
        serde_json::from_value(json!([{"secretRef": {"name": "own"}}])).unwrap();
    world.settle();
    assert_eq!(
        variable(&world, "no_proxy"),
        "$(no_proxy),$(NO_PROXY),127.0.0.1,127.0.0.2"
    );
}

/// Adoption: the variables of an app change only at a switch by snapshot.
#[test]
fn a_stateless_app_that_had_upstreams_before_keeps_its_variables() {
    let mut world = World::of_version(8, stateless);
    set(&mut world, &["mail", "pay"]);
    world.settle();
    world.delay = None;
    world.settle();
    assert_eq!(world.current().http().behavior, byzantine_behavior::LATEST);
    switch_to(&mut world, "wallet:2");
    assert_eq!(variable(&world, "PAY"), "http://127.0.0.1:14101");
    assert_eq!(variable(&world, "no_proxy"), Value::Null);
}
