//! An upgrade from an earlier build of the operator, with the same sidecar image or from an earlier one.
//!
//! `cargo xtask e2e` loads those builds: the last release, or the programs of `--earlier-operator` and
//! `--earlier-sidecar`.

use std::collections::BTreeMap;

use byzantine_e2e::chart::{self, DefaultChart};
use byzantine_e2e::cluster::eventually;
use byzantine_e2e::payer::Payer;
use byzantine_e2e::replicas::all_agree;
use byzantine_e2e::service::{LIMIT, wallet};
use byzantine_e2e::{Cluster, Namespace, Service};
use byzantine_proof::HttpSettings;
use serde_json::{Value, json};

const EARLIER_TAG: &str = "earlier";

const SIDECAR: &str = "registry.invalid/byzantine/sidecar";

const WALLET: &str = "registry.invalid/byzantine/wallet:dev";

#[test]
#[ignore = "long"]
fn no_replica_is_replaced_or_restarted() {
    let namespace = Namespace::new("e2e-operator-upgrade");
    let _chart = DefaultChart;
    chart::upgrade(&[&format!("image.tag={EARLIER_TAG}")]);
    wait_for_operator(|tag| tag == EARLIER_TAG);
    let services = [durable, memory, directory, annotated].map(|manifest| {
        let service = Service::apply(namespace.cluster(), &manifest(namespace.name()));
        service.full_strength();
        service.comes_to("Progressing", "UpToDate");
        service
    });
    let before = services.each_ref().map(replicas);

    chart::upgrade(&[]);
    wait_for_operator(|tag| tag != EARLIER_TAG);
    // The operator renews this time about once a minute, after it has carried out a plan.
    let checked = |service: &Service| service.object()["status"]["checkedAt"].take();
    for (service, earlier) in services.iter().zip(services.each_ref().map(checked)) {
        eventually("a reconcile by the new operator", LIMIT, || {
            let now = checked(service);
            (now != earlier).then_some(()).ok_or(now.to_string())
        });
    }
    for (service, before) in services.iter().zip(before) {
        // A rollout that the upgrade began or queued has to end first.
        service.comes_to("Progressing", "UpToDate");
        service.full_strength();
        assert_eq!(replicas(service), before, "{}", service.name());
        println!("    {}: {} pods kept", service.name(), before.len());
    }
}

/// Adoption: it follows the rollout, with no command.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_directory_service_leaves_the_earlier_sidecar_under_writes_and_loses_none() {
    let namespace = Namespace::new("e2e-sidecar-upgrade");
    let _chart = DefaultChart;
    let tags = ["image.tag", "sidecar.image.tag"].map(|it| format!("{it}={EARLIER_TAG}"));
    chart::upgrade(&[&tags[0], &tags[1]]);
    wait_for_operator(|tag| tag == EARLIER_TAG);
    let mut manifest = annotated(namespace.name());
    // Sidecars of both builds pass restart points together, and each new one replays after one.
    manifest["spec"]["app"]["state"]["restartEvery"] = json!(64);
    let service = Service::apply(namespace.cluster(), &manifest);
    service.full_strength();
    service.comes_to("Progressing", "UpToDate");
    assert_eq!(upgraded(&service), 0);
    let earlier = behavior(&service);
    let mut payer = Payer::start(&service).await;
    while payer.so_far() < 80 {
        payer.longest_since(0).await;
    }

    chart::upgrade(&[]);
    for count in 1..=4 {
        eventually("one more pod is upgraded", LIMIT * 2, || {
            let status = || format!("{:#}", service.object()["status"]);
            (upgraded(&service) >= count)
                .then_some(())
                .ok_or_else(status)
        });
        // Read first, because the rollout goes on meanwhile.
        let version = behavior(&service);
        assert!(version == earlier || upgraded(&service) == 4, "{version}");
        let longest = payer.longest_since(0).await;
        let paid = payer.so_far();
        println!("    {count} upgraded: {paid} payments, longest wait {longest:.1?}");
    }
    adopts(&service);
    service.comes_to("Progressing", "UpToDate");
    service.full_strength();
    payer.settle().await;
    all_agree(&service).await;
    let advice = service.comes_to("FieldsCurrent", "EarlierForm").message;
    assert!(advice.contains("spec.app.state.crashSafe"), "{advice}");
}

#[test]
#[ignore = "long"]
fn a_new_service_with_the_earlier_sidecar_is_told_the_upgrade() {
    let namespace = Namespace::new("e2e-sidecar-earlier");
    let mut manifest = wallet(namespace.name(), "pinned");
    manifest["spec"]["faultTolerance"] = json!(0);
    manifest["spec"]["sidecar"]["image"] = json!(format!("{SIDECAR}:{EARLIER_TAG}"));
    let service = Service::apply(namespace.cluster(), &manifest);
    eventually("the status names the upgrade", LIMIT, || {
        let status = service.object()["status"].to_string();
        let is_named = status.contains("Next: upgrade the sidecar image");
        is_named.then_some(()).ok_or(status)
    });
    service.patch(&json!({"spec": {"sidecar": {"image": null}}}));
    service.ready();
    adopts(&service);
}

fn behavior(service: &Service) -> Value {
    service.object()["status"]["behavior"].take()
}

/// Waits until the service has the current behavior version.
fn adopts(service: &Service) {
    eventually("the current behavior version", LIMIT, || {
        let delay = service.condition("BehaviorCurrent");
        let is_current = behavior(service) == HttpSettings::LATEST_BEHAVIOR && delay.is_none();
        is_current.then_some(()).ok_or(format!("{delay:?}"))
    });
}

/// How many replicas are ready, and do not have the earlier sidecar.
fn upgraded(service: &Service) -> usize {
    let list = |it: &Value| it.as_array().cloned().unwrap_or_default();
    let is_earlier = |it: &Value| {
        it["image"]
            .as_str()
            .is_some_and(|it| it.ends_with(EARLIER_TAG))
    };
    let is_ready = |it: &Value| it["type"] == "Ready" && it["status"] == "True";
    let pods = (0..4).filter_map(|it| service.find_pod(it));
    let pods = pods.filter(|it| !list(&it["spec"]["initContainers"]).iter().any(is_earlier));
    pods.filter(|it| list(&it["status"]["conditions"]).iter().any(is_ready))
        .count()
}

/// With a pod template that has a helper container, a volume and a quantity that is a number.
fn durable(namespace: &str) -> Value {
    let mut manifest = base(namespace, "durable");
    let app = json!({
        "name": "app",
        "env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
        "resources": {"requests": {"cpu": "10m"}, "limits": {"cpu": 1}},
        "volumeMounts": [{"name": "cache", "mountPath": "/cache"}],
    });
    let helper = json!({"name": "version", "image": WALLET, "args": ["--version"]});
    manifest["spec"]["template"]["spec"] = json!({
        "containers": [app],
        "initContainers": [helper],
        "volumes": [{"name": "cache", "emptyDir": {}}],
        "tolerations": [{"key": "example.org/reserved", "operator": "Exists"}],
    });
    manifest
}

fn memory(namespace: &str) -> Value {
    let mut manifest = base(namespace, "memory");
    let app = &mut manifest["spec"]["app"];
    app["args"] = json!(["--data", "/tmp"]);
    app["state"] = json!({"type": "Memory"});
    manifest
}

/// Such an app always runs under the launcher.
fn directory(namespace: &str) -> Value {
    let mut manifest = base(namespace, "directory");
    let app = &mut manifest["spec"]["app"];
    app["command"] = json!(["/wallet"]);
    app["state"] = json!({"type": "Directory", "path": "/data"});
    manifest
}

/// With every setting in the form that it had before it was a field.
pub(crate) fn annotated(namespace: &str) -> Value {
    let mut manifest = directory(namespace);
    manifest["metadata"]["name"] = json!("annotated");
    manifest["metadata"]["annotations"] = json!({
        "byzantine.dev/crash-safe": "true",
        "byzantine.dev/local-command": "wallet --data {data}",
        "byzantine.dev/quiet-time": "5s",
        "byzantine.dev/state-logs": "*.log, logs/",
        "byzantine.dev/stop-grace": "1min",
        "byzantine.dev/writable-paths": "/var/cache/, /tmp, /var/log",
    });
    manifest["spec"]["app"]["env"] = json!([
        {"name": "BYZANTINE_AGREED_TIMING", "value": "1"},
        {"name": "GREETING", "value": "hello"},
    ]);
    manifest
}

/// The wallet with the chart's sidecar image.
fn base(namespace: &str, name: &str) -> Value {
    let mut manifest = wallet(namespace, name);
    manifest["spec"]["sidecar"] = json!({});
    manifest
}

/// Waits until the operator has one pod, whose image has such a tag.
fn wait_for_operator(is_wanted: impl Fn(&str) -> bool) {
    let selector = "--selector=app.kubernetes.io/component=operator";
    eventually("the operator's pod", LIMIT, || {
        let list = Cluster::find().json(&["pods", "-n", chart::NAMESPACE, selector]);
        let pods = list["items"].as_array().into_iter().flatten();
        let images = pods.filter_map(|pod| pod["spec"]["containers"][0]["image"].as_str());
        let tags: Vec<_> = images.filter_map(|it| it.rsplit(':').next()).collect();
        match tags[..] {
            [only] if is_wanted(only) => Ok(()),
            _ => Err(format!("{tags:?}")),
        }
    });
}

/// What changes when a replica's pod is replaced, or one of its containers restarts.
pub(crate) fn replicas(service: &Service) -> BTreeMap<String, Value> {
    let identity = |replica| {
        let pod = service.find_pod(replica).expect("the replica has a pod");
        let identity = json!({
            "uid": pod["metadata"]["uid"],
            "deleted": pod["metadata"]["deletionTimestamp"],
            "restarts": (["sidecar", "app"].map(|it| service.restarts(replica, it))),
        });
        (service.pod(replica), identity)
    };
    (0..4).map(identity).collect()
}
