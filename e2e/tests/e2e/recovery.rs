//! A service keeps its policy and its state when it is deleted and applied again, and when it is
//! restored from a backup. It keeps its state when it loses its quorum.

mod apps;
mod backup;
pub(crate) mod holder;
pub(crate) mod lost_quorum;
mod online_backup;
mod replays;

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, Service};
use serde_json::json;

use apps::App;
pub(crate) use backup::moves;

fn kubectl(namespace: &Namespace, words: &[&str]) -> String {
    let place = ["--namespace", namespace.name()];
    namespace.cluster().kubectl(&[words, &place].concat())
}

/// Waits until no object of these kinds is left.
fn are_gone(namespace: &Namespace, kinds: &str) {
    eventually("they are gone", LIMIT, || {
        let left = kubectl(namespace, &["get", kinds, "--output=name"]);
        left.trim().is_empty().then_some(()).ok_or(left)
    });
}

/// Deletes all services, and waits until what they owned is gone.
fn delete_all(namespace: &Namespace) {
    kubectl(namespace, &["delete", "bzs", "--all"]);
    are_gone(namespace, "pods,services,statefulsets");
}

fn apply_all(namespace: &Namespace, apps: &[App]) {
    for app in apps {
        Service::apply(namespace.cluster(), &app.manifest);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn reapplied_with_all_volumes_and_with_one_lost() {
    let namespace = Namespace::new("e2e-reapply");
    let apps = App::start(&namespace, [apps::memory(), apps::durable()]).await;

    delete_all(&namespace);
    apply_all(&namespace, &apps);
    for app in &apps {
        app.service.full_strength();
        app.is_unchanged("all volumes").await;
    }

    delete_all(&namespace);
    let lost = "--selector=byzantine.dev/replica=3";
    kubectl(&namespace, &["delete", "pvc", lost]);
    apply_all(&namespace, &apps);
    for app in &apps {
        app.service.ready();
        app.is_unchanged("one volume lost").await;
        let keys = app.service.comes_to("KeysPinned", "KeyChanged");
        assert!(keys.message.contains("-3-ledger is missing"), "{keys:?}");
        assert_eq!(app.service.object()["status"]["readyReplicas"], 3);
        let overrides = json!([{"ordinal": 3, "incarnation": 2}]);
        app.service
            .patch(&json!({"spec": {"overrides": overrides}}));
    }
    for app in &apps {
        app.service.changes_until("Epoch 1");
        app.service.full_strength();
        app.is_unchanged("replaced").await;
        app.service.comes_to("RepliesAgree", "NoDivergence");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn reapplied_with_another_secret_and_without_the_record() {
    let namespace = Namespace::new("e2e-resecret");
    let apps = App::start(&namespace, [apps::memory()]).await;
    let (service, cluster) = (&apps[0].service, namespace.cluster());
    let mut secret = cluster.json(&["secret/memory-randomness", "--namespace", namespace.name()]);
    secret["metadata"] = json!({"name": "memory-randomness", "namespace": namespace.name()});

    // Claims without the record, as an earlier operator leaves them: all is made anew that is missing.
    delete_all(&namespace);
    kubectl(
        &namespace,
        &["annotate", "pvc", "--all", "byzantine.dev/record-"],
    );
    kubectl(
        &namespace,
        &["delete", "pvc/memory-3-ledger", "secret/memory-randomness"],
    );
    apply_all(&namespace, &apps);
    let keys = service.comes_to("KeysPinned", "ForeignVolume");
    assert!(
        keys.message.contains("randomness secret differs"),
        "{keys:?}"
    );
    assert_eq!(service.object()["status"]["readyReplicas"], 0);
    let policy = ["configmap/memory-epoch-0", "--namespace", namespace.name()];
    assert_eq!(cluster.find_json(&policy), None);
    println!("  another Secret: {}", keys.message);

    // A node caches an immutable Secret for as long as one of its pods uses it.
    kubectl(
        &namespace,
        &["annotate", "bzs/memory", "byzantine.dev/stopped=secret"],
    );
    are_gone(&namespace, "pods");
    kubectl(&namespace, &["delete", "secret/memory-randomness"]);
    cluster.apply(&secret.to_string());
    kubectl(
        &namespace,
        &["annotate", "bzs/memory", "byzantine.dev/stopped-"],
    );
    service.ready();
    apps[0]
        .is_unchanged("the Secret restored, one volume empty")
        .await;
    service.comes_to("KeysPinned", "KeyChanged");
    assert_eq!(service.object()["status"]["readyReplicas"], 3);
}
