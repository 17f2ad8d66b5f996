//! `Directory` apps that fail to stop, on one replica or on all at once.

use std::cell::Cell;
use std::fs;
use std::future::pending;
use std::ops::Range;

use byzantine_harness::Call;
use byzantine_harness::eventually::until;
use byzantine_scripted::{Launch, Process, Reply, Request, Service, run};
use byzantine_status::DirectoryStatus;
use serde_json::json;

use crate::directory::store;
use crate::restart_points::snapshots;

/// Counts POSTs in memory, and saves the count only at SIGTERM.
///
/// During `full` the save fails, and raises `failures-REPLICA`. After a start during `stubborn`, it
/// saves after each request, and does not exit at SIGTERM. Each response shows where it was last started.
async fn saver(process: Process) -> u8 {
    let (file, is_stubborn) = (process.directory.join("count"), process.has("stubborn"));
    let first: u64 = fs::read_to_string(&file).map_or(0, |text| text.parse().unwrap());
    let count = Cell::new(first);
    let save = || store(&file, count.get().to_string());
    let handle = async |request: Request| {
        if request.method == "POST" {
            count.update(|count| count + 1);
            if is_stubborn {
                save();
            }
        }
        let fields = [("started-at", &*first.to_string())];
        Reply::new(200, &fields, count.get().to_string().as_bytes())
    };
    process.serve(handle).await;
    if is_stubborn {
        return pending().await;
    }
    if process.has("full") {
        process.faults.add(process.own("failures"));
        return 1;
    }
    save();
    0
}

fn launch() -> Launch {
    Launch::new("Directory", saver).with(json!({"directory": {"restartEvery": 10}}))
}

async fn count(service: &Service, numbers: Range<usize>) {
    let client = service.client();
    for number in numbers {
        let call = Call::post("/", &json!(number), format!("add-{number}"));
        assert_eq!(client.call(&call, 0).await.json(), number + 1);
    }
}

/// Adds one while the primary stands still, so that all other apps must have the count.
async fn count_without_the_primary(service: &Service, expected: u64) {
    service.pause(0);
    let last = Call::post("/", &json!(0), "last");
    assert_eq!(service.client().call(&last, 1).await.json(), expected);
}

fn skipped(status: &DirectoryStatus) -> Option<u64> {
    status.points.as_ref()?.skipped_ordinal
}

#[test]
fn a_save_that_fails_on_all_replicas_loses_no_write() {
    run(async {
        let service = launch().start().await;
        count(&service, 0..20).await;
        service.faults.add("full");
        let mend = async {
            let failures = async || service.faults.count("failures-0");
            until("the stop is tried again", failures, |count| *count > 1).await;
            service.printed("exited with code 1 after SIGTERM").await;
            service.faults.clear("full");
        };
        tokio::join!(count(&service, 20..21), mend);
    });
}

#[test]
fn a_stop_that_keeps_failing_after_a_clean_one_is_skipped_by_agreement() {
    run(async {
        let mut service = launch().start().await;
        count(&service, 0..15).await;
        service.faults.add("full");
        count(&service, 15..22).await;
        for replica in service.replicas() {
            let own = snapshots(&service, replica, |own| skipped(own) == Some(20)).await;
            assert_eq!(own.snapshot_ordinal, Some(10));
        }

        // A replica that has forgotten the skip learns it from the others, although its app now stops.
        service.kill_everything().await;
        service.faults.clear("full");
        let ledger = service.replica_directory(3).join("ledger");
        fs::remove_file(ledger.join("directory-snapshots/skipped-points")).unwrap();
        service.start().await;
        snapshots(&service, 3, |own| skipped(own) == Some(20)).await;
        service.ready(3).await;
        count_without_the_primary(&service, 23).await;
    });
}

#[test]
fn where_half_of_the_stops_fail_all_go_on_from_the_snapshot_of_the_others() {
    run(async {
        let service = launch().start().await;
        service.faults.add("full-2");
        service.faults.add("full-3");
        count(&service, 0..12).await;
        for replica in service.replicas() {
            let own = snapshots(&service, replica, |own| own.certified_ordinal == Some(10)).await;
            assert_eq!(skipped(&own), None);
        }
    });
}

#[test]
fn a_save_that_fails_at_the_stop_of_the_service_loses_no_write() {
    run(async {
        let mut service = launch().start().await;
        count(&service, 0..3).await;
        service.faults.add("full");
        service.stop().await;
        assert!(service.faults.count("failures-0") > 0);
        service.start().await;
        count(&service, 3..5).await;
        let own = snapshots(&service, 0, |own| skipped(own).is_some()).await;
        assert_eq!(own.snapshot_ordinal, None);
    });
}

#[test]
fn a_replica_whose_app_alone_fails_to_stop_follows_the_snapshots_of_the_others() {
    run(async {
        let service = launch().start().await;
        service.faults.add("full-3");
        count(&service, 0..12).await;
        snapshots(&service, 3, |own| own.certified_ordinal == Some(10)).await;
        service.ready(3).await;
        count_without_the_primary(&service, 13).await;
    });
}

/// Old data: a service that was created with version 2 uses the files of an unclean stop.
#[test]
fn an_existing_service_certifies_nothing_after_an_unclean_stop_unless_it_is_crash_safe() {
    run(async {
        let short_grace = json!({"directory": {"stopGrace": "200ms"}});
        let mut service = launch().of_version(2).with(short_grace).prepare();
        service.faults.add("stubborn");
        service.start().await;
        count(&service, 0..21).await;
        let second = snapshots(&service, 0, |own| own.snapshot_ordinal == Some(20)).await;
        assert_eq!(second.certified_ordinal, None);
        let warnings = second.warnings.concat();
        assert!(warnings.contains("did not exit within 200ms"), "{warnings}");

        // Clean stops do not bring back what the files may have lost.
        service.stop().await;
        service.faults.clear("stubborn");
        service.start().await;
        count(&service, 21..41).await;
        let later = snapshots(&service, 0, |own| own.snapshot_ordinal == Some(40)).await;
        assert_eq!(later.certified_ordinal, None);
        assert!(later.warnings.concat().contains("descend"), "{later:?}");

        service.stop().await;
        service.faults.add("stubborn");
        service.reconfigure(json!({"directory": {"crashSafe": true}}));
        service.start().await;
        count(&service, 41..51).await;
        let last = snapshots(&service, 0, |own| own.certified_ordinal == Some(50)).await;
        assert_eq!(last.warnings, [""; 0]);
    });
}
