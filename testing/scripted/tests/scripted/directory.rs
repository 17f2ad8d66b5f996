//! Apps whose state is a directory: restart points, and restores from their snapshots.

use std::cell::{Cell, RefCell};
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use byzantine_harness::{Call, Load};
use byzantine_scripted::{End, Launch, Part, Process, Reply, Request, Service, run};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::restart_points::{caught_up, reports, snapshots};

const VICTIM: u8 = 1;

/// Stores a row for each POST, and lists the rows on GET.
///
/// The count of rows is saved only at SIGTERM, and the ID of a row depends on where the app was last
/// started. Both go wrong unless restart points and replays are exact. At SIGTERM it raises
/// `stopping-REPLICA`, and waits during `hold`. During `log`, each start appends a line to `app.log`
/// that differs between the replicas.
async fn tally(process: Process) -> u8 {
    let [saved, rows, log] =
        ["count.json", "rows", "app.log"].map(|name| process.directory.join(name));
    let (count, mut starts): (u64, Vec<u64>) = fs::read(&saved).map_or_else(
        |_| <_>::default(),
        |bytes| serde_json::from_slice(&bytes).unwrap(),
    );
    starts.push(count);
    if process.has("log") {
        append(&log, &process.replica.to_string());
    }
    process.faults.clear(&process.own("stopping"));
    let (ids, count) = (
        RefCell::new(fastrand::Rng::with_seed(count)),
        Cell::new(count),
    );
    let handle = async |request: Request| {
        if request.method != "POST" {
            let names = lines(&rows);
            let state = json!({"count": count.get(), "starts": starts, "names": names});
            return Reply::json(200, &state);
        }
        append(&rows, str::from_utf8(&request.body).unwrap());
        count.update(|count| count + 1);
        Reply::json(200, &(ids.borrow_mut().u32(..), count.get()))
    };
    assert_eq!(process.serve(handle).await, End::Terminated);
    process.faults.add(process.own("stopping"));
    while process.has("hold") {
        sleep(Duration::from_millis(50)).await;
    }
    store(&saved, json!([count.get(), starts]).to_string());
    0
}

/// A missing file has none.
pub(crate) fn lines(file: &Path) -> Vec<String> {
    let text = fs::read_to_string(file).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

pub(crate) fn append(file: &Path, line: &str) {
    let text = fs::read_to_string(file).unwrap_or_default();
    store(file, format!("{text}{line}\n"));
}

/// Writes a file with a time on which the replicas agree, as the preloaded library has it.
pub(crate) fn store(file: &Path, content: impl AsRef<[u8]>) {
    fs::write(file, content).unwrap();
    let agreed = UNIX_EPOCH + Duration::from_secs(1);
    fs::File::open(file).unwrap().set_modified(agreed).unwrap();
}

pub(crate) fn launch() -> Launch {
    Launch::new("Directory", tally).with(json!({"directory": {"restartEvery": 10}}))
}

async fn start_with_log(launch: Launch) -> Service {
    let mut service = launch.prepare();
    service.faults.add("log");
    service.start().await;
    service
}

/// Writes rows, and checks that each succeeded at its first attempt.
pub(crate) async fn write_all(service: &Service, numbers: Range<usize>) {
    let write = |number| Call::post("/", &json!(number), format!("row-{number}"));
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

#[test]
fn a_replica_whose_files_were_altered_is_outvoted_and_restored() {
    run(async {
        let service = launch().start().await;
        write_all(&service, 0..15).await;
        state_with_victim(&service, "before").await;
        fs::write(service.replica_directory(VICTIM).join("app/rows"), "").unwrap();
        // The altered rows get into a snapshot before any response shows them.
        write_all(&service, 15..23).await;
        let seen = service.client().call(&Call::get("/", "shows"), 0).await;
        assert_eq!(seen.json()["names"].as_array().unwrap().len(), 23);

        // At the latest, they are replaced at the next restart point.
        write_all(&service, 23..33).await;
        caught_up(&service).await;
        let state = state_with_victim(&service, "after").await;
        assert_eq!(state["names"].as_array().unwrap().len(), 33);
    });
}

#[test]
fn directories_that_differ_still_give_short_restarts() {
    run(async {
        let service = start_with_log(launch()).await;
        write_all(&service, 0..22).await;
        state_with_victim(&service, "before").await;
        snapshots(&service, VICTIM, |own| {
            let mut difference = own.difference.iter();
            difference.any(|difference| difference.to_string().contains("app.log"))
        })
        .await;

        service.kill(VICTIM, Part::App);
        let replayed = reports(&service, VICTIM, |status| {
            status.ready && status.past.replayed_calls > 0
        });
        let calls = replayed.await.past.replayed_calls;
        assert_eq!(calls, 3, "the calls after the 20th");
    });
}

#[test]
fn logs_that_differ_are_kept_and_hinder_no_certification() {
    run(async {
        let launch = launch().with(json!({"directory": {"logs": ["*.log"]}}));
        let mut service = start_with_log(launch).await;
        write_all(&service, 0..22).await;
        snapshots(&service, VICTIM, |own| own.certified_ordinal == Some(20)).await;
        caught_up(&service).await;
        // After the restart point of an orderly stop, the app may start once more.
        service.kill_everything().await;
        service.start().await;
        assert_eq!(state_with_victim(&service, "after").await["count"], 22);
        let log = service.replica_directory(VICTIM).join("app/app.log");
        assert_eq!(lines(&log).len(), 4, "one line for each start");
    });
}
