//! A bounded ledger: entries are pruned, replicas join at an anchor, and neither a payment, a key nor
//! a proof is lost.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod compaction;

use std::fs;
use std::path::Path;

use byzantine_harness::aging::{Aging, checkpoint, horizon, keep_fewest_hashes, page};
use byzantine_harness::comeback::{caught_up, ledgers_are_equal};
use byzantine_harness::eventually::eventually;
use byzantine_harness::namespace::MOUNTS;
use byzantine_harness::programs::{byz, program};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::volume::Volume;
use byzantine_harness::{Call, Service};
use byzantine_proof::tree::verify_consistency;
use byzantine_proof::{Checkpoint, Digest};
use serde_json::json;

/// More than the retention and two grace periods, in seconds.
const EXPIRY: i64 = 22 * 60;

async fn proves_consistency(service: &Service, replica: u8, old: &Checkpoint) {
    let new = checkpoint(service, replica).await;
    let name = format!("consistency/{}/{}", old.size, new.size);
    let lines = page(service, replica, &name).await.text();
    let path = lines.lines().map(|it| Digest::from_base64(it).unwrap());
    let path: Vec<_> = path.collect();
    assert!(verify_consistency(
        old.size, old.root, new.size, new.root, &path
    ));
}

fn wipe(directory: &Path) {
    fs::remove_dir_all(directory).unwrap();
    fs::create_dir(directory).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_member_begins_at_the_horizon_and_knows_every_live_key() {
    let archive = tempfile::tempdir().unwrap();
    let mut aging = Aging::start("bounded", &["--archive", archive.path().to_str().unwrap()]).await;
    let (early, saved) = (
        checkpoint(&aging.service, 0).await,
        archive.path().join("saved"),
    );
    let (policy, saved) = (aging.service.policy_file(), saved.to_str().unwrap());
    let trust = ["--policy", policy.to_str().unwrap()];
    let url = format!("{}/total", aging.service.gateway(0));
    let called = byz([&["call", "-i", &url], &trust[..]].concat());
    assert_eq!(called.code, Some(0), "{called:?}");
    fs::write(saved, called.output).unwrap();
    aging.prune(&[0, 1, 2, 3]).await;

    let opening = json!({"owner": "late", "opening": 0});
    let call = Call::post("/accounts", &opening, "late");
    let first = aging.client.call(&call, 0).await;
    apply(&aging.service, &["--replace", "2"]).await;
    all_in(&mut aging.service, 1, 1).await;
    assert!(horizon(&aging.service, 2).await > 0);
    proves_consistency(&aging.service, 2, &early).await;
    aging.service.pause(1);
    let again = aging.client.call(&call, 2).await;
    assert_eq!((again.gateway, again.leaf()), (2, first.leaf()));
    let other = Call::post("/accounts", &json!({"owner": "other"}), "late");
    assert_eq!(aging.client.call(&other, 2).await.status(), 422);
    aging.service.resume(1);

    aging.wallet.pay("last", 8).await;
    caught_up(&mut aging.service, 1).await;
    aging.service.stop().await;
    let verified = byz([&["verify", saved], &trust[..]].concat());
    assert_eq!(verified.code, Some(0), "{verified:?}");
    ledgers_are_equal(&aging.service);
    let (data, wallet) = (aging.service.data(), program("wallet"));
    let audit = [
        "audit",
        "--replay",
        "--no-project",
        "--data",
        data.to_str().unwrap(),
    ];
    let app = ["--", wallet.to_str().unwrap(), "--data", "{data}"];
    let replayed = byz([&audit[..], &app].concat());
    assert_eq!(replayed.code, Some(0), "{replayed:?}");
    wipe(archive.path());
    let undecided = byz([&audit[..], &app].concat());
    assert!(undecided.code == Some(3), "{undecided:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_replica_that_keeps_its_history_gives_none_of_it_up() {
    let mut aging = Aging::start("keep", &[]).await;
    let early = checkpoint(&aging.service, 0).await;
    aging.age(&[0, 1, 2, 3]).await;
    assert_eq!(horizon(&aging.service, 0).await, 0);
    caught_up(&mut aging.service, 3).await;
    aging.service.stop().await;
    aging.wallet.look_up(&aging.service);
    let ledger = aging.service.replica_directory(3).join("ledger");
    let old = aging.service.data().with_file_name("old");
    fs::create_dir(&old).unwrap();
    byzantine_harness::volume::copy(&ledger, &old).unwrap();

    aging.restart("bounded", |_| ()).await;
    aging.service.ready(0).await;
    aging.pay(40).await;
    aging.prune(&[0, 1, 2]).await;
    // Replica 3 returns with its old ledger, as if it had been away.
    let go_back = |service: &Service| {
        wipe(&ledger);
        byzantine_harness::volume::copy(&old, &ledger).unwrap();
        fs::remove_dir_all(ledger.join("journal")).unwrap();
        wipe(&service.replica_directory(3).join("app"));
    };
    aging.restart("keep", go_back).await;
    eventually("replica 3 says why it is not ready", async || {
        let status = aging.service.status(3).await?;
        let says = |it: &String| it.contains("its history is Keep");
        (status.reasons.iter().any(says) && !status.ready).then_some(())
    })
    .await;
    assert_eq!(horizon(&aging.service, 3).await, 0);

    // Without a ledger it has nothing to lose.
    aging.restart("keep", |_| wipe(&ledger)).await;
    caught_up(&mut aging.service, 3).await;
    proves_consistency(&aging.service, 3, &early).await;
    aging.restart("bounded", go_back).await;
    caught_up(&mut aging.service, 3).await;
    aging.wallet.check("end").await;
    aging.service.stop().await;
    ledgers_are_equal(&aging.service);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_service_whose_disks_are_full_is_bounded_and_serves_again() {
    if MOUNTS.ran_test() {
        return;
    }
    let mut aging = Aging::start("keep", &[]).await;
    aging.pay_in_bulk().await;
    aging.age(&[0, 1, 2, 3]).await;
    aging.service.stop().await;
    let ledgers = (0..4).map(|it| aging.service.replica_directory(it).join("ledger"));
    let volumes: Vec<_> = ledgers.map(|it| Volume::mount(&it, 100).unwrap()).collect();
    // A start on a full disk compacts the ledger, so only pruning can help the second time.
    for _ in 0..2 {
        for volume in &volumes {
            volume.leave_free(36).unwrap();
        }
        aging.service.start().await;
        aging.service.stop().await;
    }
    aging.service.start().await;
    aging.until_refused().await;
    let before = volumes[0].used().unwrap();
    aging.restart("bounded", |_| ()).await;
    aging.pay(10).await;
    assert!(volumes[0].used().unwrap() < before / 2, "of {before}");

    // Now fresh entries fill the disks. They expire only if a request moves the agreed time.
    for volume in &volumes {
        volume.resize(100).unwrap();
    }
    aging.pay_in_bulk().await;
    for volume in &volumes {
        volume.leave_free(33).unwrap();
    }
    aging.until_refused().await;
    aging.machine.advance(EXPIRY);
    aging.pay(50).await;
    aging.wallet.check("again").await;
    aging.service.stop().await;
    ledgers_are_equal(&aging.service);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_checkpoint_below_the_hashes_is_expired_and_kept() {
    let mut aging = Aging::start("keep", &[]).await;
    let (policy, url) = (
        aging.service.policy_file(),
        aging.service.gateway(0) + "/total",
    );
    let [old, recent] = ["old", "recent"].map(|it| policy.with_file_name(it));
    let call = |file: &Path| {
        let files = [&policy, file].map(|it| it.to_str().unwrap());
        byz(["call", &url, "--policy", files[0], "--checkpoint", files[1]])
    };
    assert_eq!(call(&old).code, Some(0));
    aging.pay(150).await;
    assert_eq!(call(&recent).code, Some(0));
    aging.age(&[0, 1, 2, 3]).await;
    aging.restart("keep", keep_fewest_hashes).await;
    all_in(&mut aging.service, 0, 0).await;

    let saved = fs::read(&old).unwrap();
    let expired = call(&old);
    assert!(
        expired.errors.contains("E_CHECKPOINT_EXPIRED"),
        "{expired:?}"
    );
    assert_eq!(fs::read(&old).unwrap(), saved);
    assert_eq!(call(&recent).code, Some(0));
    for (name, status) in [
        ("consistency/43/400", 410),
        ("tile/0/000", 410),
        ("tile/0/001", 200),
    ] {
        assert_eq!(page(&aging.service, 1, name).await.status, status, "{name}");
    }
}
