//! Settings that move from annotations and a variable to their fields.

use std::collections::BTreeMap;

use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::plan;
use byzantine_operator::shared::object::Kind;
use byzantine_resource::{AppRollout, DurationText, EnvironmentVariable, Spec, State};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use super::members::World;
use super::reapply::{condition, delete_and_apply};
use super::sealing::{add, as_directory, assert_held, config};
use super::story::Story;

const TIMING: &str = "BYZANTINE_AGREED_TIMING";

const ANNOTATIONS: [(&str, &str); 6] = [
    ("byzantine.dev/crash-safe", "true"),
    ("byzantine.dev/local-command", "node 'an app.js'"),
    ("byzantine.dev/quiet-time", "100ms"),
    ("byzantine.dev/state-logs", "*.log, logs/"),
    ("byzantine.dev/stop-grace", "90s"),
    ("byzantine.dev/writable-paths", "/run/, /tmp, /var/log"),
];

fn strings(words: &[&str]) -> Vec<String> {
    words.iter().map(ToString::to_string).collect()
}

fn annotations() -> BTreeMap<String, String> {
    ANNOTATIONS
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into()
}

fn set_fields(spec: &mut Spec) {
    spec.app.agreed_timing = Some(true);
    spec.app.state.crash_safe = Some(true);
    spec.app.local.command = strings(&["node", "an app.js"]);
    spec.app.state.quiet_time = Some(DurationText::new("100ms"));
    spec.app.state.logs = strings(&["*.log", "logs/"]);
    spec.app.state.stop_grace = Some(DurationText::new("90s"));
    spec.app.writable_paths = strings(&["/run", "/var/log"]);
}

/// Two other variables, and that of agreed timing at an index.
fn variables(timing: Option<(usize, Option<&str>)>) -> Vec<EnvironmentVariable> {
    let mut all = vec![json!({"name": "A", "value": "a"}), json!({"name": "B"})];
    if let Some((index, value)) = timing {
        all.insert(index, json!({"name": TIMING, "value": value}));
    }
    serde_json::from_value(all.into()).unwrap()
}

/// A service that serves with the annotations, and with the variable first.
fn annotated() -> World {
    let mut world = World::new(as_directory);
    add_earlier_forms(&mut world.observed);
    world.settle();
    world.deleted_pods.clear();
    world
}

fn add_earlier_forms(observed: &mut Observed) {
    add(observed, |it| it.app.env = variables(Some((0, Some("1")))));
    observed.service.annotations_mut().extend(annotations());
}

fn remove_earlier_forms(world: &mut World) {
    let all = world.observed.service.annotations_mut();
    all.retain(|name, _| !annotations().contains_key(name));
    world.spec().app.env = variables(None);
}

/// The pods, their configurations, and the app's version.
fn rendered(world: &World) -> Value {
    let pods: Vec<_> = (0..4).map(|it| world.pod(it)).collect();
    let maps = world.observed.all(Kind::ConfigMap);
    let maps: Vec<_> = maps.map(|it| &it.body["data"]).collect();
    json!([pods, maps, world.label(0), world.status().app])
}

#[track_caller]
fn assert_unchanged(world: &mut World, before: &Value) {
    world.settle();
    assert_eq!(world.progress().0, "UpToDate", "{:?}", world.progress());
    assert_eq!(world.deleted_pods, [""; 0]);
    assert_eq!(rendered(world), *before);
}

#[test]
fn a_new_service_with_an_earlier_form_is_refused() {
    let mut observed = Story::new(1).observe(false);
    as_directory(&mut observed.service.spec.0);
    add_earlier_forms(&mut observed);
    let plan = plan(&observed);
    assert_eq!(plan.actions, []);
    let status = plan.statement.unwrap().status;
    let stalled = status.condition("Stalled").unwrap();
    assert_eq!(stalled.reason, "InvalidSpec");
    let advice = "set spec.app.state.crashSafe to true";
    assert!(stalled.message.contains(advice), "{}", stalled.message);
    assert_eq!(status.condition("FieldsCurrent"), None);
}

#[test]
fn a_running_service_keeps_its_earlier_forms_and_is_told_the_fields() {
    let mut world = annotated();
    let directory = config(&world.observed, 0)["directory"].take();
    let rules = ["crashSafe", "logs", "quietTime", "stopGrace"].map(|it| &directory[it]);
    assert_eq!(
        json!(rules),
        json!([true, ["*.log", "logs/"], "100ms", "90s"])
    );
    let pod = world.pod(0).to_string();
    assert!(pod.contains(TIMING) && pod.contains("/var/log"), "{pod}");

    let (reason, message) = condition(&world, "FieldsCurrent");
    assert_eq!(reason, "EarlierForm");
    for advice in [
        "spec.app.agreedTiming to true",
        r#"spec.app.local.command to ["node","an app.js"]"#,
        r#"spec.app.state.stopGrace to "90s""#,
        r#"spec.app.writablePaths to ["/run","/var/log"]"#,
    ] {
        assert!(message.contains(advice), "{message}");
    }

    let before = rendered(&world);
    world.remove(Kind::StatefulSet, "wallet-2");
    world.remove(Kind::Pod, "wallet-2-0");
    assert_unchanged(&mut world, &before);
    assert_eq!(world.status().ready_replicas, 4);
    assert_eq!(world.status().condition("Stalled"), None);
}

#[test]
fn moving_to_the_fields_replaces_no_pod() {
    let mut world = annotated();
    // Revisions of earlier releases have the spelling of the annotation.
    world.spec().app.state.stop_grace = Some(DurationText::new("1s"));
    world.settle();
    world.spec().app.state.stop_grace = Some(DurationText::new("1.5min"));
    world.settle();
    world.deleted_pods.clear();
    let before = rendered(&world);
    assert!(before.to_string().contains("stopGrace: 1.5min"));
    world.spec().app.state.stop_grace = None;
    let name = "byzantine.dev/stop-grace".to_owned();
    let annotations = world.observed.service.annotations_mut();
    annotations.insert(name, "1.5min".to_owned());
    assert_unchanged(&mut world, &before);

    add(&mut world.observed, set_fields);
    add(&mut world.observed, |it| it.app.writable_paths.reverse());
    assert_unchanged(&mut world, &before);
    remove_earlier_forms(&mut world);
    assert_unchanged(&mut world, &before);
    assert_eq!(world.status().condition("FieldsCurrent"), None);

    // A change is still rolled out, under the same label.
    add(&mut world.observed, |it| {
        it.app.state.stop_grace = Some(DurationText::new("2m"));
    });
    world.settle();
    assert_eq!(config(&world.observed, 0)["directory"]["stopGrace"], "2m");
    assert_eq!(world.pod(0)["terminationGracePeriodSeconds"], 170);
    assert_eq!(
        (world.deleted_pods.len(), json!(world.label(0))),
        (4, before[2].clone())
    );
}

#[test]
fn the_variable_moves_from_any_place_and_spelling_also_on_retained_volumes() {
    for (timing, field) in [
        (Some((0, Some("1"))), true),
        (Some((1, Some("1"))), true),
        (Some((1, Some("0"))), false),
        (Some((0, Some(""))), false),
        (Some((2, None)), false),
        (None, false),
    ] {
        let mut world = World::new(|spec| spec.rollout.app = AppRollout::Rolling);
        world.pin_genesis();
        world.spec().app.env = variables(timing);
        world.settle();
        world.spec().rollout.app = AppRollout::Switch;
        world.settle();
        world.deleted_pods.clear();
        let (before, pod) = (rendered(&world), world.pod(0).clone());
        world.spec().app.env = variables(None);
        add(&mut world.observed, |it| it.app.agreed_timing = Some(field));
        assert_unchanged(&mut world, &before);

        delete_and_apply(&mut world);
        world.settle();
        assert_eq!(*world.pod(0), pod, "{timing:?}");
    }
}

#[test]
fn agreed_timing_changes_by_a_switch() {
    let mut world = World::new(as_directory);
    for is_on in [true, false] {
        let label = world.label(0);
        add(&mut world.observed, |it| it.app.agreed_timing = Some(is_on));
        world.settle();
        assert_ne!(world.label(0), label);
        assert_eq!(world.pod(0).to_string().contains(TIMING), is_on);
    }
}

#[test]
fn a_directory_version_keeps_its_fields_while_memory_is_asked_for() {
    let mut world = World::new(as_directory);
    add(&mut world.observed, |it| {
        set_fields(it);
        it.app.state.logs = strings(&["a,b.log"]);
    });
    world.settle();
    let before = config(&world.observed, 0);
    add(&mut world.observed, |it| {
        it.app.state.copy_directory_settings(&State::default());
    });
    world.spec().app.state = State::default();
    world.settle();
    assert_held(&world, "set spec.rollout.replay");
    assert_eq!(config(&world.observed, 0), before);
}
