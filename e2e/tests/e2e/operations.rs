//! Routine operations under load: a drain, a restart, and a chart upgrade.

use std::time::{Duration, Instant};

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::dns::DnsCache;
use byzantine_e2e::service::{LIMIT, TEST_SIDECAR, wallet};
use byzantine_e2e::{Cluster, Customer, Namespace, Service, chart, command};
use byzantine_harness::programs;
use serde_json::{Value, json};

const DNS_SECONDS: u32 = 30;

const LONGEST_GAP: Duration = Duration::from_secs(3);

/// What the customer waits between two requests.
const CUSTOMER_PAUSE: Duration = Duration::from_millis(100);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn evictions_with_cached_dns_fail_no_request() {
    let namespace = Namespace::new("e2e-drain");
    let service = Service::apply(namespace.cluster(), &wallet(namespace.name(), "shop-pr-1"));
    let _dns = DnsCache::for_seconds(namespace.cluster(), DNS_SECONDS);
    service.full_strength();
    drain(&service, "shopper").await;
    the_plugin_shows_the_status(&service);
    namespace_roles_cover_the_resource(&namespace);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn evictions_with_cached_dns_leave_no_gap_over_three_seconds() {
    let namespace = Namespace::new("e2e-drain-long");
    let service = Service::apply(namespace.cluster(), &wallet(namespace.name(), "shop"));
    let _dns = DnsCache::for_seconds(namespace.cluster(), DNS_SECONDS);
    service.full_strength();
    for round in ["first", "second"] {
        let gap = drain(&service, round).await;
        assert!(gap <= LONGEST_GAP, "{gap:?} without a response");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_chart_upgrade_takes_one_service_at_a_time() {
    let namespace = Namespace::new("e2e-fleet");
    let services = ["first", "second"].map(|name| {
        let mut manifest = wallet(namespace.name(), name);
        manifest["spec"]["sidecar"] = json!({});
        Service::apply(namespace.cluster(), &manifest)
    });
    services.iter().for_each(Service::full_strength);
    let customer = Customer::start(services[0].endpoint(), services[0].policy(), "shopper");
    let _chart = chart::DefaultChart;
    let (repository, _) = TEST_SIDECAR.rsplit_once(':').expect("it has a tag");
    let image = format!("sidecar.image.repository={repository}");
    let before = services.each_ref().map(pods);

    chart::scale(0);
    make_headless(&services[0]);
    chart::upgrade(&[&image, "upgrades.mode=Manual"]);
    chart::scale(1);
    for service in &services {
        let pending = service.comes_to("Progressing", "UpgradePending");
        println!("    {}: {}", service.name(), pending.message);
    }
    eventually("cluster IPs", LIMIT, || {
        let all = namespace
            .cluster()
            .kubectl(&["get", "services", "-n", namespace.name()]);
        let migrated = all.matches("first-").count() == 4 && !all.contains("None");
        migrated.then_some(()).ok_or(all)
    });
    assert_eq!(services.each_ref().map(pods), before, "no pod was replaced");

    chart::upgrade(&[&image, "upgrades.mode=Automatic"]);
    let mut seen = upgrade_stages(&namespace);
    seen.dedup();
    println!("    stages: {seen:?}");
    assert!(seen.iter().any(|it| it == "Running Waiting"));
    assert!(!seen.iter().any(|it| it == "Running Running"));
    for service in &services {
        for pod in (0..4).filter_map(|replica| service.find_pod(replica)) {
            assert_eq!(pod["spec"]["initContainers"][0]["image"], TEST_SIDECAR);
        }
    }
    customer.satisfied().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_rollout_restart_takes_one_replica_at_a_time() {
    let namespace = Namespace::new("e2e-restart");
    let (cluster, name) = (namespace.cluster(), namespace.name());
    let service = Service::apply(cluster, &wallet(name, "shop"));
    service.full_strength();
    let customer = Customer::start(service.endpoint(), service.policy(), "shopper");
    let before = pods(&service);
    let selector = "--selector=byzantine.dev/service=shop";
    cluster.kubectl(&["rollout", "restart", "statefulset", "-n", name, selector]);
    eventually("four new pods", LIMIT * 2, || {
        let now = pods(&service);
        assert!(now.len() >= 3, "more than one replica is away: {now:?}");
        let is_new = now.len() == 4 && now.iter().all(|uid| !before.contains(uid));
        is_new.then_some(()).ok_or_else(|| format!("{now:?}"))
    });
    service.comes_to("Progressing", "UpToDate");
    customer.satisfied().await;
}

/// Evicts all pods, the primary first, each as soon as the budget allows. Returns the longest time
/// between two responses.
async fn drain(service: &Service, customer: &str) -> Duration {
    let mut customer = Customer::start(service.endpoint(), service.policy(), customer);
    customer.more(3).await;
    let (before, primary, started) = (pods(service), service.primary(), Instant::now());
    for replica in (0..4).map(|offset| (primary + offset) % 4) {
        evict(service, replica);
        println!(
            "    evicted replica {replica} after {:.1?}",
            started.elapsed()
        );
    }
    eventually("four new pods", LIMIT, || {
        let now = pods(service);
        let is_new = now.len() == 4 && now.iter().all(|uid| !before.contains(uid));
        is_new.then_some(()).ok_or_else(|| format!("{now:?}"))
    });
    customer.more(3).await;
    let gap = customer.satisfied().await.longest + CUSTOMER_PAUSE;
    println!("    longest gap with DNS cached for {DNS_SECONDS} s: {gap:.1?}");
    gap
}

fn evict(service: &Service, replica: u64) {
    let (namespace, pod) = (service.namespace(), service.pod(replica));
    let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}/eviction");
    let body = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}});
    eventually("an eviction that the budget allows", LIMIT, || {
        let arguments = ["create", "--raw", &path, "--filename=-"];
        let ran = command::run("kubectl", &arguments, &body.to_string());
        ran.success.then_some(()).ok_or(ran.errors)
    });
}

/// The UIDs of the pods that are ready and not terminating.
fn pods(service: &Service) -> Vec<String> {
    let selector = format!("--selector=byzantine.dev/service={}", service.name());
    let list = Cluster::find().json(&["pods", "-n", service.namespace(), &selector]);
    let serves = |pod: &&Value| {
        let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
        conditions.any(|it| it["type"] == "Ready" && it["status"] == "True")
            && pod["metadata"]["deletionTimestamp"].is_null()
    };
    let serving = list["items"]
        .as_array()
        .into_iter()
        .flatten()
        .filter(serves);
    serving
        .map(|pod| pod["metadata"]["uid"].to_string())
        .collect()
}

fn the_plugin_shows_the_status(service: &Service) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let plugin = directory.path().join("kubectl-byz");
    std::os::unix::fs::symlink(programs::program("byz"), plugin).expect("byz can be linked");
    let inherited = std::env::var("PATH").unwrap_or_default();
    let path = format!("PATH={}:{inherited}", directory.path().display());
    let status = |words: &[&str]| {
        let start = [&path, "kubectl", "byz", "status", "-n", service.namespace()];
        command::run("env", &[&start, words].concat(), "")
    };
    // The pod that was evicted last stays ready while its replica catches up.
    let text = eventually("the plugin shows four ready replicas", LIMIT, || {
        let text = status(&[service.name()]).expected();
        let is_ready = text.contains("4 of 4 replicas ready") && text.contains("Ready=True");
        is_ready.then(|| text.clone()).ok_or(text)
    });
    println!("{text}");

    let context = Cluster::find().kubectl(&["config", "current-context"]);
    let json = status(&[service.name(), "--context", context.trim(), "--output=json"]).expected();
    let json: Value = serde_json::from_str(&json).expect("the output is JSON");
    assert_eq!(json["faultsLeft"], 1);
    assert_eq!(json["replicas"][3]["status"]["replica"], 3);

    assert!(
        status(&["--help"])
            .expected()
            .contains("Usage: kubectl byz status")
    );
    assert!(status(&["absent"]).refused().contains("not found"));
    let unknown = status(&[service.name(), "--context=absent"]).refused();
    assert!(unknown.contains("absent"), "{unknown}");
}

fn namespace_roles_cover_the_resource(namespace: &Namespace) {
    let (cluster, name) = (namespace.cluster(), namespace.name());
    for (role, may_write) in [("view", "no"), ("edit", "yes"), ("admin", "yes")] {
        let (user, granted) = (
            format!("--user=e2e-{role}"),
            format!("--clusterrole={role}"),
        );
        cluster.kubectl(&["create", "rolebinding", role, "-n", name, &user, &granted]);
        let can = |words: &[&str]| {
            let start = ["auth", "can-i", "-n", name, &format!("--as=e2e-{role}")];
            cluster.try_kubectl(&[&start, words].concat()).output
        };
        eventually(role, LIMIT, || {
            let answer = can(&["list", "bzs"]);
            (answer.trim() == "yes").then_some(()).ok_or(answer)
        });
        assert_eq!(can(&["create", "bzs"]).trim(), may_write, "{role}");
        // The status tells the sidecars which successor to approve.
        assert_eq!(can(&["patch", "bzs", "--subresource=status"]).trim(), "no");
    }
}

/// Gives a service the peer Services that release `c1146d4` created.
fn make_headless(service: &Service) {
    let cluster = Cluster::find();
    for name in (0..4).map(|replica| format!("{}-{replica}", service.name())) {
        let mut object = cluster.json(&["service", &name, "-n", service.namespace()]);
        let old = object["spec"].take();
        object["spec"] = json!({
            "clusterIP": "None",
            "publishNotReadyAddresses": true,
            "selector": old["selector"],
            "ports": old["ports"],
        });
        let arguments = ["replace", "--force", "--filename=-"];
        command::run("kubectl", &arguments, &object.to_string()).expected();
    }
}

/// The stages of both services, sampled until both are upgraded.
fn upgrade_stages(namespace: &Namespace) -> Vec<String> {
    let mut seen = Vec::new();
    eventually("both upgrades", LIMIT * 3, || {
        let output = "--output=jsonpath={.items[*].status.upgrade.stage}";
        let stages = namespace
            .cluster()
            .kubectl(&["get", "bzs", "-n", namespace.name(), output]);
        seen.push(stages.clone());
        (stages == "Current Current").then_some(()).ok_or(stages)
    });
    seen
}
