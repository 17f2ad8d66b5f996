//! The pods of images that expect to be root or to write files, and where pods are placed.

use byzantine_operator::shared::object::Kind;
use byzantine_resource::{Quantity, Spec, StateType};
use serde_json::{Value, json};

use super::members::World;
use super::reapply::condition;

fn with_paths(paths: &str, edit: impl FnOnce(&mut Spec)) -> World {
    let mut world = World::new(edit);
    world.spec().app.writable_paths = paths.split(", ").map(str::to_owned).collect();
    world.settle();
    world
}

fn app(world: &World) -> &Value {
    &world.pod(0)["containers"][0]
}

/// The volume that the app has at a path.
fn volume_at<'a>(world: &'a World, path: &str) -> Option<&'a Value> {
    let mut mounts = app(world)["volumeMounts"].as_array()?.iter();
    let name = &mounts.find(|it| it["mountPath"] == path)?["name"];
    let mut volumes = world.pod(0)["volumes"].as_array()?.iter();
    volumes.find(|it| it["name"] == *name)
}

fn directory(spec: &mut Spec) {
    spec.app.command = vec!["/app".to_owned()];
    spec.app.state.kind = StateType::Directory;
    spec.app.state.path = Some("/data".to_owned());
}

#[test]
fn writable_paths_of_a_replayed_app_never_outlive_its_process() {
    // Without the launcher, only the container's own files end with it.
    let world = with_paths("/run, /var/log", |_| {});
    assert_eq!(
        app(&world)["securityContext"]["readOnlyRootFilesystem"],
        false
    );
    assert_eq!(volume_at(&world, "/run"), None);

    let launched = |spec: &mut Spec| {
        spec.app.command = vec!["/app".to_owned()];
        spec.app.launcher = true;
    };
    for edit in [launched, directory] {
        let world = with_paths("/run, /var/log", edit);
        assert_eq!(
            app(&world)["securityContext"]["readOnlyRootFilesystem"],
            true
        );
        let command = app(&world)["command"].as_array().unwrap().windows(2);
        let emptied = command.filter(|it| it[0] == "--empty").rev();
        let emptied = emptied.map(|it| volume_at(&world, it[1].as_str().unwrap()).unwrap());
        let emptied: Vec<_> = emptied.collect();
        let writable = ["/run", "/var/log"].map(|it| volume_at(&world, it).unwrap());
        assert_eq!(emptied, writable);
        assert!(writable.iter().all(|it| it["emptyDir"].is_object()));
    }

    let world = with_paths("/run", |spec| spec.app.state.kind = StateType::None);
    assert_eq!(
        app(&world)["securityContext"]["readOnlyRootFilesystem"],
        true
    );
    assert!(volume_at(&world, "/run").unwrap()["emptyDir"].is_object());
}

#[test]
fn a_writable_path_that_would_hide_or_empty_the_state_is_refused() {
    for path in [
        "/data",
        "/data/uploads",
        "/",
        "run",
        "/run/../data",
        "/byzantine",
    ] {
        let world = with_paths(path, directory);
        let (reason, message) = condition(&world, "Stalled");
        assert_eq!(reason, "InvalidSpec", "{path}");
        assert!(message.contains("spec.app.writablePaths"), "{message}");
    }
}

#[test]
fn root_may_change_users_only_where_no_volume_would_have_to_record_owners() {
    let root = |spec: &mut Spec| spec.app.security_context.run_as_user = Some(0);
    let mut world = World::new(|_| {});
    root(world.spec());
    world.settle();
    let security = &app(&world)["securityContext"];
    assert_eq!(security["runAsNonRoot"], false);
    assert!(
        security["capabilities"]["add"]
            .to_string()
            .contains("SETUID")
    );
    assert!(world.pod(0)["initContainers"][0]["securityContext"]["runAsUser"].is_null());

    let world = World::new(|spec| {
        directory(spec);
        root(spec);
    });
    let added = &app(&world)["securityContext"]["capabilities"]["add"];
    assert_eq!(*added, json!(["NET_BIND_SERVICE"]));
    let sidecar = &world.pod(0)["initContainers"][0]["securityContext"];
    assert_eq!(sidecar["runAsNonRoot"], false);
    assert_eq!(sidecar["capabilities"], json!({"drop": ["ALL"]}));
}

/// The scheduler ignores a pod's spread constraints on nodes that lack one of their labels.
#[test]
fn replicas_prefer_separate_nodes_without_zone_labels_unless_the_user_places_them() {
    let world = World::new(|_| {});
    let preferred = &world.pod(0)["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"];
    let term = &preferred[0]["podAffinityTerm"];
    assert_eq!(term["topologyKey"], "kubernetes.io/hostname");
    assert_eq!(
        term["labelSelector"]["matchLabels"],
        json!({"byzantine.dev/service": "wallet"})
    );
    assert_eq!(
        app(&world)["terminationMessagePolicy"],
        "FallbackToLogsOnError"
    );

    let own = json!({"maxSkew": 2, "topologyKey": "rack", "whenUnsatisfiable": "ScheduleAnyway"});
    let world = World::new(|spec| spec.template.topology_spread_constraints.push(own));
    assert!(world.pod(0)["affinity"].is_null());
}

#[test]
fn a_size_with_a_fraction_or_an_exponent_becomes_a_claim_of_whole_bytes() {
    let mut world = World::new(|_| {});
    for (size, bytes) in [
        ("32.5Gi", "34896609280"),
        ("4e10", "40000000000"),
        ("0.1Ti", "109951162778"),
    ] {
        world.spec().storage.ledger.size = Quantity::new(size);
        world.settle();
        let claim = world
            .observed
            .object(Kind::PersistentVolumeClaim, "wallet-0-ledger");
        let requests = &claim.unwrap().body["spec"]["resources"]["requests"];
        assert_eq!(requests["storage"], bytes, "{size}");
    }
}
