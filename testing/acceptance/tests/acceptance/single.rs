//! A single provider: `--faults 0`, with one replica on the same code.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeSet;
use std::process::Command;

use byzantine_harness::programs::{byz, program};
use byzantine_harness::reconfigure::all_in;
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Load, Service};
use serde_json::json;

fn counter(options: &[&str]) -> Launch {
    let app = program("examples/counter").display().to_string();
    Launch::command(&[&app]).with_options(&[&["--no-project"], options].concat())
}

async fn single() -> Service {
    let mut service = counter(&["--faults", "0"]).prepare().await;
    service.expect_replicas(1);
    service.start().await;
    service
}

fn add(key: usize) -> Call {
    Call::post("/add", &json!(null), format!("key-{key}"))
}

async fn count(service: &Service, key: &str) -> u64 {
    let response = service.following(None).call(&Call::get("/", key), 0).await;
    response.json()["count"].as_u64().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_command_says_what_one_signature_proves() {
    let service = single().await;
    service.printed("serving as a single provider").await;
    let policy = service.policy_file().display().to_string();
    let saved = service.data().with_file_name("saved").display().to_string();
    let url = service.gateway(0);
    let called = byz(["call", &url, "--policy", &policy, "-i", "-o", &saved]);
    let said = &called.errors;
    assert!(said.contains("signed by its only replica"), "{called:#?}");
    let verified = byz(["verify", "--policy", &policy, &saved]);
    assert_eq!(verified.code, Some(0), "{verified:#?}");
    for words in ["no other replica has checked it", "can sign anything"] {
        assert!(verified.output.contains(words), "{}", verified.output);
    }
    let status = byz(["status", "--data", &service.data().display().to_string()]);
    assert_eq!(status.code, Some(0), "{status:#?}");
    assert!(status.output.contains("a single provider"), "{status:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_kill_loses_a_response_or_runs_a_request_twice() {
    const CALLS: usize = 400;
    let mut service = single().await;
    let mut load = Load::start(&service.client(), (0..CALLS).map(add).collect(), 8);
    for (done, part) in [(40, Part::Sidecar), (120, Part::App), (200, Part::Sidecar)] {
        load.reached(done).await;
        service.kill_when_back(0, part).await;
    }
    load.reached(280).await;
    service.kill_everything();
    service.start().await;
    let responses = load.finish().await;
    let counted = responses.iter().filter(|(_, it)| it.status() == 201);
    let counts: Vec<u64> = counted
        .map(|(_, it)| it.json()["count"].as_u64().unwrap())
        .collect();
    assert_eq!(counts.iter().collect::<BTreeSet<_>>().len(), counts.len());
    // Calls in flight at one of the four kills may get a certified 502, and still run once.
    let lost = responses.iter().filter(|it| it.1.status() == 502).count();
    assert_eq!(counts.len() + lost, CALLS);
    assert!(lost <= 4 * 8, "{lost} responses were lost");
    assert_eq!(count(&service, "after").await, CALLS as u64);
    for (call, first) in responses.iter().step_by(20) {
        let again = service.client().call(call, 0).await;
        assert_eq!(again.leaf(), first.leaf());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn it_does_not_start_without_its_journal_or_with_a_corrupt_ledger() {
    let mut service = single().await;
    service.client().call(&add(1), 0).await;
    service.stop().await;
    let (config, data) = ["sidecar.json", "ledger"]
        .map(|name| service.replica_directory(0).join(name))
        .into();
    let is_refused = |cause: &str| {
        let mut sidecar = Command::new(program("byzantine-sidecar"));
        let output = sidecar.arg("--config").arg(&config).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(
            said.contains("only replica") && said.contains(cause),
            "{said}"
        );
    };
    std::fs::rename(data.join("journal"), data.join("moved")).unwrap();
    is_refused("there is no journal");
    is_refused("there is no journal");
    std::fs::rename(data.join("moved"), data.join("journal")).unwrap();
    let ledger = std::fs::read(data.join("ledger.redb")).unwrap();
    std::fs::write(data.join("ledger.redb"), vec![7; ledger.len()]).unwrap();
    is_refused("the ledger is corrupt");
    std::fs::write(data.join("ledger.redb"), ledger).unwrap();
    service.start().await;
    assert_eq!(count(&service, "after").await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn it_grows_to_four_replicas_and_cannot_go_back() {
    let mut service = single().await;
    service.client().call(&add(1), 0).await;
    service.stop().await;
    service.reconfigure(counter(&["--faults", "1", "--reconfigure"]));
    service.spawn();
    service.expect_replicas(4);
    all_in(&mut service, 1, 1).await;
    assert_eq!(count(&service, "after").await, 1);
    service.stop().await;
    service.reconfigure(counter(&["--faults", "0", "--reconfigure"]));
    service.spawn();
    service.printed("cannot become a single provider").await;
}
