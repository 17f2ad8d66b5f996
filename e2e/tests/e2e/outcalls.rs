//! Outcalls through the operator's relay, and through the example relay in another namespace.

use byzantine_e2e::payer::Follower;
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::Call;
use byzantine_harness::programs::{byz, repository};
use serde_json::{Value, json};

/// Only for its Python.
const IMAGE: &str = "registry.invalid/byzantine/django:dev";

const COMMAND: [&str; 3] = [
    "/usr/bin/python3",
    "-c",
    include_str!("outcalls/payments.py"),
];

const CREDENTIAL: &str = "Bearer only-the-relay-has-this";

fn manifest(shop: &Namespace, outside: &Namespace, relay_key: &str) -> Value {
    let outside = outside.name();
    let mut manifest = object(shop, "byzantine.dev/v1alpha1", "ByzantineService", "shop");
    manifest["spec"] = json!({
        "app": {"image": IMAGE, "command": COMMAND, "state": {"type": "Memory"}},
        "outbound": {
            "paths": ["/pay"],
            "relay": {"address": format!("relay.{outside}:15084"), "publicKey": relay_key},
            "upstreams": [{
                "name": "payments", "env": "PAYMENTS_URL", "timeout": "20s",
                "url": format!("http://provider.{outside}:8080"),
                "credential": {"header": "Authorization", "file": "/run/secrets/payments"},
            }],
        },
        "storage": {"retention": "Delete"},
    });
    manifest
}

fn object(namespace: &Namespace, version: &str, kind: &str, name: &str) -> Value {
    let labels = json!({"app": name});
    let metadata = json!({"name": name, "namespace": namespace.name(), "labels": labels});
    json!({"apiVersion": version, "kind": kind, "metadata": metadata})
}

fn create(namespace: &Namespace, kind: &str, name: &str, field: &str, content: Value) {
    let mut object = object(namespace, "v1", kind, name);
    object[field] = content;
    namespace.cluster().apply(&object.to_string());
}

fn start_provider(outside: &Namespace) {
    let pod = json!({
        "terminationGracePeriodSeconds": 0,
        "securityContext": {
            "runAsNonRoot": true, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"},
        },
        "containers": [{
            "name": "provider", "image": IMAGE, "command": COMMAND,
            "env": [{"name": "KEY", "value": CREDENTIAL}],
            "startupProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "failureThreshold": 120},
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
        }],
    });
    create(outside, "Pod", "provider", "spec", pod);
    let service = json!({"selector": {"app": "provider"}, "ports": [{"port": 8080}]});
    create(outside, "Service", "provider", "spec", service);
}

/// Follows the comment of the example.
fn start_relay(outside: &Namespace, service: &Service, manifest: &Value, key: &str) {
    let (cluster, name) = (outside.cluster(), outside.name());
    let epoch = cluster.json(&["configmap", "shop-epoch-0", "-n", service.namespace()]);
    let mut settings = epoch["data"].clone();
    settings["service.yaml"] = json!(manifest.to_string());
    settings["gateway"] = json!(format!("http://shop.{}", service.namespace()));
    create(outside, "ConfigMap", "relay", "data", settings);
    for (secret, files) in [
        ("relay-key", json!({"relay.pem": key})),
        ("relay-credentials", json!({"payments": CREDENTIAL})),
    ] {
        create(outside, "Secret", secret, "stringData", files);
    }
    let example = repository().join("examples/kubernetes/relay.yaml");
    cluster.kubectl(&["apply", "-n", name, "-f", &example.to_string_lossy()]);
    cluster.wait(name, "deployment/relay", "condition=Available", LIMIT);
    cluster.wait(name, "pod/provider", "condition=Ready", LIMIT);
}

async fn pay(client: &mut Follower, key: &str) -> Value {
    let paid = client.call(&Call::post("/pay", &json!(key), key)).await;
    serde_json::from_slice(&paid.body).expect("the app responds with JSON")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn the_example_relay_sends_each_outcall_once_and_no_replay_repeats_it() {
    let (shop, outside) = (Namespace::new("e2e-shop"), Namespace::new("e2e-payments"));
    let desk = tempfile::tempdir().expect("there is a directory");
    let key = desk.path().join("relay.pem");
    let public = byz(["keygen", "--relay", &key.to_string_lossy()]).output;
    let manifest = manifest(&shop, &outside, public.trim());
    let service = Service::apply(shop.cluster(), &manifest);
    start_provider(&outside);
    service.ready();
    let mut client = Follower::of(&service);
    assert_eq!(pay(&mut client, "without-a-relay").await, "status 504");

    service.full_strength();
    let key = std::fs::read_to_string(key).expect("the key was written");
    start_relay(&outside, &service, &manifest, &key);
    // The Service leads to a new pod only after a moment, and until then nothing is sent.
    let mut attempts = 0;
    while pay(&mut client, &format!("first-{attempts}")).await != 1 {
        attempts += 1;
        assert!(attempts < 60, "no outcall reaches the provider");
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    }
    assert_eq!(pay(&mut client, "second").await, 2);

    for replica in 0..2 {
        service.replace_pod(replica);
    }
    service.full_strength();
    assert_eq!(pay(&mut client, "third").await, 3);
    assert_eq!(
        service.comes_to("RepliesAgree", "NoDivergence").status,
        "True"
    );
}

/// Pays until the provider responds, and returns its number of the payment.
async fn pay_at_last(client: &mut Follower, key: &str) -> Value {
    for attempt in 0..120 {
        let paid = pay(client, &format!("{key}-{attempt}")).await;
        if paid != "status 504" {
            return paid;
        }
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    }
    panic!("no outcall reaches the provider");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn the_operators_relay_alone_has_the_credential_and_returns_with_a_new_key() {
    let shop = Namespace::new("e2e-own-relay");
    let (cluster, namespace) = (shop.cluster(), shop.name());
    let mut manifest = manifest(&shop, &shop, "");
    let outbound = manifest["spec"]["outbound"]
        .as_object_mut()
        .expect("it is an object");
    outbound.remove("relay");
    outbound["upstreams"][0]["credential"]["secretKeyRef"] =
        json!({"name": "payments", "key": "key"});
    create(
        &shop,
        "Secret",
        "payments",
        "stringData",
        json!({"key": CREDENTIAL}),
    );
    start_provider(&shop);
    let service = Service::apply(cluster, &manifest);
    service.ready();
    cluster.wait(namespace, "pod/provider", "condition=Ready", LIMIT);
    let mut client = Follower::of(&service);
    assert_eq!(pay_at_last(&mut client, "first").await, 1);
    assert_eq!(service.comes_to("RelayReady", "Relaying").status, "True");
    let replica = service.find_pod(0).expect("it runs");
    assert!(!replica["spec"]["volumes"].to_string().contains("payments"));

    cluster.kubectl(&["delete", "pod", "shop-relay-0", "-n", namespace]);
    assert_eq!(pay_at_last(&mut client, "second").await, 2);
}
