//! The snapshots of a `Directory` app: a replica recovers from a certified one, and files that
//! differ between replicas are named.

use std::fs;

use byzantine_harness::{Call, stored_bodies};
use byzantine_scripted::{Launch, Process, Reply, Request, Service, run};
use serde_json::json;

use crate::directory::store;
use crate::restart_points::{reports, snapshots};

const VICTIM: u8 = 2;

const RESTART_EVERY: usize = 10;

/// Keeps each upload as a file, and lists their names and sizes. `/pid` differs between the replicas.
async fn shelf(process: Process) -> u8 {
    let files = process.directory.join("files");
    fs::create_dir_all(&files).unwrap();
    let handle = async |request: Request| {
        match (&*request.method, &*request.path) {
            ("POST", "/pid") => store(&process.directory.join("app.pid"), [process.replica]),
            ("POST", path) => store(&files.join(&path[1..]), &request.body),
            _ => {}
        }
        let entries = fs::read_dir(&files).unwrap().map(Result::unwrap);
        let describe = |entry: fs::DirEntry| (entry.file_name(), entry.metadata().unwrap().len());
        let mut listing: Vec<_> = entries.map(describe).collect();
        listing.sort();
        Reply::json(200, &listing)
    };
    process.serve(handle).await.code()
}

async fn start() -> Service {
    let settings = json!({
        "directory": {"restartEvery": RESTART_EVERY},
        "consensus": {"checkpointInterval": 8},
    });
    Launch::new("Directory", shelf).with(settings).start().await
}

async fn upload(service: &Service, count: usize) {
    let client = service.client();
    for number in 0..count {
        let call = Call::post(format!("/{number}"), &json!(number), format!("{number}"));
        assert_eq!(client.call(&call, number % 4).await.status(), 200);
    }
}

#[test]
fn the_status_names_a_file_that_differs_between_replicas() {
    run(async {
        let service = start().await;
        let call = Call::post("/pid", &json!({}), "write-a-pid-file");
        service.client().call(&call, 0).await;
        upload(&service, RESTART_EVERY).await;
        for replica in service.replicas() {
            snapshots(&service, replica, |own| own.difference.is_some()).await;
            let status = reports(&service, replica, |status| status.ready).await;
            assert_eq!(status.directory.unwrap().certified_ordinal, None);
        }
        snapshots(&service, 0, |own| {
            let mut texts = own.difference.iter().map(ToString::to_string);
            texts.any(|text| text.contains("/app.pid (content)") && text.contains("state.exclude"))
        })
        .await;
        let metrics = service.metrics(0).await.unwrap();
        assert_eq!(metrics.value("byzantine_directory_differs"), Some(1.0));
    });
}

#[test]
fn a_later_snapshot_stands_in_for_a_body_that_no_replica_can_read() {
    run(async {
        let mut service = start().await;
        let large = Call::post("/large", &json!("x".repeat(20_000)), "large");
        assert_eq!(service.client().call(&large, 1).await.status(), 200);
        upload(&service, RESTART_EVERY + 1).await;
        for replica in service.replicas() {
            snapshots(&service, replica, |own| own.certified_ordinal.is_some()).await;
        }
        service.stop().await;
        for replica in service.replicas() {
            let blobs = service.replica_directory(replica).join("ledger/blobs");
            stored_bodies::corrupt(&blobs, &large.body, 1).unwrap();
        }
        for lost in ["ledger/directory-snapshots", "app"] {
            fs::remove_dir_all(service.replica_directory(VICTIM).join(lost)).unwrap();
        }
        service.start().await;
        service.pause(VICTIM + 1);
        let listing = Call::get("/files", "all-the-files");
        let files = service.client().call(&listing, VICTIM.into()).await.json();
        assert_eq!(files.as_array().map(Vec::len), Some(RESTART_EVERY + 2));
    });
}
