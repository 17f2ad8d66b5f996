//! Services in a cluster with nodes of two architectures.

use std::collections::BTreeMap;

use byzantine_operator::action::Action;
use byzantine_operator::crd::ByzantineService;
use byzantine_operator::observe::observed::{Architectures, Observed};
use byzantine_operator::plan::plan;
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::Kind;
use byzantine_resource::Spec;
use serde_json::{Value, json};

use super::kubelet::{self, NAME, REPLICAS};
use super::members::World;
use super::reapply::delete_and_apply;
use super::story::Story;

const LABEL: &str = "kubernetes.io/arch";

/// The architecture of each node.
fn nodes() -> BTreeMap<String, String> {
    let of =
        |kind: &'static str| (0..REPLICAS).map(move |it| (format!("{kind}-{it}"), kind.into()));
    of("amd64").chain(of("arm64")).collect()
}

/// Adds what the operator learns by reading the nodes.
pub(crate) fn describe_nodes(observed: &mut Observed, commonest: Option<&str>) {
    observed.architectures = Some(Architectures {
        nodes: nodes(),
        commonest: commonest.map(str::to_owned),
    });
}

pub(crate) fn has_nodes(observed: &Observed) -> bool {
    observed.architectures.is_some()
}

/// The architecture in the record of a ledger claim.
fn recorded(world: &World) -> Value {
    let mut claims = world.observed.all(Kind::PersistentVolumeClaim);
    let record = claims
        .find_map(|it| it.annotation("byzantine.dev/record"))
        .unwrap();
    serde_json::from_str::<Value>(record).unwrap()["status"]["architecture"].take()
}

/// Gives a pod a node. Without a selector, the architectures alternate.
pub(crate) fn schedule(pod: &mut Value, ordinal: u32) {
    let selected = pod["spec"]["nodeSelector"][LABEL].as_str();
    let architecture = selected.unwrap_or(["arm64", "amd64"][ordinal as usize % 2]);
    pod["spec"]["nodeName"] = json!(format!("{architecture}-{ordinal}"));
}

fn story(seed: u64, edit: impl FnOnce(&mut Spec)) -> Story {
    let story = Story::new(seed);
    story.change(|inner| {
        inner.has_nodes = true;
        inner.edit(|service| edit(&mut service.spec.0));
    });
    story
}

fn world(edit: impl FnOnce(&mut Spec)) -> World {
    let mut world = World::after(story(1, edit));
    world.pin_genesis();
    world.settle();
    world
}

/// The architectures on which the pods run.
fn running(observed: &Observed) -> Vec<String> {
    let pods = observed.pods().into_values();
    pods.map(|it| nodes()[&it.node.unwrap()].clone()).collect()
}

/// What the templates of the `StatefulSet`s select.
fn selected(observed: &Observed) -> Vec<Option<&str>> {
    let sets = observed.all(Kind::StatefulSet);
    let pods = sets.map(|it| &it.body["spec"]["template"]["spec"]);
    pods.map(|it| it["nodeSelector"][LABEL].as_str()).collect()
}

fn select(spec: &mut Spec, architecture: &str) {
    let selector = &mut spec.template.node_selector;
    selector.insert(LABEL.to_owned(), architecture.to_owned());
}

fn allow_mixing(service: &mut ByzantineService) {
    service.spec.0.template.mixed_architectures = true;
}

#[test]
fn all_replicas_get_the_architecture_of_the_first_pod_which_is_not_restarted() {
    let mut story = story(1, |_| ());
    story.until("ready", |inner| {
        (0..REPLICAS).all(|ordinal| kubelet::is_well(inner, ordinal))
    });
    story.change(|inner| assert_eq!(inner.replacements, 0));
    let mut world = World::after(story);
    world.pin_genesis();
    world.settle();
    assert_eq!(running(&world.observed), ["arm64"; 4]);
    assert_eq!(selected(&world.observed), [Some("arm64"); 4]);
    assert_eq!(recorded(&world), "arm64");
    assert!(world.deleted_pods.is_empty());
}

#[test]
fn crashes_and_old_reads_do_not_mix_architectures() {
    for seed in 0..4 {
        let mut story = story(seed, |_| ());
        story.told();
        let observed = story.observe(false);
        assert_eq!(running(&observed), ["arm64"; 4], "seed {seed}");
    }
}

#[test]
fn the_others_wait_for_the_first_node_unless_nodes_cannot_be_read() {
    let mut story = story(1, |_| ());
    let first = names::replica(NAME, 0);
    story.until("a set", |inner| {
        inner.object(Kind::StatefulSet, &first).is_some()
    });
    let mut observed = story.observe(false);
    observed.objects.retain(|(kind, _), _| *kind != Kind::Pod);
    let sets = |observed: &Observed| {
        let actions = plan(observed).actions;
        actions
            .iter()
            .filter(|it| it.kind() == Kind::StatefulSet)
            .count()
    };
    assert_eq!((selected(&observed), sets(&observed)), (vec![None], 0));
    let status = plan(&observed).statement.unwrap().status;
    assert!(status.members[3].message.contains("replica 0 has a node"));

    let mut named = observed.clone();
    select(&mut named.service.spec.0, "amd64");
    assert!(sets(&named) >= 3);
    observed.architectures = None;
    assert_eq!(sets(&observed), 3);
}

#[test]
fn the_architecture_outlasts_the_pods_the_resource_and_a_replacement() {
    let mut world = world(|_| ());
    delete_and_apply(&mut world);
    describe_nodes(&mut world.observed, Some("amd64"));
    world.settle();
    assert_eq!(running(&world.observed), ["arm64"; 4]);
    let raised = json!([{"ordinal": 1, "incarnation": 2}]);
    world.spec().overrides = serde_json::from_value(raised).unwrap();
    world.settle();
    assert_eq!(world.current().membership().epoch(), 1);
    assert_eq!(running(&world.observed), ["arm64"; 4]);
}

#[test]
fn a_node_selector_moves_the_service_and_the_status_follows_the_last_pod() {
    let mut world = world(|_| ());
    select(world.spec(), "amd64");
    while world.deleted_pods.len() < 4 {
        assert_eq!(recorded(&world), "arm64");
        world.step();
    }
    world.settle();
    assert_eq!(recorded(&world), "amd64");
    world.spec().template.node_selector.clear();
    world.settle();
    assert_eq!(running(&world.observed), ["amd64"; 4]);
}

#[test]
fn a_replicas_own_selector_does_not_decide_for_the_others() {
    let own = json!([{"ordinal": 0, "nodeSelector": {LABEL: "arm64"}}]);
    let world = world(|spec| spec.overrides = serde_json::from_value(own).unwrap());
    assert_eq!(
        running(&world.observed),
        ["arm64", "amd64", "amd64", "amd64"]
    );
}

#[test]
fn the_manifest_can_allow_mixed_architectures() {
    let story = story(1, |_| ());
    story.change(|inner| inner.edit(allow_mixing));
    let mixed = World::after(story);
    assert_eq!(
        running(&mixed.observed),
        ["arm64", "amd64", "arm64", "amd64"]
    );

    let mut world = world(|_| ());
    allow_mixing(&mut world.observed.service);
    world.settle();
    assert_eq!(selected(&world.observed), [None; 4]);
    assert_eq!(recorded(&world), Value::Null);
    assert!(world.deleted_pods.is_empty());
}

/// Adoption: it leaves the pods alone.
#[test]
fn an_earlier_service_keeps_its_templates_after_it_adopts_the_version() {
    let mut world = World::of_version(6, |spec| select(spec, "amd64"));
    describe_nodes(&mut world.observed, None);
    world.delay = None;
    world.settle();
    assert_eq!(world.status().behavior, Some(byzantine_behavior::LATEST));
    assert_eq!(recorded(&world), Value::Null);
    world.spec().template.node_selector.clear();
    world.settle();
    assert_eq!(selected(&world.observed), [None; 4]);
}

#[test]
fn the_first_pod_prefers_the_architecture_with_more_nodes() {
    let mut observed = story(1, |_| ()).observe(false);
    describe_nodes(&mut observed, Some("amd64"));
    let actions = plan(&observed).actions;
    let sets = actions.iter().filter_map(|it| match it {
        Action::Apply { object, .. } if object.kind == Kind::StatefulSet => Some(&object.body),
        _ => None,
    });
    let pods: Vec<_> = sets.map(|it| &it["spec"]["template"]["spec"]).collect();
    let affinity = &pods[0]["affinity"]["nodeAffinity"];
    let term = &affinity["preferredDuringSchedulingIgnoredDuringExecution"][0];
    assert_eq!(
        term["preference"]["matchExpressions"][0]["values"],
        json!(["amd64"])
    );
    assert_eq!((pods.len(), &pods[0]["nodeSelector"]), (1, &Value::Null));
}

#[test]
fn replicas_that_an_earlier_operator_has_just_created_get_no_selector() {
    let mut story = Story::new(1);
    story.until("pods", |inner| {
        (0..REPLICAS).all(|it| inner.object(Kind::Pod, &names::pod(NAME, it)).is_some())
    });
    let mut observed = story.observe(false);
    for (_, pod) in observed.objects.iter_mut().filter(|it| it.0.0 == Kind::Pod) {
        pod.body["spec"]["nodeName"] = json!("arm64-0");
    }
    describe_nodes(&mut observed, None);
    let planned = format!("{:?}", plan(&observed).actions);
    assert!(
        !planned.contains(LABEL) && !planned.contains("arm64"),
        "{planned}"
    );
}

#[test]
fn replicas_in_one_zone_are_reported_if_the_cluster_has_another() {
    let pinned = format!("wallet@sha256:{}", "0".repeat(64));
    let mut observed = world(|spec| spec.app.image = pinned).observed;
    let independence = |observed: &Observed| {
        let status = plan(observed).statement.unwrap().status;
        let condition = status.condition("FaultsIndependent").unwrap();
        format!("{}: {}", condition.reason, condition.message)
    };
    observed.zones = nodes().into_keys().map(|it| (it, "a".into())).collect();
    let alone = independence(&observed);
    assert!(alone.starts_with("Spread: no node runs"), "{alone}");
    observed.zones.insert("unused".into(), "b".into());
    let shared = independence(&observed);
    assert!(shared.starts_with("SharedZone: 4 replicas"), "{shared}");
}
