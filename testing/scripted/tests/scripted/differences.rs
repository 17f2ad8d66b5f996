//! A page that differs between replicas costs that request, and never the service.
//!
//! A path names each replica's side: with `aaab`, replica 3 is outvoted, and `aabb` has no quorum.

mod notes;
mod returns;

use std::time::Duration;

use byzantine_harness::eventually::within;
use byzantine_scripted::run;
use notes::{Notes, crash_safe, memory};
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

#[test]
fn a_read_that_differs_fails_no_other_request() {
    run(async {
        survives_without_a_replay(&Notes::start(crash_safe()).await, "GET", &SPLITS).await;
    });
}

#[test]
fn a_write_whose_response_differs_fails_no_other_request() {
    run(async {
        survives_without_a_replay(&Notes::start(crash_safe()).await, "POST", &SPLITS).await;
    });
}

#[test]
fn seven_replicas_certify_only_what_five_have_given() {
    run(async {
        let launch = crash_safe().with_replicas(7);
        let splits = ["aaaabbb", "abcdefg", "bbaaaaa"];
        survives_without_a_replay(&Notes::start(launch).await, "GET", &splits).await;
    });
}

#[test]
fn a_read_that_differs_takes_at_most_one_memory_app_away() {
    run(async {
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
    });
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
    assert!(before.is_none_or(|before| before == stored));

    // Nothing repairs this.
    store("efgh").await;
    assert_eq!(notes.get("/stored").await, None);
    notes.request_snapshot().await;
    notes.write().await;
    notes.are_whole().await;
    assert_eq!(notes.get("/stored").await, None);
}

#[test]
fn data_that_differs_and_is_shown_at_once_costs_only_its_pages() {
    run(async {
        survives_stored_differences("store").await;
    });
}

#[test]
fn data_that_differs_and_is_shown_later_costs_only_its_pages() {
    run(async {
        survives_stored_differences("hide").await;
    });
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

#[test]
fn a_write_that_fails_once_on_two_directory_apps_heals() {
    run(async {
        heals_after_a_write_fails_on_two(Notes::start(crash_safe()).await).await;
    });
}

#[test]
fn a_write_that_fails_once_on_two_memory_apps_heals() {
    run(async {
        heals_after_a_write_fails_on_two(Notes::start(memory()).await).await;
    });
}
