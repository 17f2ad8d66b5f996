//! Members that have lost their app or their data, and return beside pages that differ.

use std::fs;

use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::machine::Machine;
use byzantine_harness::reconfigure::{all_in, for_all};
use serde_json::json;

use super::notes::{Notes, directory, with_readers};

const VICTIM: u8 = 3;

const RESTART_EVERY: u64 = 10;

/// With another replica paused, only the victim's vote completes the quorum.
async fn votes_again(notes: &Notes) {
    notes.are_whole().await;
    notes.service.pause(1);
    notes.write().await;
    notes.service.resume(1);
}

fn remove_data(notes: &Notes) {
    for name in ["ledger", "app"] {
        fs::remove_dir_all(notes.service.replica_directory(VICTIM).join(name)).unwrap();
    }
}

/// A service with an acknowledged write that the victim's next app refuses.
async fn with_guarded_write() -> Notes {
    let notes = Notes::start(directory()).await;
    assert_eq!(notes.post("/guarded").await, Some(json!(1)));
    // No later response shows whether an app has that write.
    assert_eq!(notes.show("POST", "aaaa").await, Some('a'));
    notes.are_whole().await;
    notes.turn_on("refuse", &[VICTIM]);
    notes
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_member_whose_replay_would_differ_gets_the_write_from_a_snapshot() {
    let mut notes = with_guarded_write().await;
    // The change may wait until the newcomer has caught up.
    let change = ["apply", "--no-wait", "--replace", &VICTIM.to_string()];
    let proposed = for_all(&notes.service, &change).await;
    assert_eq!(proposed.code, Some(0), "{proposed:#?}");
    all_in(&mut notes.service, 1, 1).await;
    votes_again(&notes).await;
}

/// The others certify a read before this replica gets to it.
async fn skip_a_read(notes: &Notes, replica: u8) {
    notes.turn_on("lag", &[replica]);
    for _ in 0..2 {
        notes.get("/notes").await.unwrap();
    }
    let settled = async |it| notes.status(it).await["settledSequence"].as_u64();
    let last = settled(0).await;
    until(
        "it knows the certificates",
        async || settled(replica).await,
        |it| *it >= last,
    )
    .await;
    notes.turn_off("lag", &[replica]);
    let executed = async || notes.status(replica).await["executedSequence"].as_u64();
    until("it passes the reads", executed, |it| *it >= last).await;
}

/// Writes until all replicas have a later certified snapshot.
async fn pass_restart_point(notes: &Notes) {
    let point = async |it| notes.status(it).await["directory"]["certifiedOrdinal"].as_u64();
    let next = point(0).await.unwrap_or_default() + RESTART_EVERY;
    while notes.status(0).await["ordinal"].as_u64() <= Some(next) {
        notes.write().await;
    }
    for replica in notes.service.replicas() {
        until(
            "the point",
            async || point(replica).await,
            |it| *it >= Some(next),
        )
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_emptied_member_gets_a_snapshot_from_two_peers_that_have_skipped_reads() {
    let clocks = tempfile::tempdir().unwrap();
    let mut machine = Machine::preloaded(clocks.path());
    let mut spec = with_readers();
    spec["app"]["state"]["restartEvery"] = json!(RESTART_EVERY);
    spec["consensus"] = json!({"checkpointInterval": 8});
    spec["http"] = json!({"keyRetention": "1m"});
    spec["storage"] = json!({"ledger": {"keepBodies": "0s"}});
    let mut notes = Notes::start_on(spec, Some(&machine)).await;
    pass_restart_point(&notes).await;
    machine.advance(120);
    let has_pruned = async |it| notes.status(it).await["past"]["firstBodies"].as_u64() > Some(1);
    let prune = async || {
        pass_restart_point(&notes).await;
        (has_pruned(1).await && has_pruned(2).await).then_some(())
    };
    eventually("bodies are pruned", prune).await;
    // Neither of the two snapshots that they keep is one for which they vouch.
    for _ in 0..2 {
        for replica in [1, 2] {
            skip_a_read(&notes, replica).await;
        }
        pass_restart_point(&notes).await;
    }
    notes.are_whole().await;

    notes.service.kill_everything();
    remove_data(&notes);
    notes.start_with(&["--fault", "0=mute"]);
    let is_restored = async || notes.status(VICTIM).await["past"]["restoredSequence"].as_u64();
    eventually("it restores a snapshot", is_restored).await;
    notes.equal_files().await;
}
