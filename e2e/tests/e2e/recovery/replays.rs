//! A crash-safe app keeps every acknowledged write, although one of them gives another response in a
//! replay.

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::node::Node;
use byzantine_e2e::payer::Follower;
use byzantine_e2e::service::{LIMIT, TEST_SIDECAR};
use byzantine_e2e::{Customer, Namespace, Service, replicas};
use byzantine_harness::Call;
use byzantine_harness::programs::byz;
use byzantine_proof::HttpSettings;
use serde_json::json;

use super::holder::Holder;
use super::lost_quorum::{await_loss, destroy, digest, recover, says, serves_in};
use super::{apps, are_gone, kubectl};

/// Both containers mount its directory.
const INVITATION: &str = "/byzantine/invitation";

/// A service, and the accounts that it has acknowledged.
struct Accounts {
    service: Service,
    node: Node,
    owners: Vec<String>,
    namespace: Namespace,
}

impl Accounts {
    /// Starts one whose history has a write that cannot be replayed.
    async fn start(namespace: &str) -> Self {
        let mut accounts = Self::empty(namespace);
        accounts.open("member").await;
        accounts.invite().await;
        accounts
    }

    fn empty(namespace: &str) -> Self {
        let namespace = Namespace::new(namespace);
        let manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {
                "name": "accounts",
                "namespace": namespace.name(),
            },
            "spec": {
                "app": {
                    // The image has Python.
                    "image": "registry.invalid/byzantine/pypiserver:dev",
                    "command": ["/usr/bin/python3", "-c", include_str!("accounts.py")],
                    "determinism": "Provided",
                    "state": {"type": "Directory", "path": "/data", "crashSafe": true},
                },
                "storage": {"retention": "Delete"},
            },
        });
        let accounts = Self {
            service: Service::apply(namespace.cluster(), &manifest),
            node: Node::enter(),
            owners: Vec::new(),
            namespace,
        };
        accounts.service.full_strength();
        accounts
    }

    async fn open(&mut self, kind: &str) {
        let owner = format!("{kind}{}", self.owners.len());
        apps::write(&self.service, [owner.clone()]).await;
        self.owners.push(owner);
    }

    /// Opens an account that every replay refuses, and one after it.
    async fn invite(&mut self) {
        self.admit_guest().await;
        self.open("member").await;
        replicas::all_agree(&self.service).await;
    }

    /// Opens an account that is refused whenever its request runs again.
    async fn admit_guest(&mut self) {
        let pods = self.pods();
        for pod in &pods {
            self.node.write(pod, INVITATION, "valid");
        }
        self.open("guest").await;
        replicas::all_agree(&self.service).await;
        for pod in &pods {
            self.node.remove(pod, INVITATION);
        }
    }

    fn pods(&self) -> [String; 4] {
        [0, 1, 2, 3].map(|it| self.service.pod_uid(it))
    }

    /// Waits until none of these pods is left, and four are ready. A repair may wait for two minutes.
    fn are_replaced(&self, earlier: &[String]) {
        eventually("new pods are ready", LIMIT * 3, || {
            let is_new_and_ready = |replica| {
                let pod = self.service.find_pod(replica).unwrap_or_default();
                let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
                earlier.iter().all(|it| pod["metadata"]["uid"] != **it)
                    && conditions.any(|it| it["type"] == "Ready" && it["status"] == "True")
            };
            let status = || format!("{:#}", self.service.object()["status"]);
            (0..4)
                .all(is_new_and_ready)
                .then_some(())
                .ok_or_else(status)
        });
        self.service.full_strength();
    }

    /// Checks that it takes a write, and that every replica has each account once.
    async fn has_every_write(&mut self) {
        self.open("member").await;
        let list = Call::get("/accounts", format!("list-{}", self.owners.len()));
        let list = Follower::of(&self.service).call(&list).await.body;
        let listed: Vec<String> = serde_json::from_slice(&list).expect("it is a list of names");
        assert_eq!(listed, self.owners);
        replicas::all_agree(&self.service).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_deleted_pod_heals_without_a_command() {
    let mut accounts = Accounts::start("e2e-replay-pod").await;
    let deleted = accounts.service.pod_uid(2);
    accounts.service.delete_pod(2);
    accounts.are_replaced(&[deleted]);
    accounts.has_every_write().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_rolling_upgrade_completes_under_writes() {
    let mut accounts = Accounts::start("e2e-replay-rollout").await;
    let (service, earlier) = (&accounts.service, accounts.pods());
    let mut customer = Customer::start(service.endpoint(), service.policy(), "customer");
    customer.more(10).await;
    service.patch(&json!({"spec": {"sidecar": {"image": TEST_SIDECAR}}}));
    accounts.are_replaced(&earlier);
    service.comes_to("Progressing", "UpToDate");
    customer.more(10).await;
    let opened = 0..customer.satisfied().await.acknowledged;
    (accounts.owners).extend(opened.map(|it| format!("customer-{it}")));
    accounts.has_every_write().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_stop_and_a_backup_need_no_command() {
    let mut accounts = Accounts::start("e2e-replay-stop").await;
    let (namespace, earlier) = (&accounts.namespace, accounts.pods());
    let annotate = |annotation| kubectl(namespace, &["annotate", "bzs/accounts", annotation]);
    annotate("byzantine.dev/stopped=test");
    are_gone(namespace, "pods");
    annotate("byzantine.dev/stopped-");
    accounts.are_replaced(&earlier);
    accounts.has_every_write().await;

    accounts.invite().await;
    let (desk, earlier) = (tempfile::tempdir(), accounts.pods());
    let desk = desk.expect("there is a directory");
    let backup = desk.path().join("backup").display().to_string();
    let words = [
        "backup",
        "accounts",
        &backup,
        "-n",
        accounts.namespace.name(),
    ];
    says(&byz(words), 0, &["no replay needs", "backed up accounts"]);
    accounts.are_replaced(&earlier);
    accounts.has_every_write().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn after_all_pods_are_killed_every_write_returns_without_a_command() {
    let mut accounts = Accounts::start("e2e-replay-killed").await;
    let (node, killed) = (&accounts.node, accounts.pods());
    // A launcher kills its app when the sidecar is gone. A deletion alone would be an orderly stop.
    std::thread::scope(|scope| {
        for pod in &killed {
            scope.spawn(|| node.kill(pod, "byzantine-sidecar"));
        }
    });
    kubectl(&accounts.namespace, &["delete", "pods", "--all"]);
    accounts.are_replaced(&killed);
    accounts.has_every_write().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn after_two_volumes_are_lost_a_recovery_restores_the_last_write() {
    let mut accounts = Accounts::empty("e2e-replay-lost");
    let behavior = accounts.service.object()["status"]["behavior"].take();
    assert_eq!(behavior, HttpSettings::LATEST_BEHAVIOR);
    let mut holder = Holder::open_accounts(&accounts.service);
    accounts.owners = ["payer", "payee"].map(str::to_owned).into();
    accounts.admit_guest().await;
    let service = &accounts.service;
    destroy(&accounts.namespace, service, "2,3");
    await_loss(service);

    let recovered = recover(service, &["--yes"]);
    let plan = [
        "from these replicas: 0, 1.",
        "No acknowledged request is lost",
    ];
    says(&recovered, 0, &plan);
    serves_in(service, 1);
    holder.refuses(service);
    holder.accept(&digest(&recovered), &[]);
    holder.open_account("late");
    accounts.owners.push("late".to_owned());
    let listed = serde_json::from_str::<Vec<String>>(&holder.read("/accounts").output);
    assert_eq!(listed.expect("it is a list of names"), accounts.owners);
    replicas::all_agree(service).await;
}
