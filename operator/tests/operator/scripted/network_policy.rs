//! The service's network policy beside the other policies of its namespace.

use byzantine_operator::action::Action;
use byzantine_operator::crd::Status;
use byzantine_operator::crd::status::Gateway;
use byzantine_operator::plan::plan;
use byzantine_operator::report::notes;
use byzantine_operator::shared::names::RECORD_ANNOTATION;
use byzantine_operator::shared::object::{Existing, Kind};
use byzantine_resource::GatewayAccess;
use serde_json::{Value, json};

use super::kubelet::NAME;
use super::members::World;
use super::reapply::{condition, delete_and_apply, ledger_annotations};
use super::story::Story;

fn default_deny() -> Value {
    json!({"spec": {"podSelector": {}, "policyTypes": ["Ingress"]}})
}

fn denied() -> World {
    let story = Story::new(1);
    story.change(|inner| inner.put(Kind::NetworkPolicy, "deny", default_deny()));
    World::after(story)
}

/// The ports that a policy opens to everyone.
fn public_ports(policy: &Value) -> Vec<u64> {
    let rules = policy["spec"]["ingress"].as_array().unwrap().iter();
    let public = rules.filter(|it| it["from"].as_array().is_none_or(Vec::is_empty));
    public
        .map(|it| it["ports"][0]["port"].as_u64().unwrap())
        .collect()
}

fn own(world: &World) -> &Value {
    &world
        .observed
        .object(Kind::NetworkPolicy, NAME)
        .unwrap()
        .body
}

fn is_open(world: &World) -> bool {
    let (ports, gateway) = (public_ports(own(world)), world.status().gateway);
    let is_open = gateway == Some(Gateway::Open);
    assert_eq!(ports, if is_open { &[15080, 15008][..] } else { &[] });
    is_open
}

/// Whether the first policy of a new service is open, beside this one.
fn starts_open(name: &str, mut body: Value) -> bool {
    let mut observed = Story::new(1).observe(false);
    let labels = &mut observed.service.spec.0.template.labels;
    labels.insert("team".to_owned(), "a".to_owned());
    body["metadata"]["name"] = json!(name);
    let key = (Kind::NetworkPolicy, name.to_owned());
    observed.objects.insert(key, Existing { body });
    let plan = plan(&observed);
    let is_open = plan.statement.unwrap().status.gateway == Some(Gateway::Open);
    for action in plan.actions {
        if let Action::Apply { object, .. } = action
            && object.kind == Kind::NetworkPolicy
        {
            assert_eq!(public_ports(&object.body).is_empty(), !is_open);
        }
    }
    is_open
}

#[test]
fn a_policy_counts_if_kubernetes_would_isolate_a_replica_for_ingress() {
    let labels = |labels: Value| json!({"podSelector": {"matchLabels": labels}});
    let expression = |key: &str, operator: &str, values: Value| {
        let one = json!({"key": key, "operator": operator, "values": values});
        json!({"podSelector": {"matchExpressions": [one]}})
    };
    let mut both = expression("team", "In", json!(["b"]));
    both["podSelector"]["matchLabels"] = json!({"byzantine.dev/service": NAME});
    for (spec, selects) in [
        (json!({}), true),
        (json!({"podSelector": {}, "egress": [{}]}), true),
        (
            json!({"podSelector": {}, "policyTypes": ["Egress", "Ingress"]}),
            true,
        ),
        (json!({"podSelector": {}, "policyTypes": ["Egress"]}), false),
        (labels(json!({"team": "a"})), true),
        (labels(json!({"team": "a", "tier": "web"})), false),
        (labels(json!({"byzantine.dev/replica": "3"})), true),
        (
            labels(json!({"statefulset.kubernetes.io/pod-name": "wallet-2-0"})),
            true,
        ),
        (labels(json!({"byzantine.dev/service": "other"})), false),
        (labels(json!({"byzantine.dev/seed": NAME})), false),
        (expression("team", "In", json!(["b", "a"])), true),
        (expression("team", "NotIn", json!(["a"])), false),
        (expression("tier", "NotIn", json!(["web"])), true),
        (expression("team", "Exists", Value::Null), true),
        (expression("tier", "Exists", Value::Null), false),
        (expression("tier", "DoesNotExist", Value::Null), true),
        (
            expression("byzantine.dev/service", "DoesNotExist", Value::Null),
            false,
        ),
        (expression("team", "OfALaterKubernetes", json!(["b"])), true),
        (both, false),
    ] {
        assert_eq!(
            starts_open("other", json!({"spec": spec})),
            !selects,
            "{spec}"
        );
    }
}

#[test]
fn the_policy_of_a_deleted_resource_does_not_count_but_a_copy_does() {
    let ours = json!({"byzantine.dev/service": NAME});
    let policy =
        json!({"metadata": {"labels": ours}, "spec": {"podSelector": {"matchLabels": ours}}});
    assert!(starts_open(NAME, policy.clone()));
    assert!(!starts_open("copy", policy));
    assert!(!starts_open(NAME, default_deny()));
}

#[test]
fn a_default_deny_keeps_the_gateway_closed_until_the_user_chooses() {
    let mut world = denied();
    assert!(!is_open(&world));
    let rules = own(&world)["spec"]["ingress"].as_array().unwrap();
    let sources = |rule: usize| rules[rule]["from"].as_array().unwrap().clone();
    let seeds = json!({"podSelector": {"matchLabels": {"byzantine.dev/seed": NAME}}});
    assert_eq!(rules[0]["ports"][0]["port"], 15008);
    assert_eq!(sources(0), [sources(1), sources(2), vec![seeds]].concat());
    assert_eq!(condition(&world, "Ready").0, "Serving");
    let (reason, message) = condition(&world, "GatewayChosen");
    assert_eq!(reason, "GatewayClosed");
    for part in [
        "NetworkPolicy deny",
        "port 15080",
        "spec.networkPolicy.gateway",
    ] {
        assert!(message.contains(part), "{message}");
    }
    let events = notes(&Status::default(), &world.status());
    assert!(events.iter().any(|it| it.warning && it.reason == reason));

    // The other policy is gone for a while, as when a deployment tool replaces everything.
    delete_and_apply(&mut world);
    world.settle();
    assert!(!is_open(&world));

    for access in [GatewayAccess::Open, GatewayAccess::Closed] {
        world.spec().network_policy.gateway = Some(access);
        world.settle();
        assert_eq!(world.status().condition("GatewayChosen"), None);
        world.spec().network_policy.gateway = None;
        world.settle();
        assert_eq!(is_open(&world), access == GatewayAccess::Open);
    }
    assert_eq!(world.deleted_pods, [""; 0]);
}

#[test]
fn a_policy_that_arrives_before_the_first_request_still_counts() {
    let mut story = Story::new(1);
    story.until("open", |it| it.object(Kind::NetworkPolicy, NAME).is_some());
    story.change(|inner| inner.put(Kind::NetworkPolicy, "deny", default_deny()));
    assert!(!is_open(&World::after(story)));
}

#[test]
fn a_service_that_has_served_keeps_its_clients_and_reports_the_other_policy() {
    let mut world = World::new(|_| {});
    assert!(is_open(&world));
    assert_eq!(world.status().condition("GatewayChosen"), None);
    let stays_open = |world: &mut World| {
        world.put(Kind::NetworkPolicy, "deny", default_deny());
        world.settle();
        assert!(is_open(world));
        assert_eq!(condition(world, "GatewayChosen").0, "GatewayOpen");
    };
    stays_open(&mut world);
    delete_and_apply(&mut world);
    stays_open(&mut world);

    // Release 0.4.0 recorded nothing, neither in the status nor on the claims.
    world.observed.service.status.as_mut().unwrap().gateway = None;
    stays_open(&mut world);
    for ordinal in 0..4 {
        let text = &mut ledger_annotations(&mut world, ordinal)[RECORD_ANNOTATION];
        let mut record: Value = serde_json::from_str(text.as_str().unwrap()).unwrap();
        let status = record["status"].as_object_mut().unwrap();
        status.remove("gateway").unwrap();
        *text = json!(record.to_string());
    }
    delete_and_apply(&mut world);
    stays_open(&mut world);
}

#[test]
fn a_policy_that_is_enabled_later_overrides_no_other() {
    let mut world = World::new(|spec| spec.network_policy.enabled = false);
    assert_eq!(world.status().gateway, Some(Gateway::Unmanaged));
    world.put(Kind::NetworkPolicy, "deny", default_deny());
    world.spec().network_policy.enabled = true;
    world.settle();
    assert!(!is_open(&world));
}
