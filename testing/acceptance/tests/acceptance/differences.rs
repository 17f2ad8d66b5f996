//! A page that differs between replicas costs that request, and never the service.
//!
//! A path names each replica's side: with `aaab`, replica 3 is outvoted, and `aabb` has no quorum.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod notes;
mod returns;

use std::time::Duration;

use byzantine_harness::eventually::within;
use byzantine_harness::reconfigure::{all_in, apply};
use notes::{Notes, crash_safe, directory, memory, with_readers};
use serde_json::{Value, json};

const SPLITS: [&str; 3] = ["aabb", "baaa", "abcd"];

/// Each of four `Memory` apps may have to wait for its turn, and miss one. So may repairs.
const ALL_TURNS: Duration = Duration::from_mins(6);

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
async fn a_read_that_differs_fails_no_other_request() {
    survives_without_a_replay(&Notes::start(crash_safe()).await, "GET", &SPLITS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_whose_response_differs_fails_no_other_request() {
    survives_without_a_replay(&Notes::start(crash_safe()).await, "POST", &SPLITS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_differs_between_readers_fails_no_other_request() {
    survives_without_a_replay(&Notes::start(with_readers()).await, "GET", &SPLITS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn seven_replicas_certify_only_what_five_have_given() {
    let mut spec = crash_safe();
    spec["faultTolerance"] = json!(2);
    let splits = ["aaaabbb", "abcdefg", "bbaaaaa"];
    survives_without_a_replay(&Notes::start(spec).await, "GET", &splits).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_differs_takes_at_most_one_memory_app_away() {
    let notes = Notes::start(memory()).await;
    // No rebuild ends, so a second one would cost the quorum.
    notes.turn_on("hold", &[0, 1, 2, 3]);
    let write_until_away = async || {
        notes.write().await;
        for replica in notes.service.replicas() {
            if !notes.service.is_ready(replica).await {
                return Some(());
            }
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
        None
    };
    assert_eq!(notes.show("GET", "aaab").await, Some('a'));
    within(ALL_TURNS, "an app takes its turn", write_until_away).await;
    for sides in SPLITS {
        tokio::join!(notes.dispute("GET", sides), notes.write());
        notes.write().await;
    }
    notes.turn_off("hold", &[0, 1, 2, 3]);
    notes.are_whole().await;
}

/// Reads a page until it is certified and all files are equal. A repair can pass a slow replica by,
/// and the next one needs a request.
async fn heals(notes: &Notes, path: &str) -> Value {
    let healed = async || {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let page = notes.get(path).await?;
        notes.files_if_equal().and(Some(page))
    };
    within(ALL_TURNS, "all apps have the same files", healed).await
}

/// Stores letters that differ. What a client has seen stays, and the other pages keep working.
async fn survives_stored_differences(page: &str) {
    let notes = Notes::start(crash_safe()).await;
    let store = async |sides: &str| {
        let path = format!("/{page}/{sides}");
        let (response, ()) = tokio::join!(notes.post(&path), notes.write());
        let has_quorum = page == "hide" || notes.side_of_quorum(sides).is_some();
        assert_eq!(response.is_some(), has_quorum, "{path}");
    };
    // The first repair needs no command.
    store("baaa").await;
    assert_eq!(notes.get("/stored").await, Some(json!(["a"])));
    assert_eq!(heals(&notes, "/stored").await, json!(["a"]));

    store("ccdd").await;
    let before = notes.get("/stored").await;
    notes.write().await;
    notes.request_snapshot().await;
    let stored = heals(&notes, "/stored").await;
    assert!(stored == json!(["a", "c"]) || stored == json!(["a", "d"]));
    assert!(before.is_none_or(|it| it == stored));

    // Nothing repairs this.
    store("efgh").await;
    assert_eq!(notes.get("/stored").await, None);
    notes.request_snapshot().await;
    notes.write().await;
    notes.are_whole().await;
    assert_eq!(notes.get("/stored").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn data_that_differs_and_is_shown_at_once_costs_only_its_pages() {
    survives_stored_differences("store").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_that_differs_and_is_shown_later_costs_only_its_pages() {
    survives_stored_differences("hide").await;
}

async fn heals_after_a_write_fails_on_two(notes: Notes) {
    notes.write().await;
    notes.are_whole().await;
    notes.turn_on("fail", &[1, 2]);
    assert_eq!(notes.post("/note").await, None);
    heals(&notes, "/notes").await;
    notes.write().await;
    notes.are_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_fails_once_on_two_directory_apps_heals() {
    heals_after_a_write_fails_on_two(Notes::start(crash_safe()).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_fails_once_on_two_memory_apps_heals() {
    heals_after_a_write_fails_on_two(Notes::start(memory()).await).await;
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
