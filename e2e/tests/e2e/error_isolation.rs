//! What the API server refuses or another version wrote costs the operator nothing else.

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::service::{LIMIT, wallet};
use byzantine_e2e::{Cluster, Namespace, Service, chart};
use serde_json::{Value, json};

/// Volumes are to grow on a storage class that cannot do that; then two replicas vanish.
#[test]
fn a_refused_write_stops_nothing_else() {
    let namespace = Namespace::new("e2e-stalled");
    let _class = FixedSizeClass::installed(namespace.cluster());
    let mut manifest = wallet(namespace.name(), "bank");
    manifest["spec"]["storage"]["ledger"]["storageClassName"] = json!(FIXED_SIZE);
    let service = Service::apply(namespace.cluster(), &manifest);
    service.full_strength();
    resize(&service, "64Gi");
    let refused = service.comes_to("Stalled", "WriteRefused");
    println!("    {}", refused.message);
    assert!(
        refused
            .message
            .contains("PersistentVolumeClaim bank-0-ledger")
    );
    assert!(refused.message.contains("can be resized"), "{refused:?}");
    lose_and_find(&service, &[1, 2]);
    let row = listed(&service);
    println!("{row}");
    assert!(row.contains("WriteRefused"), "{row}");
    resize(&service, "32Gi");
    eventually("nothing is refused", LIMIT, || {
        match service.condition("Stalled") {
            None => Ok(()),
            Some(condition) => Err(condition.message),
        }
    });
    assert!(!listed(&service).contains("WriteRefused"));
    assert_eq!(service.becomes("Ready", "True").reason, "Serving");
}

const FIXED_SIZE: &str = "byzantine-e2e-fixed-size";

/// A copy of the default storage class that cannot expand volumes, until it is dropped.
struct FixedSizeClass(Cluster);

impl FixedSizeClass {
    fn installed(cluster: Cluster) -> Self {
        let classes = cluster.json(&["storageclasses"]);
        let default = "/metadata/annotations/storageclass.kubernetes.io~1is-default-class";
        let mut classes = classes["items"].as_array().into_iter().flatten();
        let class = classes.find(|class| class.pointer(default) == Some(&json!("true")));
        let mut class = class
            .expect("the cluster has a default storage class")
            .clone();
        class["metadata"] = json!({"name": FIXED_SIZE});
        class["allowVolumeExpansion"] = json!(false);
        cluster.apply(&class.to_string());
        Self(cluster)
    }
}

impl Drop for FixedSizeClass {
    fn drop(&mut self) {
        self.0.try_kubectl(&["delete", "storageclass", FIXED_SIZE]);
    }
}

fn resize(service: &Service, size: &str) {
    service.patch(&json!({"spec": {"storage": {"ledger": {"size": size}}}}));
}

fn listed(service: &Service) -> String {
    let (name, namespace) = (service.name(), service.namespace());
    Cluster::find().kubectl(&["get", "bzs", name, "--namespace", namespace])
}

/// Somebody deletes replicas whole, and the operator brings them back.
fn lose_and_find(service: &Service, replicas: &[u64]) {
    let before: Vec<_> = replicas.iter().map(|one| service.pod_uid(*one)).collect();
    for replica in replicas {
        let set = format!("statefulset/{}-{replica}", service.name());
        Cluster::find().kubectl(&["delete", &set, "--namespace", service.namespace()]);
    }
    for (replica, before) in replicas.iter().zip(before) {
        eventually("another pod", LIMIT, || match service.find_pod(*replica) {
            Some(pod) if pod["metadata"]["uid"] != before => Ok(()),
            other => Err(format!("{:?}", other.is_some())),
        });
    }
    service.full_strength();
    println!("    {}: replicas {replicas:?} are back", service.name());
}

/// A newer version was here: its definition has more fields and words, and one status has them.
#[test]
fn an_object_of_a_newer_version_hides_no_other() {
    let namespace = Namespace::new("e2e-newer");
    let cluster = namespace.cluster();
    let apply = |name| Service::apply(cluster, &wallet(namespace.name(), name));
    let [odd, plain] = ["odd", "plain"].map(apply);
    odd.full_strength();
    plain.full_strength();
    let _newer = NewerDefinition::installed(cluster);
    chart::scale(0);
    say(&odd, &json!({"phase": "Dreaming"}));
    assert_eq!(odd.object()["status"]["phase"], "Dreaming");
    chart::scale(1);
    lose_and_find(&odd, &[1]);
    eventually(
        "it heals",
        LIMIT,
        || match &odd.object()["status"]["phase"] {
            phase if phase == "Ready" => Ok(()),
            phase => Err(phase.to_string()),
        },
    );

    odd.patch(&json!({"spec": {"rollout": {"app": "Sideways"}}}));
    eventually("it is told", LIMIT, || {
        let events = odd.events();
        let told = events.contains("Unreadable") && events.contains("Sideways");
        if told { Ok(()) } else { Err(events) }
    });
    chart::scale(0);
    chart::scale(1);
    lose_and_find(&plain, &[2]);
    odd.patch(&json!({"spec": {"rollout": {"app": "Switch"}}}));
    lose_and_find(&odd, &[3]);
}

/// Writes a part of the status as an operator would.
fn say(service: &Service, status: &Value) {
    let patch = json!({"status": status}).to_string();
    let (name, namespace) = (service.name(), service.namespace());
    let what = ["patch", "bzs", name, "--namespace", namespace];
    let how = ["--subresource=status", "--type=merge", "--patch", &patch];
    eventually("the API server knows the word", LIMIT, || {
        let ran = Cluster::find().try_kubectl(&[&what[..], &how].concat());
        if ran.success { Ok(()) } else { Err(ran.errors) }
    });
}

/// The definition with a field and words that this version does not know, until it is dropped.
struct NewerDefinition {
    cluster: Cluster,
    versions: Value,
}

const DEFINITION: &str = "byzantineservices.byzantine.dev";

impl NewerDefinition {
    fn installed(cluster: Cluster) -> Self {
        let definition = cluster.json(&["customresourcedefinition", DEFINITION]);
        let versions = definition["spec"]["versions"].clone();
        let mut newer = versions.clone();
        let schema = &mut newer[0]["schema"]["openAPIV3Schema"]["properties"];
        // Every object has it from now on.
        let colour = json!({"type": "string", "default": "red"});
        schema["spec"]["properties"]["http"]["properties"]["colour"] = colour;
        add(&mut schema["status"]["properties"]["phase"], "Dreaming");
        add(
            &mut schema["spec"]["properties"]["rollout"]["properties"]["app"],
            "Sideways",
        );
        write(cluster, &newer);
        Self { cluster, versions }
    }
}

impl Drop for NewerDefinition {
    fn drop(&mut self) {
        write(self.cluster, &self.versions);
    }
}

fn add(schema: &mut Value, word: &str) {
    let words = schema["enum"].as_array_mut();
    words
        .expect("it has words to choose from")
        .push(json!(word));
}

fn write(cluster: Cluster, versions: &Value) {
    let patch = json!({"spec": {"versions": versions}}).to_string();
    let definition = ["patch", "customresourcedefinition", DEFINITION];
    cluster.kubectl(&[&definition[..], &["--type=merge", "--patch", &patch]].concat());
}
