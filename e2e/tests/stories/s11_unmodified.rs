//! Images that contain nothing of ours, under restricted Pod Security: all replicas make the same
//! random ids, also one that was deleted and has replayed the history.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use byzantine_acceptance::Call;
use byzantine_e2e::customer::persist;
use byzantine_e2e::{Namespace, Service};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn s11_json_server_from_npm_answers_alike() {
    let note = |key| Call::post("/notes", &json!({"text": "tea"}), key);
    answers_alike("json-server", note).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn s11_httpbin_from_pypi_answers_alike() {
    answers_alike("httpbin", |key| Call::get("/uuid", key)).await;
}

async fn answers_alike(name: &str, call: fn(String) -> Call) {
    let namespace = Namespace::new(name);
    println!("{}", manifest(name));
    namespace.cluster().apply(&manifest(name));
    let service = Service::named(namespace.cluster(), name, name);
    service.full_strength();
    ask(&service, call, 0..20).await;
    // As the first process of a container, neither program ends at SIGTERM.
    let delete = |replica| {
        let (cluster, pod) = (namespace.cluster(), service.pod(replica));
        cluster.kubectl(&["delete", "pod", &pod, "--now", "--namespace", name]);
    };
    delete(1);
    ask(&service, call, 20..40).await;
    service.full_strength();
    // Until replica 2 is back, each answer needs the replica that came back.
    delete(2);
    ask(&service, call, 40..60).await;
    service.becomes("RepliesAgree", "True");
}

fn manifest(name: &str) -> String {
    format!(
        "\
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata:
  name: {name}
  namespace: {name}
spec:
  app:
    image: byzantine/{name}:dev"
    )
}

/// Demands a certified success for each request, and a new id in each.
async fn ask(service: &Service, call: fn(String) -> Call, numbers: Range<usize>) {
    let (door, policy, mut bodies) = (service.door(), service.policy(), BTreeSet::new());
    for number in numbers {
        let call = call(format!("request-{number}"));
        let answer = persist(&door, &policy, &call, &mut BTreeMap::new()).await;
        let answer = answer.expect("an answer verifies");
        let body = answer.json().to_string();
        assert!(answer.status() < 300, "{}: {body}", answer.status());
        assert!(bodies.insert(body), "an id came twice: {bodies:?}");
    }
    let example = bodies.first().expect("something was asked");
    println!("    {} certified answers, such as {example}", bodies.len());
}
