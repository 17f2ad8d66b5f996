//! Replicas that begin without the app's files, as guests or from a backup, and the files that they get.

mod administration;
mod randomness;

use std::cell::Cell;
use std::fs;
use std::time::Duration;

use administration::{back_up, replace, restore};
use byzantine_harness::{Call, Client};
use byzantine_recovery::Order;
use byzantine_scripted::{Launch, Part, Process, Reply, Request, Service, run};
use byzantine_status::{KeptFiles, Status};
use byzantine_store::orders::Orders;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::directory::{append, lines, store};
use crate::restart_points::{approve, caught_up, points, reports, snapshots, take_snapshot};

/// Stores the path of each POST as a note, and lists the notes on GET.
///
/// | Path | Effect |
/// |---|---|
/// | `/dated` | Is refused during `expired`. |
/// | `/hook` | Gets its usual response during `expired`, and is not stored. |
/// | `/own` | Also writes a file that differs between the replicas. |
/// | `/busy/N` | Gets a 500 on replica N, which does not store it. |
/// | `/broken` | Gets a 500 on every replica. |
async fn app(process: Process) -> u8 {
    let (notes, busy) = (
        process.directory.join("notes"),
        format!("/busy/{}", process.replica),
    );
    let handle = async |request: Request| {
        match &*request.path {
            _ if request.method != "POST" => return Reply::json(200, &lines(&notes)),
            "/dated" if process.has("expired") => return Reply::json(403, &"expired"),
            "/hook" if process.has("expired") => return Reply::json(200, &"stored"),
            path if path == busy || path == "/broken" => return Reply::json(500, &"locked"),
            "/own" => store(&process.directory.join("own"), [process.replica]),
            _ => {}
        }
        append(&notes, &request.path);
        Reply::json(200, &"stored")
    };
    process.serve(handle).await.code()
}

fn crash_safe() -> Launch {
    Launch::new("Directory", app).with(json!({"directory": {"crashSafe": true}}))
}

thread_local! {
    static KEYS: Cell<u64> = const { Cell::new(0) };
}

fn key() -> String {
    format!("key-{}", KEYS.replace(KEYS.get() + 1))
}

async fn post(client: &Client, path: &str) -> (u16, Value) {
    let response = client.call(&Call::post(path, &json!(1), key()), 0).await;
    (response.status(), response.json())
}

async fn write(service: &Service, paths: &[&str]) {
    for path in paths {
        assert_eq!(post(&service.client(), path).await.0, 200, "{path}");
        caught_up(service).await;
    }
}

async fn notes(client: &Client) -> Value {
    client.call(&Call::get("/", key()), 0).await.json()
}

fn order_all(service: &Service, order: Order) {
    for replica in service.replicas() {
        let orders = Orders::of(&service.config(replica).data);
        orders.give(order).unwrap();
    }
}

/// Has every replica take a snapshot, which is not certified if their files differ.
async fn request_snapshot(service: &Service) {
    let call = points(&service.status(0).await.unwrap()).unwrap().last_call;
    order_all(service, Order::Snapshot(call));
    for replica in service.replicas() {
        snapshots(service, replica, |own| own.snapshot_ordinal >= Some(call)).await;
    }
    caught_up(service).await;
}

/// A replica's own kept files, once its app has halted.
async fn halted_files(service: &Service, replica: u8) -> KeptFiles {
    let own = |status: &Status| {
        let points = points(status).filter(|points| points.remedy.is_some())?;
        let mut copies = points.copies.iter();
        copies.find(|copy| copy.replica == replica).cloned()
    };
    own(&reports(service, replica, |status| own(status).is_some()).await).unwrap()
}

#[test]
fn a_replacement_whose_replay_would_differ_gets_a_snapshot_without_a_command() {
    run(async {
        let mut service = Launch::new("Directory", app).start().await;
        write(&service, &["/first"]).await;
        take_snapshot(&service).await;
        write(&service, &["/dated", "/last"]).await;
        service.faults.add("expired");
        let starts = service.faults.count("starts-0");

        let client = replace(&mut service, 2).await;
        service.pause(3);
        assert_eq!(notes(&client).await, json!(["/first", "/dated", "/last"]));
        assert_eq!(service.faults.count("starts-0"), starts + 1);
    });
}

#[test]
fn a_backup_has_the_uncertified_snapshot_from_which_its_restore_serves_every_write() {
    run(async {
        let mut service = Launch::new("Directory", app).start().await;
        write(&service, &["/first"]).await;
        take_snapshot(&service).await;
        assert_eq!(back_up(&service, 1).await.report.uncertified, None);
        write(&service, &["/own", "/dated"]).await;
        request_snapshot(&service).await;
        let starts = service.faults.count("starts-1");
        let backup = back_up(&service, 1).await;
        assert_eq!(backup.report.uncertified.unwrap().later_writes, Some(0));
        assert_eq!(service.faults.count("starts-1"), starts);

        service.faults.add("expired");
        let client = restore(&mut service, &backup).await;
        caught_up(&service).await;
        assert_eq!(notes(&client).await, json!(["/first", "/own", "/dated"]));
    });
}

#[test]
fn a_restore_is_not_compared_with_the_uncertified_snapshot() {
    run(async {
        let mut service = crash_safe().start().await;
        write(&service, &["/own"]).await;
        request_snapshot(&service).await;
        let backup = back_up(&service, 1).await;
        assert_eq!(backup.report.uncertified.unwrap().later_writes, Some(0));

        let client = restore(&mut service, &backup).await;
        caught_up(&service).await;
        assert_eq!(notes(&client).await, json!(["/own"]));
        assert!(!service.console().contains("but other files"));
    });
}

#[test]
fn a_restore_has_the_writes_after_the_snapshot_that_no_replay_repeats() {
    for (first, last) in [
        ("/first", "/dated"),
        ("/own", "/dated"),
        ("/first", "/hook"),
    ] {
        run(async move {
            let mut service = crash_safe().start().await;
            write(&service, &[first]).await;
            request_snapshot(&service).await;
            write(&service, &[last]).await;
            let starts = service.faults.count("starts-1");
            let backup = back_up(&service, 1).await;
            assert_eq!(backup.report.uncopied, None);
            assert_eq!(service.faults.count("starts-1"), starts);

            service.faults.add("expired");
            let client = restore(&mut service, &backup).await;
            caught_up(&service).await;
            assert_eq!(notes(&client).await, json!([first, last]));
        });
    }
}

#[test]
fn the_stale_files_of_an_app_that_is_not_crash_safe_do_not_stop_the_replay_of_a_restore() {
    run(async {
        let mut service = Launch::new("Directory", app).start().await;
        write(&service, &["/first", "/last"]).await;
        let stale = format!("SQLite format 3\0{:496}", "");
        fs::write(service.replica_directory(1).join("app/notes"), stale).unwrap();
        let backup = back_up(&service, 1).await;

        let client = restore(&mut service, &backup).await;
        caught_up(&service).await;
        assert_eq!(notes(&client).await, json!(["/first", "/last"]));
    });
}

#[test]
fn a_backup_says_that_its_files_lack_a_write_which_its_app_has_failed() {
    run(async {
        let service = Launch::new("Directory", app).start().await;
        write(&service, &["/first"]).await;
        assert_eq!(back_up(&service, 1).await.report.uncopied, None);
        write(&service, &["/busy/1"]).await;
        has_failed(&service, 1, &[2]).await;
        assert!(back_up(&service, 1).await.report.uncopied.is_some());
    });
}

#[test]
fn the_files_of_a_backup_amid_writes_have_each_write_of_its_log() {
    run(async {
        let mut service = Launch::new("Directory", app).start().await;
        let (client, is_done) = (service.client(), Cell::new(false));
        write(&service, &["/dated"]).await;
        let traffic = async || {
            while !is_done.get() {
                assert_eq!(post(&client, "/dated").await.0, 200);
            }
        };
        let taken = async {
            sleep(Duration::from_secs(1)).await;
            let backup = back_up(&service, 1).await;
            is_done.set(true);
            backup
        };
        let (backup, ..) = tokio::join!(taken, traffic(), traffic(), traffic());
        // The copy has not changed what the replica stores at its next restart point.
        take_snapshot(&service).await;

        service.faults.add("expired");
        restore(&mut service, &backup).await;
        let files = halted_files(&service, 0).await;
        assert!(files.lacks.is_none() && files.finished > 4, "{files:#?}");
    });
}

#[test]
fn a_restore_gives_up_no_write_that_follows_the_snapshot_or_that_its_app_has_failed() {
    run(async {
        for (before, after) in [("/note", "/last"), ("/busy/1", "")] {
            let mut service = Launch::new("Directory", app).start().await;
            write(&service, &["/own", "/dated", before]).await;
            request_snapshot(&service).await;
            if !after.is_empty() {
                write(&service, &[after]).await;
            }
            let backup = back_up(&service, 1).await;
            assert_eq!(backup.report.uncertified.unwrap().later_writes, Some(1));

            service.faults.add("expired");
            restore(&mut service, &backup).await;
            for replica in service.replicas() {
                let files = halted_files(&service, replica).await;
                assert_eq!(files.lacking_writes, Some(1), "{files:#?}");
            }
        }
    });
}

async fn has_failed(service: &Service, replica: u8, calls: &[u64]) {
    let is_reported = |status: &Status| {
        status.ready && points(status).is_some_and(|points| points.failed_writes == calls)
    };
    reports(service, replica, is_reported).await;
}

#[test]
fn files_lack_the_acknowledged_writes_that_their_app_has_failed_until_they_are_replaced() {
    run(async {
        let service = Launch::new("Directory", app).start().await;
        write(&service, &["/busy/0", "/busy/1", "/busy/2"]).await;
        assert_eq!(post(&service.client(), "/broken").await.0, 500);
        request_snapshot(&service).await;
        // Its own snapshot has the same gap.
        service.kill(0, Part::App);
        service.replace_sidecar(1).await;
        let expected: [&[u64]; 4] = [&[1], &[2], &[3], &[]];
        for (replica, calls) in (0..).zip(expected) {
            has_failed(&service, replica, calls).await;
        }

        order_all(&service, Order::Pause(Some(4)));
        let mut copies = Vec::new();
        for (replica, calls) in (0..).zip(expected) {
            let files = halted_files(&service, replica).await;
            assert_eq!(files.lacks, calls.first().copied(), "{files:#?}");
            assert_eq!(files.lacking_writes, files.lacks.map(|_| 1));
            copies.push(files);
        }
        approve(&service, &copies[3], false);
        for replica in service.replicas() {
            has_failed(&service, replica, &[]).await;
        }
        let file = service.replica_directory(0).join("app/notes");
        let all = "/busy/0\n/busy/1\n/busy/2\n";
        assert_eq!(fs::read_to_string(file).unwrap(), all);
    });
}
