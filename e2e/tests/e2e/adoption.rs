//! A running Deployment of pypiserver goes behind Byzantine, and back.

mod exec_and_purge;
mod in_mesh;

use std::time::Instant;

use bytes::Bytes;
use byzantine_e2e::cluster::eventually;
use byzantine_e2e::forward::Forward;
use byzantine_e2e::proxy::Proxy;
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, Service, argo, command};
use byzantine_harness::exchange::{Http, Received};
use byzantine_harness::programs;
use http::Request;
use http_body_util::Full;
use serde_json::{Value, json};

const NAME: &str = "packages";
const FORM: (&str, &str) = ("content-type", "multipart/form-data; boundary=part");

fn example(name: &str) -> String {
    let path = programs::repository()
        .join("examples/kubernetes")
        .join(name);
    std::fs::read_to_string(path).expect("the example can be read")
}

/// The upload of a package whose content is its name.
fn form(name: &str) -> String {
    let part = "--part\r\nContent-Disposition: form-data; name=";
    format!(
        "{part}\":action\"\r\n\r\nfile_upload\r\n\
         {part}\"content\"; filename=\"{name}-1.0.tar.gz\"\r\n\r\n{name}\r\n--part--\r\n"
    )
}

fn path_of(name: &str) -> String {
    format!("/packages/{name}-1.0.tar.gz")
}

/// The example's Deployment and Service.
struct Index {
    namespace: Namespace,
    service: Value,
}

impl Index {
    /// Starts the Deployment, and uploads the package `before`.
    async fn start(namespace: Namespace) -> Self {
        let mut index = Self {
            namespace,
            service: Value::Null,
        };
        index.apply(&example("package-index-deployment.yaml"));
        index.kubectl(&["rollout", "status", "deployment", NAME, "--timeout=3m"]);
        index.service = index.get("service");
        let uploaded = index.send("POST", "/", form("before")).await;
        assert_eq!(uploaded.status, 200, "{}", uploaded.text());
        index
    }

    fn apply(&self, manifest: &str) {
        let words = [
            "apply",
            "--filename=-",
            "--namespace",
            self.namespace.name(),
        ];
        command::run("kubectl", &words, manifest).expected();
    }

    fn kubectl(&self, words: &[&str]) -> String {
        let words = [words, &["--namespace", self.namespace.name()]].concat();
        self.namespace.cluster().kubectl(&words)
    }

    fn get(&self, kind: &str) -> Value {
        let words = [kind, NAME, "--namespace", self.namespace.name()];
        self.namespace.cluster().json(&words)
    }

    /// A request to the pod that the Service selects, at the port that it names.
    async fn send(&self, method: &str, target: &str, body: String) -> Received {
        let forward = Forward::to(self.namespace.name(), &format!("service/{NAME}"), 8000);
        let forward = forward.expect("the Service has a pod");
        let url = format!("http://127.0.0.1:{}{target}", forward.port());
        let request = Request::builder().method(method).uri(url);
        let request = request.header(FORM.0, FORM.1);
        let request = request.body(Full::new(Bytes::from(body)));
        let request = request.expect("the test's request is valid");
        let response = Http::default().send(request, LIMIT).await;
        response.expect("the server responds")
    }

    fn adopt(&self) -> Service {
        let manifest = example("adopt-deployment.yaml");
        assert!(manifest.lines().count() <= 15);
        self.apply(&manifest);
        Service::named(self.namespace.cluster(), self.namespace.name(), NAME)
    }

    /// Checks that the Service is the same object at the same address.
    fn has_its_address(&self) {
        let now = self.get("service");
        for field in ["/metadata/uid", "/spec/clusterIP", "/spec/ports/0/port"] {
            assert_eq!(now.pointer(field), self.service.pointer(field), "{field}");
        }
    }

    async fn is_back_with(&self, packages: &[&str]) {
        self.has_its_address();
        assert_eq!(self.get("service")["spec"], self.service["spec"]);
        assert_eq!(self.get("deployment")["status"]["availableReplicas"], 1);
        for name in packages {
            let file = self.send("GET", &path_of(name), String::new()).await;
            assert_eq!(file.text(), *name);
        }
        let uploaded = self.send("POST", "/", form("afterwards")).await;
        assert_eq!(uploaded.status, 200, "{}", uploaded.text());
    }
}

/// Waits for a stage of the adoption, and calls `each` at the start of every stage.
fn reaches(service: &Service, wanted: &str, mut each: impl FnMut(&str)) {
    let (started, mut stages) = (Instant::now(), Vec::<String>::new());
    eventually(wanted, LIMIT, || {
        let status = service.object()["status"].take();
        let stage = status["adoption"].as_str().unwrap_or_default();
        if !stage.is_empty() && stages.last().is_none_or(|last| last != stage) {
            println!("    {:5.1?} {stage}", started.elapsed());
            stages.push(stage.to_owned());
            each(stage);
        }
        let stalled = service.condition("Stalled");
        assert!(stalled.is_none(), "{stalled:?}");
        (stage == wanted).then_some(()).ok_or(format!("{status:#}"))
    });
}

/// Downloads the old package and uploads a new one, both with verified proofs.
async fn serves_and_stores(service: &Service, new: &str) {
    let proxy = Proxy::to(service);
    let file = proxy
        .send("GET", &path_of("before"), &[], String::new())
        .await;
    assert_eq!(file.text(), "before");
    let uploaded = proxy.send("POST", "/", &[FORM], form(new)).await;
    assert_eq!(uploaded.status, 200, "{}", uploaded.text());
}

fn release(service: &Service) {
    service.patch(&json!({"spec": {"workloadRef": {"release": true}}}));
}

/// Waits until the Service's endpoints have followed its selector.
fn has_endpoints(index: &Index) {
    let selector = format!("--selector=kubernetes.io/service-name={NAME}");
    eventually("the Service leads to a sidecar", LIMIT, || {
        let ports = index.kubectl(&["get", "endpointslices", &selector, "--output=yaml"]);
        ports.contains("ready: true").then_some(()).ok_or(ports)
    });
    // kube-proxy updates its rules at most once a second.
    std::thread::sleep(std::time::Duration::from_secs(2));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deployment_of_pypiserver_is_adopted_and_released() {
    let index = Index::start(Namespace::new("e2e-adoption")).await;
    let generation = index.get("deployment")["metadata"]["generation"].take();
    let stateless = example("adopt-deployment.yaml").replace("      path: /data\n", "");
    index.apply(&stateless.replace("Directory", "Memory"));
    let refused = Service::named(index.namespace.cluster(), index.namespace.name(), NAME);
    let message = refused.comes_to("Stalled", "InvalidSpec").message;
    println!("    refused: {message}");
    assert!(message.contains("{type: Directory, path: /data}"));
    assert_eq!(
        index.get("deployment")["metadata"]["generation"],
        generation
    );
    assert_eq!(index.get("service"), index.service);
    index.kubectl(&["delete", "byzantineservice", NAME]);

    let service = index.adopt();
    reaches(&service, "Adopted", |_| {});
    service.ready();
    index.has_its_address();
    assert_eq!(index.get("deployment")["spec"]["replicas"], 0);
    has_endpoints(&index);
    serves_and_stores(&service, "later").await;

    release(&service);
    reaches(&service, "Released", |_| {});
    index.is_back_with(&["before", "later"]).await;
    assert_eq!(argo::health(&service.object()).0, "Healthy");
    let address = &index.service["spec"]["clusterIP"];
    println!("    the Deployment serves both packages at {address}, as the replicas did");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn pypiserver_loses_nothing_when_pods_are_deleted_at_every_stage() {
    let index = Index::start(Namespace::new("e2e-adoption-long")).await;
    let service = index.adopt();
    let disturb = |stage: &str| {
        if ["Reading", "Starting", "Pausing", "Copying"].contains(&stage) {
            let pods = ["packages-seed-0", "packages-1-0"];
            let words = ["delete", "pod", "--ignore-not-found", "--wait=false"];
            index.kubectl(&[&words[..], &pods].concat());
        }
    };
    reaches(&service, "Adopted", disturb);
    service.full_strength();
    has_endpoints(&index);
    serves_and_stores(&service, "later").await;

    // A new volume gets the adopted files from the other replicas.
    index.kubectl(&["delete", "pvc", "packages-3-ledger", "--wait=false"]);
    service.patch(&json!({"spec": {"overrides": [{"ordinal": 3, "incarnation": 2}]}}));
    service.changes_until("Epoch 1");
    service.full_strength();
    service.becomes("RepliesAgree", "True");

    service.patch(&json!({"spec": {"workloadRef": {"release": true, "releaseFrom": 3}}}));
    reaches(&service, "Released", disturb);
    index.is_back_with(&["before", "later"]).await;
}
