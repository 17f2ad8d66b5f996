//! The app fails on all replicas at once, and no acknowledged write is lost.

mod counter;

use std::time::Duration;

use byzantine_e2e::node::Node;
use byzantine_e2e::replicas::{Admin, number};
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, command};
use byzantine_harness::Call;
use byzantine_harness::eventually::within;
use byzantine_harness::programs::program;
use serde_json::{Value, json};

use counter::{Counter, REPLICAS, all, set_fault};

/// The sequences between two snapshots of a `Memory` app.
const SNAPSHOT_INTERVAL: u64 = 128;

fn directory() -> Value {
    json!({"type": "Directory", "path": "/data", "restartEvery": 10})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_hung_memory_app_loses_nothing() {
    hangs("e2e-hung-memory", &json!({"type": "Memory"})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_hung_durable_app_loses_nothing() {
    let state = json!({"type": "Durable", "appliedPath": "/applied", "mountPath": "/data"});
    hangs("e2e-hung-durable", &state).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_hung_directory_app_loses_nothing() {
    hangs("e2e-hung-directory", &directory()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crashed_memory_app_finds_its_tmp_empty() {
    let namespace = Namespace::new("e2e-fresh-tmp");
    let mut counter = Counter::start(&namespace, &json!({"type": "Memory"}));
    let (service, node) = (counter.service.clone(), Node::enter());
    for writes in 1..=2_u32 {
        let call = Call::post("/scratch", &json!(1), format!("scratch-{writes}"));
        let response = counter.client.call(&call).await;
        assert_eq!(String::from_utf8_lossy(&response.body), writes.to_string());
        let before = REPLICAS.map(|it| (it, service.restarts(it, "app")));
        for replica in REPLICAS {
            node.kill(&service.pod_uid(replica), "node");
        }
        within(LIMIT, "the containers are restarted", async || {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let is_restarted = |(it, count): &(u64, _)| service.restarts(*it, "app") > *count;
            before.iter().all(is_restarted).then_some(())
        })
        .await;
        counter.is_whole("a crash").await;
    }
}

/// One GET blocks every app for good, and would do so again in each replay.
async fn hangs(namespace: &str, state: &Value) {
    let namespace = Namespace::new(namespace);
    let mut counter = Counter::start(&namespace, state);
    counter.add(13).await;
    let hung = counter.client.call(&Call::get("/hang", "hang")).await;
    assert_eq!(hung.leaf.status, 502);
    let admin = Admin::of(&counter.service, 0);
    let restarted = async || {
        tokio::time::sleep(Duration::from_secs(2)).await;
        let status = admin.status().await;
        let by_kubelet = |replica| counter.service.restarts(replica, "app") > 0;
        let by_sidecar = number(&status, "/past/replayedCalls") > 0 && state == &directory();
        (by_sidecar || REPLICAS.into_iter().all(by_kubelet)).then_some(())
    };
    // The kubelet checks no app in its first five minutes.
    within(3 * LIMIT, "the apps are restarted", restarted).await;
    counter.is_whole("a hang").await;
    counter.replace_pods();
    counter.is_whole("new pods").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn one_command_voids_a_fatal_write() {
    let namespace = Namespace::new("e2e-void");
    let mut counter = Counter::start(&namespace, &directory());
    counter.add(13).await;
    let fatal = Call::post("/explode", &json!(1), "fatal");
    let leaf = counter.client.call(&fatal).await.leaf;
    assert_eq!(leaf.status, 200);
    let request = format!("{}.{}", leaf.sequence, leaf.index);
    let advice = format!("the write `{request}`");
    let advises = |it: &Value| it["app"].to_string().contains(&advice);
    all(&counter.service, "it names the write", advises).await;

    let (byz, name) = (program("byz").display().to_string(), counter.service.name());
    let words = ["void", &request, name, "-n", namespace.name(), "--yes"];
    let printed = command::run(&byz, &words, "").expected();
    assert!(printed.contains("(POST /explode) is void"), "{printed}");
    counter.is_whole("voiding").await;
    counter.replace_pods();
    counter.is_whole("new pods").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_refused_snapshot_loses_nothing() {
    let namespace = Namespace::new("e2e-refused-snapshot");
    let state = json!({"type": "Memory", "snapshotPath": "/snapshot", "exactSnapshots": true});
    let (mut counter, node) = (Counter::start(&namespace, &state), Node::enter());
    let service = counter.service.clone();
    counter.add(2 * SNAPSHOT_INTERVAL + 1).await;
    for replica in REPLICAS {
        let admin = Admin::of(&service, replica);
        within(LIMIT, "only snapshots have the first writes", async || {
            let first = number(&admin.status().await, "/past/firstBodies");
            if first <= 1 {
                // Keys must expire first, and agreed time advances only with requests.
                tokio::time::sleep(Duration::from_secs(1)).await;
                counter.add(1).await;
            }
            (first > 1).then(|| println!("    replica {replica}: no bodies before {first}"))
        })
        .await;
    }

    set_fault(&service, &node, "refuse", true);
    for replica in REPLICAS {
        node.kill(&service.pod_uid(replica), "node");
    }
    let refuses = |it: &Value| it["ready"] == false && it["app"].to_string().contains("503");
    let status = all(&service, "the app refuses the snapshot", refuses).await;
    println!("    {}", status["app"]["detail"]);
    println!("    {:?}", service.becomes("Ready", "False"));
    set_fault(&service, &node, "refuse", false);
    counter.is_whole("a refused snapshot").await;
    counter.replace_pods();
    counter.is_whole("new pods").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_failed_shutdown_loses_nothing() {
    let namespace = Namespace::new("e2e-failed-shutdown");
    let (mut counter, node) = (Counter::start(&namespace, &directory()), Node::enter());
    let service = counter.service.clone();
    let warns = |it: &Value| it["directory"].to_string().contains("exited with an error");

    // The app has never stopped cleanly, so the service continues without a restart.
    set_fault(&service, &node, "fail", true);
    counter.add(12).await;
    let status = all(&service, "it warns", warns).await;
    println!("    {}", status["directory"]);
    assert!(status["directory"]["snapshotOrdinal"].is_null());
    counter.is_whole("a failed first shutdown").await;
    // The fault ends with the pods, and the replay must still pass that point without a restart.
    counter.replace_pods();
    counter.is_whole("new pods").await;
    counter.add(16).await;
    let certified = |it: &Value| number(it, "/directory/certifiedOrdinal") == 20;
    all(&service, "a snapshot is certified", certified).await;

    // Now it is known to stop cleanly, so the next request waits until it does.
    set_fault(&service, &node, "fail", true);
    let mend = async {
        let status = all(&service, "it warns", warns).await;
        println!("    {}", status["directory"]);
        assert_eq!(number(&status, "/directory/snapshotOrdinal"), 20);
        set_fault(&service, &node, "fail", false);
    };
    tokio::join!(counter.add(1), mend);
    counter.is_whole("a failed later shutdown").await;

    set_fault(&service, &node, "fail", true);
    counter.replace_pods();
    counter.is_whole("failed shutdowns of all pods").await;
}
