//! What the operator must not delete or overwrite when owners, records or reports mislead it.

use byzantine_operator::action::Action;
use byzantine_operator::plan::plan;
use byzantine_operator::shared::names;
use byzantine_operator::shared::names::RECORD_ANNOTATION;
use byzantine_operator::shared::object::{Existing, Kind};
use byzantine_resource::{AppRollout, Retention};
use serde_json::{Value, json};

use super::kubelet::NAME;
use super::members::World;
use super::reapply::{condition, delete_and_apply, ledger_annotations};
use super::switch::{image, switch_to, wallet};

/// Whether the garbage collector deletes an object after the resource: all its owners go.
fn is_collected(world: &World, object: &Existing) -> bool {
    let goes = |owner: &Value| {
        let mut all = world.observed.objects.values();
        let owner = all.find(|it| owner["uid"] == it.uid());
        owner.is_none_or(|it| is_collected(world, it))
    };
    let owners = object.body["metadata"]["ownerReferences"].as_array();
    owners.is_some_and(|it| !it.is_empty() && it.iter().all(goes))
}

fn secret_is_collected(world: &World) -> bool {
    let secret = world.observed.object(Kind::Secret, &names::secret(NAME));
    is_collected(world, secret.unwrap())
}

fn stop(world: &mut World) {
    let stopped = [(names::STOPPED_ANNOTATION.to_owned(), "yes".to_owned())];
    world.observed.service.metadata.annotations = Some(stopped.into());
    world.settle();
}

#[test]
fn the_secret_follows_a_change_of_retention() {
    let mut world = World::new(|spec| spec.storage.retention = Retention::Delete);
    assert!(secret_is_collected(&world));
    world.spec().storage.retention = Retention::Retain;
    world.settle();
    assert!(!secret_is_collected(&world));
    assert_eq!(world.progress().0, "UpToDate");

    stop(&mut world);
    world.spec().storage.retention = Retention::Delete;
    world.settle();
    assert!(secret_is_collected(&world));
}

#[test]
fn a_secret_that_only_the_resource_owns_is_reported() {
    let mut world = World::new(|spec| spec.storage.retention = Retention::Delete);
    world.remove(Kind::ConfigMap, "wallet-randomness-owner");
    world.settle();
    assert_eq!(world.progress().0, "UpToDate");
    world.spec().storage.retention = Retention::Retain;
    world.settle();
    let (_, message) = world.progress();
    assert!(message.contains("kubectl patch secret"), "{message}");
    assert_eq!(condition(&world, "Stalled").0, "ChangeHeldBack");
    let mut claims = world.observed.all(Kind::PersistentVolumeClaim);
    assert!(!claims.any(|it| is_collected(&world, it)));
    drop(claims);

    world.remove(Kind::ConfigMap, message.rsplit(' ').next().unwrap());
    world.settle();
    assert_eq!(world.progress().0, "UpToDate");
}

#[test]
fn spare_claims_do_not_outvote_the_members() {
    for rollout in [AppRollout::Switch, AppRollout::Rolling] {
        let mut world = wallet();
        let claim = names::ledger_claim(NAME, 0);
        let claim = world.observed.object(Kind::PersistentVolumeClaim, &claim);
        let mut spare = claim.unwrap().clone();
        for ordinal in 4..10 {
            let name = names::ledger_claim(NAME, ordinal);
            spare.body["metadata"]["name"] = json!(name);
            spare.body["metadata"]["labels"] = json!(names::volume_labels(NAME, ordinal));
            let key = (Kind::PersistentVolumeClaim, name);
            world.observed.objects.insert(key, spare.clone());
        }
        world.spec().rollout.app = rollout;
        switch_to(&mut world, "v:2");
        world.spec().rollout.app = AppRollout::Switch;
        delete_and_apply(&mut world);
        world.settle();
        assert_eq!(condition(&world, "Ready").0, "Serving");

        delete_and_apply(&mut world);
        (1..4).for_each(|ordinal| world.lose_volume(ordinal));
        world.settle();
        assert_eq!(condition(&world, "Ready").0, "CannotResume");
    }
}

/// The members have switched to `v:2`, but the claims have the record of the trial, or an earlier one.
fn reapplied_with_outdated_record(of_trial: bool) -> World {
    let mut world = wallet();
    let mut record = ledger_annotations(&mut world, 0)[RECORD_ANNOTATION].clone();
    "v:2".clone_into(&mut world.spec().app.image);
    while world.ordered.len() == 1 {
        if of_trial {
            record = ledger_annotations(&mut world, 0)[RECORD_ANNOTATION].clone();
        }
        world.step();
    }
    world.settle();
    for ordinal in 0..4 {
        ledger_annotations(&mut world, ordinal)[RECORD_ANNOTATION] = record.clone();
    }
    delete_and_apply(&mut world);
    world
}

#[test]
fn an_outdated_record_never_starts_the_old_app_on_the_new_data() {
    for of_trial in [true, false] {
        let mut world = reapplied_with_outdated_record(of_trial);
        world.settle();
        assert_eq!(condition(&world, "Ready").0, "CannotResume");
        switch_to(&mut world, "v:1");
        assert!((0..4).all(|it| world.label(it) == "initial"));
        let (reason, message) = condition(&world, "Stalled");
        assert_eq!(reason, "CannotResume");
        assert_eq!(message.contains("(image v:2)"), of_trial, "{message}");

        if !of_trial {
            world.spec().rollout.app = AppRollout::Rolling;
        }
        switch_to(&mut world, "v:2");
        assert_eq!(condition(&world, "Ready").0, "Serving");
        let serving = world.current().app();
        assert!((0..4).all(|it| image(&world, it) == "v:2" && world.label(it) == serving));
    }
}

/// Gives the objects of the resource these owners.
fn set_owners(world: &mut World, owners: &Value, of: impl Fn(Kind) -> bool) {
    for ((kind, _), object) in &mut world.observed.objects {
        if of(*kind) && object.controller() == Some("the-service") {
            object.body["metadata"]["ownerReferences"] = owners.clone();
        }
    }
}

#[test]
fn objects_without_owner_references_are_adopted() {
    let mut world = wallet();
    set_owners(&mut world, &json!([]), |_| true);
    world.observed.service.status = None;
    let mut copy = world.observed.object(Kind::Service, NAME).unwrap().clone();
    copy.body["metadata"]["name"] = json!("wallet-public");
    let key = (Kind::Service, "wallet-public".to_owned());
    world.observed.objects.insert(key.clone(), copy.clone());
    world.deleted_pods.clear();
    world.settle();
    assert_eq!(condition(&world, "Ready").0, "Serving");
    assert_eq!(world.deleted_pods, [""; 0]);
    assert_eq!(world.observed.objects[&key], copy);

    switch_to(&mut world, "v:2");
    assert_eq!(world.status().change, "Switched");
    set_owners(&mut world, &json!([]), |_| true);
    stop(&mut world);
    assert_eq!(world.observed.all(Kind::Pod).count(), 0);
}

#[test]
fn revisions_that_a_stateful_set_has_taken_are_taken_back() {
    let mut world = wallet();
    let set = world.observed.all(Kind::StatefulSet).next().unwrap().uid();
    let owner = json!([{"controller": true, "uid": set}]);
    set_owners(&mut world, &owner, |kind| kind == Kind::ControllerRevision);
    world.settle();
    switch_to(&mut world, "v:2");
    assert_eq!(world.status().change, "Switched");
}

fn with_stateful_sets_of_another_owner() -> World {
    let mut world = wallet();
    let other = json!([{"controller": true, "uid": "another"}]);
    set_owners(&mut world, &other, |kind| kind == Kind::StatefulSet);
    world
}

#[test]
fn the_pods_of_another_owner_are_not_deleted() {
    let mut world = with_stateful_sets_of_another_owner();
    "debug".clone_into(&mut world.spec().sidecar.log_level);
    world.deleted_pods.clear();
    (0..100).for_each(|_| _ = world.step());
    assert_eq!(world.deleted_pods, [""; 0]);
}

#[test]
fn the_pods_of_another_owner_are_not_called_stopped() {
    let mut world = with_stateful_sets_of_another_owner();
    stop(&mut world);
    assert_eq!(condition(&world, "Ready").0, "NameConflict");
}

#[test]
fn lost_revisions_do_not_let_a_new_image_skip_its_switch() {
    let mut world = wallet();
    let objects = &mut world.observed.objects;
    objects.retain(|(kind, _), _| *kind != Kind::ControllerRevision);
    "v:2".clone_into(&mut world.spec().app.image);
    assert_eq!(plan(&world.observed).actions, []);
    "v:1".clone_into(&mut world.spec().app.image);
    let kinds: Vec<_> = plan(&world.observed)
        .actions
        .iter()
        .map(Action::kind)
        .collect();
    assert_eq!(kinds, [Kind::ControllerRevision; 4]);
}

#[test]
fn one_report_without_a_configuration_ends_no_switch() {
    let mut world = wallet();
    switch_to(&mut world, "silent");
    world.observed.reports.get_mut(&1).unwrap().configuration = None;
    let status = plan(&world.observed).statement.unwrap().status;
    assert_eq!(status.change, "Testing on r3");
}
