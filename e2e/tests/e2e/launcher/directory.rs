//! What every app with `Directory` state must survive.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::node::Node;
use byzantine_e2e::proxy::Proxy;
use byzantine_e2e::replicas::{self, Admin, Recovery, number};
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, Service};
use serde_json::{Value, json};
use tokio::task::JoinSet;

/// The number of requests in the long form.
const REQUESTS: &str = "BYZANTINE_REQUESTS";

/// Concurrent clients. A restart point waits for the end of a batch, which has at most so many calls.
const CLIENTS: u64 = 16;

/// A server that stores named items.
pub(super) trait App {
    /// A cheap page, for requests that only lengthen the history.
    const PAGE: &str;

    /// The name of its process.
    const PROGRAM: &str = "python3";

    fn manifest() -> Value;

    /// How the list shows an item.
    fn entry(name: &str) -> String {
        format!(">{name}</a>")
    }

    async fn open(proxy: &Proxy) -> Self;

    async fn add(&mut self, proxy: &Proxy, name: &str);

    /// The page that lists all items.
    async fn list(&mut self, proxy: &Proxy) -> String;
}

pub(super) fn apply<A: App>(namespace: &Namespace, restart_every: u64) -> Service {
    let mut manifest = A::manifest();
    manifest["metadata"]["namespace"] = json!(namespace.name());
    let spec = &mut manifest["spec"];
    spec["app"]["state"]["restartEvery"] = json!(restart_every);
    // Neither the pod's default user nor the image's.
    spec["app"]["securityContext"] = json!({"runAsUser": 1000, "runAsGroup": 1000});
    spec["http"]["keyRetention"] = json!("1m");
    spec["storage"] = json!({"retention": "Delete", "ledger": {"keepBodies": "0s"}});
    Service::apply(namespace.cluster(), &manifest)
}

/// A client that remembers what it wrote.
struct Session<'a, A> {
    service: &'a Service,
    proxy: Arc<Proxy>,
    app: A,
    written: BTreeSet<String>,
}

impl<'a, A: App> Session<'a, A> {
    async fn open(service: &'a Service) -> Self {
        service.full_strength();
        let proxy = Arc::new(Proxy::to(service));
        Self {
            service,
            app: A::open(&proxy).await,
            proxy,
            written: BTreeSet::new(),
        }
    }

    async fn write(&mut self) {
        let name = format!("item{:04}", self.written.len());
        self.app.add(&self.proxy, &name).await;
        self.written.insert(name);
    }

    /// Checks that all four apps list every item once.
    async fn check(&mut self) {
        let page = self.app.list(&self.proxy).await;
        for name in &self.written {
            let listed = page.matches(&A::entry(name)).count();
            assert_eq!(listed, 1, "{name} in {page}");
        }
        replicas::all_agree(self.service).await;
    }

    /// Sends reads, and a write among them, until the app has had `calls` calls.
    async fn advance_to(&mut self, calls: u64) {
        self.write().await;
        let admin = Admin::of(self.service, 0);
        let missing = calls.saturating_sub(number(&admin.status().await, "/ordinal"));
        let (count, mut clients) = (CLIENTS.min(missing.div_ceil(10)), JoinSet::new());
        for client in 0..count {
            let proxy = Arc::clone(&self.proxy);
            clients.spawn(async move {
                for _ in 0..(missing + client) / count {
                    let page = proxy.send("GET", A::PAGE, &[], String::new()).await;
                    assert_eq!(page.status, 200, "{}", page.text());
                }
            });
        }
        clients.join_all().await;
    }

    /// Kills an app halfway between two restart points, with a write to replay.
    async fn kill_app(&mut self, node: &Node, replica: u64, restart_every: u64) -> Recovery {
        self.write().await;
        self.check().await;
        let recovery = replicas::kill_app(self.service, node, replica, A::PROGRAM).await;
        let replayed = recovery.replayed;
        assert!(replayed < restart_every + CLIENTS, "{replayed} replayed");
        self.check().await;
        recovery
    }

    /// Waits for a pod other than the one with the UID `before`, and returns its status once it is ready.
    async fn successor(&self, replica: u64, before: &str) -> Value {
        let replaced = || {
            let pod = self.service.find_pod(replica).unwrap_or_default();
            let is_new = pod["metadata"]["uid"] != before && pod["status"]["phase"] == "Running";
            is_new.then_some(()).ok_or(pod["status"].to_string())
        };
        eventually("a new pod runs", LIMIT, replaced);
        let admin = Admin::of(self.service, replica);
        admin.until("it is ready", |it| it["ready"] == true).await
    }

    async fn delete_all_pods(&mut self) {
        let before = [0, 1, 2, 3].map(|replica| (replica, self.service.pod_uid(replica)));
        for (replica, _) in &before {
            self.service.delete_pod(*replica);
        }
        for (replica, uid) in &before {
            self.successor(*replica, uid).await;
        }
        self.service.full_strength();
        // The old proxy's connection ended with its pod.
        self.proxy = Arc::new(Proxy::to(self.service));
        self.write().await;
        self.check().await;
    }

    /// The new member has other keys and an empty volume.
    async fn replace_member(&mut self, replica: u64) {
        let before = self.service.pod_uid(replica);
        let raised = json!([{"ordinal": replica, "incarnation": 2}]);
        self.service.patch(&json!({"spec": {"overrides": raised}}));
        self.service.changes_until("Epoch 1");
        self.successor(replica, &before).await;
        self.service.full_strength();
        self.proxy = Arc::new(Proxy::to(self.service));
        self.write().await;
        self.check().await;
    }

    async fn delete_pod(&mut self, replica: u64) {
        let before = self.service.pod_uid(replica);
        self.service.delete_pod(replica);
        let status = self.successor(replica, &before).await;
        assert!(number(&status, "/past/restoredSequence") > 0, "{status:#}");
        self.write().await;
        self.check().await;
    }
}

/// Writes survive restart points, a killed app and a deleted pod.
pub(super) async fn keeps_its_writes<A: App>(service: &Service, node: &Node, restart_every: u64) {
    let mut session = Session::<A>::open(service).await;
    session.advance_to(restart_every + 2).await;
    session.advance_to(2 * restart_every + 5).await;
    let certified = |status: &Value| number(status, "/directory/certifiedOrdinal") > 0;
    let admin = Admin::of(service, 0);
    admin.until("a snapshot is certified", certified).await;
    for replica in 0..4 {
        let restarts = service.restarts(replica, "app");
        assert_eq!(restarts, 0, "restart points must not involve the kubelet");
    }
    let Recovery { time, replayed } = session.kill_app(node, 1, restart_every).await;
    println!("    killed app: ready after {time:.1?}, {replayed} calls replayed");
    session.delete_pod(2).await;
    println!("    deleted pod: restored from a snapshot, and all writes are there");
}

/// The same for an app whose files differ between replicas, so that a new member replays the whole
/// history. All pods are also deleted at once.
pub(super) async fn survives_without_certified_snapshots<A: App>(namespace: &str) {
    const RESTART_EVERY: u64 = 30;
    let namespace = Namespace::new(namespace);
    let (service, node) = (apply::<A>(&namespace, RESTART_EVERY), Node::enter());
    let mut session = Session::<A>::open(&service).await;
    session.advance_to(RESTART_EVERY + 2).await;
    session.check().await;
    let passed = |status: &Value| number(status, "/directory/snapshotOrdinal") > 0;
    let admin = Admin::of(&service, 0);
    admin.until("a restart point is passed", passed).await;
    println!("    restart point: all writes are there");
    let Recovery { time, replayed } = session.kill_app(&node, 1, RESTART_EVERY).await;
    println!("    killed app: ready after {time:.1?}, {replayed} calls replayed");
    session.delete_all_pods().await;
    println!("    all pods deleted: all writes are there");
    session.replace_member(2).await;
    println!("    replaced member: all writes are there");
    session.advance_to(2 * RESTART_EVERY + 5).await;
    session.check().await;
    service.becomes("RepliesAgree", "True");
    let files = Admin::of(&service, 2).status().await;
    println!("    second restart point: {}", files["directory"]);
}

/// The same over a long history, with a kill after a tenth of it and another at its end.
pub(super) async fn restarts_in_bounded_time<A: App>(namespace: &str) {
    let requests = std::env::var(REQUESTS).ok().and_then(|it| it.parse().ok());
    let requests = requests.filter(|requests| *requests >= 2000);
    let requests: u64 = requests.unwrap_or_else(|| panic!("set {REQUESTS} to 2000 or more"));
    // The default at 100,000 requests.
    let restart_every = requests / 20;
    let namespace = Namespace::new(namespace);
    let service = apply::<A>(&namespace, restart_every);
    let node = Node::enter();
    let mut session = Session::<A>::open(&service).await;
    let mut times = Vec::new();
    // Another replica each time: the kubelet delays the second restart of a container.
    for (replica, calls) in [(1, requests / 10), (3, requests)] {
        session.advance_to(calls + restart_every / 2).await;
        let Recovery { time, replayed } = session.kill_app(&node, replica, restart_every).await;
        println!("    after {calls} requests: ready in {time:.1?}, {replayed} calls replayed");
        times.push(time);
    }
    println!("    ratio: {:.2}", times[1].div_duration_f64(times[0]));
    prunes(&mut session, requests).await;
    session.delete_pod(2).await;
    service.becomes("RepliesAgree", "True");
    service.becomes("DirectoriesAgree", "True");
}

/// Bodies go once their keys have expired and certified snapshots cover them.
async fn prunes<A: App>(session: &mut Session<'_, A>, requests: u64) {
    tokio::time::sleep(Duration::from_mins(1)).await;
    // Pruning is due once in a checkpoint interval.
    for _ in 0..130 {
        session.proxy.send("GET", A::PAGE, &[], String::new()).await;
    }
    for replica in 0..4 {
        let admin = Admin::of(session.service, replica);
        let pruned = |status: &Value| number(status, "/past/firstBodies") > 1;
        let status = admin.until("old bodies are pruned", pruned).await;
        let first = number(&status, "/past/firstBodies");
        let last = number(&status, "/settledSequence");
        println!("    replica {replica}: {requests} requests, bodies of {first} to {last} kept");
    }
}
