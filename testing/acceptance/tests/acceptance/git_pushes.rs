//! Pushes with the real git client to `git http-backend`, whose packets differ in every run.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::programs::repository;
use byzantine_harness::servers::Proxy;
use byzantine_harness::{Call, Launch};
use byzantine_proof::Digest;

/// The shell's process id makes the meter and the pauses differ between replicas.
const HOOK: &str = r#"#!/bin/sh
read old new name
printf 'Scanning: %s\r' $$
printf 'Scanning: 100%% (2/2), 1.00 KiB | %s.00 KiB/s, done.\n' $$
printf 'Checked '
case $name in
  */slow) sleep 1.$(($$ % 10)) ;;
  */long) seq 100000 ;;
esac
echo "$name"
[ "$name" != refs/heads/closed ]
"#;

/// Whether git succeeded, and all that it printed.
fn git(work: &Path, words: &str) -> (bool, String) {
    let mut command = Command::new("git");
    command.args(["-c", "user.name=ann", "-c", "user.email=ann@example.test"]);
    command.args(words.split(' ')).current_dir(work);
    command.envs([
        ("GIT_CONFIG_GLOBAL", "/dev/null"),
        ("no_proxy", "*"),
        ("LC_ALL", "C"),
    ]);
    let ran = command.output().unwrap();
    let printed = String::from_utf8([ran.stdout, ran.stderr].concat()).unwrap();
    (ran.status.success(), printed)
}

/// Commits enough similar files for the server to show its progress.
fn commit(work: &Path, subject: &str) {
    let common = format!("{subject} is in every file\n").repeat(50);
    for number in 0..120 {
        fs::write(work.join(number.to_string()), format!("{common}{number}")).unwrap();
    }
    assert!(git(work, "add .").0 && git(work, &format!("commit -m {subject}")).0);
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_and_replays_agree_on_pushes_and_the_pusher_sees_the_hook() {
    let [project, work, hooks] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let (work, hook) = (work.path(), hooks.path().join("pre-receive"));
    fs::write(&hook, HOOK).unwrap();
    fs::set_permissions(&hook, fs::Permissions::from_mode(0o755)).unwrap();
    let app = repository().join("testing/acceptance/apps/git_http.py");
    let settings = format!(
        "GIT_CONFIG_PARAMETERS='receive.keepAlive=1' 'core.hooksPath={}'",
        hooks.path().display()
    );
    let command = ["env", &settings, "python3", app.to_str().unwrap(), "unused"];
    let launch = Launch::command(&command).in_project(project.path());
    let mut service = launch.with_options(&["--state", "directory"]).start().await;
    let proxy = Proxy::start(&service).await;
    let url = format!("{}/log.git", proxy.url());
    git(work, "init -b main");
    for (branch, option) in [
        ("main", "--progress"),
        ("quiet", "--quiet"),
        ("closed", "--progress"),
        ("slow", "--progress"),
        ("long", "--progress"),
    ] {
        commit(work, branch);
        let (is_accepted, told) = git(work, &format!("push {option} {url} main:{branch}"));
        assert_eq!(is_accepted, branch != "closed", "{told}");
        assert_eq!(
            told.contains("pre-receive hook declined"),
            !is_accepted,
            "{told}"
        );
        let line = match branch {
            "long" => "remote: 100000".to_owned(),
            _ => format!("remote: Checked refs/heads/{branch}"),
        };
        assert!(told.contains(&line) && !told.contains("Scanning"), "{told}");
    }
    service.kill_everything();
    service.start().await;
    for replica in service.replicas() {
        caught_up(&mut service, replica).await;
        let status = service.status(replica).await.unwrap();
        assert_eq!(status.app.replay_differences, None);
    }
    let (_, branches) = git(work, &format!("ls-remote --heads {url}"));
    assert_eq!(branches.lines().count(), 4, "{branches}");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_file_of_gits_type_is_certified_as_it_is() {
    let app = repository().join("testing/acceptance/apps/recording.py");
    let launch = Launch::command(&["python3", app.to_str().unwrap()]);
    let mut service = launch.start().await;
    // One that is read at once, one that is held in memory, and one that is streamed.
    for messages in [1, 10_000, 200_000] {
        let call = Call::get(format!("/{messages}"), messages.to_string());
        let response = service.client().call(&call, 0).await.verified;
        assert_eq!(response.body.len(), 27 + 9 * messages);
        let digest = format!("sha-256=:{}:", Digest::of(&response.body).to_base64());
        let stated = response
            .fields
            .iter()
            .find(|it| it.name == "content-digest");
        assert_eq!(stated.unwrap().value, digest.as_bytes());
    }
    service.stop().await;
}
