//! One edit changes the members, their keys or the HTTP settings, under continuous payments.

use std::time::Instant;

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::payer::{Follower, Payer};
use byzantine_e2e::service::{LIMIT, wallet};
use byzantine_e2e::{Namespace, Service, chart};
use byzantine_harness::Call;
use byzantine_harness::client::Refusal;
use serde_json::{Value, json};

/// A wallet under load.
pub(crate) struct Bank {
    pub(crate) service: Service,
    pub(crate) payer: Payer,
    namespace: Namespace,
}

impl Bank {
    pub(crate) async fn open(namespace: &str, edit: impl FnOnce(&mut Value)) -> Self {
        let namespace = Namespace::new(namespace);
        let mut manifest = wallet(namespace.name(), "bank");
        edit(&mut manifest["spec"]);
        let service = Service::apply(namespace.cluster(), &manifest);
        service.full_strength();
        let mut payer = Payer::start(&service).await;
        payer.longest_since(0).await;
        Self {
            service,
            payer,
            namespace,
        }
    }

    /// Edits the spec, and waits until `status.change` starts with `result` and all replicas are
    /// healthy. Returns each value of that field.
    pub(crate) async fn edit(&mut self, spec: Value, result: &str) -> Vec<String> {
        let (started, first) = (Instant::now(), self.payer.so_far());
        self.service.patch(&json!({"spec": spec}));
        let shown = self.service.changes_until(result);
        self.service.full_strength();
        let took = started.elapsed();
        let longest = self.payer.longest_since(first).await;
        println!("  {spec}: {shown:?} in {took:.0?}; longest payment {longest:.1?}");
        shown
    }

    pub(crate) fn kubectl(&self, words: &[&str]) -> String {
        let namespace = ["--namespace", self.namespace.name()];
        let cluster = self.namespace.cluster();
        cluster.kubectl(&[words, &namespace].concat())
    }

    pub(crate) fn count(&self, kind: &str, expected: usize) {
        eventually(&format!("{expected} of {kind}"), LIMIT, || {
            let names = self.kubectl(&["get", kind, "--output=name"]);
            (names.lines().count() == expected)
                .then_some(())
                .ok_or(names)
        });
    }

    /// Deletes a replica's pod with one of its claims.
    fn lose(&self, replica: u64, volume: &str) {
        let pod = self
            .service
            .find_pod(replica)
            .expect("the replica has a pod");
        let mut volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
        let mounted = volumes.find(|it| it["name"] == volume);
        let claim = mounted.and_then(|it| it["persistentVolumeClaim"]["claimName"].as_str());
        self.kubectl(&[
            "delete",
            "pvc",
            claim.expect("it has that volume"),
            "--wait=false",
        ]);
        self.service.delete_pod(replica);
    }

    /// Loses the volume of the last of these replicas, and replaces it.
    async fn replace(&mut self, replicas: &[u64]) {
        self.lose(replicas[replicas.len() - 1], "ledger");
        self.service.comes_to("KeysPinned", "KeyChanged");
        let raised = |ordinal| json!({"ordinal": ordinal, "incarnation": 2});
        let overrides: Value = replicas.iter().map(raised).collect();
        let epoch = format!("Epoch {}", replicas.len());
        self.edit(json!({"overrides": overrides}), &epoch).await;
        self.service.comes_to("KeysPinned", "AllPinned");
        self.faults_left(1);
    }

    fn faults_left(&self, expected: u64) {
        eventually(&format!("{expected} faults left"), LIMIT, || {
            let left = self.service.object()["status"]["faultsLeft"].clone();
            (left == expected).then_some(()).ok_or(left.to_string())
        });
    }

    /// The vote keys that an epoch's `ConfigMap` lists.
    fn keys(&self, epoch: u64) -> Vec<String> {
        let map = format!("configmap/bank-epoch-{epoch}");
        let text = self.kubectl(&["get", &map, "--output=jsonpath={.data.membership}"]);
        let members = text.lines().filter_map(|it| it.strip_prefix("replica "));
        members.map(str::to_owned).collect()
    }

    /// How many members of that epoch have the keys that they had in the one before.
    fn kept(&self, epoch: u64) -> usize {
        let before = self.keys(epoch - 1);
        self.keys(epoch)
            .iter()
            .filter(|it| before.contains(it))
            .count()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_replica_is_replaced_and_keys_rotate() {
    let mut bank = Bank::open("e2e-replacement", |_| {}).await;
    bank.replace(&[2]).await;
    bank.edit(json!({"keyGeneration": 2}), "Epoch 2").await;
    assert_eq!((bank.kept(1), bank.kept(2)), (3, 0));
    bank.payer.settle().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn members_change_again_and_again() {
    let mut bank = Bank::open("e2e-members", |_| {}).await;
    bank.replace(&[2]).await;
    bank.replace(&[2, 0]).await;
    bank.edit(json!({"faultTolerance": 2}), "Epoch 3").await;
    bank.faults_left(2);
    bank.edit(json!({"faultTolerance": 1}), "Epoch 4").await;
    bank.count("pods", 4);
    bank.count("pvc", 8);

    // The operator restarts between asking for keys and learning the outcome.
    bank.service.patch(&json!({"spec": {"keyGeneration": 2}}));
    chart::scale(0);
    chart::scale(1);
    bank.edit(json!({"keyGeneration": 2}), "Epoch 5").await;
    let kept: Vec<usize> = (1..=5).map(|epoch| bank.kept(epoch)).collect();
    assert_eq!(kept, [3, 3, 4, 4, 0]);
    bank.payer.settle().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_replay_crosses_a_change_of_the_body_limit() {
    let small = |spec: &mut Value| spec["http"] = json!({"maxBodyBytes": 1024});
    let mut bank = Bank::open("e2e-http", small).await;
    let mut client = Follower::of(&bank.service);
    let mut large = Call::post(
        "/accounts",
        &json!({"owner": "large", "opening": 7}),
        "large",
    );
    large.body = [&large.body[..], &[b' '; 2000]].concat().into();
    assert_eq!(client.once(&large).await.err(), Some(Refusal::Problem(413)));

    let pods: Vec<String> = (0..4).map(|it| bank.service.pod_uid(it)).collect();
    let raised = json!({"http": {"maxBodyBytes": 65536}});
    bank.edit(raised, "Epoch 0, configuration 1").await;
    assert_eq!(client.call(&large).await.leaf.status, 201);
    assert!((0..4).map(|it| bank.service.pod_uid(it)).eq(pods.clone()));

    // This wallet has no snapshots, so it is rebuilt from the first request on.
    bank.lose(1, "app");
    eventually("a new pod that is ready", LIMIT, || {
        let pod = bank.service.find_pod(1).unwrap_or_default();
        let is_new = pod["metadata"]["uid"]
            .as_str()
            .is_some_and(|it| it != pods[1]);
        is_new
            .then_some(())
            .ok_or_else(|| pod["status"].to_string())
    });
    bank.kubectl(&[
        "wait",
        "pod/bank-1-0",
        "--for=condition=Ready",
        "--timeout=3m",
    ]);
    bank.service.full_strength();
    let read = client.call(&Call::get("/accounts/large", "read")).await;
    assert_eq!(read.leaf.status, 200);
    bank.payer.settle().await;
    let status = bank.service.replica_status(1).await;
    assert_eq!(status["divergences"], json!([]));
    bank.service.comes_to("RepliesAgree", "NoDivergence");
}
