//! Members that have lost their app or their data, and return beside pages that differ.

use std::fs;

use byzantine_harness::eventually::{eventually, until};
use byzantine_scripted::{Part, run};
use serde_json::{Value, json};

use super::SPLITS;
use super::notes::{Notes, crash_safe, directory, memory};

const VICTIM: u8 = 3;

/// Kills the victim's app after a write that its replay answers differently.
async fn spoil_replay(notes: &Notes) {
    assert_eq!(notes.show("POST", "aaaa").await, Some('a'));
    notes.are_whole().await;
    notes.turn_on("upper", &[VICTIM]);
    notes.service.kill(VICTIM, Part::App);
}

async fn is_muted(notes: &Notes) {
    let is_muted =
        |status: &Value| status["app"]["replayMismatch"] == true && status["ready"] == false;
    until("it is muted", async || notes.status(VICTIM).await, is_muted).await;
}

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

#[test]
fn an_app_that_is_killed_amid_writes_that_differ_returns_by_itself() {
    run(async {
        let notes = Notes::start(crash_safe()).await;
        spoil_replay(&notes).await;
        let write_until_back = async || {
            let (shown, ()) = tokio::join!(notes.show("POST", "aaab"), notes.write());
            assert_eq!(shown, Some('a'));
            let status = notes.status(VICTIM).await;
            let has_snapshot = status["directory"]["certifiedOrdinal"].is_u64();
            (has_snapshot && status["ready"] == true).then_some(())
        };
        eventually("it returns", write_until_back).await;
        assert_eq!(notes.show("POST", "aaab").await, Some('a'));
        votes_again(&notes).await;
    });
}

#[test]
fn a_muted_member_serves_clients_and_returns_although_later_writes_differ() {
    run(async {
        // Without a declaration of crash safety, only the command repairs it.
        let notes = Notes::start(directory()).await;
        spoil_replay(&notes).await;
        is_muted(&notes).await;
        eventually("its gateway serves", async || notes.write_at(VICTIM).await).await;
        is_muted(&notes).await;

        // These writes come after the snapshot, and before the replay from it.
        notes.turn_on("hold", &[VICTIM]);
        notes.request_snapshot().await;
        assert_eq!(notes.show("POST", "aaab").await, Some('a'));
        assert_eq!(notes.show("POST", "aabb").await, None);
        assert_eq!(notes.show("POST", "cccd").await, Some('c'));
        notes.write().await;
        notes.turn_off("hold", &[VICTIM]);
        votes_again(&notes).await;
    });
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

async fn is_ready_only_with_the_guarded_write(notes: &Notes) {
    is_muted(notes).await;
    // The victim's app would complete this quorum.
    assert_eq!(notes.show("POST", "abaa").await, None);
    notes.write().await;
    is_muted(notes).await;
    notes.request_snapshot().await;
    // A member that has lost its votes needs new requests.
    let write_until_ready = async || {
        notes.write().await;
        notes.service.is_ready(VICTIM).await.then_some(())
    };
    eventually("it is ready", write_until_ready).await;
}

#[test]
fn an_emptied_member_does_not_vote_without_an_acknowledged_write() {
    run(async {
        let mut notes = with_guarded_write().await;
        notes.service.kill_everything().await;
        remove_data(&notes);
        notes.service.start_without(Some(VICTIM)).await;
        is_ready_only_with_the_guarded_write(&notes).await;
        votes_again(&notes).await;
    });
}

#[test]
fn all_directory_apps_are_killed_after_pages_have_differed() {
    run(async {
        let mut notes = Notes::start(crash_safe()).await;
        // This uses up the first repair, so the writes below are replayed.
        assert_eq!(notes.show("POST", "aabb").await, None);
        let certified = async || notes.status(0).await["directory"]["certifiedOrdinal"].as_u64();
        eventually("the first repair", certified).await;
        for sides in ["aaab", "aabb", "abcd"] {
            notes.dispute("POST", sides).await;
            notes.dispute("GET", "baaa").await;
            notes.write().await;
        }
        notes.service.kill_everything().await;
        notes.service.start_without(Some(VICTIM)).await;
        notes.write().await;
        notes.request_snapshot().await;
        votes_again(&notes).await;
    });
}

#[test]
fn all_memory_apps_are_killed_after_pages_have_differed() {
    run(async {
        let mut notes = Notes::start(memory()).await;
        assert_eq!(notes.show("POST", "abcd").await, None);
        for sides in SPLITS {
            tokio::join!(notes.dispute("GET", sides), notes.write());
        }
        notes.service.kill_everything().await;
        notes.service.start().await;
        notes.write().await;
        notes.are_whole().await;
    });
}
