//! The resource is deleted and applied again on its volumes, or stopped for a backup.

use std::collections::BTreeMap;

use byzantine_operator::action::Action;
use byzantine_operator::plan::plan;
use byzantine_operator::shared::names;
use byzantine_operator::shared::names::RECORD_ANNOTATION;
use byzantine_operator::shared::object::Kind;
use byzantine_resource::{AppRollout, Determinism, Spec};
use serde_json::{Value, json};

use super::kubelet::NAME;
use super::members::World;

type Edit = fn(&mut Spec);

/// A service after a replacement, a rotation, a switch, an increase and a change of HTTP.
fn seasoned() -> World {
    let state = json!({
        "type": "Durable", "appliedPath": "/a", "snapshotPath": "/s", "mountPath": "/data",
    });
    let mut world = World::new(|spec| {
        spec.app.state = serde_json::from_value(state).unwrap();
        spec.app.determinism = Some(Determinism::Provided);
    });
    world.pin_genesis();
    world.lose_volume(2);
    let edits: [fn(&mut Spec); 5] = [
        |spec| abandon(spec, 2),
        |spec| spec.key_generation = 3,
        |spec| "v:2".clone_into(&mut spec.app.image),
        |spec| spec.fault_tolerance = 2,
        |spec| spec.http.max_body_bytes = 4096,
    ];
    for edit in edits {
        edit(world.spec());
        world.settle();
    }
    assert_eq!(world.status().change, "Epoch 3, configuration 6");
    world
}

fn abandon(spec: &mut Spec, ordinal: u32) {
    let own = json!({"ordinal": ordinal, "incarnation": 2});
    spec.overrides.push(serde_json::from_value(own).unwrap());
}

/// Leaves only the claims, and a resource with a later creation time and no status.
pub(crate) fn delete_and_apply(world: &mut World) {
    let observed = &mut world.observed;
    let objects = &mut observed.objects;
    objects.retain(|(kind, _), _| *kind == Kind::PersistentVolumeClaim);
    observed.reports.clear();
    observed.service.status = None;
    let created = serde_json::from_value(json!("2027-01-01T00:00:00Z")).unwrap();
    observed.service.metadata.creation_timestamp = Some(created);
    world.deleted_pods.clear();
}

/// A part of each object of a kind, by name.
fn parts(world: &World, kind: Kind, pointer: &str) -> BTreeMap<String, Option<Value>> {
    let all = world.observed.all(kind);
    all.map(|it| (it.name().to_owned(), it.body.pointer(pointer).cloned()))
        .collect()
}

/// What must be as it was: volumes, policies, pins, sidecar configurations and pods.
fn essence(world: &World) -> [BTreeMap<String, Option<Value>>; 3] {
    [
        parts(world, Kind::PersistentVolumeClaim, "/metadata/uid"),
        parts(world, Kind::ConfigMap, "/data"),
        parts(world, Kind::StatefulSet, "/spec/template"),
    ]
}

pub(crate) fn condition(world: &World, kind: &str) -> (String, String) {
    let mut conditions = world.status().conditions.into_iter();
    let found = conditions.find(|it| it.type_ == kind).unwrap();
    (found.reason, found.message)
}

#[test]
fn a_reconfigured_service_survives_stops_and_deletions() {
    let mut world = seasoned();
    a_stopped_service_has_no_pods_and_gets_the_same_ones_back(&mut world);
    a_reapplied_service_is_what_it_was(&mut world);
    a_volume_that_was_lost_meanwhile_is_replaced_by_the_usual_edit(&mut world);
    a_manifest_that_does_not_fit_the_volumes_changes_nothing(&mut world);
}

fn a_reapplied_service_is_what_it_was(world: &mut World) {
    let (before, status) = (essence(world), world.status());
    delete_and_apply(world);
    world.settle();
    assert_eq!(essence(world), before);
    assert_eq!(world.current().number(), 6);
    assert_eq!(world.deleted_pods, [""; 0]);
    let now = world.status();
    assert_eq!(now.key_generation, Some(3));
    assert_eq!(now.app.previous_version, status.app.previous_version);
    assert_eq!(
        (now.membership, now.members),
        (status.membership, status.members)
    );
    assert_eq!(world.progress().0, "UpToDate");
    assert!(!world.has(Kind::Secret, &names::secret(NAME)));
}

fn a_volume_that_was_lost_meanwhile_is_replaced_by_the_usual_edit(world: &mut World) {
    let policies = parts(world, Kind::ConfigMap, "/data/policy");
    delete_and_apply(world);
    world.lose_volume(1);
    world.settle();
    assert_eq!(parts(world, Kind::ConfigMap, "/data/policy"), policies);
    assert!(!world.has(Kind::PersistentVolumeClaim, &names::ledger_claim(NAME, 1)));
    assert_eq!(condition(world, "KeysPinned").0, "KeyChanged");
    assert_eq!(world.status().ready_replicas, 6);

    abandon(world.spec(), 1);
    world.settle();
    assert_eq!(world.current().membership().epoch(), 4);
    assert_eq!(world.status().ready_replicas, 7);
}

#[test]
fn no_first_policy_is_published_before_sidecars_confirm_it() {
    let mut world = World::new(|_| {});
    delete_and_apply(&mut world);
    world.observed.service.status = Some(plan(&world.observed).statement.unwrap().status);
    let actions = plan(&world.observed).actions;
    assert!(actions.iter().any(|it| it.kind() == Kind::StatefulSet));
    assert!(actions.iter().all(|it| !it.name().contains("-epoch-")));
}

#[test]
fn other_http_settings_become_a_reconfiguration() {
    let mut world = World::new(|_| {});
    let templates = parts(&world, Kind::StatefulSet, "/spec/template");
    delete_and_apply(&mut world);
    world.spec().http.max_body_bytes = 4096;
    world.settle();
    assert_eq!(
        parts(&world, Kind::StatefulSet, "/spec/template"),
        templates
    );
    assert_eq!(world.current().http().max_body_bytes, 4096);
}

fn a_manifest_that_does_not_fit_the_volumes_changes_nothing(world: &mut World) {
    delete_and_apply(world);
    let (right, before) = (world.spec().clone(), essence(world));
    let edits: [(Edit, &str); 4] = [
        (|spec| spec.fault_tolerance = 1, "belong to 7"),
        (|spec| spec.app.image.push('0'), "(image v:2)"),
        (|spec| spec.proofs.domain.push('x'), "the origin"),
        (
            |spec| spec.consensus.checkpoint_interval *= 2,
            "checkpointInterval",
        ),
    ];
    for (edit, cause) in edits {
        *world.spec() = right.clone();
        edit(world.spec());
        world.settle();
        let (reason, message) = condition(world, "Ready");
        assert_eq!(reason, "CannotResume");
        assert!(message.contains(cause), "{message}");
        assert_eq!(essence(world), before);
    }
    *world.spec() = right;
    world.spec().app.image.push('0');
    world.spec().rollout.app = AppRollout::Rolling;
    world.settle();
    assert_eq!(condition(world, "Ready").0, "Serving");
}

#[test]
fn too_few_volumes_are_refused_until_they_are_deleted() {
    let mut world = World::new(|_| {});
    delete_and_apply(&mut world);
    (1..4).for_each(|ordinal| world.lose_volume(ordinal));
    world.settle();
    let (reason, message) = condition(&world, "Ready");
    assert_eq!(reason, "CannotResume");
    assert!(message.starts_with("only 1 of the 4"), "{message}");
    assert_eq!(world.observed.objects.len(), 1);

    world.lose_volume(0);
    let actions = plan(&world.observed).actions;
    assert!(actions.iter().any(|it| it.kind() == Kind::Secret));
}

fn a_stopped_service_has_no_pods_and_gets_the_same_ones_back(world: &mut World) {
    let before = essence(world);
    let stopped = [(names::STOPPED_ANNOTATION.to_owned(), "backup".to_owned())];
    world.observed.service.metadata.annotations = Some(stopped.into());
    world.settle();
    assert_eq!(world.observed.all(Kind::Pod).count(), 0);
    assert_eq!(condition(world, "Ready").0, "Stopped");

    world.observed.service.metadata.annotations = None;
    world.settle();
    assert_eq!(essence(world), before);
    assert_eq!(condition(world, "Ready").0, "Serving");
}

pub(crate) fn ledger_annotations(world: &mut World, ordinal: u32) -> &mut Value {
    let claim = (
        Kind::PersistentVolumeClaim,
        names::ledger_claim(NAME, ordinal),
    );
    &mut world.observed.objects.get_mut(&claim).unwrap().body["metadata"]["annotations"]
}

#[test]
fn the_original_of_a_moved_service_does_not_start_again() {
    let mut world = World::new(|_| {});
    delete_and_apply(&mut world);
    for ordinal in 0..4 {
        ledger_annotations(&mut world, ordinal)[names::STOPPED_ANNOTATION] = json!("moved to b");
    }
    world.settle();
    assert_eq!(world.observed.all(Kind::StatefulSet).count(), 0);
    let (reason, message) = condition(&world, "Ready");
    assert_eq!(reason, "Stopped");
    assert!(message.contains("wallet-0-ledger"), "{message}");
}

#[test]
fn another_owner_of_the_files_is_refused() {
    let directory = json!({"type": "Directory", "path": "/data"});
    let mut world = World::new(|spec| {
        spec.app.state = serde_json::from_value(directory).unwrap();
        spec.app.command = vec!["/app".to_owned()];
    });
    delete_and_apply(&mut world);
    world.spec().template.cluster_assigns_user = true;
    world.settle();
    assert!(
        condition(&world, "Stalled")
            .1
            .contains("clusterAssignsUser")
    );
    world.spec().template.cluster_assigns_user = false;
    world.spec().app.security_context.run_as_user = Some(1000);
    world.settle();
    assert!(condition(&world, "Stalled").1.contains("runAsUser"));
}

#[test]
fn the_record_does_not_depend_on_a_resize_that_may_be_refused() {
    let mut world = World::new(|_| {});
    let sizes = parts(&world, Kind::PersistentVolumeClaim, "/spec/resources");
    ledger_annotations(&mut world, 0)[RECORD_ANNOTATION] = json!("outdated");
    world.spec().storage.ledger.size = byzantine_resource::Quantity::new("900Gi");
    let name = names::ledger_claim(NAME, 0);
    let mut actions = plan(&world.observed).actions.into_iter();
    let Some(Action::Apply { object, .. }) = actions.find(|it| it.name() == name) else {
        panic!("the record is not written");
    };
    assert_eq!(
        object.body.pointer("/spec/resources"),
        sizes[&name].as_ref()
    );
    world.settle();
    let sizes = parts(
        &world,
        Kind::PersistentVolumeClaim,
        "/spec/resources/requests/storage",
    );
    assert_eq!(sizes[&name], Some(json!("900Gi")));
}
