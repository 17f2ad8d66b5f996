//! A page that differs between replicas costs that request, and never the service.
//!
//! A path names each replica's side: with `aaab`, replica 3 is outvoted, and `aabb` has no quorum.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod notes;
mod returns;

use byzantine_harness::reconfigure::{all_in, apply};
use notes::{Notes, directory, with_readers};

const SPLITS: [&str; 3] = ["aabb", "baaa", "abcd"];

/// Requests the page with each split beside writes. Only the page may fail.
async fn survives(notes: &Notes, method: &str, splits: &[&str]) {
    for sides in splits {
        tokio::join!(notes.dispute(method, sides), notes.write(), notes.write());
        notes.write().await;
    }
    notes.are_whole().await;
}

async fn survives_without_a_replay(notes: &Notes, method: &str, splits: &[&str]) {
    // While at most f replicas have differed, the others wait for a quorum, however slow.
    let last = notes.service.replicas().len() - 1;
    let outvoted = format!("{}b", "a".repeat(last));
    assert_eq!(notes.show(method, &outvoted).await, Some('a'));
    survives(notes, method, splits).await;
    for replica in notes.service.replicas() {
        assert_eq!(notes.status(replica).await["past"]["replayedCalls"], 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_differs_between_readers_fails_no_other_request() {
    survives_without_a_replay(&Notes::start(with_readers()).await, "GET", &SPLITS).await;
}

/// Adoption: pages that differ, on both sides of it.
#[tokio::test(flavor = "multi_thread")]
async fn a_service_of_version_7_adopts_the_current_one_and_then_keeps_serving() {
    let mut notes = Notes::of_version(directory(), None, 7).await;
    notes.write().await;
    assert_eq!(notes.show("GET", "aaab").await, Some('a'));
    notes.has_replayed(3).await;
    assert_eq!(notes.show("POST", "abcd").await, None);
    notes.are_whole().await;

    let latest = byzantine_base::config::Behavior::LATEST.number();
    apply(&notes.service, &["--behavior", &latest.to_string()]).await;
    all_in(&mut notes.service, 1, 0).await;
    survives(&notes, "POST", &SPLITS).await;
    // The stop takes a snapshot, so no start replays a write on which it was outvoted.
    notes.service.stop().await;
    notes.service.start().await;
    assert_eq!(notes.status(0).await["behavior"], latest);
    survives(&notes, "POST", &SPLITS[..2]).await;
}
