//! The state that the apps of a recovered service begin with: snapshots, `Durable` data, and the
//! files of a backup.

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::until;
use byzantine_harness::machine::files_below;
use byzantine_harness::programs::repository;
use byzantine_harness::{Call, Launch, Load, Service, backups};
use byzantine_proof::Digest;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::hosts::step;
use super::survivors::{is_killed_at_the_next_step, progress};
use super::{LOSSLESS, copy, destroy, digest, recover, says, text};

const IN_MEMORY: &str = "\
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata: {name: register}
spec:
  consensus: {checkpointInterval: 8}
  app:
    image: local
    determinism: Own
    state: {type: Memory, snapshotPath: /snapshot}
";

/// A copy of an app's project.
fn project(name: &str) -> TempDir {
    let (projects, place) = (
        repository().join("testing/acceptance/apps/projects"),
        tempfile::tempdir().unwrap(),
    );
    fs::copy(
        projects.join(name).join("app.py"),
        place.path().join("app.py"),
    )
    .unwrap();
    fs::write(place.path().join("price"), "10").unwrap();
    place
}

fn python(project: &TempDir, arguments: &[&str], options: &[&str]) -> Launch {
    let launch = Launch::command(&[&["python3", "-S", "app.py"], arguments].concat());
    launch.in_project(project.path()).with_options(options)
}

async fn post(service: &Service, name: &str, count: u32) {
    let calls = (0..count).map(|it| Call::post("/", &json!(it), format!("{name}-{it}")));
    Load::start(&service.client(), calls.collect(), 1)
        .finish()
        .await;
}

/// Sends a body that gets a file of its own, and returns that file's path in a replica's directory.
async fn post_large_body(service: &Service) -> String {
    let call = Call::post("/", &json!("x".repeat(200_000)), "large");
    assert_eq!(service.client().call(&call, 0).await.status(), 200);
    format!("ledger/blobs/{}", Digest::of(&call.body))
}

/// Starts the recovered service, and reads its state.
async fn state_after(service: &mut Service) -> Value {
    let client = service.following(None);
    for line in fs::read_to_string(service.data().join("recoveries"))
        .unwrap()
        .lines()
    {
        client
            .accept_recovery(Digest::from_hex(line).unwrap())
            .await;
    }
    service.start().await;
    client.call(&Call::get("/", "recovered"), 2).await.json()
}

/// The files that say what replica 1 knows about its snapshots.
fn marks(service: &Service, extensions: &[&str]) -> Vec<PathBuf> {
    let mut files = files_below(&service.replica_directory(1).join("ledger/snapshots"));
    files.retain(|it| {
        extensions
            .iter()
            .any(|one| it.extension() == Some(one.as_ref()))
    });
    files
}

/// Runs `check` while these files are gone.
fn without(files: &[PathBuf], check: impl FnOnce()) {
    let contents: Vec<_> = files.iter().map(|it| fs::read(it).unwrap()).collect();
    for file in files {
        fs::remove_file(file).unwrap();
    }
    check();
    for (file, bytes) in files.iter().zip(contents) {
        fs::write(file, bytes).unwrap();
    }
}

async fn has_certified_directory_snapshot(service: &Service) {
    let ordinal = async || service.status(0).await?.directory?.certified_ordinal;
    until("a certified snapshot", ordinal, Option::is_some).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_only_one_app_speaks_for_is_left_out_or_needs_consent() {
    let project = project("register");
    fs::write(project.path().join("service.yaml"), IN_MEMORY).unwrap();
    let mut service = python(&project, &[], &["-f", "service.yaml"]).start().await;
    let body = post_large_body(&service).await;
    post(&service, "small", 139).await;
    let certified = async || marks(&service, &["certified"]).len();
    until("a certified snapshot", certified, |it| *it > 0).await;
    caught_up(&mut service, 0).await;
    service.stop().await;
    destroy(&service, &[2, 3]);

    without(&marks(&service, &["certified", "verified"]), || {
        let replayed = [
            LOSSLESS,
            "replays the whole log",
            "of replica 1 is left out",
        ];
        says(&recover(&service, &[]), 1, &replayed);
        without(
            &[0, 1].map(|it| service.replica_directory(it).join(&body)),
            || {
                let trusting = [
                    "MAY BE LOST",
                    "this plan trusts replica",
                    "add --accept-loss",
                ];
                says(&recover(&service, &["--yes"]), 1, &trusting);
            },
        );
    });
    let chosen = [
        "certified according to replica 1",
        "of replica 0 is left out: it differs",
    ];
    says(&recover(&service, &["--yes"]), 0, &chosen);
    assert_eq!(state_after(&mut service).await, 1400);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrupt_body_that_a_snapshot_covers_does_not_stop_a_recovery() {
    let project = project("tally");
    let options = [
        "--state",
        "directory",
        "--restart-every",
        "10",
        "--restart-at-most",
        "10",
    ];
    let mut service = python(&project, &[], &options).start().await;
    let body = post_large_body(&service).await;
    post(&service, "row", 14).await;
    has_certified_directory_snapshot(&service).await;
    caught_up(&mut service, 0).await;
    service.stop().await;
    destroy(&service, &[2, 3]);
    fs::write(service.replica_directory(0).join(&body), "rotten").unwrap();
    let intact = recover(&service, &[]);
    assert!(
        !intact.output.contains("is corrupt or missing"),
        "{intact:#?}"
    );

    destroy(&service, &[1]);
    let own = ["serving-files", "snapshot-requested", "files-approved"];
    let own = own.map(|it| service.replica_directory(0).join("ledger").join(it));
    for file in &own {
        fs::write(file, "").unwrap();
    }
    let recovered = recover(&service, &["--accept-loss", "--accept-repeated-randomness"]);
    says(&recovered, 0, &["of replica 0 is corrupt or missing"]);
    assert!(!own.iter().any(|it| it.exists()));
    assert_eq!(state_after(&mut service).await["count"], 15);
    // A backup fails if its ledger names a body that is not there.
    caught_up(&mut service, 3).await;
    backups::take(&service, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_that_is_restored_beside_a_fresh_checkout_has_the_files_that_it_began_with() {
    let (project, checkout) = (project("till"), project("till"));
    fs::write(project.path().join("opening"), "77").unwrap();
    let options = ["--state", "directory"];
    let mut service = python(&project, &[], &options).start().await;
    let client = service.following(None);
    post(&service, "sale", 3).await;
    caught_up(&mut service, 0).await;
    let (backup, policy) = (
        backups::take(&service, 0).await,
        service.data().with_file_name("policy"),
    );
    fs::copy(service.policy_file(), &policy).unwrap();
    service.stop().await;
    fs::remove_dir_all(service.data()).unwrap();
    drop(project);

    let [backup, identity, policy] = [backup, backups::identity(), policy].map(|it| text(&it));
    let options = [
        "--backup",
        &backup,
        "--identity",
        &identity,
        "--policy",
        &policy,
    ];
    let restored = recover(
        &service,
        &[
            &options[..],
            &["--accept-loss", "--accept-repeated-randomness"],
        ]
        .concat(),
    );
    client.accept_recovery(digest(&restored)).await;
    service.reconfigure(python(&checkout, &[], &["--state", "directory"]));
    for key in ["first", "second"] {
        service.start().await;
        assert_eq!(client.call(&Call::get("/opening", key), 0).await.json(), 77);
        service.stop().await;
    }
    assert!(service.console().contains("from the backup"));
    assert!(!checkout.path().join("opening").exists());
}

/// A `Durable` service with a total of 42 whose price was edited, so that a replay would give 48.
async fn repriced(project: &TempDir) -> Service {
    let options = ["--state", "durable", "--applied-path", "/applied"];
    let mut service = python(project, &["{data}"], &options).start().await;
    post(&service, "cheap", 3).await;
    caught_up(&mut service, 0).await;
    service.stop().await;
    fs::write(project.path().join("price"), "12").unwrap();
    service.start().await;
    post(&service, "dear", 1).await;
    caught_up(&mut service, 0).await;
    service.stop().await;
    service
}

fn write_state(app: &Path, ordinal: u64, total: u64) {
    let state = json!({"ordinal": ordinal, "total": total});
    fs::write(app.join("state.json"), state.to_string()).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn durable_apps_continue_from_equal_data_even_if_the_command_is_killed_at_every_step() {
    let project = project("register");
    let mut service = repriced(&project).await;
    destroy(&service, &[2, 3]);
    says(
        &recover(&service, &[]),
        1,
        &[LOSSLESS, "equal on these replicas: 0, 1"],
    );
    let (mut seen, mut interruptions) = (progress(&service), 0);
    while is_killed_at_the_next_step(&service, &mut seen) {
        interruptions += 1;
    }
    assert!(interruptions > 0);
    assert_eq!(state_after(&mut service).await, 42);
}

#[tokio::test(flavor = "multi_thread")]
async fn durable_data_must_lie_within_the_log_and_is_spread_from_one_survivor_only_with_consent() {
    let project = project("register");
    let mut service = repriced(&project).await;
    destroy(&service, &[2, 3]);
    let refuses = |why: &[&str]| {
        let key = service.replica_directory(1).join("keys/cosigner.key");
        let before = fs::read(&key).unwrap();
        says(
            &recover(&service, &["--yes"]),
            1,
            &[why, &["add --accept-loss"]].concat(),
        );
        assert_eq!(fs::read(key).unwrap(), before);
    };
    let app = service.replica_directory(0).join("app");
    write_state(&app, 4, 32);
    refuses(&["this plan trusts replica 0"]);
    fs::write(app.join("state.json"), "cut off").unwrap();
    refuses(&[
        "replica 0 is not used: the app does not start",
        "trusts replica 1",
    ]);
    write_state(&app, 9, 102);
    let diverged = service.replica_directory(1).join("ledger/app-diverged");
    fs::write(&diverged, "2").unwrap();
    refuses(&[
        "it has call 9",
        "it has diverged",
        "their replay may differ",
    ]);
    fs::remove_file(diverged).unwrap();

    says(
        &recover(&service, &["--accept-loss"]),
        0,
        &["trusts replica 1"],
    );
    assert_eq!(state_after(&mut service).await, 42);
}

#[tokio::test(flavor = "multi_thread")]
async fn outvoted_durable_data_is_used_only_if_no_survivor_has_other_data() {
    let project = project("register");
    let mut service = repriced(&project).await;
    destroy(&service, &[2, 3]);
    for (replica, plan) in [
        (0, "trusts replica 1"),
        (1, "equal on these replicas: 0, 1"),
    ] {
        let directory = service.replica_directory(replica);
        fs::write(directory.join("ledger/app-outvoted"), "").unwrap();
        says(&recover(&service, &[]), 1, &[plan]);
    }
    says(&recover(&service, &["--yes"]), 0, &[LOSSLESS]);
    assert_eq!(state_after(&mut service).await, 42);
}

#[tokio::test(flavor = "multi_thread")]
async fn on_plain_hosts_the_ordinal_of_durable_data_is_checked_before_a_key_is_erased() {
    let project = project("register");
    let mut service = repriced(&project).await;
    let files = ["0", "1", "2", "3", "copy"].map(|it| text(&service.data().with_file_name(it)));
    let ([.., source], reports) = (&files, [0, 1, 2, 3].map(|it| files[it].as_str()));
    for lost in ["keys", "ledger", "app"] {
        for replica in [2, 3] {
            fs::remove_dir_all(service.replica_directory(replica).join(lost)).unwrap();
        }
    }
    for (replica, report) in (0..).zip(reports) {
        says(&step(&service, "inspect", replica, &[report]), 0, &[]);
    }
    let plan = step(&service, "plan", 0, &reports);
    says(
        &plan,
        0,
        &["data of replica 1 can be used if its ordinal is at most 4"],
    );
    let (_, named) = plan.output.split_once("with the data of replica ").unwrap();
    let named = service.replica_directory(named[..1].parse().unwrap());
    copy(&named.join("ledger"), source.as_ref());
    let accept = format!("--accept-recovery={}", digest(&plan));
    let install = |replica, of, ordinal| {
        let options = [
            &accept,
            "--from",
            source,
            "--app-data-of",
            of,
            "--app-ordinal",
            ordinal,
        ];
        step(
            &service,
            "install",
            replica,
            &[&options[..], &reports].concat(),
        )
    };
    says(&install(1, "1", "5"), 1, &["allows none after call 4"]);
    says(
        &install(1, "2", "4"),
        1,
        &["does not show that its app data is usable"],
    );
    assert!(service.replica_directory(1).join("keys/recovery").exists());
    for replica in 0..4 {
        let app = service.replica_directory(replica).join("app");
        if !app.exists() {
            copy(&service.replica_directory(1).join("app"), &app);
        }
        says(&install(replica, "1", "4"), 0, &["is a member of epoch 1"]);
    }
    let client = service.following(None);
    client.accept_recovery(digest(&plan)).await;
    service.start().await;
    assert_eq!(client.call(&Call::get("/", "total"), 2).await.json(), 42);
}
