//! Apps whose state is a directory: restart points, restores, and kills at any moment.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::service::Part;
use byzantine_harness::size::given;
use byzantine_harness::{Acknowledged, Call, Launch, Load, Service};
use nix::sys::signal::{Signal, kill};
use serde_json::{Value, json};

const VICTIM: u8 = 1;

/// `byz run` pauses longer after each crash within a minute.
const TOLERATED_CRASHES: usize = 3;

fn launch(variables: &[&str]) -> Launch {
    let project = repository().join("testing/acceptance/apps/projects/tally");
    let command = [&["env"], variables, &["python3", "-S", "app.py"]].concat();
    let options = ["--state", "directory", "--restart-every", "10"];
    Launch::command(&command)
        .in_project(&project)
        .with_options(&options)
}

fn write(number: usize) -> Call {
    let name = format!("row-{number}");
    Call::post("/", &json!(name), name)
}

/// Writes rows, and checks that each succeeded at its first attempt.
async fn write_all(service: &Service, numbers: std::ops::Range<usize>) {
    let load = Load::start(&service.client(), numbers.map(write).collect(), 8);
    for (call, response) in load.finish().await {
        assert_eq!((response.status(), response.tries), (200, 1), "{call:?}");
    }
}

/// The app's state, while another replica is paused so that the victim is part of the quorum.
async fn state_with_victim(service: &Service, key: &str) -> Value {
    service.pause(VICTIM + 1);
    let response = service.client().call(&Call::get("/", key), 0).await;
    service.resume(VICTIM + 1);
    assert_eq!(response.status(), 200, "{:?}", response.verified.body);
    response.json()
}

async fn replayed(service: &Service) -> u64 {
    service.status(VICTIM).await.unwrap().past.replayed_calls
}

async fn settle(service: &mut Service) {
    for replica in service.replicas() {
        caught_up(service, replica).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_points_fail_no_request_and_shorten_the_replay() {
    let mut service = launch(&[]).start().await;
    write_all(&service, 0..35).await;
    state_with_victim(&service, "before-kill").await;
    settle(&mut service).await;
    assert_eq!(replayed(&service).await, 0);

    service.kill(VICTIM, Part::App);
    until("the replay", async || replayed(&service).await, |n| *n > 0).await;
    service.ready(VICTIM).await;
    assert_eq!(replayed(&service).await, 6, "the calls after the 30th");
    let state = state_with_victim(&service, "after-kill").await;
    assert_eq!(state["count"], 35);
    assert_eq!(state["starts"].as_array().unwrap().len(), 4);

    settle(&mut service).await;
    service.stop().await;
    service.start().await;
    let restarted = state_with_victim(&service, "after-restart").await;
    assert_eq!(restarted["names"], state["names"]);
    // The stop has added a restart point, and so a start.
    let starts = restarted["starts"].as_array().unwrap();
    assert_eq!(json!(starts[..starts.len() - 1]), state["starts"]);
    assert_eq!(replayed(&service).await, 0);
    let console = service.console();
    assert!(!console.contains("WARN"), "{console}");

    service.stop().await;
    let project = repository().join("testing/acceptance/apps/projects/tally");
    let (data, project) = (service.data(), project.display().to_string());
    let (data, port) = (data.display().to_string(), service.port().to_string());
    let run = [
        "run",
        "--port",
        &port,
        "--data",
        &data,
        "--project",
        &project,
    ];
    let changed = ["--state", "directory", "--restart-every", "11", "--"];
    let refused = byz([&run[..], &changed, &["env", "python3", "-S", "app.py"]].concat());
    assert!(refused.errors.contains("--restart-every"), "{refused:?}");
    assert_ne!(refused.code, Some(0));
}

#[test]
fn a_new_service_may_not_exclude_a_write_ahead_log() {
    let home = tempfile::tempdir().unwrap();
    let data = home.path().join("data").display().to_string();
    let state = ["--state=directory", "--state-exclude=*.log"];
    let refused = byz([&["run", "--data", &data], &state[..], &["--", "false"]].concat());
    assert!(refused.errors.contains("000003.log"), "{refused:?}");
    assert!(!home.path().join("data").exists());
}

#[test]
fn the_doctor_names_the_files_that_differ() {
    let project = repository().join("testing/acceptance/apps/projects/tally");
    let project = project.display().to_string();
    let doctor = [
        "doctor",
        "--output=json",
        "--pause=0s",
        "--project",
        &project,
    ];
    let request = [
        "--request",
        "POST / {}",
        "--",
        "env",
        "LOG=1",
        "python3",
        "app.py",
    ];
    let report: Value =
        serde_json::from_str(&byz([&doctor[..], &request].concat()).output).unwrap();
    assert!(
        report["files"]
            .as_array()
            .unwrap()
            .contains(&json!("rows.db"))
    );
    assert_eq!(report["differingFiles"], json!(["app.log"]));
    assert_eq!(report["stateLogs"], json!(["/app.log"]));
}

/// `BYZANTINE_KILLS` sets the number of kills, and `BYZANTINE_SEED` their order.
#[tokio::test(flavor = "multi_thread")]
async fn kills_at_random_moments_lose_and_repeat_no_write() {
    let kills = given("BYZANTINE_KILLS").unwrap_or(5);
    let mut random = fastrand::Rng::with_seed(given("BYZANTINE_SEED").unwrap_or(1) as u64);
    let marks = tempfile::tempdir().unwrap();
    let variable = format!("MARKS={}", marks.path().display());
    let mut service = launch(&[&variable]).sharing(marks.path()).start().await;
    let writing = Arc::new(AtomicBool::new(true));
    let more = Arc::clone(&writing);
    let numbers = (0..).take_while(move |_| more.load(Ordering::Relaxed));
    let calls = numbers.map(write);
    let mut load = Load::steady(&service.client(), calls, 4, Duration::from_millis(20));

    let (mut inside, mut crashes) = (0, BTreeMap::new());
    for number in 0..kills {
        load.more(1).await;
        let is_restarting = |replica: &u8| marks.path().join(replica.to_string()).exists();
        let first = random.u8(service.replicas());
        if number % 2 == 0 {
            let restarting = async || is_restarting(&first).then_some(());
            eventually("a restart point", restarting).await;
        } else {
            tokio::time::sleep(Duration::from_millis(random.u64(..600))).await;
        }
        let part = [Part::App, Part::Sidecar][random.usize(..2)];
        let victims: Vec<u8> = match random.u8(..3) {
            0 => service.replicas().collect(),
            _ => vec![first],
        };
        inside += usize::from(victims.iter().any(is_restarting));
        let mut most = 0;
        for replica in &victims {
            let count = crashes.entry((*replica, part == Part::App)).or_insert(0);
            *count += 1;
            most = most.max(*count);
        }
        if most > TOLERATED_CRASHES || number + 1 == kills {
            service.kill_everything();
            service.spawn();
            crashes.clear();
            continue;
        }
        for replica in victims {
            let killed = async || kill(service.pid(replica, part)?, Signal::SIGKILL).ok();
            eventually("the process runs and is killed", killed).await;
        }
    }
    load.more(1).await;
    writing.store(false, Ordering::Relaxed);
    let written = load.finish().await;
    settle(&mut service).await;

    let state = state_with_victim(&service, "final").await;
    let acknowledged = assert_stored_once(&state, &written);
    assert!(inside > 0 && acknowledged > kills);
    eprintln!(
        "{kills} kills, {inside} inside a restart point; {acknowledged} of {} writes acknowledged, \
         each stored once; {} restart points",
        written.len(),
        state["starts"].as_array().unwrap().len() - 1,
    );
}

/// Checks the app's rows against the writes, and returns how many of those were acknowledged.
fn assert_stored_once(state: &Value, written: &[(Call, Acknowledged)]) -> usize {
    let names = state["names"].as_array().unwrap();
    assert_eq!(state["count"], names.len(), "a shutdown was cut short");
    let mut acknowledged = 0;
    for (call, response) in written {
        let rows = names.iter().filter(|name| **name == call.key).count();
        let succeeded = response.status() == 200;
        assert!(
            rows == 1 || (rows == 0 && !succeeded),
            "{rows} rows of {call:?}"
        );
        acknowledged += usize::from(succeeded);
    }
    acknowledged
}
