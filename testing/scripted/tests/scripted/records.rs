//! A stored record that cannot be read is not taken for an absent one.

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_scripted::{Launch, Part, Process, Reply, run};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::counter::Counter;

/// Each leaves something unreadable at a path. Permissions would not stop root.
const CORRUPTIONS: [fn(&Path); 2] = [
    |path| fs::write(path, "").unwrap(),
    |path| fs::create_dir(path).unwrap(),
];

fn corrupt(counter: &Counter, replica: u8, name: &str, corruption: fn(&Path)) -> PathBuf {
    let path = counter.service.config(replica).data.join(name);
    if path.exists() {
        fs::remove_file(&path).unwrap();
    }
    corruption(&path);
    path
}

/// Counts writes in memory, and reports calls that it gets twice or on a used connection.
async fn witness(process: Process) -> u8 {
    let (count, last) = (Cell::new(0), Cell::new(0));
    let serve = process.serve(async |request| {
        if let Some(ordinal) = request.ordinal() {
            if ordinal <= last.replace(ordinal) {
                process.faults.add("repeated");
            }
            if request.earlier > 0 {
                process.faults.add("reused");
            }
            count.update(|count| count + u64::from(request.method == "POST"));
        }
        Reply::json(200, &count.get())
    });
    serve.await.code()
}

fn launch() -> Launch {
    Launch::new("Memory", witness).with(json!({"app": {"determinism": Value::Null}}))
}

#[test]
fn a_running_app_does_not_get_its_writes_twice() {
    for corruption in CORRUPTIONS {
        run(async move {
            let counter = Counter::of(launch()).await;
            assert_eq!(counter.write("/add").await, 200);
            counter.has(1).await;
            for replica in counter.service.replicas() {
                corrupt(&counter, replica, "app-instance", corruption);
                corrupt(&counter, replica, "app-idle", CORRUPTIONS[0]);
                counter.service.kill(replica, Part::Sidecar);
            }
            counter.service.printed("the app has diverged").await;
            assert_eq!(counter.service.faults.count("repeated"), 0);
            counter.has(1).await;
            assert!(counter.service.console().contains("ledger/app-instance"));
        });
    }
}

#[test]
fn the_reuse_of_connections_does_not_begin_again() {
    for corruption in CORRUPTIONS {
        run(async move {
            let mut counter = Counter::of(launch().with(json!({"connections": "Reuse"}))).await;
            // Writes that arrive while the primary stands still share a batch.
            counter.service.pause(0);
            let resume = async {
                sleep(Duration::from_millis(200)).await;
                counter.service.resume(0);
            };
            let write = || counter.write("/add");
            assert_eq!(
                tokio::join!(write(), write(), write(), resume),
                (200, 200, 200, ())
            );
            counter.service.stop().await;
            counter.service.faults.clear("reused");
            counter.service.start().await;
            counter.has(3).await;
            assert!(counter.service.faults.count("reused") > 0);

            counter.service.stop().await;
            for replica in counter.service.replicas() {
                corrupt(&counter, replica, "reuse-ended", corruption);
            }
            counter.service.faults.clear("reused");
            counter.service.start().await;
            counter.has(3).await;
            assert_eq!(counter.service.faults.count("reused"), 0);
            assert!(counter.service.console().contains("ledger/reuse-ended"));
        });
    }
}

#[test]
fn data_from_a_replay_that_has_differed_stays_out_of_use_until_it_is_removed() {
    for corruption in CORRUPTIONS {
        run(async move {
            let mut counter = Counter::start("Durable").await;
            assert_eq!(counter.write("/add").await, 200);
            counter.has(1).await;
            counter.service.stop_replicas([3]).await;
            let record = corrupt(&counter, 3, "replay-mismatch", corruption);
            counter.service.spawn();
            counter.service.printed("ledger/replay-mismatch").await;
            assert_eq!(counter.write("/add").await, 200);
            assert!(!counter.service.is_ready(3).await);

            counter.service.stop_replicas([3]).await;
            fs::remove_file(counter.service.replica_directory(3).join("app/count.json")).unwrap();
            counter.service.start().await;
            counter.has(2).await;
            assert!(!record.exists());
        });
    }
}

#[test]
fn a_sidecar_does_not_start_without_knowing_which_files_it_must_keep() {
    run(async {
        let mut counter = Counter::start("Directory").await;
        assert_eq!(counter.write("/add").await, 200);
        for name in ["kept", "promised", "gave-up"] {
            counter.service.stop_replicas([3]).await;
            let name = format!("directory-snapshots/{name}");
            let record = corrupt(&counter, 3, &name, CORRUPTIONS[0]);
            counter.service.spawn();
            counter.service.printed(&name).await;
            assert!(!counter.service.is_ready(3).await);
            fs::remove_file(record).unwrap();
            counter.has(1).await;
        }
    });
}

#[test]
fn a_service_starts_although_records_that_it_can_do_without_are_unreadable() {
    for (kind, name) in [
        ("Memory", "left-out"),
        ("Durable", "failed-writes"),
        ("Durable", "last-failed-write"),
        ("Directory", "serving-files"),
    ] {
        run(async move {
            let mut counter = Counter::start(kind).await;
            assert_eq!(counter.write("/add").await, 200);
            counter.service.stop().await;
            for replica in counter.service.replicas() {
                corrupt(&counter, replica, name, |path| {
                    fs::write(path, [0xff]).unwrap();
                });
            }
            counter.service.start().await;
            counter.has(1).await;
            assert!(
                counter
                    .service
                    .console()
                    .contains(&format!("ledger/{name}"))
            );
        });
    }
}
