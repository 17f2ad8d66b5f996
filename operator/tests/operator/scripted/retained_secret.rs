//! A resource is created beside the Secret of a deleted one.

use byzantine_operator::action::Action;
use byzantine_operator::plan::plan;
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::Kind;
use byzantine_resource::Retention;
use serde_json::json;

use super::kubelet::NAME;
use super::members::World;
use super::reapply::{condition, delete_and_apply};
use super::story::Story;

/// A new resource, with the claims and the Secret of the last one.
fn retained() -> World {
    let mut world = World::new(|_| {});
    delete_and_apply(&mut world);
    world.put(Kind::Secret, &names::secret(NAME), json!({}));
    world
}

fn is_refused(world: &World) -> bool {
    let plan = plan(&world.observed);
    let status = plan.statement.unwrap().status;
    let stalled = status.condition("Stalled");
    let is_refused = stalled.is_some_and(|it| it.reason == "SecretRefused");
    assert!(!is_refused || plan.actions.is_empty());
    is_refused
}

#[test]
fn a_new_service_starts_only_once_the_old_secret_is_deleted() {
    let mut world = retained();
    (0..4).for_each(|ordinal| world.lose_volume(ordinal));
    world.settle();
    let (reason, message) = condition(&world, "Ready");
    assert_eq!(reason, "SecretRefused");
    for part in [
        "would repeat the random numbers",
        "restore its claims",
        "kubectl get secret wallet-randomness -n default -o yaml",
        "kubectl delete secret wallet-randomness -n default",
    ] {
        assert!(message.contains(part), "{message}");
    }
    assert_eq!(world.observed.objects.len(), 1);

    world.remove(Kind::Secret, &names::secret(NAME));
    let plan = plan(&world.observed);
    assert!(
        plan.actions
            .iter()
            .any(|it| matches!(it, Action::Conceal(_)))
    );
    assert_eq!(plan.statement.unwrap().status.condition("Stalled"), None);
}

/// A restore may create the objects in any order.
#[test]
fn the_service_resumes_when_its_claims_arrive_after_the_resource() {
    let mut world = retained();
    assert!(!is_refused(&world));
    let objects = world.observed.objects.clone();
    (0..4).for_each(|ordinal| world.lose_volume(ordinal));
    world.settle();
    assert!(is_refused(&world));
    world.observed.objects = objects;
    world.settle();
    assert_eq!(condition(&world, "Ready").0, "Serving");
    assert_eq!(world.status().condition("Stalled"), None);
}

#[test]
fn claims_that_are_about_to_go_do_not_count() {
    let owners = json!([{"controller": true, "uid": "the-deleted-service"}]);
    let time = json!("2027-01-01T00:00:00Z");
    let mut world = retained();
    let objects = world.observed.objects.clone();
    for (field, value) in [("ownerReferences", owners), ("deletionTimestamp", time)] {
        world.observed.objects = objects.clone();
        for object in world.observed.objects.values_mut() {
            object.body["metadata"][field] = value.clone();
        }
        assert!(is_refused(&world), "{field}");
    }
}

#[test]
fn members_elsewhere_share_a_secret_that_exists_first() {
    let mut world = retained();
    (0..4).for_each(|ordinal| world.lose_volume(ordinal));
    let members = json!([{"ordinal": 0, "address": "a:1"}]);
    world.spec().members = serde_json::from_value(members).unwrap();
    assert!(!is_refused(&world));
}

#[test]
fn nothing_is_created_while_it_is_unknown_whether_the_secret_exists() {
    let mut observed = Story::new(1).observe(false);
    observed.secret_refusal = Some("exceeded quota".to_owned());
    let plan = plan(&observed);
    assert_eq!(plan.actions, []);
    let status = plan.statement.unwrap().status;
    let message = &status.condition("Stalled").unwrap().message;
    assert!(message.contains("exceeded quota"), "{message}");
}

#[test]
fn an_operator_that_is_killed_after_any_write_accepts_its_own_secret() {
    for retention in [Retention::Retain, Retention::Delete] {
        for writes in 0..6 {
            let mut story = Story::new(1);
            story.change(|inner| {
                inner.edit(|it| it.spec.0.storage.retention = retention);
                inner.writes_left = Some(writes);
            });
            story.until("killed", |inner| inner.writes_left == Some(0));
            story.change(|inner| inner.writes_left = None);
            story.until("started", |it| {
                it.object(Kind::StatefulSet, "wallet-0").is_some()
            });
        }
    }
}
