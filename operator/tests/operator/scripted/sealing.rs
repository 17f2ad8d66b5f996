//! Switches of the secret, the restart rule and the state type.

use std::collections::BTreeMap;

use byzantine_operator::observe::observed::Observed;
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::{Existing, Kind};
use byzantine_proof::Digest;
use byzantine_resource::{AppRollout, CONFIRM_CONVERSION_ANNOTATION, Spec, State};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use super::consortium::Consortium;
use super::kubelet::NAME;
use super::members::{CURRENT, OLD, World};
use super::reapply::{condition, delete_and_apply};
use super::switch::{switch_to, wallet};

const FIRST: &str = "wallet-randomness";

/// The configuration file that a replica's sidecar was started with.
pub(crate) fn config(observed: &Observed, ordinal: u32) -> Value {
    let pod = observed.object(Kind::Pod, &names::pod(NAME, ordinal));
    let revision = pod.unwrap().annotation(names::REVISION_ANNOTATION).unwrap();
    let name = format!("{}-{revision}", names::replica(NAME, ordinal));
    let kept = observed.object(Kind::ControllerRevision, &name).unwrap();
    serde_yaml::from_str(kept.body["data"]["config"].as_str().unwrap()).unwrap()
}

/// The parts of a sidecar's fingerprint that follow from the Secrets which its pod mounts.
pub(crate) fn fingerprint(observed: &Observed, ordinal: u32) -> BTreeMap<String, String> {
    let secrets = secrets(observed, ordinal);
    let own = secrets.iter().find(|(file, _)| file.starts_with("secret-"));
    let mut parts = BTreeMap::from([("secret".to_owned(), digest(own.map_or(FIRST, |it| it.1)))]);
    let next = secrets.get("next-secret");
    let next = next.filter(|it| observed.object(Kind::Secret, it).is_some());
    parts.extend(next.map(|it| ("nextSecret".to_owned(), digest(it))));
    parts
}

fn digest(secret: &str) -> String {
    Digest::of(secret.as_bytes()).to_string()[..8].to_owned()
}

fn pod(observed: &Observed, ordinal: u32) -> &Value {
    let pod = observed.object(Kind::Pod, &names::pod(NAME, ordinal));
    &pod.unwrap().body["spec"]
}

/// The later Secrets that a pod mounts, by file.
fn secrets(observed: &Observed, ordinal: u32) -> BTreeMap<String, &str> {
    let mut volumes = pod(observed, ordinal)["volumes"].as_array().unwrap().iter();
    let volume = volumes.find(|it| it["name"] == "randomness").unwrap();
    let sources = volume["projected"]["sources"].as_array().into_iter();
    let later = sources.flatten().filter_map(|it| {
        let file = it["secret"]["items"][0]["path"].as_str()?;
        Some((file.to_owned(), it["secret"]["name"].as_str()?))
    });
    later.collect()
}

pub(super) fn add(observed: &mut Observed, edit: impl FnOnce(&mut Spec)) {
    let service = &mut observed.service;
    edit(&mut service.spec.0);
    service.metadata.generation = service.metadata.generation.map(|it| it + 1);
}

fn rotate(world: &mut World, generation: u64) {
    add(&mut world.observed, |it| {
        it.app.secret_generation = generation;
    });
    world.settle();
}

fn later_secrets(observed: &Observed) -> Vec<&str> {
    let names = observed.all(Kind::Secret).map(Existing::name);
    names.filter(|it| *it != FIRST).collect()
}

pub(super) fn as_directory(spec: &mut Spec) {
    spec.app.command = vec!["/app".to_owned()];
    let state = json!({"type": "Directory", "path": "/data", "exclude": ["*.pid"]});
    spec.app.state = serde_json::from_value(state).unwrap();
}

#[track_caller]
pub(super) fn assert_held(world: &World, words: &str) {
    let (_, message) = world.progress();
    assert!(message.contains(words), "{message}");
    assert!(world.current().switch().is_none());
}

#[test]
fn a_rotation_mounts_the_next_secret_and_then_switches_to_it() {
    let mut world = wallet();
    world.spec().rollout.app = AppRollout::Rolling;
    rotate(&mut world, 1);
    let (label, secret) = (world.current().app().to_owned(), "wallet-randomness-g1e0");
    let end = format!(".g1e0.durable-s{}", digest(secret));
    assert!(label.ends_with(&end), "{label}");
    assert_eq!(world.deleted_pods.len(), 8);
    assert_eq!(world.progress().0, "UpToDate");
    let file = "/var/run/secrets/byzantine-randomness/secret-g1e0";
    assert_eq!(config(&world.observed, 0)["app"]["secret"], file);
    let expected = json!({"name": "randomness", "projected": {"sources": [
        {"secret": {"name": FIRST}},
        {"secret": {"name": secret, "items": [{"key": "secret", "path": "secret-g1e0"}]}},
    ]}});
    let volumes = world.pod(0)["volumes"].as_array().unwrap();
    assert!(volumes.contains(&expected), "{volumes:?}");

    // No version returns to the old secret.
    world.spec().rollout.app = AppRollout::Switch;
    rotate(&mut world, 0);
    switch_to(&mut world, "v:2");
    assert!(world.current().app() != label && world.current().app().ends_with(&end));
    assert_eq!(later_secrets(&world.observed), [secret]);
    delete_and_apply(&mut world);
    world.settle();
    assert_eq!(config(&world.observed, 3)["app"]["secret"], file);
    assert_eq!(later_secrets(&world.observed), [""; 0], "none is made anew");
}

#[test]
fn a_member_that_leaves_never_has_the_secret_that_is_switched_to() {
    let mut world = wallet();
    "late".clone_into(&mut world.spec().app.image);
    rotate(&mut world, 1);
    assert_eq!(world.progress().0, "SwitchRefused");
    assert_eq!(
        (world.current().app(), world.current().number()),
        ("initial", 2)
    );

    world.admits = false;
    world.spec().overrides =
        serde_json::from_value(json!([{"ordinal": 2, "incarnation": 2}])).unwrap();
    "v:1".clone_into(&mut world.spec().app.image);
    rotate(&mut world, 2);
    assert_eq!(later_secrets(&world.observed), ["wallet-randomness-g1e0"]);
    rotate(&mut world, 1);
    world.admits = true;
    world.settle();
    assert!(
        world.current().app().contains(".g1e1."),
        "{:?}",
        world.progress()
    );
}

#[test]
fn a_rotation_waits_for_newer_sidecars_and_needs_snapshots() {
    let mut world = wallet();
    world.spec().sidecar.image = Some(OLD.to_owned());
    world.settle();
    rotate(&mut world, 1);
    assert_held(&world, "older than 0.4.0");
    world.spec().sidecar.image = Some(CURRENT.to_owned());
    world.settle();
    assert_eq!(world.status().change, "Switched");

    let mut world = World::new(|spec| spec.rollout.replay = true);
    rotate(&mut world, 1);
    assert_held(&world, "serves with spec.app.state.snapshotPath");
    assert!(world.deleted_pods.is_empty() && later_secrets(&world.observed).is_empty());
}

#[test]
fn the_restart_rule_changes_only_with_the_label() {
    let mut world = World::new(as_directory);
    world.spec().app.state.restart_every = Some(100);
    add(&mut world.observed, |it| {
        it.app.state.restart_at_most = Some(900);
    });
    switch_to(&mut world, "ruin");
    assert_eq!(world.deleted_pods, ["wallet-3-0"; 2]);
    let rule = |world: &World| {
        let directory = &config(&world.observed, 3)["directory"];
        json!([directory["restartEvery"], directory["restartAtMost"]])
    };
    assert_eq!(rule(&world), json!([null, null]));
    switch_to(&mut world, "v:1");
    assert_eq!(world.deleted_pods.len(), 4);
    assert!(world.current().app().contains(".dir-100-900-s"));
    assert_eq!(rule(&world), json!([100, 900]));

    add(&mut world.observed, |it| {
        it.app.state.restart_at_most = None;
    });
    delete_and_apply(&mut world);
    world.settle();
    let (_, message) = condition(&world, "Ready");
    assert!(message.contains("restartAtMost is null"), "{message}");
}

#[test]
fn a_conversion_leaves_the_old_pods_alone_until_the_switch_and_can_be_undone() {
    let mut world = World::new(|spec| spec.app.command = vec!["/app".to_owned()]);
    let memory = world.pod(0)["containers"].clone();
    as_directory(world.spec());
    world.settle();
    assert_held(&world, "spec.rollout.comparePaths");
    add(&mut world.observed, |it| {
        it.rollout.compare_paths = vec!["/rows".to_owned()];
    });
    world.settle();
    assert_held(&world, "set spec.rollout.replay");
    assert_eq!(world.deleted_pods, [""; 0]);
    assert_eq!(world.observed.all(Kind::PersistentVolumeClaim).count(), 4);

    world.spec().rollout.replay = true;
    world.settle();
    let (label, directory) = (
        world.label(0),
        config(&world.observed, 0)["directory"].clone(),
    );
    assert!(label.contains(".dir-5000-s") && world.ordered[1].to_text().contains(" replay "));
    assert_eq!(directory["comparePaths"], json!(["/rows"]));
    assert_held(&world, &format!("{CONFIRM_CONVERSION_ANNOTATION}={label}"));

    world.spec().app.state = State::default();
    switch_to(&mut world, "ruin");
    assert_eq!(world.deleted_pods, ["wallet-3-0"; 2]);
    switch_to(&mut world, "v:1");
    assert_eq!(world.pod(0)["containers"], memory);

    as_directory(world.spec());
    world.settle();
    let label = world.label(0);
    let annotations = world.observed.service.annotations_mut();
    annotations.insert(CONFIRM_CONVERSION_ANNOTATION.to_owned(), label);
    world.settle();
    assert_eq!(world.progress().1, "all replicas are up to date");
}

#[test]
fn a_conversion_needs_a_read_only_root_file_system() {
    let mut world = World::new(|spec| {
        spec.app.command = vec!["/app".to_owned()];
        spec.app.security_context.read_only_root_filesystem = Some(false);
        spec.rollout.replay = true;
    });
    as_directory(world.spec());
    add(&mut world.observed, |it| {
        it.rollout.compare_paths = vec!["/rows".to_owned()];
    });
    world.settle();
    assert_held(&world, "readOnlyRootFilesystem to true");
    assert_eq!(world.deleted_pods, [""; 0]);

    world.spec().app.security_context.read_only_root_filesystem = None;
    world.settle();
    assert!(world.current().app().contains(".dir-5000-s"));
}

#[test]
fn a_replacement_ends_the_trial_of_a_rotation() {
    let mut world = wallet();
    "silent".clone_into(&mut world.spec().app.image);
    rotate(&mut world, 1);
    assert_eq!(world.status().change, "Testing on r3");

    world.admits = false;
    world.spec().overrides =
        serde_json::from_value(json!([{"ordinal": 2, "incarnation": 2}])).unwrap();
    world.settle();
    let detail = world.status().app.switch.unwrap().detail;
    assert!(detail.contains("a member is to leave first"), "{detail}");
    assert_eq!(world.current().app(), "initial");
}

#[test]
fn a_detour_through_another_state_type_changes_nothing_in_the_serving_version() {
    let mut world = World::new(|spec| spec.app.command = vec!["/app".to_owned()]);
    as_directory(world.spec());
    world.spec().app.launcher = true;
    world.settle();
    world.spec().app.state = State::default();
    world.settle();
    assert_eq!(world.deleted_pods, [""; 0]);

    let mut world = World::new(|spec| {
        as_directory(spec);
        spec.app.security_context.run_as_user = Some(1000);
        spec.rollout.replay = true;
    });
    world.spec().app.state = State::default();
    world.spec().app.security_context.run_as_user = None;
    world.settle();
    assert_held(&world, "does not own the ledger");
    as_directory(world.spec());
    world.spec().app.state.path = Some("/other".to_owned());
    world.settle();
    assert_eq!(world.deleted_pods, [""; 0]);
}

#[test]
fn a_directory_version_keeps_its_annotations_while_memory_is_asked_for() {
    let mut world = World::new(as_directory);
    let all = [
        ("byzantine.dev/crash-safe", "true"),
        ("byzantine.dev/state-logs", "*.log, logs/"),
        ("byzantine.dev/stop-grace", "90s"),
    ];
    let annotations = world.observed.service.annotations_mut();
    annotations.extend(all.map(|(name, value)| (name.to_owned(), value.to_owned())));
    world.settle();
    let before = config(&world.observed, 0);
    assert_eq!(before["directory"]["crashSafe"], true);

    for (name, _) in all {
        world.observed.service.annotations_mut().remove(name);
    }
    world.spec().app.state = State::default();
    world.settle();
    assert_held(&world, "set spec.rollout.replay");
    assert_eq!(config(&world.observed, 0), before);
}

#[test]
fn several_clusters_rotate_once_a_quorum_has_copied_the_secret() {
    let mut consortium = Consortium::started([&[2, 3], &[0, 1]]);
    for site in 0..2 {
        consortium.edit(site, |it| {
            it.app.state.snapshot_path = Some("/s".to_owned());
        });
        add(&mut consortium.sites[site].observed, |it| {
            it.app.secret_generation = 1;
        });
        consortium.settle();
    }
    let [east, west] = &mut consortium.sites;
    east.observed.now += 100_000;
    let (asked, waiting) = (east.says("Progressing"), west.says("Progressing"));
    assert!(asked.contains("must come from r2, r3"), "{asked}");
    assert!(
        waiting.contains("wallet-randomness-g1e0. Next: copy it"),
        "{waiting}"
    );
    assert_eq!(later_secrets(&west.observed), [""; 0]);
    consortium.settle();
    assert_eq!(consortium.number(), 0);

    let [east, west] = &mut consortium.sites;
    let key = (Kind::Secret, "wallet-randomness-g1e0".to_owned());
    let copy = east.observed.objects[&key].clone();
    west.observed.objects.insert(key, copy);
    consortium.settle();
    let label = consortium.current.as_ref().unwrap().app();
    assert!(label.starts_with("v2.g1e0.memory-s"), "{label}");
    for (site, ordinal) in consortium.sites.iter().zip([0, 2]) {
        assert_eq!(config(&site.observed, ordinal)["app"]["version"], label);
        assert_eq!(site.status().change, "Switched");
        assert!(site.says("MembersAgree").starts_with("MembersMatch"));
    }
}
