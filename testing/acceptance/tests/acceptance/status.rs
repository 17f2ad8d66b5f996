//! `byz status` says what clients experience, and advises only what can work.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_harness::eventually::until;
use byzantine_harness::programs::{Ran, byz, program, repository};
use byzantine_harness::{Call, Launch, Service};

fn status(service: &Service) -> Ran {
    byz(["status", "--data", &service.data().display().to_string()])
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_quorum_of_ledgers_it_names_the_way_out() {
    let mut service = Launch::wallet().start().await;
    let (policy, url) = (service.policy_file(), service.gateway(0));
    let called = byz(["call", &url, "--policy", &policy.display().to_string()]);
    assert_eq!(called.code, Some(0), "{called:#?}");
    let serving = |it: &Ran| it.code == Some(0) && it.output.contains(": serving\n");
    until("it serves", async || status(&service), serving).await;
    service.stop().await;
    for replica in [2, 3] {
        let ledger = service.replica_directory(replica).join("ledger");
        std::fs::remove_dir_all(ledger).expect("the ledger can be removed");
    }
    service.spawn();
    let lost = |it: &Ran| it.output.contains("none can form again");
    let told = until("it reports the loss", async || status(&service), lost).await;
    assert_eq!(told.code, Some(1), "{told:#?}");
    assert!(told.output.contains("operations/recovery.md"), "{told:#?}");
    assert!(!told.output.contains("next: wait"), "{told:#?}");
    service.stop().await;
}

/// Waits until a replica's metrics have, or do not have, a condition.
pub(crate) async fn await_condition(service: &Service, replica: u8, condition: &str, holds: bool) {
    let series = format!("byzantine_condition{{condition=\"{condition}\"}}");
    let found = async || Some(service.metrics(replica).await?.value(&series)? > 0.0);
    until(&series, found, |it| *it == Some(holds)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn it_and_the_metrics_say_when_most_requests_get_a_502() {
    let app = repository().join("testing/acceptance/apps/tosses.py");
    let launch = Launch::command(&["python3", &app.display().to_string()]);
    let mut service = launch.with_options(&["--state", "none"]).start().await;
    for (page, code, fails, headline) in [
        ("/noise", 502, true, ": FAILING REQUESTS: 16 of the "),
        ("/", 200, false, ": serving\n"),
        ("/noise?polled", 502, false, ": serving, but 16 of the "),
    ] {
        for key in 0..16 {
            let call = Call::get(page, format!("{code}-{fails}-{key}"));
            assert_eq!(service.client().call(&call, 0).await.status(), code);
        }
        let says_so = |it: &Ran| it.output.contains(headline);
        let told = until(headline, async || status(&service), says_so).await;
        assert_eq!(told.code, Some(i32::from(fails)), "{told:#?}");
        await_condition(&service, 0, "requests_failing", fails).await;
        await_condition(&service, 0, "impaired", false).await;
    }
    service.stop().await;
}

/// A script that runs `byz` with a clock that is a day ahead.
fn byz_a_day_ahead(directory: &Path) -> PathBuf {
    let source = repository().join("testing/acceptance/tests/acceptance/day_ahead.c");
    let (library, script) = (directory.join("ahead.so"), directory.join("byz"));
    let mut compiler = Command::new("cc");
    compiler.args(["-shared", "-fPIC", "-o"]);
    let built = compiler.args([&library, &source]).status();
    assert!(built.expect("cc starts").success());
    let text = format!(
        "#!/bin/sh\nLD_PRELOAD='{}' exec '{}' \"$@\"\n",
        library.display(),
        program("byz").display()
    );
    std::fs::write(&script, text).expect("the script can be written");
    let executable = std::fs::Permissions::from_mode(0o755);
    std::fs::set_permissions(&script, executable).expect("the script is ours");
    script
}

#[tokio::test(flavor = "multi_thread")]
async fn after_clocks_were_ahead_it_says_so_and_signed_calls_work() {
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let app = repository().join("testing/acceptance/apps/callers.py");
    let app = app.display().to_string();
    let launch = || Launch::command(&["python3", &app]).with_options(&["--client-signatures"]);
    let ahead = byz_a_day_ahead(directory.path());
    let mut service = launch().run_by(&ahead).start().await;
    let key = directory.path().join("key.pem").display().to_string();
    assert_eq!(byz(["keygen", "--client", &key]).code, Some(0));
    let policy = service.policy_file().display().to_string();
    let url = format!("{}/calls", service.gateway(0));
    let call = ["call", "-f", &url, "-d", "10", "--policy", &policy];
    let unsigned = byz(call);
    assert_eq!(unsigned.code, Some(0), "{unsigned:#?}");
    service.stop().await;

    service.reconfigure(launch());
    service.start().await;
    let says_so = |it: &Ran| it.code == Some(0) && it.output.contains("min ahead of this");
    until("it names the time", async || status(&service), says_so).await;
    let signed = byz(call.into_iter().chain(["--identity", &key]));
    assert_eq!(signed.code, Some(0), "{signed:#?}");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_speaks_only_http2_is_named() {
    let app = repository().join("testing/acceptance/apps/http2_only.py");
    let launch = Launch::command(&["python3", &app.display().to_string()]);
    let mut service = launch.start().await;
    let policy = service.policy_file().display().to_string();
    // Without a health path, only a call shows the app's protocol.
    byz(["call", &service.gateway(0), "-m", "5", "--policy", &policy]);
    let named = |it: &Ran| it.code == Some(1) && it.output.contains("NO QUORUM of apps");
    let told = until("the apps fail", async || status(&service), named).await;
    assert!(told.output.contains("speaks only HTTP/2"), "{told:#?}");
    service.printed("speaks only HTTP/2").await;
    assert!(told.output.contains("; 0 more may fail"), "{told:#?}");
    service.stop().await;
}
