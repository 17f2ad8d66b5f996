//! Switches that change the readers, and services with readers that grow or are recovered.

use std::fs;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::{DEADLINE, within};
use byzantine_harness::programs::byz;
use byzantine_harness::reconfigure::all_in;
use byzantine_harness::{Launch, Service, backups, recovery};
use serde_json::Value;

use super::{Lookup, READERS, assert_no_difference, page, read, write, write_and_read};

/// Restarts with `--switch`, and returns what `byz run` has printed up to the `outcome`.
pub(super) async fn switch(service: &mut Service, launch: Launch, outcome: &str) -> String {
    service.stop().await;
    let before = service.console().len();
    service.reconfigure(launch.with_options(&["--switch"]));
    service.spawn();
    let printed = || service.console()[before..].to_owned();
    let has_ended = |it: &String| it.contains("switched: ") || it.contains("keeps serving");
    let ended = async || Some(printed()).filter(has_ended);
    // The apps start four times in a row.
    let printed = within(4 * DEADLINE, "the end of the switch", ended).await;
    assert!(printed.contains(outcome), "{printed}");
    printed
}

/// Checks which of `/a` and `/b` run on a reader, also in a replay of this version's calls.
async fn assert_on_readers(service: &mut Service, app: &Lookup, expected: [bool; 2]) {
    let client = service.client();
    let mut rows = Value::Null;
    for (path, is_reader) in ["/a", "/b"].into_iter().zip(expected) {
        assert_eq!(page(&client, read(path)).await["reader"], is_reader);
        rows = page(&client, write()).await["rows"].take();
    }
    service.kill_everything();
    service.reconfigure(app.launch(&[]));
    service.start().await;
    assert_eq!(page(&client, read("/")).await["rows"], rows);
    assert_no_difference(service).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn switches_turn_readers_on_change_their_paths_and_turn_them_off() {
    let app = Lookup::new();
    let mut service = app.launch(&[]).start().await;
    page(&service.client(), read("/a")).await;
    page(&service.client(), write()).await;
    for (options, expected) in [
        (&READERS[..], [true, true]),
        (&["--read-only-path", "/a"], [true, false]),
        (&["--readers", "0"], [false, false]),
    ] {
        switch(&mut service, app.launch(options), "switched: ").await;
        assert_on_readers(&mut service, &app, expected).await;
    }
    let rows = page(&service.client(), read("/")).await["rows"].take();
    assert_eq!(rows.as_array().unwrap().len(), 7);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_whose_readers_cannot_start_is_refused() {
    let app = Lookup::new();
    let mut service = app.launch(&[]).start().await;
    let written = page(&service.client(), write()).await;
    fs::write(app.0.path().join("write-at-start"), "").unwrap();
    let printed = switch(&mut service, app.launch(&READERS), "was refused").await;
    let (_, why) = printed.split_once("was refused").unwrap();
    assert!(why.contains("Read-only file system"), "{printed}");
    let found = page(&service.client(), read("/")).await;
    assert_eq!(found["rows"], written["rows"]);
    assert_eq!(found["reader"], false);

    service.stop().await;
    service.reconfigure(app.launch(&[]));
    service.start().await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_joins_and_the_service_is_recovered_from_survivors_and_from_a_backup() {
    let app = Lookup::new();
    let mut service = app.start(&["--restart-every", "10"]).await;
    let client = service.following(None);
    write_and_read(&client, 0..7).await;
    let policy = service.data().with_file_name("policy");
    fs::copy(service.policy_file(), &policy).unwrap();
    caught_up(&mut service, 2).await;
    let backup = backups::take(&service, 2).await;
    service.stop().await;

    service.reconfigure(app.launch(&[]));
    recovery::destroy(&service, &[0, 3]);
    let recovered = recovery::recover(&service, &["--yes"]);
    client.accept_recovery(recovery::digest(&recovered)).await;
    service.start().await;
    write_and_read(&client, 7..8).await;
    service.stop().await;

    fs::remove_dir_all(service.data()).unwrap();
    let paths = [service.data(), backup, backups::identity(), policy];
    let options = ["--data", "--backup", "--identity", "--policy"].into_iter();
    let options = (options.zip(&paths)).flat_map(|(name, path)| [name, path.to_str().unwrap()]);
    let restored = byz(["recover", "--accept-loss", "--accept-repeated-randomness"]
        .into_iter()
        .chain(options));
    let digest = recovery::digest(&restored);
    service.start().await;
    let client = service.following(None);
    client.accept_recovery(digest).await;
    write_and_read(&client, 7..8).await;
    service.stop().await;

    service.reconfigure(app.launch(&["--replicas", "5", "--reconfigure"]));
    service.spawn();
    service.expect_replicas(5);
    all_in(&mut service, 2, 2).await;
    // The new replica is then part of every quorum.
    service.pause(3);
    write_and_read(&client, 8..9).await;
    service.resume(3);
    service.stop().await;
}
