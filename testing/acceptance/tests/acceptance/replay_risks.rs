//! Requests that can keep a service from restarting: reads by POST, those to unordered paths,
//! and those in which the app sees its machine.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::Path;
use std::process::Command;

use byzantine_harness::eventually::until;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::servers::Proxy;
use byzantine_harness::{Call, Launch, Service};
use serde_json::json;

fn app(name: &str) -> String {
    let apps = repository().join("testing/acceptance/apps");
    apps.join(name).display().to_string()
}

async fn start_single(launch: Launch) -> Service {
    let mut service = launch.prepare().await;
    service.expect_replicas(1);
    service.start().await;
    service
}

fn git(directory: &Path, words: &str) -> String {
    let mut command = Command::new("git");
    command.args(["-c", "user.name=ann", "-c", "user.email=ann@example.test"]);
    command.args(words.split(' ')).current_dir(directory);
    command.env("GIT_CONFIG_GLOBAL", "/dev/null");
    let output = command.env("no_proxy", "*").output().unwrap();
    assert!(output.status.success(), "git {words}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Pushes a commit, and returns the subjects in a new clone.
fn push_and_clone(proxy: &Proxy, work: &Path, subject: &str) -> String {
    let clone = tempfile::tempdir().unwrap();
    let url = format!("{}/log.git", proxy.url());
    git(work, &format!("commit -q --allow-empty -m {subject}"));
    git(work, &format!("push -q {url} main"));
    git(clone.path(), &format!("clone -q {url} ."));
    git(clone.path(), "log --format=%s")
}

fn status(service: &Service) -> String {
    byz(["status", "--data", service.data().to_str().unwrap()]).output
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clone_that_differs_stops_a_restart_until_its_path_is_declared() {
    let [project, work] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (work, uncompressed) = (work.path(), work.path().join("uncompressed"));
    let command = [
        "python3",
        &app("git_http.py"),
        uncompressed.to_str().unwrap(),
    ];
    let launch = Launch::command(&command).in_project(project.path());
    let launch = launch.with_options(&["--faults", "0", "--state", "directory"]);
    let mut service = start_single(launch.clone()).await;
    let proxy = Proxy::start(&service).await;
    git(work, "init -q -b main");
    assert_eq!(push_and_clone(&proxy, work, "one"), "one\n");
    service.kill_everything();

    fs::write(&uncompressed, "").unwrap();
    service.spawn();
    service.printed("--read-path '/**/git-upload-pack'").await;
    service.stop().await;

    service.reconfigure(launch.with_options(&["--read-path", "/**/git-upload-pack"]));
    service.start().await;
    assert_eq!(push_and_clone(&proxy, work, "two"), "two\none\n");
    let told = status(&service);
    assert!(told.contains("POST /log.git/git-upload-pack"), "{told}");
    service.stop().await;
}

/// The packets of a large clone differ in almost every run of git.
#[tokio::test(flavor = "multi_thread")]
async fn replicas_and_replays_agree_on_a_clone() {
    let [project, work] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (work, uncompressed) = (work.path(), work.path().join("uncompressed"));
    let command = [
        "python3",
        &app("git_http.py"),
        uncompressed.to_str().unwrap(),
    ];
    let launch = Launch::command(&command).in_project(project.path());
    let mut service = launch.with_options(&["--state", "directory"]).start().await;
    let proxy = Proxy::start(&service).await;
    git(work, "init -q -b main");
    fs::write(&uncompressed, "").unwrap();
    assert_eq!(push_and_clone(&proxy, work, "short"), "short\n");
    fs::write(work.join("file"), "a line\n".repeat(300_000)).unwrap();
    git(work, "add file");
    assert_eq!(push_and_clone(&proxy, work, "long"), "long\nshort\n");
    let live = status(&service);
    service.kill_everything();
    service.start().await;
    for told in [live, status(&service)] {
        assert!(!told.is_empty() && !told.contains("differed"), "{told}");
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unordered_paths_get_a_warning_only_with_provided_determinism() {
    const WARNING: &str = "can break the replay through spec.http.unorderedPaths";
    for (determinism, times) in [("provided", 1), ("own", 0)] {
        let launch = Launch::command(&["python3", &app("callers.py")]);
        let launch = launch.with_options(&["-f", &app("callers.yaml"), "--faults", "0"]);
        let launch = launch.with_options(&["--determinism", determinism]);
        let mut service = start_single(launch).await;
        let log = service.replica_directory(0).join("sidecar.log");
        for text in [
            service.console(),
            status(&service),
            fs::read_to_string(log).unwrap(),
        ] {
            assert_eq!(text.matches(WARNING).count(), times, "{text}");
        }
        service.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_app_saw_of_its_machine_is_named_where_responses_or_replays_differ() {
    const CAUSE: &str = "ikely cause: the app started a program that cannot get";
    let launch = Launch::command(&["python3", &app("unagreed.py")]);
    let call = Call::post("/", &json!(1), "draw");
    let mut service = launch.clone().start().await;
    assert_eq!(service.client().call(&call, 0).await.status(), 502);
    until(
        "the cause",
        async || status(&service),
        |it| it.contains(CAUSE),
    )
    .await;
    service.printed("likely_cause=the app started").await;
    service.stop().await;
    drop(service);

    let mut single = start_single(launch.with_options(&["--faults", "0"])).await;
    assert_eq!(single.client().call(&call, 0).await.status(), 200);
    single.stop().await;
    single.spawn();
    single.printed(CAUSE).await;
    single.stop().await;
}
