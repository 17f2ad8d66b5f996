//! Online backups of running services, and services that start from nothing but one of them.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{Ran, byz, program, repository};
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Call, Launch, Load, Service, backups};
use byzantine_proof::Digest;
use serde_json::{Value, json};
use tokio::sync::watch;

/// Unpacks a backup beside the service's data directory.
fn unpack(service: &Service, file: &Path) -> (Value, PathBuf) {
    let directory = file.with_extension("plain");
    let report = backups::unpack(file, &service.policy_file(), &directory);
    (report, directory)
}

/// Restores without consent, and then runs the command that the refusal names.
fn restore_in_two_steps(service: &Service, mut words: Vec<&str>) -> Ran {
    words.retain(|it| *it != "--accept-loss");
    let (refused, data) = (byz(words), service.data());
    let port = service.gateway_address(0).port().to_string();
    let early = byz([
        "run",
        "--data",
        data.to_str().unwrap(),
        "--port",
        &port,
        "--",
        "wallet",
    ]);
    assert!(early.errors.contains("byz recover"), "{early:?}");
    let (_, hint) = refused.errors.rsplit_once("next:").unwrap();
    let advised = hint.split('`').nth(1).unwrap().split(' ').skip(1);
    byz(advised.chain(["--accept-repeated-randomness"]))
}

/// Backs up a replica, deletes the whole data directory, and starts the service from the backup.
/// Returns the digest of the recovery.
async fn destroy_and_restore(service: &mut Service, is_direct: bool) -> Digest {
    caught_up(service, 2).await;
    let (backup, policy) = (
        backups::take(service, 2).await,
        service.data().with_file_name("policy"),
    );
    fs::copy(service.policy_file(), &policy).unwrap();
    service.stop().await;
    let paths = [service.data(), backup, backups::identity(), policy];
    let options = ["--data", "--backup", "--identity", "--policy"]
        .into_iter()
        .zip(&paths);
    let options = options.flat_map(|(option, path)| [option, path.to_str().unwrap()]);
    let words: Vec<_> = ["recover", "--accept-loss", "--accept-repeated-randomness"]
        .into_iter()
        .chain(options)
        .collect();
    let refused = byz(words.clone());
    assert!(refused.errors.contains("is not empty"), "{refused:?}");
    fs::remove_dir_all(service.data()).unwrap();
    let ran = if is_direct {
        byz(words)
    } else {
        restore_in_two_steps(service, words)
    };
    assert!(
        ran.code == Some(0) && ran.output.contains("MAY BE LOST"),
        "{ran:#?}"
    );
    let mode = fs::metadata(service.data()).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o700);
    service.start().await;
    let digest = ran.output.lines().find_map(|it| it.strip_prefix("digest "));
    digest.and_then(Digest::from_hex).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_under_load_fails_no_request_and_restores_the_service() {
    let mut service = Launch::wallet().start().await;
    let client = service.following(None);
    let mut wallet = Wallet::open(&client, 4).await;
    let large = Call::post("/accounts", &json!("x".repeat(100_000)), "large");
    let (acknowledged, _) = client.call(&large, 0).await.leaf();
    let (stop, stopped) = watch::channel(false);
    let mut load = wallet.keep_paying(Duration::ZERO, stopped);
    let (refusals, mut files) = (client.refusals(), Vec::new());
    for replica in service.replicas() {
        load.more(60).await;
        files.push(backups::take(&service, replica).await);
    }
    stop.send_replace(true);
    wallet.finish(load).await;
    assert_eq!(client.refusals(), refusals);
    wallet.check("after").await;
    let secret = fs::read(service.data().join("secret")).unwrap();
    for (replica, file) in files.iter().enumerate() {
        let (report, directory) = unpack(&service, file);
        assert!(report["sequence"].as_u64() > Some(acknowledged), "{report}");
        assert_eq!(report["replica"], replica);
        let body = directory.join(format!("data/blobs/{}", Digest::of(&large.body)));
        assert_eq!(fs::read(body).unwrap(), large.body);
        assert_eq!(fs::read(directory.join("shared/secret")).unwrap(), secret);
        let keys = fs::read_dir(directory.join("keys")).unwrap();
        let mut keys = keys.map(|it| it.unwrap().file_name().into_string().unwrap());
        assert!(keys.all(|it| ["behavior", "configurations", "start"].contains(&&*it)));
        assert!(!fs::read(file).unwrap().windows(64).any(|it| it == secret));
    }

    client
        .accept_recovery(destroy_and_restore(&mut service, false).await)
        .await;
    wallet.check("restored").await;
    wallet.repeat(10).await;
    wallet.pay("later", 10).await;
    wallet.check("later").await;
}

/// `kubectl`, with one pod whose sidecar has the configuration `$CONFIG`.
const KUBECTL: &str = r#"#!/bin/sh
case "$*" in
*" exec "*) exec "$SIDECAR" backup --config "$CONFIG" ;;
*configmaps*) echo '{"items": [{"metadata": {"name": "tally-adoption"}}]}' ;;
*" get "*) echo '{"status": {"members": [{"pod": "tally-0-0"}]}}' ;;
*) exit 1 ;;
esac
"#;

/// Backs up replica 0 as if it were in a pod.
fn through_kubectl(service: &Service) -> PathBuf {
    let [kubectl, file] = ["kubectl", "pod.age"].map(|it| service.data().with_file_name(it));
    fs::write(&kubectl, KUBECTL).unwrap();
    fs::set_permissions(&kubectl, fs::Permissions::from_mode(0o755)).unwrap();
    let mut byz = Command::new(program("byz"));
    byz.env("PATH", kubectl.with_file_name(""))
        .env("SIDECAR", program("byzantine-sidecar"))
        .env("CONFIG", service.replica_directory(0).join("sidecar.json"));
    byz.arg("online-backup").arg(&file);
    let ran = byz
        .args(["tally", "-n", "shop", "-r", &backups::recipient()])
        .output();
    assert!(ran.as_ref().unwrap().status.success(), "{ran:?}");
    file
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_app_is_backed_up_with_a_certified_snapshot_and_its_base() {
    let project = repository().join("testing/acceptance/apps/projects/tally");
    let launch = Launch::command(&["python3", "-S", "app.py"]).in_project(&project);
    let options = [
        "--state",
        "directory",
        "--restart-every",
        "10",
        "--restart-at-most",
        "10",
    ];
    let mut service = launch.with_options(&options).start().await;
    let write = |number| Call::post("/", &json!(number), format!("row-{number}"));
    Load::start(&service.client(), (0..25).map(write).collect(), 4)
        .finish()
        .await;
    let status = async || service.status(0).await.and_then(|it| it.directory);
    let is_certified = |it: &Option<_>| {
        let status: Option<&byzantine_base::telemetry::status::DirectoryStatus> = it.as_ref();
        status.is_some_and(|it| it.certified_ordinal == Some(20))
    };
    until("a certified snapshot", status, is_certified).await;

    let (report, directory) = unpack(&service, &through_kubectl(&service));
    assert!(report["snapshot"].as_u64() > Some(0), "{report}");
    let base = fs::read(directory.join("bases/app/app.py")).unwrap();
    assert_eq!(base, fs::read(project.join("app.py")).unwrap());
    let read = |name| fs::read_to_string(directory.join("shared").join(name)).unwrap();
    assert!(read("resource.json").contains("tally-0-0"));
    assert!(read("configmaps.json").contains("tally-adoption"));

    let (_, directory) = unpack(&service, &backups::take(&service, 0).await);
    let mut stored = fs::read_dir(directory.join("shared/base/files")).unwrap();
    assert!(stored.any(|it| fs::read(it.unwrap().path()).unwrap() == base));
    assert!(!directory.join("bases").exists());

    let client = service.following(None);
    let before = client.call(&Call::get("/", "before"), 2).await.json();
    client
        .accept_recovery(destroy_and_restore(&mut service, true).await)
        .await;
    let after = client.call(&Call::get("/", "after"), 0).await.json();
    for field in ["count", "names"] {
        assert_eq!(after[field], before[field]);
    }
    // The app has restarted once more, for new random numbers.
    let [before, after] = [&before, &after].map(|state| state["starts"].as_array().unwrap());
    assert_eq!(after[..after.len() - 1], before[..]);
    // The old policy does not accept the recovery that a new backup has.
    let (file, identity) = (backups::take(&service, 0).await, backups::identity());
    let paths = [file, identity, service.policy_file()];
    let [file, identity, policy] = paths.each_ref().map(|it| it.to_str().unwrap());
    let words = ["verify-backup", file, "-i", identity, "--policy", policy];
    assert!(byz(words).errors.contains("does not accept"));
    let current = byz(["policy", "--data", service.data().to_str().unwrap()]).output;
    fs::write(policy, current).unwrap();
    assert_eq!(byz(words).code, Some(0));
}
