//! Writes whose responses differ between replicas, during a rolling upgrade and a deleted pod.

use std::time::Duration;

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::payer::Follower;
use byzantine_e2e::service::{LIMIT, TEST_SIDECAR};
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::Call;
use serde_json::json;
use tokio::sync::watch;
use tokio::task::JoinHandle;

const PAUSE: Duration = Duration::from_millis(500);

const REPLICAS: [u64; 4] = [0, 1, 2, 3];

/// A replica whose replay differs may wait two minutes for its repair.
const RETURN: Duration = LIMIT.saturating_add(Duration::from_mins(2));

fn apply(namespace: &Namespace) -> Service {
    let code = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "code", "namespace": namespace.name()},
        "data": {"notes.py": include_str!("differences/notes.py")},
    });
    namespace.cluster().apply(&code.to_string());
    let manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "notes", "namespace": namespace.name()},
        "spec": {
            "app": {
                // Only for its Python.
                "image": "registry.invalid/byzantine/django:dev",
                "command": ["/usr/bin/python3", "/code/notes.py"],
                "files": [{"configMap": "code", "mountPath": "/code"}],
                "state": {"type": "Directory", "path": "/data", "crashSafe": true},
            },
            "storage": {"retention": "Delete"},
        },
    });
    Service::apply(namespace.cluster(), &manifest)
}

/// The paths of a client's writes, by their certified responses.
#[derive(Default)]
struct Written {
    acknowledged: Vec<String>,
    failed: Vec<String>,
}

fn write(
    service: &Service,
    page: &'static str,
    stop: watch::Receiver<bool>,
) -> JoinHandle<Written> {
    let mut client = Follower::of(service);
    tokio::spawn(async move {
        let mut written = Written::default();
        for number in (0_u64..).take_while(|_| !*stop.borrow()) {
            let path = format!("/{page}/{number}");
            let call = Call::post(&path, &json!(number), format!("{page}-{number}"));
            match client.call(&call).await.leaf.status {
                200 => written.acknowledged.push(path),
                502 => written.failed.push(path),
                status => panic!("{path}: {status}"),
            }
            tokio::time::sleep(PAUSE).await;
        }
        written
    })
}

/// Waits until these replicas have other pods, and all replicas are ready.
fn are_replaced(service: &Service, replicas: &[u64], old: &[String; 4]) {
    let limit = RETURN * u32::try_from(replicas.len()).expect("they are few");
    eventually("the new pods are ready", limit, || {
        for replica in replicas {
            let pod = service.find_pod(*replica).ok_or("a pod is missing")?;
            let conditions = pod["status"]["conditions"].as_array().into_iter();
            let ready = conditions.flatten().find(|it| it["type"] == "Ready");
            let is_old = old.iter().any(|it| pod["metadata"]["uid"] == **it);
            if is_old || ready.is_none_or(|it| it["status"] != "True") {
                return Err(format!("{:#}", service.object()["status"]));
            }
        }
        Ok(())
    });
    service.comes_to("Progressing", "UpToDate");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn writes_that_differ_lose_no_write_in_a_rolling_upgrade_or_with_a_deleted_pod() {
    let namespace = Namespace::new("e2e-differences");
    let service = apply(&namespace);
    service.full_strength();
    assert_eq!(
        service.object()["status"]["behavior"],
        byzantine_proof::HttpSettings::LATEST_BEHAVIOR
    );
    let (stop, stopped) = watch::channel(false);
    let [coins, notes] = ["coin", "note"].map(|page| write(&service, page, stopped.clone()));

    let pods = REPLICAS.map(|it| service.pod_uid(it));
    service.patch(&json!({"spec": {"sidecar": {"image": TEST_SIDECAR}}}));
    are_replaced(&service, &REPLICAS, &pods);
    let (pods, primary) = (REPLICAS.map(|it| service.pod_uid(it)), service.primary());
    service.delete_pod(primary);
    are_replaced(&service, &[primary], &pods);

    stop.send_replace(true);
    let coins = coins.await.expect("every toss is certified");
    let notes = notes.await.expect("every note is certified");
    let read = Call::get("/", "all-notes");
    let listed = Follower::of(&service).call(&read).await.body;
    let listed: Vec<String> = serde_json::from_slice(&listed).expect("the notes are listed");
    for path in coins.acknowledged.iter().chain(&notes.acknowledged) {
        assert_eq!(listed.iter().filter(|it| *it == path).count(), 1, "{path}");
    }
    assert!(!coins.acknowledged.is_empty() && !coins.failed.is_empty());
    assert!(notes.failed.is_empty(), "502 for {:?}", notes.failed);
    for replica in REPLICAS {
        assert_eq!(service.replica_status(replica).await["ready"], true);
    }
    println!(
        "    {} notes and {} tosses acknowledged, none lost; {} tosses got a 502",
        notes.acknowledged.len(),
        coins.acknowledged.len(),
        coins.failed.len()
    );
}
