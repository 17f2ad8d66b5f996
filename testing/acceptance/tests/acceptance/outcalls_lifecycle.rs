//! Whatever administrators do to a service with upstreams, no outcall is sent again.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::path::Path;
use std::process::Command;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::outcalls::{CREDENTIAL, Payer, SupervisedRelay, pay, start, statuses};
use byzantine_harness::programs::{Ran, byz, program};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Service, backups, recovery};
use serde_json::{Value, json};

use crate::operations::holders;

async fn started(payer: &Payer) -> Service {
    let mut service = payer.launch().prepare().await;
    start(&mut service).await;
    service
}

/// Runs a subcommand in the project, on the service's data directory.
fn run(payer: &Payer, service: &Service, words: &[&str]) -> Ran {
    let mut byz = Command::new(program("byz"));
    byz.args([words[0], "--data"]).arg(service.data());
    byz.args(&words[1..]).env("NO_COLOR", "1");
    let ended = byz.current_dir(payer.project()).output().unwrap();
    Ran {
        code: ended.status.code(),
        output: String::from_utf8_lossy(&ended.stdout).into_owned(),
        errors: String::from_utf8_lossy(&ended.stderr).into_owned(),
    }
}

#[track_caller]
fn says(ran: &Ran, code: i32, words: &str) {
    let has_words = ran.output.contains(words) || ran.errors.contains(words);
    assert!(ran.code == Some(code) && has_words, "{words}: {ran:#?}");
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

async fn stored(service: &Service, key: &str) -> Value {
    let call = Call::get("/", key);
    service.following(None).call(&call, 0).await.json()
}

async fn has_no_credential(service: &Service) {
    assert_eq!(holders(&service.data(), CREDENTIAL), [""; 0]);
    for part in [Part::App, Part::Sidecar] {
        let pid = eventually("it runs", async || service.pid(0, part)).await;
        let variables = fs::read(format!("/proc/{pid}/environ")).unwrap();
        assert!(!String::from_utf8_lossy(&variables).contains(CREDENTIAL));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_restart_switch_audit_or_restore_repeats_an_outcall() {
    let mut payer = Payer::new("Memory");
    let mut service = started(&payer).await;
    let results = pay(&service, &json!({"calls": 2, "padding": 100_000}), "first").await;
    assert_eq!(statuses(&results), [201, 201]);
    let sent = payer.upstream.charges();
    assert_eq!(sent[0].authorization, format!("Bearer {CREDENTIAL}"));
    has_no_credential(&service).await;
    caught_up(&mut service, 3).await;
    service.stop().await;

    let (file, url) = (payer.manifest_file(), payer.upstream.url());
    let command = ["--", "python3", "-S", "app.py", &url];
    for app in [&["-f", text(&file)][..], &command] {
        let audit = run(&payer, &service, &[&["audit", "--replay"], app].concat());
        assert_eq!(audit.code, Some(0), "{audit:#?}");
    }
    let bare = [&["run", "--name", "payer", "--switch"][..], &command].concat();
    says(&run(&payer, &service, &bare), 2, "start with -f");

    // Without its variable, the trial would call the app's default address.
    let outbound = payer.manifest["spec"]["outbound"].take();
    payer.manifest["spec"]["outbound"] = json!({});
    service.reconfigure(payer.launch().with_options(&["--switch"]));
    let refused = run(&payer, &service, &["run", "-f", text(&file)]);
    says(&refused, 2, "add --switch to try the app without it");
    service.spawn();
    service.printed("the outcalls of the serving version").await;
    service.kill_everything();

    payer.manifest["spec"]["outbound"] = outbound;
    payer.manifest["spec"]["app"]["env"] = json!([{"name": "EDITED", "value": "1"}]);
    service.reconfigure(payer.launch().with_options(&["--switch"]));
    fs::remove_dir_all(service.replica_directory(3).join("ledger")).unwrap();
    start(&mut service).await;
    service.printed("switched: version").await;
    assert_eq!(stored(&service, "switched").await, results);

    caught_up(&mut service, 2).await;
    let backup = backups::take(&service, 2).await;
    let [policy, plain] = ["policy", "plain"].map(|it| service.data().with_file_name(it));
    fs::copy(service.policy_file(), &policy).unwrap();
    backups::unpack(&backup, &policy, &plain);
    assert_eq!(holders(&plain, CREDENTIAL), [""; 0]);
    service.stop().await;
    fs::remove_dir_all(service.data()).unwrap();
    let identity = backups::identity();
    let source = ["--backup", text(&backup), "--identity", text(&identity)];
    let consent = ["--accept-loss", "--accept-repeated-randomness"];
    let options = [&source[..], &consent, &["--policy", text(&policy)]].concat();
    let restored = recovery::recover(&service, &options);
    says(&restored, 0, "a retry repeats them");
    says(&run(&payer, &service, &bare), 2, "start with -f");
    start(&mut service).await;
    let client = service.following(None);
    client.accept_recovery(recovery::digest(&restored)).await;
    let read = client.call(&Call::get("/", "restored"), 0).await;
    assert_eq!(read.json(), results);
    assert_eq!(payer.upstream.charges(), sent);
    // The backup has no key of the relay, and a new one is in force.
    let paid = client
        .call(&Call::post("/pay", &json!({}), "last"), 0)
        .await;
    assert_eq!(statuses(&paid.json()), [201]);
    assert_eq!(payer.upstream.count(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_names_a_missing_relay_and_a_purge_erases_the_records() {
    let payer = Payer::new("Directory");
    let service = started(&payer).await;
    let relay = SupervisedRelay::of(&service);
    relay.keep_down().await;
    assert_eq!(statuses(&pay(&service, &json!({}), "lost").await), [504]);
    let failure = async || {
        let ran = run(&payer, &service, &["status", "--output", "json"]);
        serde_json::from_str::<Value>(&ran.output).unwrap()["outcalls"]["failures"][0].take()
    };
    let is_confirmed = |it: &Value| it["outcome"] == "no_relay" && it["confirmed"] == true;
    until("the failure is reported", failure, is_confirmed).await;
    let page = run(&payer, &service, &["status"]).output;
    assert!(page.contains("payments: no_relay, 1×"), "{page}");
    assert!(page.contains("check that the relay runs"), "{page}");

    relay.bring_back().await;
    for padding in [0, 100_000] {
        let results = pay(
            &service,
            &json!({"padding": padding}),
            &format!("k{padding}"),
        )
        .await;
        assert_eq!(statuses(&results), [201]);
    }
    let script = "import os, urllib.request\n\
        os.remove('results.json')\n\
        try: urllib.request.urlopen(os.environ['PAYMENTS_URL'], b'{}')\n\
        except OSError: print('no outcall')";
    let ran = run(
        &payer,
        &service,
        &["exec", "--", "python3", "-S", "-c", script],
    );
    says(&ran, 0, "no outcall");
    assert!(!holders(&service.data(), "receipt-").is_empty());
    says(&run(&payer, &service, &["purge", "--yes"]), 0, "purged:");
    assert_eq!(holders(&service.data(), "receipt-"), [""; 0]);
    // The relay follows the members into the next epoch.
    let data = service.data();
    let rotated = byz([
        "reconfigure",
        "apply",
        "--data",
        text(&data),
        "--rotate",
        "all",
    ]);
    assert_eq!(rotated.code, Some(0), "{rotated:#?}");
    assert_eq!(statuses(&pay(&service, &json!({}), "later").await), [201]);
    assert_eq!(payer.upstream.count(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_void_lists_the_records_and_leaves_them() {
    let mut payer = Payer::new("Memory");
    let mut service = started(&payer).await;
    let poison = service.data().with_file_name("poison");
    pay(&service, &json!({"poison": poison}), "poisoned").await;
    caught_up(&mut service, 0).await;
    service.stop().await;
    fs::write(poison, "").unwrap();
    payer.manifest["spec"]["outbound"]["paths"] = json!(["/refund"]);
    service.reconfigure(payer.launch());
    service.spawn();
    let mut blocked = None;
    for replica in service.replicas() {
        let seen = async || service.voids(replica).await?.blocked_by;
        blocked = Some(eventually("the replay stops", seen).await);
    }
    let blocked = blocked.unwrap();
    let record = &blocked.records[0].position.to_string();
    says(
        &run(&payer, &service, &["void", record, "--yes"]),
        1,
        "is an outcall record",
    );
    let voided = run(&payer, &service, &["void", &blocked.request, "--yes"]);
    says(&voided, 0, &format!("{record} 201"));

    let announced = async || service.console().matches("ready: payer").count();
    until("the new paths are in force", announced, |it| *it == 2).await;
    assert_eq!(statuses(&pay(&service, &json!({}), "removed").await), [503]);
    assert_eq!(statuses(&stored(&service, "voided").await), [503]);
    assert_eq!(payer.upstream.count(), 1);
}

#[test]
fn a_credential_that_replicas_would_get_is_refused() {
    let mut payer = Payer::new("Memory");
    let (data, project) = (tempfile::tempdir().unwrap(), payer.project());
    let port = byzantine_harness::ports::free_block(40).to_string();
    let mut refusal = |file: &str, key: &str| {
        let spec = &mut payer.manifest["spec"];
        spec["outbound"]["upstreams"][0]["credential"]["file"] = json!(file);
        spec["app"]["env"] = json!([{"name": "KEY", "value": key}]);
        let manifest = payer.manifest_file();
        fs::write(&manifest, payer.manifest.to_string()).unwrap();
        let places = ["--data", text(data.path()), "--project", text(&project)];
        byz([
            &["run", "-f", text(&manifest), "--port", &port][..],
            &places,
        ]
        .concat())
    };
    says(&refusal("absent", "placeholder"), 2, "is missing");
    says(
        &refusal("credential", CREDENTIAL),
        2,
        "also in the variable KEY",
    );
    fs::write(project.join("key"), CREDENTIAL).unwrap();
    says(
        &refusal("project/key", "placeholder"),
        2,
        "move the file out of",
    );
    assert_eq!(holders(data.path(), CREDENTIAL), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_in_any_file_of_the_project_refuses_the_start_before_it_is_copied() {
    let payer = Payer::new("Memory");
    let key = byzantine_harness::outcalls::CREDENTIAL;
    fs::write(
        payer.project().join(".env"),
        format!("PAYMENTS_KEY={key}\n"),
    )
    .unwrap();
    let mut service = payer.launch().prepare().await;
    service.spawn();
    service.printed(".env contains the credential").await;
    assert_eq!(crate::operations::holders(&service.data(), key), [""; 0]);
}
