//! Two operators in separate namespaces run two members each of one service.

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::payer::{Follower, Payer};
use byzantine_e2e::service::{LIMIT, wallet};
use byzantine_e2e::{Cluster, Namespace, Service, chart, command};
use byzantine_harness::Call;
use serde_json::{Value, json};

const SECRET: &str = "bank-randomness";

/// Keeps the cluster-wide operator stopped until it is dropped.
struct OperatorStopped;

impl OperatorStopped {
    fn new() -> Self {
        let cluster = chart::installed();
        chart::scale(0);
        let selector = format!("--selector=app.kubernetes.io/name={}", chart::RELEASE);
        let namespace = format!("--namespace={}", chart::NAMESPACE);
        let running = "--field-selector=status.phase=Running";
        let arguments = ["get", "pods", "-oname", &selector, &namespace, running];
        eventually("the cluster-wide operator has ended", LIMIT, || {
            let pods = cluster.kubectl(&arguments);
            pods.is_empty().then_some(()).ok_or(pods)
        });
        Self
    }
}

impl Drop for OperatorStopped {
    fn drop(&mut self) {
        chart::scale(1);
    }
}

/// A namespace with its own operator, and its half of the service.
struct Site {
    service: Service,
    namespace: Namespace,
}

impl Site {
    /// Installs an operator that watches only this namespace.
    fn new(name: &str) -> Self {
        // The release's cluster roles would outlive its namespace.
        uninstall(name);
        let namespace = Namespace::new(name);
        let values = format!("nameOverride={name},watchNamespaces={{{name}}},crds.enabled=false");
        let path = chart::path();
        let install = ["install", name, &path, "--namespace", name, "--wait"];
        command::run("helm", &[&install[..], &["--set", &values]].concat(), "").expected();
        Self {
            service: Service::named(namespace.cluster(), name, "bank"),
            namespace,
        }
    }

    fn cluster(&self) -> Cluster {
        self.namespace.cluster()
    }

    fn kubectl(&self, words: &[&str]) -> String {
        let namespace = ["--namespace", self.namespace.name()];
        self.cluster().kubectl(&[words, &namespace].concat())
    }

    /// Applies the resource, which lists these replicas of the other site without keys.
    fn apply(&self, other: &Self, remote: [u64; 2]) {
        let address = |it| format!("bank-{it}-peer.{}.svc:15081", other.namespace.name());
        let mut manifest = wallet(self.namespace.name(), "bank");
        let spec = &mut manifest["spec"];
        spec["members"] = json!(remote.map(|it| json!({"ordinal": it, "address": address(it)})));
        spec["proofs"] = json!({"namespace": "consortium"});
        // The start time is compared only if the sidecar provides the clock.
        spec["app"]["determinism"] = json!("Provided");
        Service::apply(self.cluster(), &manifest);
    }

    fn secret(&self) -> Value {
        let arguments = ["secret", SECRET, "--namespace", self.namespace.name()];
        eventually("the Secret exists", LIMIT, || {
            let found = self.cluster().find_json(&arguments);
            found.map(|it| it["data"].clone()).ok_or_else(String::new)
        })
    }

    fn set_secret(&self, data: &Value) {
        self.kubectl(&["delete", "secret", SECRET, "--ignore-not-found"]);
        let metadata = json!({"name": SECRET, "namespace": self.namespace.name()});
        let secret =
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data});
        self.cluster().apply(&secret.to_string());
    }

    /// `status.localMembers`, once each has keys and this holds of it.
    fn entries(&self, holds: impl Fn(&Value) -> bool) -> Value {
        eventually("the local members are published", LIMIT, || {
            let status = self.service.object()["status"].take();
            let entries = status["localMembers"].as_array().into_iter().flatten();
            let whole = |it: &&Value| it["keys"].is_object() && it["fingerprint"].is_object();
            let count = entries.filter(whole).filter(|it| holds(it)).count();
            let entries = (count == 2).then(|| status["localMembers"].clone());
            entries.ok_or_else(|| format!("{status:#}"))
        })
    }

    fn edit(&self, spec: Value) {
        let mut patch = json!({});
        patch["spec"] = spec;
        self.service.patch(&patch);
    }

    /// Waits until a condition's message has these words, and prints it.
    fn says(&self, kind: &str, words: &str) {
        let said = eventually(words, LIMIT, || match self.service.condition(kind) {
            Some(it) if it.message.contains(words) => Ok(it),
            _ => Err(format!("{:#}", self.service.object()["status"])),
        });
        let (name, reason, message) = (self.namespace.name(), said.reason, said.message);
        println!("  {name}: {kind} {reason}: {message}");
    }

    fn configuration(&self) -> Value {
        self.service.object()["status"]["configuration"]["number"].take()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.kubectl(&["delete", "byzantineservice", "bank", "--ignore-not-found"]);
        }
        uninstall(self.namespace.name());
    }
}

fn uninstall(name: &str) {
    let arguments = ["uninstall", name, "--namespace", name, "--ignore-not-found"];
    let ran = command::run("helm", &arguments, "");
    if !ran.success {
        eprintln!("cannot uninstall {name}: {}", ran.errors);
    }
}

/// The western administrator copies the Secret wrongly at first.
fn start(east: &Site, west: &Site) {
    east.apply(west, [2, 3]);
    let mut wrong = east.secret();
    wrong["secret"] = json!("MDAw".repeat(21) + "MA==");
    west.set_secret(&wrong);
    west.apply(east, [0, 1]);
    let eastern = east.entries(|_| true);
    east.edit(json!({"members": west.entries(|_| true)}));
    west.edit(json!({"members": eastern}));
    for site in [east, west] {
        site.says("Ready", "has another randomness secret");
        assert_eq!(site.service.object()["status"]["membership"], Value::Null);
    }

    west.set_secret(&east.secret());
    west.kubectl(&["delete", "pod", "bank-2-0", "bank-3-0"]);
    let corrected = west.entries(|it| it["fingerprint"] == eastern[0]["fingerprint"]);
    east.edit(json!({"members": corrected}));
    for site in [east, west] {
        site.service.full_strength();
        site.says("Ready", "4 of 4");
        assert_eq!(site.kubectl(&["get", "sts", "-oname"]).lines().count(), 2);
    }
    assert_eq!(east.service.policy(), west.service.policy());
}

/// `owner` replaces one of its replicas, which takes effect only once `other` has edited too.
async fn replace(owner: &Site, other: &Site, ordinal: u64, payer: &mut Payer) {
    let before = owner.configuration();
    let (claim, survivor) = (format!("bank-{ordinal}-ledger"), ordinal ^ 1);
    owner.kubectl(&["delete", "pvc", &claim, "--wait=false"]);
    owner.edit(json!({"overrides": [{"ordinal": ordinal, "incarnation": 2}]}));
    let first = if ordinal < 2 { 2 } else { 0 };
    let missing = format!("for r{survivor}; 2 must come from r{first}, r{}", first + 1);
    owner.says("Progressing", &missing);
    other.says("Degraded", &format!("replica {ordinal} is Down"));
    stays_at(owner, survivor, 1, payer).await;
    assert_eq!(
        [owner, other].map(Site::configuration),
        [&before; 2].map(Value::clone)
    );

    let entries = owner.entries(|it| it["ordinal"] != ordinal || it["incarnation"] == 2);
    other.edit(json!({"members": entries}));
    let epoch = format!("Epoch {}", before.as_u64().expect("it is a number") + 1);
    for site in [owner, other] {
        println!("  {:?}", site.service.changes_until(&epoch));
        site.service.full_strength();
        site.service.comes_to("MembersAgree", "MembersMatch");
    }
}

/// Waits until a sidecar counts that many approvals, and checks that they do not suffice.
async fn stays_at(site: &Site, replica: u64, approvals: u64, payer: &mut Payer) {
    let started = std::time::Instant::now();
    let mut seen = 0;
    while seen < 3 {
        payer.longest_since(0).await;
        let status = site.service.replica_status(replica).await;
        let successor = &status["configuration"]["successor"];
        if seen > 0 || successor["approvals"] == approvals {
            assert_eq!(successor["detail"], format!("{approvals} of 3 approvals"));
            seen += 1;
        }
        assert!(started.elapsed() < LIMIT, "{status:#}");
    }
    println!("  r{replica} stays at {approvals} of 3 approvals");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn two_operators_serve_as_one_and_neither_replaces_a_member_alone() {
    let _stopped = OperatorStopped::new();
    let (east, west) = (Site::new("e2e-east"), Site::new("e2e-west"));
    start(&east, &west);
    let mut payer = Payer::start(&east.service).await;

    east.edit(json!({"http": {"maxBodyBytes": 4096}}));
    east.says("Progressing", "for r0, r1; 1 must come from r2, r3");
    stays_at(&east, 0, 2, &mut payer).await;
    east.edit(json!({"http": {"maxBodyBytes": null}}));
    east.service.comes_to("Progressing", "UpToDate");

    replace(&west, &east, 3, &mut payer).await;
    replace(&east, &west, 0, &mut payer).await;
    payer.settle().await;

    // A client of the western gateways reads what was written through the eastern ones.
    let read = Call::get("/accounts/payee", "from-the-west");
    assert_eq!(
        Follower::of(&west.service).call(&read).await.leaf.status,
        200
    );

    let moved = json!({"spec": {"members": []}}).to_string();
    let patch = [
        "patch",
        "bzs/bank",
        "-n",
        "e2e-east",
        "--type=merge",
        "-p",
        &moved,
    ];
    let refusal = east.cluster().try_kubectl(&patch).refused();
    assert!(refusal.contains("cannot move into or out of"), "{refusal}");
}
