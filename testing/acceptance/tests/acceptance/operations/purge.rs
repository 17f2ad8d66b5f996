//! A purge leaves no byte of deleted data, and all of the rest.

use std::fs;
use std::path::Path;

use byzantine_harness::client::Refusal;
use byzantine_harness::comeback::{caught_up, votes_again};
use byzantine_harness::eventually::until;
use byzantine_harness::{Call, Service, backups};
use serde_json::json;

use super::{
    ADOPTED, ERASED_FILE, add, finish, last_record, launch, project, python, reach, read, run,
    says, spawn, sql,
};

const LATER: &str = "a-later-password";

/// The files below `top` that have these bytes.
pub(crate) fn holders(top: &Path, text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(top).into_iter().flatten().flatten() {
        let (path, Ok(kind)) = (entry.path(), entry.file_type()) else {
            continue;
        };
        let has_text = |bytes: Vec<u8>| memchr::memmem::find(&bytes, text.as_bytes()).is_some();
        if kind.is_dir() {
            found.extend(holders(&path, text));
        } else if kind.is_file() && fs::read(&path).is_ok_and(has_text) {
            found.push(path.display().to_string());
        }
    }
    found
}

fn erased_in(top: &Path) -> Vec<String> {
    [ADOPTED, ERASED_FILE, LATER]
        .map(|it| holders(top, it))
        .concat()
}

/// Adds people in short and long bodies, and deletes all but `kept`. Returns the first call.
async fn add_and_erase(service: &Service) -> Call {
    let call = add(service, LATER).await;
    for length in [20_000, 200_000] {
        add(service, &LATER.repeat(length / LATER.len())).await;
    }
    add(service, "kept").await;
    read(service, "/people").await;
    let erase = sql("DELETE FROM people WHERE name != 'kept'; VACUUM");
    let erase = erase + "import pathlib; pathlib.Path('uploads/passport').unlink(missing_ok=True)";
    says(&python(service, &[], &erase), 0, "has taken effect");
    call
}

async fn has_the_rest(service: &Service, people: &[&str]) {
    assert_eq!(read(service, "/people").await, json!(people));
    assert_eq!(
        read(service, "/files").await,
        json!({"uploads/logo": "untouched"})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_byte_of_deleted_data_stays_and_a_replica_without_its_disk_rejoins() {
    let project = project();
    let mut service = launch(&project).start().await;
    let call = add_and_erase(&service).await;
    says(&run(&service, &["purge"]), 1, "It cannot reach");
    for text in [ADOPTED, ERASED_FILE, LATER] {
        assert!(!holders(&service.data(), text).is_empty(), "{text}");
    }

    says(&run(&service, &["purge", "--yes"]), 0, "purged:");
    assert_eq!(erased_in(&service.data()), [""; 0]);
    let retried = service.following(None).once(&call, 2).await;
    assert_eq!(retried.err(), Some(Refusal::Problem(410)));
    let (backup, unpacked) = (
        backups::take(&service, 1).await,
        service.data().with_file_name("unpacked"),
    );
    backups::unpack(&backup, &service.policy_file(), &unpacked);
    assert!(!holders(&unpacked, "untouched").is_empty());
    assert_eq!(erased_in(&unpacked), [""; 0]);
    has_the_rest(&service, &["kept"]).await;

    // The project still has the adopted files.
    service.kill_everything();
    for entry in fs::read_dir(service.replica_directory(2))
        .unwrap()
        .flatten()
    {
        if entry.file_name() != "keys" {
            byzantine_files::remove_all(&entry.path()).unwrap();
        }
    }
    service.start().await;
    add(&service, "new").await;
    caught_up(&mut service, 2).await;
    has_the_rest(&service, &["kept", "new"]).await;
    let logo = service.replica_directory(2).join("app/uploads/logo");
    assert_eq!(fs::read_to_string(logo).unwrap(), "untouched");
    votes_again(&service, 2).await;
    assert_eq!(erased_in(&service.data()), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_that_cannot_start_in_the_pause_are_no_refusal_and_start_later() {
    let (project, outside) = (project(), tempfile::tempdir().unwrap());
    let (archive, aside) = (outside.path().join("archive"), outside.path().join("aside"));
    let options = ["--history=bounded", "--archive", archive.to_str().unwrap()];
    let service = launch(&project).with_options(&options).start().await;
    add(&service, LATER).await;
    fs::rename(&archive, &aside).unwrap();
    fs::write(&archive, "").unwrap();
    let asking = spawn(&service, &["purge", "--yes", "--max-pause=1h"], "");
    until(
        "the obstacle",
        async || last_record(&service),
        |it| it["detail"].to_string().contains("Not a directory"),
    )
    .await;
    fs::remove_file(&archive).unwrap();
    says(&finish(asking), 0, "purged:");
    assert_eq!(read(&service, "/people").await, json!([ADOPTED, LATER]));
    assert!(!holders(&archive, LATER).is_empty());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn all_replicas_killed_at_each_step_of_a_purge() {
    let project = project();
    let mut service = launch(&project).start().await;
    let mut people = Vec::new();
    for step in [
        "Preparing",
        "Pausing",
        "paused",
        "Loading",
        "resumed",
        "Switched",
    ] {
        add_and_erase(&service).await;
        people.push("kept");
        let proofs = service.replica_directory(0).join("keys/configurations");
        let count = || fs::read_dir(&proofs).unwrap().count();
        let (earlier, before) = (last_record(&service), count());
        let asking = spawn(&service, &["purge", "--yes"], "");
        match ["paused", "resumed"].iter().position(|it| *it == step) {
            Some(more) => drop(until(step, async || count(), |it| *it > before + more).await),
            None => reach(&service, &earlier, step).await,
        }
        service.kill_everything();
        service.start().await;
        finish(asking);

        let ended = run(&service, &["exec", "--last"]);
        eprintln!("killed at {step}: {}", ended.errors.lines().last().unwrap());
        has_the_rest(&service, &people).await;
        if ended.code == Some(0) {
            until(step, async || erased_in(&service.data()), Vec::is_empty).await;
        } else {
            assert!(["Preparing", "Pausing"].contains(&step), "{ended:#?}");
            assert!(!holders(&service.data(), LATER).is_empty());
        }
    }
}
