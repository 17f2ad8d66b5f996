//! One service on two architectures. `cargo xtask arm64 mixed` runs this on x86-64.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use byzantine_base::telemetry::status::ObservationKind::{Silent, Slow, ViewChange};
use byzantine_harness::comeback::{caught_up, ledgers_are_equal};
use byzantine_harness::eventually::until;
use byzantine_harness::pod::Pod;
use byzantine_harness::programs::program;
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Launch, Service};

/// Names the directory with the arm64 `byz` and `wallet`.
const PROGRAMS: &str = "BYZANTINE_ARM64_PROGRAMS";

const EMULATOR: &str = "qemu-aarch64";

const EMULATED: u8 = 3;
const STOPPED: u8 = 1;

const PAYMENTS: usize = 1000;

/// A snapshot every 128 sequences.
const SETTINGS: &str = "  consensus: {checkpointInterval: 8}";

/// So few that each half of the payments spans a snapshot.
const IN_FLIGHT: usize = 3;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_arm64_replica_agrees_with_three_on_x86_64() {
    let project = tempfile::tempdir().unwrap();
    let launch = Launch::wallet_with(SETTINGS).in_project(project.path());
    let mut service = launch.start().await;
    service.stop().await;
    let mut pods = Vec::new();
    for replica in service.replicas() {
        pods.push(start(&service, replica).await);
    }
    caught_up(&mut service, EMULATED).await;

    let client = service.client_without(STOPPED);
    let mut wallet = Wallet::open(&client, IN_FLIGHT).await;
    wallet.pay("all", PAYMENTS / 2).await;
    let first = nothing_differs(&mut service).await;

    // From here on, every quorum includes the emulated replica.
    pods.remove(STOPPED.into()).stop().await;
    wallet.pay("three", PAYMENTS / 2).await;
    wallet.check("three").await;

    pods.push(start(&service, STOPPED).await);
    let second = nothing_differs(&mut service).await;
    assert!(first < second, "no snapshot follows sequence {first}");
    assert!(client.liars().is_empty(), "{:?}", client.refusals());
    for pod in pods {
        pod.stop().await;
    }
    ledgers_are_equal(&service);
    assert_eq!(wallet.look_up(&service), PAYMENTS);
}

async fn start(service: &Service, replica: u8) -> Pod {
    let words = |name| {
        if replica != EMULATED {
            return vec![program(name).display().to_string()];
        }
        let programs = std::env::var(PROGRAMS);
        let programs = programs.expect("`cargo xtask arm64 mixed` names the arm64 programs");
        vec![EMULATOR.to_owned(), format!("{programs}/{name}")]
    };
    let (byz, mut app) = (words("byz"), words("wallet"));
    app.extend(["--data", "."].map(String::from));
    let mut sidecar = Command::new(&byz[0]);
    sidecar.args(&byz[1..]);
    Pod::start(service, replica, sidecar, &program("byz"), &app).await
}

/// Compares the ledgers and the newest snapshots, and returns the sequence of those.
async fn nothing_differs(service: &mut Service) -> u64 {
    for replica in service.replicas() {
        caught_up(service, replica).await;
    }
    for replica in service.replicas() {
        let status = service.status(replica).await.unwrap();
        let mut kinds = status.observations.iter().map(|it| it.kind);
        let is_only_late = kinds.all(|it| matches!(it, Silent | Slow | ViewChange));
        let agrees = status.divergences.is_empty() && !status.app.diverged;
        assert!(is_only_late && agrees, "{status:#?}");
    }
    let newest = async |replica| service.status(replica).await?.past.snapshot_sequence;
    let both = async || [newest(0).await, newest(EMULATED).await];
    let [sequence, _] = until("a common snapshot", both, |[a, b]| a.is_some() && a == b).await;
    let [native, emulated] = [0, EMULATED].map(|it| fs::read(snapshot(service, it)).unwrap());
    assert!(native == emulated, "the snapshots at {sequence:?} differ");
    sequence.unwrap()
}

/// The file of a replica's newest snapshot.
fn snapshot(service: &Service, replica: u8) -> PathBuf {
    let directory = service.replica_directory(replica).join("ledger/snapshots");
    let files = fs::read_dir(directory).unwrap();
    let files = files.map(|it| it.unwrap().path());
    let snapshots = files.filter(|it| it.extension() == Some("snapshot".as_ref()));
    snapshots.max().unwrap()
}
