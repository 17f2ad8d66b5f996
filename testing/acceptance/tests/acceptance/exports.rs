//! `byz export` from running and stopped replicas, some of which lie, and from backups.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::ops::Range;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_base::config::StateDirectory;
use byzantine_consensus::Sequence;
use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::eventually;
use byzantine_harness::programs::{Ran, byz, program, repository};
use byzantine_harness::{Call, Launch, Service, backups};
use byzantine_proof::{Configuration, HttpSettings};
use byzantine_store::directory_snapshots::{DirectorySnapshots, RestartPoint};
use serde_json::{Value, json};
use tempfile::TempDir;

/// `kubectl` for the replicas in `$DATA`. Replica 0 describes the true files, and sends others.
const KUBECTL: &str = r#"#!/bin/sh
for last; do :; done
relay() { "$SIDECAR" backup --config "$DATA/replica-${last#*=}/sidecar.json"; }
case "$*" in
*" exec "*--replica=0) relay | sed -u s/genuine/forgery/ ;;
*" exec "*) relay ;;
*" get "*) printf %s "$RESOURCE" ;;
*) exit 1 ;;
esac
"#;

/// The app `tally`, in a project with a file of several chunks and a link.
async fn start(options: &[&str]) -> (Service, TempDir) {
    let project = tempfile::tempdir().unwrap();
    let path = |name| project.path().join(name);
    let app = repository().join("testing/acceptance/apps/projects/tally/app.py");
    fs::copy(app, path("app.py")).unwrap();
    fs::create_dir(path("static")).unwrap();
    fs::write(path("static/large"), "0123456".repeat(90_000) + "genuine").unwrap();
    symlink(path("app.py"), path("static/link")).unwrap();
    let launch = Launch::command(&["python3", "-S", "app.py"]).in_project(project.path());
    let launch = launch.with_options(&["--state", "directory"]);
    (launch.with_options(options).start().await, project)
}

/// Returns the sequence of the last one.
async fn write(service: &mut Service, numbers: Range<u64>) -> u64 {
    let (client, mut last) = (service.client(), 0);
    for number in numbers {
        let call = Call::post("/", &json!(number), format!("row-{number}"));
        (last, _) = client.call(&call, 0).await.leaf();
    }
    caught_up(service, 0).await;
    last
}

fn place(service: &Service, name: &str) -> PathBuf {
    service.data().with_file_name(name)
}

fn export(service: &Service, name: &str, options: &[&str]) -> Ran {
    let paths = [place(service, name), service.data()];
    let [directory, data] = paths.each_ref().map(|it| it.to_str().unwrap());
    byz([&["export", directory, "--data", data], options].concat())
}

fn report(service: &Service, name: &str, options: &[&str]) -> Value {
    let ran = export(service, name, &[options, &["--output", "json"]].concat());
    assert_eq!(ran.code, Some(0), "{ran:?}");
    serde_json::from_str(&ran.output).unwrap()
}

fn export_backup(service: &Service, name: &str, backup: &Path) -> Ran {
    let paths = [
        place(service, name),
        backups::identity(),
        service.policy_file(),
    ];
    let [directory, identity, policy] = paths.each_ref().map(|it| it.to_str().unwrap());
    let words = ["export", directory, "--backup", backup.to_str().unwrap()];
    byz([&words[..], &["-i", identity, "--policy", policy]].concat())
}

fn says(ran: &Ran, code: i32, texts: &[&str]) {
    let all = format!("{}{}", ran.output, ran.errors);
    assert_eq!(ran.code, Some(code), "{all}");
    assert!(texts.iter().all(|it| all.contains(it)), "{texts:?}: {all}");
}

/// Checks an export against the project, and the number of rows in its database.
fn has_files(directory: &Path, project: &TempDir, rows: u64) {
    for name in ["app.py", "static/large", "static/link"] {
        let [exported, original] = [directory, project.path()].map(|it| it.join(name));
        assert!(
            fs::read(exported).unwrap() == fs::read(original).unwrap(),
            "{name}"
        );
    }
    let count = "import sqlite3; \
        print(sqlite3.connect('rows.db').execute('SELECT count(*) FROM rows').fetchone()[0])";
    let mut python = Command::new("python3");
    let counted = python.args(["-c", count]).current_dir(directory).output();
    assert_eq!(counted.unwrap().stdout, format!("{rows}\n").as_bytes());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_has_the_files_of_the_app_and_counts_later_writes() {
    let (mut service, project) = start(&[]).await;
    let last = write(&mut service, 0..3).await;
    let base = report(&service, "base", &["--no-snapshot"]);
    assert_eq!(
        (&base["call"], &base["laterWrites"]),
        (&json!(0), &json!(3))
    );
    assert!(place(&service, "base/app.py").exists() && !place(&service, "base/rows.db").exists());

    // The request for a snapshot is a call too.
    let request = format!("as of request {}.0 (call 4, ", last + 1);
    says(
        &export(&service, "first", &[]),
        0,
        &[&request, "lack no later write"],
    );
    let (first, live) = (
        place(&service, "first"),
        service.replica_directory(1).join("app"),
    );
    for name in ["app.py", "count.json", "rows.db"] {
        let [exported, live] = [&first, &live].map(|it| {
            let about = it.join(name).metadata().unwrap();
            (
                fs::read(it.join(name)).unwrap(),
                about.mode(),
                about.mtime(),
            )
        });
        assert!(exported == live, "{name}");
    }
    has_files(&first, &project, 3);
    assert_eq!(first.metadata().unwrap().mode() & 0o777, 0o700);

    service.client().call(&Call::get("/", "read"), 0).await;
    caught_up(&mut service, 0).await;
    let read = backups::take(&service, 0).await;
    says(
        &export_backup(&service, "read", &read),
        4,
        &["lack no later write"],
    );
    write(&mut service, 3..5).await;
    says(&export(&service, "first", &[]), 2, &["overwrites nothing"]);
    has_files(&first, &project, 3);
    let backup = backups::take(&service, 2).await;
    let texts = [
        &*request,
        "replica 2 is trusted",
        "lack 2 later writes in the backup",
        "run `byz snapshot` before a backup",
    ];
    says(&export_backup(&service, "saved", &backup), 4, &texts);
    has_files(&place(&service, "saved"), &project, 3);

    service.pause(0);
    let texts = ["lack 2 later writes", "replica 0: it does not respond"];
    says(&export(&service, "earlier", &["--no-snapshot"]), 0, &texts);
    service.resume(0);
    has_files(&place(&service, "earlier"), &project, 3);
}

/// Gives a stopped replica a snapshot with a false database.
fn forge_snapshot(service: &Service, replica: u8, ordinal: u64) {
    let directory = service.replica_directory(replica);
    let config = fs::read(directory.join("sidecar.json")).unwrap();
    let config: Value = serde_json::from_slice(&config).unwrap();
    let settings: StateDirectory = serde_json::from_value(config["directory"].clone()).unwrap();
    fs::write(directory.join("app/rows.db"), "forgery").unwrap();
    let store = DirectorySnapshots::open(&directory.join("ledger"), &settings).unwrap();
    let point = RestartPoint {
        sequence: Sequence(ordinal),
        ordinal,
        time: 0,
    };
    store.capture(point).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn false_files_of_a_replica_are_not_exported() {
    let (mut service, project) = start(&["--view", "copy"]).await;
    write(&mut service, 0..3).await;
    let base = |replica| service.replica_directory(replica).join("pristine/app");
    let (false_base, other_base) = (base(0), base(1));
    fs::write(false_base.join("static/large"), "forgery").unwrap();
    let honest = report(&service, "running", &[]);
    assert!(!honest["replicas"].as_array().unwrap().contains(&json!(0)));
    has_files(&place(&service, "running"), &project, 3);

    write(&mut service, 3..4).await;
    service.stop().await;
    // Four writes, and the requests for two snapshots.
    forge_snapshot(&service, 0, 6);
    forge_snapshot(&service, 0, 7);
    let stopped = report(&service, "stopped", &["--no-snapshot"]);
    // Replica 0 claims a later call, and nothing shows that it is the faulty one.
    assert_eq!(
        (&stopped["call"], &stopped["laterWrites"]),
        (&json!(6), &Value::Null)
    );
    assert_eq!(stopped["differing"], json!([0]));
    has_files(&place(&service, "stopped"), &project, 4);

    fs::remove_dir_all(service.replica_directory(3)).unwrap();
    let touched = fs::File::open(other_base.join("app.py")).unwrap();
    touched.set_modified(std::time::UNIX_EPOCH).unwrap();
    says(
        &export(&service, "two", &[]),
        4,
        &["agreed by replicas 1, 2", "without times"],
    );
    has_files(&place(&service, "two"), &project, 4);

    fs::remove_dir_all(service.replica_directory(2)).unwrap();
    says(
        &export(&service, "none", &[]),
        1,
        &["no 2 replicas offer the same files"],
    );
    assert!(!place(&service, "none").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_that_sends_other_bytes_than_it_described_is_passed_over() {
    let (mut service, project) = start(&[]).await;
    write(&mut service, 0..2).await;
    let data = service.data();
    says(&byz(["snapshot", "--data", data.to_str().unwrap()]), 0, &[]);
    for replica in service.replicas() {
        let status = async || service.status(replica).await?.directory?.certified_ordinal;
        eventually("the snapshot is certified", status).await;
    }
    let kubectl = place(&service, "kubectl");
    fs::write(&kubectl, KUBECTL).unwrap();
    fs::set_permissions(&kubectl, fs::Permissions::from_mode(0o755)).unwrap();
    let configuration = Configuration::initial(service.membership(), HttpSettings::placeholder());
    let resource = json!({
        "spec": {"app": {"state": {"type": "Directory"}}},
        "status": {
            "members": vec![json!({"pod": "tally"}); 4],
            "configuration": {"text": configuration.to_text()},
        },
    });
    let path = format!("{}:/usr/bin:/bin", place(&service, "").display());
    let mut byz = Command::new(program("byz"));
    byz.env("PATH", path).env("DATA", data);
    byz.env("SIDECAR", program("byzantine-sidecar"));
    byz.env("RESOURCE", resource.to_string());
    byz.arg("export").arg(place(&service, "pods"));
    let ran = byz.args(["tally", "-n", "shop"]).output().unwrap();
    let errors = String::from_utf8_lossy(&ran.stderr);
    // No snapshot can be requested through this `kubectl`, but no write has followed the last one.
    assert!(ran.status.success(), "{errors}");
    let reported = errors.contains("replica 0: it has sent other bytes");
    assert!(reported, "{errors}");
    has_files(&place(&service, "pods"), &project, 2);
}

async fn start_counter(home: &Path, state: Value) -> Service {
    let manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "counter"},
        "spec": {
            "app": {"image": "counter", "determinism": "Own", "state": state},
            "consensus": {"checkpointInterval": 8},
        },
    });
    let file = home.join("service.yaml");
    fs::write(&file, manifest.to_string()).unwrap();
    let app = repository().join("testing/acceptance/apps/fallible.py");
    let [app, file, home] = [&*app, &*file, home].map(|it| it.to_str().unwrap());
    let launch = Launch::command(&["python3", app, "Memory", "{data}", home]);
    launch
        .with_options(&["--no-project", "-f", file])
        .start()
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_export_of_an_app_with_a_snapshot_path_is_its_snapshot() {
    let home = tempfile::tempdir().unwrap();
    let state = json!({"type": "Memory", "snapshotPath": "/snapshot"});
    let mut service = start_counter(home.path(), state).await;
    says(
        &export(&service, "out", &[]),
        1,
        &["no snapshot of the app yet"],
    );
    write(&mut service, 0..131).await;
    let texts = ["may be out of date", "--no-snapshot"];
    says(&export(&service, "unasked", &[]), 4, &texts);
    let exported = report(&service, "out", &["--no-snapshot"]);
    let snapshot = fs::read(place(&service, "out/snapshot")).unwrap();
    let count = serde_json::from_slice::<Value>(&snapshot).unwrap()["count"].clone();
    assert_eq!(exported["call"], count);
    assert_eq!(exported["laterWrites"], 131 - count.as_u64().unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_without_snapshots_is_refused() {
    let home = tempfile::tempdir().unwrap();
    let service = start_counter(home.path(), json!({"type": "Memory"})).await;
    let cause = "replicas 0, 1, 2, 3: the app has the state type Memory and no snapshotPath";
    says(&export(&service, "out", &[]), 1, &[cause]);
    assert!(!place(&service, "out").exists());
}
