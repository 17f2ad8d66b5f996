//! `spec.service.gateways`: a Service for each gateway, and the list that pages read.

use byzantine_operator::shared::object::{Existing, Kind};
use serde_json::{Value, json};

use super::kubelet::NAME;
use super::members::World;

fn gateway_services(world: &World) -> Vec<&str> {
    let names = world.observed.all(Kind::Service).map(Existing::name);
    names.filter(|name| name.ends_with("-http")).collect()
}

fn listed(world: &World) -> Value {
    let name = format!("{NAME}-byzantine");
    let map = world.observed.object(Kind::ConfigMap, &name).unwrap();
    let text = map.body["data"]["sidecar.yaml"].as_str().unwrap();
    serde_yaml::from_str::<Value>(text).unwrap()["http"]["gateways"].take()
}

#[test]
fn services_and_the_list_follow_the_spec() {
    let mut world = World::single(|_| {});
    world.pin_genesis();
    assert_eq!(
        (gateway_services(&world), listed(&world)),
        (vec![], Value::Null)
    );

    world.spec().service.gateways = vec!["https://r0.example".to_owned()];
    world.settle();
    assert_eq!(gateway_services(&world), ["wallet-0-http"]);
    assert_eq!(listed(&world), json!(["https://r0.example"]));

    world.spec().fault_tolerance = 1;
    world.settle();
    assert_eq!(gateway_services(&world).len(), 4);
    let last = world.observed.object(Kind::Service, "wallet-3-http");
    let selector = &last.unwrap().body["spec"]["selector"];
    assert_eq!(selector["byzantine.dev/replica"], "3");

    world.spec().service.gateways.clear();
    world.settle();
    assert_eq!(
        (gateway_services(&world), listed(&world)),
        (vec![], Value::Null)
    );
}
