//! After a recovery, a `Directory` app draws none of the random numbers of lost requests.

use std::cell::Cell;
use std::fs;
use std::ops::Range;
use std::time::Duration;

use byzantine_harness::Client;
use byzantine_proof::Digest;
use byzantine_scripted::{Launch, Part, Process, Reply, Request, Service, run};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::administration::{back_up, recover_without, restore};
use super::{post, write};
use crate::directory::append;
use crate::restart_points::{caught_up, snapshots, take_snapshot};

/// Where the preloaded library finds the key of the app's start in its page.
const START_KEY: Range<usize> = 32..64;

/// Issues tokens from a generator that it seeds at its start. It fails to stop during `stuck`.
async fn tokens(process: Process) -> u8 {
    let page = fs::read(process.directory.with_file_name("page")).unwrap();
    let state = Cell::new(Digest::of(&page[START_KEY]));
    let handle = async |request: Request| {
        if request.method == "POST" {
            state.update(|state| Digest::of(state.as_bytes()));
            append(&process.directory.join("tokens"), &state.get().to_string());
        }
        Reply::json(200, &state.get().to_string())
    };
    let code = process.serve(handle).await.code();
    code.max(process.has("stuck").into())
}

async fn token(client: &Client) -> Value {
    let (status, token) = post(client, "/").await;
    assert_eq!(status, 200);
    token
}

/// Issues a token after a backup and after its restore. Returns whether they are equal.
async fn repeats_token(service: &mut Service) -> bool {
    let backup = back_up(service, 1).await;
    let lost = token(&service.client()).await;
    let client = restore(service, &backup).await;
    caught_up(service).await;
    let new = token(&client).await;
    // Each replay must arrive at the same generator.
    for replica in service.replicas() {
        service.kill_when_back(replica, Part::App).await;
    }
    sleep(Duration::from_secs(1)).await;
    assert_ne!(token(&client).await, new);
    caught_up(service).await;
    new == lost
}

/// Before adoption: a recovery demands no restart point, so the tokens repeat.
#[test]
fn a_restore_repeats_no_token_from_behavior_version_9_on() {
    run(async {
        for (version, repeats) in [(8, true), (9, false)] {
            let launch = Launch::new("Directory", tokens).of_version(version);
            let mut service = launch.start().await;
            write(&service, &["/"]).await;
            assert_eq!(repeats_token(&mut service).await, repeats, "{version}");
        }
    });
}

#[test]
fn a_restore_at_a_restart_point_reuses_its_snapshot_with_a_new_key() {
    run(async {
        let launch = Launch::new("Directory", tokens);
        let idle = json!({"directory": {"restartEvery": 10, "restartAtMost": 30}});
        for is_idle_point in [false, true] {
            let patch = if is_idle_point { &idle } else { &json!({}) };
            let mut service = launch.clone().with(patch.clone()).start().await;
            write(&service, &["/"; 10]).await;
            if !is_idle_point {
                take_snapshot(&service).await;
            }
            let own = snapshots(&service, 1, |own| own.certified_ordinal.is_some()).await;
            assert!(!repeats_token(&mut service).await, "{is_idle_point}");
            let later = snapshots(&service, 1, |_| true).await;
            assert_eq!(later.snapshot_ordinal, own.snapshot_ordinal);
        }
    });
}

#[test]
fn survivors_replay_their_tokens_and_restart_before_the_next() {
    run(async {
        let mut service = Launch::new("Directory", tokens).start().await;
        write(&service, &["/", "/"]).await;
        let client = recover_without(&mut service, &[0, 3]).await;
        token(&client).await;
        for replica in service.replicas() {
            snapshots(&service, replica, |own| own.certified_ordinal == Some(2)).await;
        }
    });
}

#[test]
fn a_skipped_point_leaves_the_old_generator_with_a_warning() {
    run(async {
        let mut service = Launch::new("Directory", tokens).start().await;
        write(&service, &["/"]).await;
        let backup = back_up(&service, 1).await;
        service.faults.add("stuck");
        token(&restore(&mut service, &backup).await).await;
        let warns = |text: &String| text.contains("the random numbers of lost ones");
        snapshots(&service, 0, |own| own.warnings.iter().any(warns)).await;
    });
}
