//! Pod templates, and the content of `ConfigMap`s as a part of the app's version.

use byzantine_operator::plan::plan;
use byzantine_operator::shared::object::{Existing, Kind};
use serde_json::{Value, json};

use super::members::World;

fn put_settings(world: &mut World, text: &str) {
    let body = json!({"metadata": {"name": "settings", "uid": "mine"}, "data": {"a": text}});
    let key = (Kind::ConfigMap, "settings".to_owned());
    world.observed.objects.insert(key, Existing { body });
    world.changes.clear();
    world.deleted_pods.clear();
}

/// A service that mounts the `ConfigMap` itself, as those of earlier operators do.
fn with_live_files() -> World {
    World::new(|spec| {
        spec.app.state.snapshot_path = Some("/snapshot".to_owned());
        let file = json!({"configMap": "settings", "mountPath": "/etc/app"});
        spec.app.files = vec![serde_json::from_value(file).unwrap()];
    })
}

/// The content that each replica mounts.
fn mounted(world: &World) -> [Value; 4] {
    [0, 1, 2, 3].map(|replica| {
        let mut volumes = world.pod(replica)["volumes"].as_array().unwrap().iter();
        let name = &volumes.find(|it| it["name"] == "files-0").unwrap()["configMap"]["name"];
        let copy = world
            .observed
            .object(Kind::ConfigMap, name.as_str().unwrap());
        assert_eq!(copy.unwrap().body["immutable"], true);
        copy.unwrap().body["data"]["a"].clone()
    })
}

#[test]
fn a_running_version_gets_copies_without_a_switch_and_an_edit_is_a_switch() {
    let mut world = with_live_files();
    put_settings(&mut world, "one");
    world.settle();
    assert_eq!(mounted(&world), ["one"; 4]);
    assert_eq!(world.current().number(), 0);
    assert_eq!(world.progress().0, "UpToDate");
    assert_eq!(world.status().app.switch, None);

    put_settings(&mut world, "two");
    world.settle();
    assert_eq!(world.changes.last().unwrap(), "Switched");
    assert_eq!(mounted(&world), ["two"; 4]);
    let app = world.status().app;
    assert_eq!(app.revision, app.desired_revision);

    world.deleted_pods.clear();
    world.remove(Kind::ConfigMap, "settings");
    world.settle();
    assert_eq!(world.deleted_pods, [""; 0]);
    assert_eq!(mounted(&world), ["two"; 4]);
}

#[test]
fn a_service_without_copies_yet_can_be_applied_again() {
    let mut world = with_live_files();
    super::reapply::delete_and_apply(&mut world);
    put_settings(&mut world, "one");
    world.settle();
    assert_eq!(mounted(&world), ["one"; 4]);
}

#[test]
fn an_edit_that_is_held_back_reaches_no_replica_and_unused_copies_go() {
    let mut world = with_live_files();
    put_settings(&mut world, "one");
    world.settle();
    world.spec().paused = true;
    for text in ["two", "three"] {
        put_settings(&mut world, text);
        world.settle();
    }
    assert_eq!(mounted(&world), ["one"; 4]);
    let all = world.observed.all(Kind::ConfigMap);
    assert_eq!(all.filter(|it| it.name().contains("-config-")).count(), 2);
}

fn template() -> Value {
    json!({
        "securityContext": {"runAsUser": 1000, "supplementalGroups": [5]},
        "hostAliases": [{"ip": "192.0.2.1", "hostnames": ["db"]}],
        "affinity": {"nodeAffinity": {}},
        "initContainers": [{"name": "prepare", "image": "p:1"}],
        "containers": [
            {"name": "proxy", "image": "x:1", "volumeMounts": [{"name": "ledger", "mountPath": "/l"}]},
            {
                "name": "app", "image": "ignored", "workingDir": "/srv",
                "envFrom": [{"configMapRef": {"name": "settings", "optional": true}}],
                "ports": [{"name": "http", "containerPort": 9000}],
                "readinessProbe": {"httpGet": {"path": "/up", "port": "http"}},
                "resources": {"limits": {"cpu": 1}},
            },
        ],
        "volumes": [{"name": "ledger", "emptyDir": {}}],
    })
}

#[test]
fn a_pod_template_is_merged_under_the_replicas_own_pod() {
    let mut world = World::new(|spec| {
        spec.app.state.snapshot_path = Some("/snapshot".to_owned());
        spec.template.spec = Some(template());
    });
    let pod = world.pod(0).clone();
    let (app, proxy) = (&pod["containers"][0], &pod["containers"][1]);
    assert_eq!([&app["image"], &app["workingDir"]], ["v:1", "/srv"]);
    assert_eq!(app["ports"][0]["containerPort"], 9000);
    assert_eq!(app["securityContext"]["runAsUser"], 1000);
    assert_eq!(proxy["volumeMounts"][0]["name"], "template-0");
    assert_eq!(pod["initContainers"][1]["name"], "prepare");
    let restricted = json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
    for helper in [proxy, &pod["initContainers"][1]] {
        assert_eq!(helper["securityContext"], restricted);
    }
    assert_eq!(pod["hostAliases"], template()["hostAliases"]);
    assert_eq!(pod["securityContext"]["supplementalGroups"][0], 5);
    assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
    assert_eq!(pod["topologySpreadConstraints"][0]["maxSkew"], 1);
    let config = world.observed.object(Kind::ConfigMap, "wallet-byzantine");
    assert!(
        config.unwrap().body["data"]
            .to_string()
            .contains("healthPath: /up")
    );

    put_settings(&mut world, "new");
    world.settle();
    assert_eq!(world.changes.last().unwrap(), "Switched");
    assert_ne!(world.pod(0)["containers"][0]["envFrom"], app["envFrom"]);
}

#[test]
fn an_unsafe_or_mistyped_template_is_refused_and_changes_nothing() {
    let mut world = World::new(|_| {});
    let token = json!({"serviceAccountToken": {"audience": "byzantine-operator", "path": "t"}});
    let mount = json!([{"name": "ledger", "mountPath": "/keys"}]);
    let helper = |security| json!({"initContainers": [{"name": "a", "securityContext": security}]});
    let unconfined = json!({"seccompProfile": {"type": "Unconfined"}});
    for (pod, expected) in [
        (helper(json!({"runAsUser": 0})), "as root"),
        (helper(json!({"runAsNonRoot": false})), "as root"),
        (helper(unconfined.clone()), "seccompProfile.type"),
        (
            json!({"securityContext": unconfined}),
            "seccompProfile.type",
        ),
        (
            json!({"containers": [{"name": "app", "env": [{"name": "A", "value": 2}]}]}),
            "containers[0].env[0].value is 2",
        ),
        (json!({"contianers": []}), "spec.contianers is unknown"),
        (json!({"volumes": {"a": 1}}), "must be of type array"),
        (json!({"shareProcessNamespace": true}), "the sidecar's keys"),
        (json!({"securityContext": {"runAsUser": 0}}), "as root"),
        (json!({"containers": [{"name": "sidecar"}]}), "rename it"),
        (
            json!({"volumes": [{"name": "a", "hostPath": {}}]}),
            "a hostPath volume",
        ),
        (
            json!({"volumes": [{"name": "a", "projected": {"sources": [token]}}]}),
            "register keys",
        ),
        (
            json!({"containers": [{"name": "app", "volumeMounts": mount}]}),
            "no volume of that name",
        ),
    ] {
        world.spec().template.spec = Some(pod);
        let plan = plan(&world.observed);
        let status = plan.statement.unwrap().status;
        let message = &status.condition("Stalled").expect(expected).message;
        assert!(message.contains(expected), "{message}");
        assert_eq!(plan.actions, []);
    }
}

#[test]
fn pods_fit_clusters_with_assigned_users_autoscalers_and_meshes() {
    let world = World::new(|spec| {
        spec.template.cluster_assigns_user = true;
        spec.template.topology_spread_constraints = vec![json!({"topologyKey": "rack"})];
        let skipped = (
            "config.linkerd.io/skip-inbound-ports".to_owned(),
            "25".to_owned(),
        );
        spec.template.annotations.extend([skipped]);
    });
    let pod = &world.observed.object(Kind::Pod, "wallet-0-0").unwrap().body;
    for field in ["runAsUser", "runAsGroup", "\"fsGroup\""] {
        assert!(!pod.to_string().contains(field), "{field}");
    }
    let selector = &pod["spec"]["topologySpreadConstraints"][0]["labelSelector"];
    assert_eq!(selector["matchLabels"]["byzantine.dev/service"], "wallet");
    let annotations = &pod["metadata"]["annotations"];
    assert_eq!(
        annotations["config.linkerd.io/skip-inbound-ports"],
        "25,15081,15082"
    );
    assert_eq!(
        annotations["sidecar.istio.io/rewriteAppHTTPProbers"],
        "false"
    );
    let volumes = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";
    assert_eq!(annotations[volumes], "inputs,tmp");
}
