//! A Deployment is adopted and released by an operator that is killed between any two writes.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use byzantine_operator::action::Action;
use byzantine_operator::crd::adoption::AdoptionStage as Stage;
use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::plan;
use byzantine_operator::runtime::metrics::ServiceFigures;
use byzantine_operator::shared::object::{Existing, Kind};
use byzantine_proof::{Configuration, Digest};
use byzantine_resource::GatewayAccess;
use byzantine_status::{AppVersionStatus, Status as Report, VersionPhase};
use serde_json::{Value, json};

use super::members::World;
use super::random::Random;

const WRITER: &str = "wallet-seed-0";

struct Namespace {
    observed: Observed,
    random: Random,
    /// A service that serves, from which the replicas take their membership and reports.
    model: Observed,
    /// The final snapshot of each replica.
    snapshots: [&'static str; 4],
    /// Whether the files were copied back.
    imported: bool,
    /// What the Deployment's volume holds.
    files: &'static str,
}

fn deployment() -> Value {
    let app = json!({
        "name": "web", "image": "v:1", "command": ["/web"],
        "ports": [{"name": "http", "containerPort": 9000}],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    });
    json!({"spec": {
        "replicas": 2,
        "selector": {"matchLabels": {"app": "web"}},
        "template": {
            "metadata": {"labels": {"app": "web", "team": "a"}},
            "spec": {
                "securityContext": {"runAsUser": 1000},
                "containers": [app],
                "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
            },
        },
    }})
}

fn service() -> Value {
    let port = json!({"port": 80, "protocol": "TCP", "targetPort": "http"});
    json!({"clusterIP": "192.0.2.7", "selector": {"app": "web"}, "ports": [port]})
}

/// A container of a pod, or null.
fn container<'a>(pod: &'a Value, name: &str) -> &'a Value {
    let lists = ["initContainers", "containers"].map(|it| pod["spec"][it].as_array());
    let mut all = lists.into_iter().flatten().flatten();
    all.find(|it| it["name"] == name).unwrap_or(&Value::Null)
}

/// Puts a mesh's containers first, and starts the pod. A copier ends with this message.
fn start_in_mesh(pod: &mut Value, message: &str) {
    pod["status"] = json!({"conditions": [{"type": "Ready", "status": "True"}]});
    for (list, statuses, injected) in [
        ("initContainers", "initContainerStatuses", "mesh-init"),
        ("containers", "containerStatuses", "mesh-proxy"),
    ] {
        let mut all = vec![json!({"name": injected})];
        all.extend(pod["spec"][list].as_array().into_iter().flatten().cloned());
        let status = |container: &Value| {
            let state = match container["name"].as_str().unwrap() {
                "mesh-init" => json!({"terminated": {"exitCode": 0}}),
                "copy" => json!({"terminated": {"exitCode": 0, "message": message}}),
                _ => json!({"running": {}}),
            };
            json!({"name": container["name"], "state": state})
        };
        pod["status"][statuses] = all.iter().map(status).collect();
        pod["spec"][list] = all.into();
    }
}

impl Namespace {
    fn new(model: &Observed, seed: u64) -> Self {
        let mut observed = model.clone();
        (observed.objects, observed.reports) = (BTreeMap::new(), BTreeMap::new());
        observed.service.status = None;
        let spec = json!({
            "workloadRef": {"name": "web"},
            "app": {"state": {"type": "Directory", "path": "/data"}},
        });
        observed.service.spec = serde_json::from_value(spec).unwrap();
        let mut namespace = Self {
            observed,
            random: Random::new(seed),
            model: model.clone(),
            snapshots: ["same"; 4],
            imported: false,
            files: "seed",
        };
        namespace.put(Kind::Deployment, "web", deployment());
        namespace.put(Kind::Service, "wallet", json!({"spec": service()}));
        let requests = json!({"resources": {"requests": {"storage": "1Gi"}}});
        let claim = json!({"spec": requests, "status": {"phase": "Bound"}});
        namespace.put(Kind::PersistentVolumeClaim, "data", claim);
        namespace.run_deployment();
        namespace
    }

    fn put(&mut self, kind: Kind, name: &str, mut body: Value) {
        body["metadata"]["name"] = json!(name);
        body["metadata"]["uid"] = json!(name);
        let objects = &mut self.observed.objects;
        objects.insert((kind, name.to_owned()), Existing { body });
    }

    fn body(&mut self, kind: Kind, name: &str) -> &mut Value {
        let found = self.observed.objects.get_mut(&(kind, name.to_owned()));
        &mut found.unwrap().body
    }

    fn has(&self, kind: Kind, name: &str) -> bool {
        self.observed.object(kind, name).is_some()
    }

    fn reference(&mut self) -> &mut byzantine_resource::WorkloadRef {
        self.observed.service.spec.0.workload_ref.as_mut().unwrap()
    }

    fn stall(&self) -> String {
        let status = self.observed.status();
        let stalled = status.condition("Stalled");
        stalled.map_or_default(|it| it.message.clone())
    }

    fn until(&mut self, is_so: impl Fn(&Self) -> bool) {
        for _ in 0..1000 {
            self.observed.now += 1;
            self.reconcile();
            if self.random.one_in(3) {
                self.run_deployment();
                self.run_stateful_sets();
                self.run_sidecars();
            }
            let shared = self.has(Kind::Pod, WRITER) && self.has(Kind::Pod, "web-1-a");
            assert!(!shared, "the volume is copied while the Deployment runs");
            if is_so(self) {
                return;
            }
        }
        panic!("{:#?}", self.observed.status());
    }

    fn reach(&mut self, stage: Stage) {
        self.until(|it| it.observed.status().adoption == Some(stage));
    }

    fn reconcile(&mut self) {
        let plan = plan(&self.observed);
        let writes = self.random.below(2 * plan.actions.len() + 2);
        if writes > plan.actions.len() {
            self.observed.service.status = Some(plan.statement.unwrap().status);
        }
        for action in plan.actions.into_iter().take(writes) {
            assert_ne!(action.name(), "data", "the user's claim is never touched");
            let (kind, name) = (action.kind(), action.name().to_owned());
            let (Action::Apply { object, .. } | Action::Conceal(object)) = action else {
                self.observed.objects.remove(&(kind, name));
                continue;
            };
            if kind == Kind::Deployment || (kind, &*name) == (Kind::Service, "wallet") {
                let body = self.body(kind, &name);
                body["metadata"]["annotations"] = object.body["metadata"]["annotations"].clone();
                for (key, value) in object.body["spec"].as_object().unwrap() {
                    body["spec"][key] = value.clone();
                }
            } else {
                self.put(kind, &name, object.body);
            }
        }
    }

    /// A terminating pod outlives the Deployment's count of it.
    fn run_deployment(&mut self) {
        let body = self.body(Kind::Deployment, "web");
        let (replicas, mut pod) = (
            body["spec"]["replicas"].clone(),
            body["spec"]["template"].clone(),
        );
        let was_stopped = body["status"]["replicas"] == 0;
        body["status"] = json!({"replicas": replicas, "availableReplicas": replicas});
        pod["metadata"]["labels"]["pod-template-hash"] = json!("1");
        pod["metadata"]["ownerReferences"] = json!([{"kind": "ReplicaSet", "name": "web-1"}]);
        if replicas != 0 {
            self.put(Kind::Pod, "web-1-a", pod);
        } else if was_stopped {
            self.observed
                .objects
                .remove(&(Kind::Pod, "web-1-a".to_owned()));
        }
    }

    fn run_stateful_sets(&mut self) {
        for set in [
            "wallet-seed",
            "wallet-0",
            "wallet-1",
            "wallet-2",
            "wallet-3",
        ] {
            let (name, found) = (
                format!("{set}-0"),
                self.observed.object(Kind::StatefulSet, set),
            );
            let Some(found) = found.filter(|it| it.body["spec"]["replicas"] == 1) else {
                self.observed.objects.remove(&(Kind::Pod, name));
                continue;
            };
            let mut pod = found.body["spec"]["template"].clone();
            if self.has(Kind::Pod, &name) {
                continue;
            }
            self.imported |= container(&pod, "copy")["args"][1] == "import";
            let digest = Digest::of(self.files.as_bytes()).to_string();
            pod["metadata"]["ownerReferences"] = json!([{"controller": true, "uid": set}]);
            start_in_mesh(&mut pod, &digest);
            self.put(Kind::Pod, &name, pod);
        }
    }

    fn run_sidecars(&mut self) {
        if self.observed.reports.is_empty() && self.observed.pods().len() == 4 {
            let genesis = self
                .model
                .object(Kind::ConfigMap, "wallet-epoch-0")
                .unwrap();
            self.put(Kind::ConfigMap, "wallet-epoch-0", genesis.body.clone());
            self.observed.reports = self.model.reports.clone();
        }
        let status = self.observed.status();
        let Some(next) = status.successor().filter(|it| it.approved) else {
            return;
        };
        let pause = |(report, snapshot): (&mut Report, &str)| {
            let own = report.configuration.as_mut().unwrap();
            own.number = Configuration::parse(&next.text).unwrap().number();
            own.text.clone_from(&next.text);
            report.app_version = Some(AppVersionStatus {
                phase: VersionPhase::Paused,
                snapshot: Some(Digest::of(snapshot.as_bytes()).to_string()),
                ..AppVersionStatus::default()
            });
        };
        self.observed
            .reports
            .values_mut()
            .zip(self.snapshots)
            .for_each(pause);
    }

    /// Deletes the resource and what it owns, and applies it again.
    fn reapply(&mut self, keeps_claims: bool) {
        self.observed.objects.retain(|(kind, name), _| match kind {
            Kind::PersistentVolumeClaim if keeps_claims => true,
            _ => {
                ["web", "data", "wallet-adoption"].contains(&&**name)
                    || (*kind, &**name) == (Kind::Service, "wallet")
            }
        });
        self.observed.reports.clear();
        self.observed.service.status = None;
    }

    fn release(&mut self) {
        self.reference().release = true;
        self.reach(Stage::Released);
        self.until(|it| it.observed.all(Kind::StatefulSet).next().is_none());
        assert_eq!(self.body(Kind::Service, "wallet")["spec"], service());
        assert_eq!(
            self.body(Kind::Deployment, "web")["spec"],
            deployment()["spec"]
        );
    }
}

fn model() -> Observed {
    static MODEL: LazyLock<Observed> = LazyLock::new(|| World::new(|_| {}).observed);
    MODEL.clone()
}

#[test]
fn a_deployment_is_adopted_and_released_wherever_the_operator_is_killed() {
    let model = model();
    for seed in 0..2 {
        let mut namespace = Namespace::new(&model, seed);
        namespace.reach(Stage::Adopted);
        let spec = namespace.body(Kind::Service, "wallet")["spec"].clone();
        assert_eq!(spec["selector"], json!({"byzantine.dev/service": "wallet"}));
        assert_eq!(spec["ports"][0]["targetPort"], 15080);
        let pod = namespace.body(Kind::Pod, "wallet-0-0");
        assert_eq!(container(pod, "app")["ports"][0]["containerPort"], 9000);
        assert_eq!(pod["spec"]["initContainers"][2]["name"], "seed");
        let rewrites = "sidecar.istio.io/rewriteAppHTTPProbers";
        assert_eq!(pod["metadata"]["annotations"][rewrites], "false");
        let labels = &pod["metadata"]["labels"];
        assert_eq!(
            [&labels["app"], &labels["team"]],
            [&Value::Null, &json!("a")]
        );

        namespace.release();
        assert!(namespace.imported);
        assert_eq!(
            ServiceFigures::of(&namespace.observed),
            ServiceFigures::default()
        );
        let claims = namespace.observed.all(Kind::PersistentVolumeClaim);
        assert_eq!(claims.count(), 9, "none was deleted or added");
        namespace.reference().release = false;
        namespace.until(|it| it.stall().contains("its volumes are out of date"));
    }
}

#[test]
fn an_adoption_waits_for_a_choice_if_a_policy_protects_the_deployment() {
    let exists = json!({"matchExpressions": [{"key": "pod-template-hash", "operator": "Exists"}]});
    let (own, other) = (
        json!({"matchLabels": {"app": "web"}}),
        json!({"matchLabels": {"app": "db"}}),
    );
    for (selector, enabled, waits) in [
        (&own, true, true),
        (&own, false, true),
        (&exists, true, true),
        (&json!({}), true, true),
        (&json!({}), false, false),
        (&other, true, false),
    ] {
        let mut namespace = Namespace::new(&model(), 1);
        namespace.observed.service.spec.0.network_policy.enabled = enabled;
        let policy = json!({"spec": {"podSelector": selector}});
        namespace.put(Kind::NetworkPolicy, "guard", policy);
        let actions = plan(&namespace.observed).actions;
        assert_eq!(actions.is_empty(), waits, "{selector} {enabled}");
        if waits {
            namespace.until(|it| {
                it.stall()
                    .starts_with("spec.networkPolicy.gateway is missing")
            });
            assert!(namespace.stall().contains("NetworkPolicy guard"));
        }
    }
    let mut namespace = Namespace::new(&model(), 1);
    namespace.put(
        Kind::NetworkPolicy,
        "guard",
        json!({"spec": {"podSelector": own}}),
    );
    namespace.observed.service.spec.0.network_policy.gateway = Some(GatewayAccess::Closed);
    namespace.reach(Stage::Adopted);
    let policy = namespace.body(Kind::NetworkPolicy, "wallet").to_string();
    assert!(!policy.contains("15080"), "{policy}");
}

#[test]
fn a_retained_secret_is_refused_before_the_deployment_is_stopped() {
    let mut namespace = Namespace::new(&model(), 1);
    namespace.put(Kind::Secret, "wallet-randomness", json!({}));
    let before = namespace.observed.objects.len();
    namespace.until(|it| it.stall().contains("wallet-randomness exists"));
    assert_eq!(namespace.observed.objects.len(), before);
    assert_eq!(
        namespace.body(Kind::Deployment, "web")["spec"]["replicas"],
        2
    );
}

#[test]
fn without_its_record_an_adopted_service_is_left_alone() {
    let mut namespace = Namespace::new(&model(), 1);
    namespace.reach(Stage::Adopted);
    let record = (Kind::ConfigMap, "wallet-adoption".to_owned());
    namespace.observed.objects.remove(&record);
    for release in [false, true] {
        namespace.reference().release = release;
        assert_eq!(plan(&namespace.observed).actions, []);
        namespace.until(|it| it.stall().contains("wallet-adoption is missing"));
    }
}

#[test]
fn a_release_before_the_replicas_serve_copies_nothing() {
    let model = model();
    for stage in [Stage::Stopping, Stage::Reading] {
        let mut namespace = Namespace::new(&model, 3);
        namespace.reach(stage);
        namespace.release();
        assert!(!namespace.imported);
    }
}

#[test]
fn files_that_changed_after_they_were_read_are_not_left_behind() {
    let mut namespace = Namespace::new(&model(), 1);
    namespace.until(|it| it.observed.pods().len() == 4);
    namespace.reapply(true);
    namespace.files = "written meanwhile";
    namespace.until(|it| {
        assert_ne!(it.observed.status().adoption, Some(Stage::Adopted));
        it.stall().contains("has changed since")
    });
    namespace.release();
    assert!(!namespace.imported);
}

#[test]
fn without_its_volumes_an_adoption_starts_again_or_is_released() {
    for release in [false, true] {
        let mut namespace = Namespace::new(&model(), 1);
        namespace.reach(Stage::Adopted);
        namespace.reapply(false);
        namespace.files = "written meanwhile";
        if release {
            namespace.release();
            assert!(!namespace.imported);
        } else {
            namespace.reach(Stage::Adopted);
            let pod = namespace.body(Kind::Pod, "wallet-0-0").to_string();
            assert!(pod.contains(&Digest::of(b"written meanwhile").to_string()));
        }
    }
}

#[test]
fn files_that_differ_on_all_replicas_return_only_from_a_chosen_one() {
    let mut namespace = Namespace::new(&model(), 1);
    namespace.snapshots = ["a", "b", "c", "d"];
    namespace.reach(Stage::Adopted);
    namespace.reference().release = true;
    namespace.until(|it| it.stall().contains("releaseFrom"));
    namespace.reference().release_from = Some(2);
    namespace.until(|it| it.imported);
    let words = container(namespace.body(Kind::Pod, WRITER), "copy")["args"].to_string();
    assert!(words.contains(&Digest::of(b"c").to_string()), "{words}");
}

#[test]
fn the_pod_on_the_volume_may_share_a_node_with_a_replica() {
    let mut namespace = Namespace::new(&model(), 1);
    let apart = json!({"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "a"}]});
    let affinity = &mut namespace.observed.service.spec.0.template.affinity;
    affinity.insert("podAntiAffinity".to_owned(), apart.clone());
    namespace.until(|it| it.has(Kind::Pod, WRITER));
    let affinity = &namespace.body(Kind::Pod, WRITER)["spec"]["affinity"];
    assert_eq!(affinity["podAntiAffinity"], Value::Null);
    // Earlier operators gave this digest to their pod, which would else be replaced.
    let annotations = &namespace.body(Kind::Pod, WRITER)["metadata"]["annotations"];
    assert_eq!(annotations["byzantine.dev/copy"], "8f23422516");
    namespace.reach(Stage::Adopted);
    let affinity = &namespace.body(Kind::Pod, "wallet-0-0")["spec"]["affinity"];
    assert_eq!(affinity["podAntiAffinity"], apart);
}

#[test]
fn a_deployment_without_a_volume_serves_until_the_replicas_do() {
    let mut namespace = Namespace::new(&model(), 1);
    namespace.observed.service.spec.0.app.state = byzantine_resource::State::default();
    let pod = &mut namespace.body(Kind::Deployment, "web")["spec"]["template"]["spec"];
    (pod["volumes"], pod["containers"][0]["volumeMounts"]) = (Value::Null, Value::Null);
    namespace.until(|it| it.observed.pods().len() == 4);
    assert_eq!(namespace.body(Kind::Service, "wallet")["spec"], service());
    assert!(namespace.has(Kind::Pod, "web-1-a"));
    namespace.reach(Stage::Adopted);
    namespace.until(|it| !it.has(Kind::Pod, "web-1-a"));
    namespace.reference().release = true;
    namespace.until(|it| it.observed.pods().is_empty());
    assert_eq!(namespace.body(Kind::Service, "wallet")["spec"], service());
    assert!(namespace.has(Kind::Pod, "web-1-a"));
}

/// The place that is changed, the new value, and a part of the refusal.
fn refusals() -> Vec<(Kind, &'static str, Value, &'static str)> {
    let claim = |name: &str| json!({"name": name, "persistentVolumeClaim": {"claimName": name}});
    let mount = |name: &str| json!({"name": name, "mountPath": format!("/{name}")});
    let mut two = deployment()["spec"]["template"]["spec"].take();
    two["volumes"] = json!([claim("data"), claim("more")]);
    two["containers"][0]["volumeMounts"] = json!([mount("data"), mount("more")]);
    let mut shared = deployment()["spec"]["template"]["spec"].take();
    shared["initContainers"] = json!([{"name": "chown", "volumeMounts": [mount("data")]}]);
    let host = json!([claim("data"), {"name": "logs", "hostPath": {"path": "/var/log"}}]);
    let scratch = json!([{"name": "data", "emptyDir": {}}]);
    let ports = json!([service()["ports"][0], {"port": 81, "protocol": "TCP", "targetPort": 9100}]);
    let stranger = json!({"name": "backup"});
    let (web, size) = (Kind::Deployment, "/spec/resources/requests/storage");
    vec![
        (web, "/spec/template/spec", two, "2 writable claims"),
        (web, "/spec/template/spec", shared, "a shared claim"),
        (
            web,
            "/spec/template/spec/volumes",
            host,
            "a hostPath volume",
        ),
        (
            web,
            "/spec/template/spec/volumes",
            scratch,
            "no writable claim",
        ),
        (
            web,
            "/spec/template/spec/securityContext",
            json!({}),
            "names none",
        ),
        (
            web,
            "/spec/template/spec/containers/0/command",
            json!([]),
            "ENTRYPOINT",
        ),
        (Kind::Service, "/spec/clusterIP", json!("None"), "headless"),
        (Kind::Service, "/spec/ports", ports, "another port, 9100"),
        (
            Kind::PersistentVolumeClaim,
            size,
            json!("5Gi"),
            "at least 5Gi",
        ),
        (
            Kind::PersistentVolumeClaim,
            "/status/phase",
            json!("Lost"),
            "not bound",
        ),
        (
            Kind::Pod,
            "/metadata",
            stranger,
            "the pod backup uses it too",
        ),
    ]
}

#[test]
fn what_cannot_be_carried_over_is_refused_before_anything_is_touched() {
    let model = model();
    for (kind, place, value, expected) in refusals() {
        let mut namespace = Namespace::new(&model, 1);
        let name = namespace
            .observed
            .all(kind)
            .next()
            .unwrap()
            .name()
            .to_owned();
        *namespace.body(kind, &name).pointer_mut(place).unwrap() = value;
        let plan = plan(&namespace.observed);
        assert_eq!(plan.actions, [], "{expected}");
        namespace.observed.service.status = Some(plan.statement.unwrap().status);
        let message = namespace.stall();
        assert!(
            message.contains(expected) && message.contains("Next: "),
            "{message}"
        );
    }
}
