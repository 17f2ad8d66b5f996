//! What `helm --wait`, `kubectl wait` and Argo CD make of good and bad manifests.

use std::time::Instant;
use std::{fs, thread};

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::command::{self, Ran};
use byzantine_e2e::service::{LIMIT, wallet};
use byzantine_e2e::{Namespace, Service, argo};
use serde_json::{Value, json};

#[test]
fn helm_waits_for_a_good_service_and_fails_for_bad_ones() {
    let namespace = Namespace::new("e2e-helm-wait");
    thread::scope(|scope| {
        scope.spawn(|| wrong_image(&namespace, Some("10s")));
        scope.spawn(|| wrong_port(&namespace, Some("10s")));
        refused_change(&mut good(&namespace));
    });
}

#[test]
#[ignore = "long"]
fn helm_fails_with_default_timeouts_and_a_rollout_raises_no_warning() {
    let namespace = Namespace::new("e2e-helm-defaults");
    thread::scope(|scope| {
        scope.spawn(|| wrong_image(&namespace, None));
        scope.spawn(|| wrong_port(&namespace, None));
        rollout(&good(&namespace));
    });
}

fn good(namespace: &Namespace) -> Release<'_> {
    let release = Release::new(namespace, "good", None);
    let mut shown = Vec::new();
    thread::scope(|scope| {
        let install = scope.spawn(|| release.upgrade().expected());
        eventually("helm returns", LIMIT * 2, || {
            shown.extend(release.object().map(|it| argo::health(&it).0));
            install.is_finished().then_some(()).ok_or_else(String::new)
        });
    });
    assert_eq!(release.service.object()["status"]["readyReplicas"], 4);
    shown.push(release.health());
    shown.dedup();
    assert_eq!(shown, ["Progressing", "Healthy"]);
    assert_eq!(release.events("type", "Warning"), [""; 0]);
    release
}

fn wrong_image(namespace: &Namespace, timeout: Option<&str>) {
    let mut release = Release::new(namespace, "image", timeout);
    release.manifest["spec"]["app"]["image"] = json!("registry.invalid/wallet:typo");
    release.fails("ImagePullFailed", "registry.invalid/wallet:typo");
    release.service.becomes("QuorumAvailable", "False");
}

fn wrong_port(namespace: &Namespace, timeout: Option<&str>) {
    let mut release = Release::new(namespace, "port", timeout);
    let args = ["--listen", "127.0.0.1", "--port", "9000", "--data", "/data"];
    release.manifest["spec"]["app"]["args"] = json!(args);
    let cause = "nothing listens on 127.0.0.1:8080, but the app listens on 127.0.0.1:9000";
    release.fails("AppUnhealthy", cause);
    release.manifest["spec"]["app"]["port"] = json!(9000);
    release.manifest["spec"]["rollout"]["timeout"] = json!("10m");
    release.upgrade().expected();
    let replaced_singly = release.events("reason", "ReplacingReplica");
    assert_eq!(replaced_singly, [""; 0]);
}

/// This wallet has no snapshots, so a new version needs `spec.rollout.replay`.
fn refused_change(release: &mut Release<'_>) {
    let image = release.manifest["spec"]["app"]["image"].take();
    release.manifest["spec"]["app"]["image"] = json!("registry.invalid/wallet:next");
    release.fails("ChangeHeldBack", "spec.rollout.replay");
    release.service.comes_to("Ready", "Serving");
    assert!(release.kubectl_wait("2s").refused().contains("timed out"));
    release.manifest["spec"]["app"]["image"] = image;
    release.upgrade().expected();
    release.kubectl_wait("60s").expected();

    let restart = json!({"paused": true, "template": {"annotations": {"restart": "1"}}});
    release.service.patch(&json!({"spec": restart}));
    release.service.comes_to("Reconciling", "Paused");
    assert_eq!(release.health(), "Suspended");
}

fn rollout(release: &Release<'_>) {
    let pods = || [0, 1, 2, 3].map(|replica| release.service.pod_uid(replica));
    let before = pods();
    let restart = json!({"template": {"annotations": {"restart": "1"}}});
    release.service.patch(&json!({"spec": restart}));
    release.kubectl_wait("6m").expected();
    assert!(pods().iter().all(|pod| !before.contains(pod)));
    let replaced = release.events("reason", "ReplacingReplica");
    println!("    {replaced:#?}");
    for replica in 0..4 {
        let named = format!("replica {replica} ");
        assert!(
            replaced.iter().any(|it| it.contains(&named)),
            "{replaced:?}"
        );
    }
    assert_eq!(release.events("type", "Warning"), [""; 0]);
}

/// A Helm release whose chart has one wallet.
struct Release<'a> {
    namespace: &'a Namespace,
    service: Service,
    manifest: Value,
}

impl<'a> Release<'a> {
    fn new(namespace: &'a Namespace, name: &str, timeout: Option<&str>) -> Self {
        let version = command::run("helm", &["version", "--short"], "").expected();
        assert!(
            !version.starts_with("v3"),
            "only Helm 4 waits for custom resources"
        );
        let mut manifest = wallet(namespace.name(), name);
        if let Some(timeout) = timeout {
            manifest["spec"]["rollout"]["timeout"] = json!(timeout);
        }
        Self {
            namespace,
            service: Service::named(namespace.cluster(), namespace.name(), name),
            manifest,
        }
    }

    fn upgrade(&self) -> Ran {
        let chart = tempfile::tempdir().expect("a temporary directory");
        let write = |file: &str, content: &Value| {
            let yaml = format!("---\n{content}\n");
            fs::write(chart.path().join(file), yaml).expect("it can be written");
        };
        fs::create_dir(chart.path().join("templates")).expect("it can be made");
        write(
            "Chart.yaml",
            &json!({"apiVersion": "v2", "name": "wallet", "version": "1.0.0"}),
        );
        write("templates/service.yaml", &self.manifest);
        let (name, path) = (self.service.name(), chart.path().to_string_lossy());
        let place = ["upgrade", name, &path, "--namespace", self.namespace.name()];
        let started = Instant::now();
        let options = ["--install", "--wait", "--timeout=4m"];
        let ran = command::run("helm", &[&place[..], &options].concat(), "");
        let said = ran.errors.trim().lines().last().unwrap_or("succeeded");
        println!(
            "    {name}: helm --wait after {:.0?}: {said}",
            started.elapsed()
        );
        ran
    }

    /// On a busy node a short timeout may first stall it for another cause.
    fn fails(&self, reason: &str, cause: &str) {
        let said = self.upgrade().refused();
        assert!(said.contains("Failed"), "{said}");
        let has_defaults = self.manifest["spec"]["rollout"].is_null();
        assert!(said.contains(cause) || !has_defaults, "{said}");
        eventually(cause, LIMIT, || {
            let object = self.service.object();
            let mut conditions = object["status"]["conditions"]
                .as_array()
                .into_iter()
                .flatten();
            let is_stalled = conditions.any(|it| it["type"] == "Stalled" && it["reason"] == reason);
            let (health, message) = argo::health(&object);
            let is_told = is_stalled && health == "Degraded" && message.contains(cause);
            is_told.then_some(()).ok_or(message)
        });
    }

    fn kubectl_wait(&self, timeout: &str) -> Ran {
        let object = format!("byzantineservice/{}", self.service.name());
        let wait = [
            "wait",
            &object,
            "--for=condition=Ready",
            "--timeout",
            timeout,
        ];
        let namespace = ["--namespace", self.namespace.name()];
        self.namespace
            .cluster()
            .try_kubectl(&[&wait[..], &namespace].concat())
    }

    fn object(&self) -> Option<Value> {
        let (name, namespace) = (self.service.name(), self.namespace.name());
        let cluster = self.namespace.cluster();
        cluster.find_json(&["byzantineservice", name, "--namespace", namespace])
    }

    fn health(&self) -> String {
        argo::health(&self.service.object()).0
    }

    /// The messages of the resource's Events with this value in a field.
    fn events(&self, field: &str, value: &str) -> Vec<String> {
        let events: Value = serde_json::from_str(&self.service.events()).expect("JSON");
        let all = events["items"].as_array().into_iter().flatten();
        let own = all.filter(|it| it["involvedObject"]["kind"] == "ByzantineService");
        let matching = own.filter(|it| it[field] == value);
        matching.map(|it| it["message"].to_string()).collect()
    }
}
