//! A command changes the files of an adopted Deployment once, and a purge erases what it deleted.

use std::path::Path;

use byzantine_e2e::node::Node;
use byzantine_e2e::proxy::Proxy;
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::backups;
use byzantine_harness::programs::byz;
use serde_json::json;

use super::{Index, NAME, form, has_endpoints, path_of, reaches, release, serves_and_stores};

/// The names and contents of an adopted package and of a later one, which are both deleted.
const ERASED: [&str; 2] = ["erasedadopted", "erasedlater"];

/// Deletes them, and adds a character to the package `counted`.
const SCRIPT: &str = "import glob, os
for path in glob.glob('/data/erased*'): os.remove(path)
with open('/data/counted-1.0.tar.gz', 'a') as file: file.write('+')
print('done')";

const COMMAND: [&str; 3] = ["/usr/bin/python3", "-c", SCRIPT];

/// Runs `byz`, which must succeed, and returns its standard output.
fn run(service: &Service, first: &[&str], last: &[&str]) -> String {
    let words = [first, &[NAME, "-n", service.namespace()], last].concat();
    let ran = tokio::task::block_in_place(|| byz(words));
    println!("{}{}", ran.errors, ran.output);
    assert_eq!(ran.code, Some(0), "{ran:?}");
    ran.output
}

async fn counted(service: &Service) -> String {
    let (proxy, path) = (Proxy::to(service), path_of("counted"));
    proxy.send("GET", &path, &[], String::new()).await.text()
}

/// Whether each of the erased packages is on a volume that a replica mounts, or in a new backup.
fn copies(service: &Service, node: &Node) -> [[bool; 2]; 2] {
    let desk = tempfile::tempdir().expect("there is a directory");
    let [file, policy, plain] = ["backup.age", "policy", "plain"].map(|it| desk.path().join(it));
    let first = ["online-backup", &file.to_string_lossy()];
    run(service, &first, &["-r", &backups::recipient()]);
    std::fs::write(&policy, service.policy().to_string()).expect("it can be written");
    backups::unpack(&file, &policy, &plain);
    let pods = [0, 1, 2, 3].map(|it| service.pod_uid(it));
    ERASED.map(|text| {
        let on_volume = pods.iter().any(|it| node.is_on_volumes(it, text));
        [on_volume, is_below(&plain, text)]
    })
}

fn is_below(path: &Path, text: &str) -> bool {
    if let Ok(entries) = std::fs::read_dir(path) {
        return entries.flatten().any(|it| is_below(&it.path(), text));
    }
    let bytes = std::fs::read(path).expect("a file can be read");
    memchr::memmem::find(&bytes, text.as_bytes()).is_some()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn pypiserver_runs_a_command_once_and_keeps_no_deleted_package() {
    let index = Index::start(Namespace::new("e2e-exec-and-purge")).await;
    for name in [ERASED[0], "counted"] {
        assert_eq!(index.send("POST", "/", form(name)).await.status, 200);
    }
    let (service, node) = (index.adopt(), Node::enter());
    reaches(&service, "Adopted", |_| {});
    service.full_strength();
    has_endpoints(&index);
    serves_and_stores(&service, ERASED[1]).await;

    let ticket = service.comes_to("Ticket", "Issued").message;
    let output = run(&service, &["exec"], &[&["--"], &COMMAND[..]].concat());
    assert_eq!(output.matches("done").count(), 1, "{output}");
    assert!(service.object()["spec"]["exec"].is_null());
    let managers = "--output=jsonpath={.metadata.managedFields[*].manager}";
    let managers = index.kubectl(&["get", "bzs", NAME, managers]);
    assert!(!managers.split(' ').any(|it| it == "byz"), "{managers}");
    service.patch(&json!({"spec": {"exec": {"ticket": ticket, "command": COMMAND}}}));
    service.changes_until("Command applied");
    let message = service.comes_to("Progressing", "UpToDate").message;
    assert!(message.contains("does nothing more"), "{message}");
    service.full_strength();
    assert_eq!(counted(&service).await, "counted+");
    assert_eq!(copies(&service, &node), [[true; 2]; 2]);

    run(&service, &["purge"], &["--yes"]);
    service.full_strength();
    assert_eq!(copies(&service, &node), [[false; 2]; 2]);
    let selector = format!("--selector=byzantine.dev/service={NAME}");
    let claims = index.kubectl(&["get", "pvc", &selector, "--output=name"]);
    assert_eq!(claims.lines().count(), 8, "only those that were searched");

    // Only the snapshot still has the adopted package `before`, which nothing has touched.
    index.kubectl(&["delete", "pvc", "packages-3-ledger", "--wait=false"]);
    service.patch(&json!({"spec": {"overrides": [{"ordinal": 3, "incarnation": 2}]}}));
    service.changes_until("Epoch 1");
    service.full_strength();
    serves_and_stores(&service, "later").await;
    service.patch(&json!({"spec": {"workloadRef": {"releaseFrom": 3}}}));
    release(&service);
    reaches(&service, "Released", |_| {});
    index.is_back_with(&["before", "later"]).await;
}
