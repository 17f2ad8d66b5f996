//! What lies on a replica's disk is taken away or rots. The others serve on, the damage is reported,
//! and the replica recovers from all but a lost key.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use byzantine_base::telemetry::status::ObservationKind;
use byzantine_harness::comeback::{caught_up, ledgers_are_equal, votes_again};
use byzantine_harness::eventually::until;
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Launch, Service, size};

const VICTIM: u8 = 2;

#[tokio::test(flavor = "multi_thread")]
async fn a_rotten_journal_is_told_and_its_replica_abstains_until_it_may_vote() {
    let (mut service, mut wallet) = paid().await;
    service.stop().await;
    rot(&replica(&service).join("ledger/journal"));
    service.start().await;
    tells_of_its_lost_votes(&service).await;
    comes_back(&mut service, &mut wallet).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_key_is_reported_and_the_others_serve_on() {
    let (mut service, mut wallet) = paid().await;
    service.stop().await;
    fs::remove_dir_all(replica(&service)).unwrap();
    service.start_without(Some(VICTIM)).await;
    wallet.pay("without", size::payments() / 4).await;
    wallet.check("without").await;
    let console = async || service.console();
    until("the lost key is reported", console, |console| {
        console.contains("vote.key") && console.contains("cannot be regenerated")
    })
    .await;
    assert!(
        !replica(&service).join("keys").exists(),
        "a lost key must not be replaced by another"
    );
    service.stop().await;
}

async fn paid() -> (Service, Wallet) {
    let service = Launch::wallet().start().await;
    let mut wallet = Wallet::open(&service.client(), size::in_flight()).await;
    wallet.pay("before", size::payments() / 4).await;
    (service, wallet)
}

async fn comes_back(service: &mut Service, wallet: &mut Wallet) {
    wallet.pay("after", size::payments() / 4).await;
    wallet.check("after").await;
    caught_up(service, VICTIM).await;
    let status = async || service.status(VICTIM).await.map(|status| status.ready);
    until("it abstains no more", status, |ready| *ready == Some(true)).await;
    votes_again(service, VICTIM).await;
    service.stop().await;
    ledgers_are_equal(service);
}

async fn tells_of_its_lost_votes(service: &Service) {
    let status = async || service.status(VICTIM).await;
    until("the lost votes are told", status, |status| {
        status.as_ref().is_some_and(|status| {
            let kinds = status.observations.iter().map(|it| it.kind);
            kinds
                .into_iter()
                .any(|kind| kind == ObservationKind::DamagedJournal)
        })
    })
    .await;
}

fn replica(service: &Service) -> PathBuf {
    service.data().join(format!("replica-{VICTIM}"))
}

/// Flips bytes in the middle of what was synced.
fn rot(journal: &Path) {
    let segments = fs::read_dir(journal)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let segment = segments
        .max_by_key(|path| fs::metadata(path).unwrap().len())
        .unwrap();
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .open(segment)
        .unwrap();
    let mut bytes = [0; 64];
    file.read_exact_at(&mut bytes, 4096).unwrap();
    let flipped = bytes.map(|byte| !byte);
    file.write_all_at(&flipped, 4096).unwrap();
}
