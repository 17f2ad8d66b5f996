//! Space that pruning has freed inside the ledger's file goes back to the disk when uploads need it.

use std::net::TcpStream;
use std::sync::Arc;

use byzantine_harness::Call;
use byzantine_harness::aging::Aging;
use byzantine_harness::eventually::eventually;
use byzantine_harness::large_bodies::{begin_upload, first_status};
use byzantine_harness::namespace::MOUNTS;
use byzantine_harness::volume::Volume;
use serde_json::json;
use tokio::task::JoinSet;

/// Sends so many times 50 requests of 7 kB, whose bodies lie inside the ledger's file. They change
/// nothing, because the account exists.
async fn send_padded(aging: &Aging, round: &'static str, times: usize) {
    let mut senders = JoinSet::new();
    for sender in 0..50 {
        let client = Arc::clone(&aging.client);
        senders.spawn(async move {
            let opening = json!({"owner": "account-1", "opening": 0});
            for number in 0..times {
                let key = format!("padded-{round}-{sender}-{number}");
                let mut call = Call::post("/accounts", &opening, key);
                call.body = (opening.to_string() + &" ".repeat(7000)).into();
                client.call(&call, 0).await;
            }
        });
    }
    senders.join_all().await;
}

/// Puts the ledger of replica 0 on a volume, and leaves about 100 MB unused inside its file.
async fn leave_space_inside(aging: &mut Aging) -> Volume {
    aging.service.stop().await;
    let ledger = aging.service.replica_directory(0).join("ledger");
    let volume = Volume::mount(&ledger, 512).unwrap();
    aging.service.start().await;
    send_padded(aging, "old", 280).await;
    let last = aging.service.status(0).await.unwrap().settled_sequence;
    // These stay at the end of the file, which would otherwise shrink by itself.
    aging.machine.advance(12 * 3600);
    send_padded(aging, "new", 30).await;
    aging.machine.advance(13 * 3600);
    aging.pay_until_pruned(0, last).await;
    volume
}

/// Announces a streamed upload to replica 0, which responds with 100 if it has the space.
fn announce_upload(aging: &Aging, megabytes: u32) -> TcpStream {
    let fields = format!("content-length: {megabytes}000000\r\nexpect: 100-continue\r\n");
    begin_upload(aging.service.gateway_address(0), "/upload", &fields)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_refused_upload_gets_the_space_inside_the_ledger() {
    if MOUNTS.ran_test() {
        return;
    }
    let mut aging = Aging::start("bounded", &[]).await;
    let volume = leave_space_inside(&mut aging).await;
    // More than the reserve, and too little for this upload.
    volume.leave_free(90).unwrap();
    let before = volume.used().unwrap();
    let _refused = announce_upload(&aging, 30);
    let has_shrunk = async || (volume.used().unwrap() < before / 2).then_some(());
    eventually("the ledger is compacted", has_shrunk).await;
    aging.service.ready(0).await;
    assert_eq!(first_status(&announce_upload(&aging, 30)), 100);
    aging.pay(10).await;
    aging.wallet.check("compacted").await;
    aging.service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_start_without_space_for_uploads_compacts_a_bounded_ledger() {
    if MOUNTS.ran_test() {
        return;
    }
    let mut aging = Aging::start("bounded", &[]).await;
    let volume = leave_space_inside(&mut aging).await;
    aging.service.stop().await;
    // Enough for small requests, and less than the reserve.
    volume.leave_free(50).unwrap();
    aging.service.start().await;
    assert_eq!(first_status(&announce_upload(&aging, 3)), 100);
    aging.service.stop().await;
}
