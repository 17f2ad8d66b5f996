//! Readers: their containers, and the switches that turn them on and off.

use byzantine_resource::{Determinism, Spec};
use serde_json::{Value, json};

use super::members::{CURRENT, OLD, World};
use super::reapply::{condition, delete_and_apply};
use super::sealing::{add, as_directory, assert_held, config};
use super::switch::switch_to;

fn crash_safe(edit: impl FnOnce(&mut Spec)) -> World {
    let mut world = World::new(|spec| {
        as_directory(spec);
        edit(spec);
    });
    world.spec().app.state.crash_safe = Some(true);
    world.settle();
    world
}

fn ask(world: &mut World, readers: u32, paths: &[&str], image: &str) {
    world.spec().app.read_only_paths = paths.iter().map(ToString::to_string).collect();
    add(&mut world.observed, |it| it.app.readers = readers);
    switch_to(world, image);
}

fn all(list: &Value, field: &str) -> Value {
    let items = list.as_array().unwrap().iter();
    items.map(|it| it[field].clone()).collect()
}

fn variable<'a>(container: &'a Value, name: &str) -> Option<&'a str> {
    let mut variables = container["env"].as_array().unwrap().iter();
    variables.find(|it| it["name"] == name)?["value"].as_str()
}

#[test]
fn readers_and_their_paths_change_only_with_the_label() {
    let mut world = crash_safe(|_| ());
    let plain = world.pod(3).clone();
    ask(&mut world, 2, &["!/logout"], "ruin");
    assert_eq!(world.deleted_pods, ["wallet-3-0"; 2]);
    assert_eq!(*world.pod(3), plain);

    switch_to(&mut world, "v:1");
    let (label, serving) = (world.label(0), config(&world.observed, 3));
    assert!(label.contains(".dir-5000-r"), "{label}");
    assert_eq!(serving["readers"]["paths"], json!(["!/logout", "/"]));
    assert_eq!(serving["app"].get("readOnlyPaths"), None);

    ask(&mut world, 1, &["/a"], "ruin");
    assert_eq!(world.deleted_pods, ["wallet-3-0"; 2]);
    assert_eq!(config(&world.observed, 3), serving);

    ask(&mut world, 3, &["/", "!/logout"], "v:1");
    assert_eq!((world.label(0), world.deleted_pods.len()), (label, 4));
    let names = json!(["app", "reader-0", "reader-1", "reader-2"]);
    assert_eq!(all(&world.pod(0)["containers"], "name"), names);

    world.spec().app.state.crash_safe = None;
    ask(&mut world, 0, &[], "ruin");
    assert_eq!(world.deleted_pods, ["wallet-3-0"; 2]);
    switch_to(&mut world, "v:1");
    assert!(world.label(0).contains(".dir-5000-s"));
    assert_eq!(world.pod(3)["containers"], plain["containers"]);
}

#[test]
fn readers_wait_for_newer_sidecars_and_bind_the_retained_volumes() {
    let mut world = crash_safe(|spec| spec.sidecar.image = Some(OLD.to_owned()));
    let image = world.spec().app.image.clone();
    ask(&mut world, 1, &[], &image);
    assert_held(&world, "older than 0.4.0");
    world.spec().sidecar.image = Some(CURRENT.to_owned());
    world.settle();
    assert_eq!(world.status().change, "Switched");

    world.spec().app.read_only_paths = vec!["/a".to_owned()];
    delete_and_apply(&mut world);
    world.settle();
    let (_, message) = condition(&world, "Ready");
    assert!(message.contains(r#"written with ["/"]"#), "{message}");
}

#[test]
fn a_version_without_readers_keeps_its_unordered_reads_and_readers_get_their_own_ports() {
    let mut world = crash_safe(|spec| {
        spec.app.determinism = Some(Determinism::Own);
        spec.app.read_only_paths = vec!["/a".to_owned()];
        spec.app.port = 15101;
    });
    ask(&mut world, 2, &["/a", "!/a/b"], "ruin");
    assert_eq!(world.deleted_pods, ["wallet-3-0"; 2]);
    switch_to(&mut world, "v:1");
    let containers = &world.pod(0)["containers"];
    let ports = [0, 1, 2].map(|it| variable(&containers[it], "PORT").unwrap());
    assert_eq!(ports, ["15101", "15100", "15102"]);
    let control = "/var/run/byzantine/reader-1-control/control.sock";
    let second = json!({"address": "127.0.0.1:15102", "control": control});
    assert_eq!(
        config(&world.observed, 0)["readers"]["processes"][1],
        second
    );
}

#[test]
fn a_reader_can_write_only_to_volumes_that_are_its_own() {
    let mut world = crash_safe(|_| ());
    let mount = |name: &str| json!({"name": name, "mountPath": format!("/{name}")});
    let template = json!({
        "containers": [{"name": "app", "volumeMounts": [mount("assets"), mount("cache")]}],
        "initContainers": [{"name": "fill", "image": "a", "volumeMounts": [mount("assets")]}],
        "volumes": [{"name": "assets", "emptyDir": {}}, {"name": "cache", "emptyDir": {}}],
    });
    world.spec().template.spec = Some(template);
    ask(&mut world, 2, &[], "v:1");
    let pod = world.pod(0);
    let (app, reader) = (&pod["containers"][0], &pod["containers"][2]);
    let mounts = reader["volumeMounts"].as_array().unwrap().iter();
    let mounts = mounts.map(|it| json!([it["mountPath"], it["name"], it["readOnly"] == true]));
    let expected = json!([
        ["/tmp", "reader-1-tmp", false],
        ["/byzantine", "reader-1-inputs", false],
        ["/byzantine/launcher", "launcher", true],
        ["/byzantine/control", "reader-1-control", true],
        ["/data", "app", true],
        ["/assets", "template-0", true],
        ["/cache", "reader-1-template-1", false],
        ["/dev/shm", "reader-1-shm", false],
    ]);
    assert_eq!(mounts.collect::<Value>(), expected);
    for field in ["image", "args", "resources", "securityContext", "lifecycle"] {
        assert_eq!(reader[field], app[field], "{field}");
    }
    assert_eq!(reader["command"][1], "--reader");
    assert_eq!(variable(reader, "BYZANTINE_PORT"), Some("8080:15101"));

    let file = config(&world.observed, 0);
    assert_eq!(
        variable(reader, "LD_PRELOAD"),
        file["app"]["determinism"]["library"].as_str()
    );
    assert_eq!(app["command"][2], file["directory"]["control"]);
    let mounted = all(&pod["initContainers"][0]["volumeMounts"], "mountPath");
    for field in ["page", "control"] {
        let path = file["readers"]["processes"][1][field].as_str().unwrap();
        let (directory, _) = path.rsplit_once('/').unwrap();
        assert!(mounted.as_array().unwrap().contains(&json!(directory)));
    }

    let template = world.spec().template.spec.as_mut().unwrap();
    template["initContainers"][0]["name"] = json!("reader-0");
    world.settle();
    let conditions = json!(world.status().conditions).to_string();
    assert!(conditions.contains("rename that container"), "{conditions}");
}
