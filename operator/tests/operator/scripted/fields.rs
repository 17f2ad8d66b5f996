//! Settings that move from annotations and a variable to their fields.

use std::collections::BTreeMap;

use byzantine_operator::action::Action;
use byzantine_operator::object::Kind;
use byzantine_operator::plan::plan;
use byzantine_resource::{Additions, DurationText, EnvironmentVariable, State};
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

fn set_fields(additions: &mut Additions) {
    additions.agreed_timing = Some(true);
    additions.crash_safe = Some(true);
    additions.local.command = strings(&["node", "an app.js"]);
    additions.quiet_time = Some(DurationText::new("100ms"));
    additions.state_logs = strings(&["*.log", "logs/"]);
    additions.stop_grace = Some(DurationText::new("90s"));
    additions.writable_paths = strings(&["/run", "/var/log"]);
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
    let mut world = World::new(|spec| {
        as_directory(spec);
        spec.app.env = variables(Some((0, Some("1"))));
    });
    world
        .observed
        .service
        .annotations_mut()
        .extend(annotations());
    world.settle();
    world.deleted_pods.clear();
    world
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
fn a_new_service_gets_the_same_objects_in_both_forms() {
    let objects = |has_fields: bool| {
        let mut observed = Story::new(1).observe(false);
        as_directory(&mut observed.service.spec.0);
        if has_fields {
            observed.service.spec.0.app.env = variables(None);
            add(&mut observed, set_fields);
        } else {
            observed.service.spec.0.app.env = variables(Some((2, Some("1"))));
            observed.service.annotations_mut().extend(annotations());
        }
        let applied = plan(&observed)
            .actions
            .into_iter()
            .filter_map(|it| match it {
                Action::Apply { object, .. } if object.kind != Kind::Secret => Some(object.body),
                _ => None,
            });
        applied.collect::<Value>()
    };
    let text = objects(true).to_string();
    for part in [
        TIMING,
        "stopGrace: 90s",
        "quietTime",
        "crashSafe",
        "logs/",
        "/var/log",
    ] {
        assert!(text.contains(part), "{part}");
    }
    assert_eq!(objects(true), objects(false));
}

#[test]
fn moving_to_the_fields_replaces_no_pod() {
    let mut world = annotated();
    let name = "byzantine.dev/stop-grace".to_owned();
    world
        .observed
        .service
        .annotations_mut()
        .insert(name, "1.5min".to_owned());
    world.settle();
    world.deleted_pods.clear();
    let before = rendered(&world);

    add(&mut world.observed, set_fields);
    add(&mut world.observed, |it| it.writable_paths.reverse());
    assert_unchanged(&mut world, &before);
    remove_earlier_forms(&mut world);
    assert_unchanged(&mut world, &before);

    // A change is still rolled out, under the same label.
    add(&mut world.observed, |it| {
        it.stop_grace = Some(DurationText::new("2m"));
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
        let mut world = World::new(|spec| spec.app.env = variables(timing));
        world.pin_genesis();
        world.settle();
        world.deleted_pods.clear();
        let (before, pod) = (rendered(&world), world.pod(0).clone());
        world.spec().app.env = variables(None);
        add(&mut world.observed, |it| it.agreed_timing = Some(field));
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
        add(&mut world.observed, |it| it.agreed_timing = Some(is_on));
        world.settle();
        assert_ne!(world.label(0), label);
        assert_eq!(world.pod(0).to_string().contains(TIMING), is_on);
    }
}

#[test]
fn a_conflict_names_both_places_and_touches_no_pod() {
    let mut world = annotated();
    let before = rendered(&world);
    add(&mut world.observed, |it| {
        it.agreed_timing = Some(false);
        it.crash_safe = Some(false);
    });
    world.settle();
    let (reason, message) = condition(&world, "Stalled");
    assert_eq!(reason, "InvalidSpec");
    for place in [
        "spec.app.agreedTiming",
        TIMING,
        "state.crashSafe",
        "byzantine.dev/crash-safe",
    ] {
        assert!(message.contains(place), "{message}");
    }

    // The operator ignores `local`, and so its conflicts.
    add(&mut world.observed, set_fields);
    add(&mut world.observed, |it| {
        it.local.command = strings(&["other"]);
    });
    assert_unchanged(&mut world, &before);
}

#[test]
fn a_directory_version_keeps_its_fields_while_memory_is_asked_for() {
    let mut world = World::new(as_directory);
    add(&mut world.observed, |it| {
        set_fields(it);
        it.state_logs = strings(&["a,b.log"]);
    });
    world.settle();
    let before = config(&world.observed, 0);
    add(&mut world.observed, |it| {
        it.copy_directory_settings(&Additions::default());
    });
    world.spec().app.state = State::default();
    world.settle();
    assert_held(&world, "set spec.rollout.replay");
    assert_eq!(config(&world.observed, 0), before);
}
