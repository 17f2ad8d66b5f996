//! Survivors that lag, have pruned or are paused, and a command that is interrupted.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use byzantine_harness::comeback::{caught_up, ledgers_are_equal};
use byzantine_harness::machine::{self, Machine, files_below};
use byzantine_harness::programs::{byz, program, repository};
use byzantine_harness::reconfigure::{apply, configuration};
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Call, Launch, Load, Service};
use byzantine_proof::Digest;
use serde_json::{Value, json};

use super::{LOSSLESS, User, copy, destroy, digest, recover, says, text};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_directory_app_is_recovered_by_a_command_that_is_killed_at_every_step() {
    let project = repository().join("testing/acceptance/apps/projects/tally");
    let launch = Launch::command(&["python3", "-S", "app.py"]).in_project(&project);
    let launch = launch.with_options(&["--state", "directory", "--restart-every", "10"]);
    let mut service = launch.start().await;
    let client = service.following(None);
    // Large bodies, also in the carried batch.
    let write = |it| {
        Call::post(
            "/",
            &json!(format!("{it}").repeat(9000)),
            format!("row-{it}"),
        )
    };
    let written = Load::start(&client, (0..25).map(write).collect(), 1)
        .finish()
        .await;
    service.kill_everything();
    destroy(&service, &[0, 2]);

    let (mut seen, mut interruptions) = (progress(&service), 0);
    while is_killed_at_the_next_step(&service, &mut seen) {
        interruptions += 1;
        if service.data().join("recovery/reports").exists() {
            let run = byz([
                "run",
                "--data",
                &text(&service.data()),
                "--",
                "python3",
                "-S",
                "app.py",
            ]);
            says(&run, 1, &["is incomplete"]);
        }
    }
    assert!(interruptions > 8, "{interruptions}");
    let accepted = fs::read_to_string(service.data().join("recoveries")).unwrap();
    client
        .accept_recovery(Digest::from_hex(accepted.trim()).unwrap())
        .await;
    service.start().await;
    for (call, first) in &written {
        assert_eq!(
            client.call(call, 0).await.verified.leaf,
            first.verified.leaf
        );
    }
    let state = client.call(&Call::get("/", "state"), 2).await.json();
    assert_eq!(state["count"], 25, "{state}");
    let replayed = service.status(0).await.unwrap().past.replayed_calls;
    assert!(replayed < 20, "no snapshot was used: {replayed}");
    service.stop().await;
    ledgers_are_equal(&service);
}

/// The files of a service, without those that each attempt makes anew.
pub(super) fn progress(service: &Service) -> BTreeSet<PathBuf> {
    let is_lasting = |path: &PathBuf| {
        let scratch = ["/copy-", "/trial/", "/recovery.new/", "/reports.new/"];
        !scratch.iter().any(|it| text(path).contains(it))
    };
    files_below(&service.data())
        .into_iter()
        .filter(is_lasting)
        .collect()
}

/// Runs `byz recover` until a new file appears; `false` once it has nothing left to do.
pub(super) fn is_killed_at_the_next_step(service: &Service, seen: &mut BTreeSet<PathBuf>) -> bool {
    let mut command = Command::new(program("byz"));
    command
        .args(["recover", "--yes", "--data"])
        .arg(service.data());
    let mut running = command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    while running.try_wait().unwrap().is_none() {
        if !progress(service).is_subset(seen) {
            running.kill().unwrap();
        }
    }
    let ended = running.wait_with_output().unwrap();
    seen.extend(progress(service));
    let errors = String::from_utf8_lossy(&ended.stderr);
    let is_expected = ended.status.code() != Some(1) || errors.contains("the quorum is not lost");
    assert!(is_expected, "{errors}");
    ended.status.code().is_none()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_survivor_may_have_missed_an_epoch() {
    let mut service = Launch::wallet().start().await;
    let client = service.following(Some(3));
    let mut wallet = Wallet::open(&client, 4).await;
    service.pause(3);
    apply(&service, &["--rotate", "0"]).await;
    wallet.pay("later", 10).await;
    service.kill_everything();
    destroy(&service, &[0, 1]);
    let recovered = recover(&service, &["--yes"]);
    says(&recovered, 0, &[LOSSLESS, "Epoch 2 continues"]);
    client.accept_recovery(digest(&recovered)).await;
    service.start().await;
    wallet.check("end").await;
    wallet.repeat(10).await;
    service.stop().await;
    ledgers_are_equal(&service);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_service_that_is_paused_for_a_switch_continues_with_the_old_version() {
    let mut service = Launch::wallet().start().await;
    let client = service.following(None);
    let mut wallet = Wallet::open(&client, 4).await;
    wallet.pay("before", 10).await;
    service.stop().await;
    let next = [
        "--switch", "--", "wallet", "--data", "{data}", "--schema", "2",
    ];
    service.reconfigure(Launch::wallet().with_options(&next));
    service.spawn();
    configuration(&service, 1, |it| it.paused_for.is_some()).await;
    service.kill_everything();
    destroy(&service, &[0, 3]);
    let recovered = recover(&service, &["--yes"]);
    says(&recovered, 0, &[LOSSLESS]);
    client.accept_recovery(digest(&recovered)).await;
    service.reconfigure(Launch::wallet());
    service.start().await;
    assert_eq!(
        configuration(&service, 0, |it| it.epoch == 1)
            .await
            .paused_for,
        None
    );
    wallet.pay("after", 10).await;
    wallet.check("end").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_survivor_that_missed_an_app_switch_is_refused() {
    let mut service = Launch::wallet().start().await;
    let client = service.following(None);
    Wallet::open(&client, 4).await.pay("before", 10).await;
    caught_up(&mut service, 3).await;
    service.stop().await;
    let (survivor, old) = (
        service.replica_directory(3),
        service.data().with_file_name("old"),
    );
    copy(&survivor, &old);
    let next = [
        "--switch", "--", "wallet", "--data", "{data}", "--schema", "2",
    ];
    service.reconfigure(Launch::wallet().with_options(&next));
    service.spawn();
    service.printed("switched").await;
    service.kill_everything();
    destroy(&service, &[0, 1, 2, 3]);
    fs::rename(&old, &survivor).unwrap();

    let key = survivor.join("keys/cosigner.key");
    let old_key = fs::read(&key).unwrap();
    says(
        &recover(&service, &["--accept-loss"]),
        1,
        &["before the last app switch"],
    );
    assert_eq!(fs::read(&key).unwrap(), old_key);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn survivors_whose_logs_conflict_are_refused() {
    let mut service = Launch::wallet().start().await;
    let user = User::of(&service, "user");
    says(&user.open("shared"), 0, &[]);
    service.stop().await;
    let [data, fork, first] = ["data", "fork", "first"].map(|it| service.data().with_file_name(it));
    copy(&data, &fork);
    for (name, owners) in [("one", &["a"][..]), ("other", &["b", "c"])] {
        service.start().await;
        let user = User::of(&service, name);
        for owner in owners {
            says(&user.open(owner), 0, &[]);
        }
        caught_up(&mut service, 0).await;
        service.stop().await;
        if fork.exists() {
            fs::rename(&data, &first).unwrap();
            fs::rename(&fork, &data).unwrap();
        }
    }
    destroy(&service, &[0, 2, 3]);
    fs::rename(first.join("replica-0"), service.replica_directory(0)).unwrap();
    says(
        &recover(&service, &["--accept-loss"]),
        1,
        &["conflicting certified logs"],
    );
    destroy(&service, &[0]);
    says(
        &recover(&service, &["--accept-loss", "--accept-repeated-randomness"]),
        0,
        &["MAY BE LOST"],
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_ledger_with_a_horizon_keeps_its_snapshots_and_old_hashes() {
    let clocks = tempfile::tempdir().unwrap();
    let (library, script) = (
        machine::compile(clocks.path()).unwrap(),
        clocks.path().join("byz"),
    );
    machine::install(&mut Command::new("true"), &library, clocks.path(), false).unwrap();
    let variables = format!(
        "LD_PRELOAD={} CHAOS_MACHINE={}",
        text(&library),
        text(clocks.path())
    );
    let line = format!(
        "#!/bin/sh\n{variables} exec {} \"$@\"\n",
        text(&program("byz"))
    );
    fs::write(&script, line).unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o700)).unwrap();
    let spec = "  consensus: {checkpointInterval: 8}\n  http: {keyRetention: 60s}\n  \
                storage: {ledger: {history: Bounded, keepBodies: 0s}}";
    let mut service = Launch::wallet_with(spec).run_by(&script).start().await;
    let (client, user) = (service.following(None), User::of(&service, "user"));
    let (mut wallet, mut machine) = (Wallet::open(&client, 1).await, Machine::new(clocks.path()));
    says(&user.read(), 0, &[]);
    wallet.pay("old", 270).await;
    machine.advance(1500);
    for round in 0..3 {
        wallet.pay(&format!("new-{round}"), 10).await;
        // The horizon rests between two moves.
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
    service.stop().await;
    destroy(&service, &[1, 2]);
    let recovered = recover(&service, &["--yes"]);
    says(&recovered, 0, &[LOSSLESS]);
    let audit = byz([
        "audit",
        "--output",
        "json",
        "--data",
        &text(&service.data()),
    ]);
    says(&audit, 0, &[]);
    let audit: Value = serde_json::from_str(&audit.output).unwrap();
    assert!(
        audit["replicas"][1]["horizon"].as_u64() > Some(30),
        "{audit}"
    );
    client.accept_recovery(digest(&recovered)).await;
    service.start().await;
    says(
        &user.accept(digest(&recovered), &[]),
        0,
        &["policy.checkpoint: survived"],
    );
    wallet.pay("after", 10).await;
    wallet.check("end").await;
}
