//! Readers under restricted Pod Security: Django with `SQLite`, and an app with a database server.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use byzantine_e2e::proxy::Proxy;
use byzantine_e2e::replicas;
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::eventually::within;
use byzantine_harness::exchange::Received;
use serde_json::{Value, json};
use tokio::task::JoinSet;

const CLIENTS: u32 = 4;
const ROUNDS: u32 = 5;

fn apply(namespace: &Namespace, command: &str, readers: u8) -> Service {
    let code = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "groups", "namespace": namespace.name()},
        "data": {
            "groups_settings.py": include_str!("readers/groups_settings.py"),
            "groups_urls.py": include_str!("readers/groups_urls.py"),
            "store.py": include_str!("readers/store.py"),
        },
    });
    namespace.cluster().apply(&code.to_string());
    let manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {
            "name": "django",
            "namespace": namespace.name(),
        },
        "spec": {
            "app": {
                "image": "registry.invalid/byzantine/django:dev",
                "command": ["/usr/bin/python3", command],
                "readers": readers,
                "env": [
                    {"name": "DJANGO_SETTINGS_MODULE", "value": "groups_settings"},
                    {"name": "DJANGO_SUPERUSER_PASSWORD", "value": "admin-password"},
                    {"name": "PYTHONPATH", "value": "/app:/groups"},
                ],
                "files": [{"configMap": "groups", "mountPath": "/groups"}],
                "state": {"type": "Directory", "path": "/data", "crashSafe": true},
            },
            "rollout": {"maxPause": "5m"},
            "storage": {"retention": "Delete"},
        },
    });
    Service::apply(namespace.cluster(), &manifest)
}

/// Clients that share what any of them has been told.
struct Clients {
    proxy: Proxy,
    acknowledged: Mutex<BTreeSet<String>>,
}

impl Clients {
    fn of(service: &Service, acknowledged: BTreeSet<String>) -> Arc<Self> {
        service.full_strength();
        // Calls wait while a reader starts, which takes long on a busy machine.
        let proxy = Proxy::with(service, &["--timeout=3m"]);
        let acknowledged = Mutex::new(acknowledged);
        Arc::new(Self {
            proxy,
            acknowledged,
        })
    }

    fn acknowledged(&self) -> BTreeSet<String> {
        self.acknowledged.lock().expect("no client panics").clone()
    }

    async fn send(&self, method: &str, target: &str, status: u16) -> Received {
        let response = self.proxy.send(method, target, &[], String::new()).await;
        assert_eq!(response.status, status, "{target}: {}", response.text());
        response
    }

    async fn write(&self, method: &str, name: String) {
        self.send(method, &format!("/add/{name}"), 201).await;
        let mut acknowledged = self.acknowledged.lock().expect("no client panics");
        acknowledged.insert(name);
    }

    /// Checks that a reader shows every write that was acknowledged before.
    async fn read(&self) -> BTreeSet<String> {
        let before = self.acknowledged();
        let page = self.send("GET", "/", 200).await;
        assert_eq!(page.header("reader"), Some("1"));
        let shown = page.text().split(' ').map(str::to_owned).collect();
        assert!(before.is_subset(&shown), "{before:?} in {shown:?}");
        shown
    }

    /// Writes and reads at once. One client also crashes a reader, and one writes on a reader.
    async fn work(self: &Arc<Self>, phase: &'static str) {
        let mut tasks = JoinSet::new();
        for client in 0..CLIENTS {
            let this = Arc::clone(self);
            tasks.spawn(async move {
                for round in 0..ROUNDS {
                    this.write("POST", format!("{phase}-{client}-{round}"))
                        .await;
                    this.read().await;
                    match (client, round) {
                        (0, 1) => drop(this.send("GET", "/crash", 502).await),
                        (1, 1 | 3) => drop(this.send("GET", "/add/on-a-reader", 500).await),
                        _ => {}
                    }
                    this.read().await;
                }
            });
        }
        tasks.join_all().await;
        assert_eq!(self.read().await, self.acknowledged());
    }
}

/// What changes when a pod is replaced or becomes unready, or when one of its containers restarts.
fn pods(service: &Service) -> [Value; 4] {
    [0, 1, 2, 3].map(|replica| {
        let pod = service.find_pod(replica).expect("the replica has a pod");
        let status = &pod["status"];
        let conditions = status["conditions"].as_array().into_iter();
        let ready = conditions.flatten().find(|it| it["type"] == "Ready");
        let containers = [
            &status["initContainerStatuses"],
            &status["containerStatuses"],
        ];
        json!([pod["metadata"]["uid"], ready, containers])
    })
}

async fn has_two_readers(service: &Service, replica: u64) {
    let has_them = async || {
        let (_, metrics) = service.admin_page(replica, "/metrics").await;
        let is_gauge = |it: &str| it.starts_with("byzantine_readers_ready") && it.ends_with(" 2");
        metrics.lines().any(is_gauge).then_some(())
    };
    within(LIMIT, "both readers are ready", has_them).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn django_readers_show_every_acknowledged_write_and_fail_alone() {
    let namespace = Namespace::new("e2e-readers");
    let service = apply(&namespace, "start_django.py", 0);
    let clients = Clients::of(&service, BTreeSet::new());
    clients.write("POST", "before".to_owned()).await;

    let app = json!({"readers": 2, "readOnlyPaths": ["!/add/excluded"]});
    service.patch(&json!({"spec": {"app": app}}));
    println!("    switch: {:?}", service.changes_until("Switched"));
    let clients = Clients::of(&service, clients.acknowledged());
    let before = pods(&service);
    clients.write("GET", "excluded".to_owned()).await;
    clients.work("first").await;
    replicas::all_agree(&service).await;
    for replica in 0..4 {
        has_two_readers(&service, replica).await;
    }
    assert_eq!(pods(&service), before);
    println!("    crashed and writing readers: no other request failed, and no pod changed");

    service.replace_pod(1);
    has_two_readers(&service, 1).await;
    let clients = Clients::of(&service, clients.acknowledged());
    clients.work("second").await;
    replicas::all_agree(&service).await;
    let count = clients.acknowledged().len();
    println!("    deleted pod: all replicas show the {count} writes");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_reader_cannot_write_through_the_database_server_or_keep_a_lock() {
    let namespace = Namespace::new("e2e-reader-sockets");
    let service = apply(&namespace, "/groups/store.py", 2);
    let clients = Clients::of(&service, BTreeSet::new());
    for (method, target, expected) in [
        ("POST", "/socket", "added 1"),
        ("POST", "/loopback", "added 2"),
        ("GET", "/socket", "refused 2"),
        ("GET", "/loopback", "refused 2"),
        ("GET", "/lock", "read 2"),
        ("POST", "/socket", "added 3"),
        ("GET", "/", "read 3"),
    ] {
        let response = clients.send(method, target, 200).await;
        assert_eq!(response.text(), expected, "{method} {target}");
        println!("    {method} {target}: {expected}");
    }
    replicas::all_agree(&service).await;
    let (_, status) = service.admin_page(0, "/status").await;
    assert!(
        status.contains("A reader was refused the use of"),
        "{status}"
    );
}
