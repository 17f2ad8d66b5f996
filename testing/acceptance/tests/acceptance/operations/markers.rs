//! After a purge, only the files that its plan names have what passed through the service before.

use std::fs;

use byzantine_harness::eventually::DEADLINE;
use byzantine_harness::exchange::Http;
use byzantine_harness::outcalls::{Payer, start};
use byzantine_harness::programs::repository;

use super::{finish, holders, run, says, spawn};

/// Where each marker is: the app gets the first three, and its upstream adds the fifth.
const MARKERS: [&str; 7] = [
    "marker-of-a-body",
    "marker-of-a-path",
    "marker-of-a-header",
    "marker-of-an-outcall",
    "receipt-1",
    "marker-of-a-command",
    "marker-of-its-input",
];

#[tokio::test(flavor = "multi_thread")]
async fn no_marker_outlasts_a_purge_outside_the_logs_also_in_a_write_ahead_log() {
    let payer = Payer::new("Directory");
    let app = repository().join("testing/acceptance/apps/projects/recorder/app.py");
    fs::copy(app, payer.project().join("app.py")).unwrap();
    let mut service = payer.launch().prepare().await;
    start(&mut service).await;
    let gateway = service.gateway(0);
    let post = async |path: &str, body: String| {
        let request = http::Request::post(format!("{gateway}{path}")).header("x-note", MARKERS[2]);
        let response = Http::default()
            .send(request.body(body.into()).unwrap(), DEADLINE)
            .await;
        response.unwrap().text()
    };
    for length in [1, 2_000, 20_000] {
        post(&format!("/pay/{}", MARKERS[1]), MARKERS[0].repeat(length)).await;
    }
    let insert = "import sqlite3, sys; row = sys.argv[1] + sys.stdin.read(); print(row); \
        sqlite3.connect('db', isolation_level=None).execute('INSERT INTO notes VALUES (?)', [row])";
    let words = ["exec", "--", "python3", "-S", "-c", insert, MARKERS[5]];
    says(
        &finish(spawn(&service, &words, MARKERS[6])),
        0,
        "gets all of standard input",
    );
    assert_eq!(post("/forget", String::new()).await, "kept");
    for marker in MARKERS {
        assert!(!holders(&service.data(), marker).is_empty(), "{marker}");
    }

    let purged = run(&service, &["purge", "--yes"]);
    says(&purged, 0, "purged:");
    for marker in MARKERS {
        let found = holders(&service.data(), marker);
        println!("{marker}: {found:?}");
        for file in found {
            let name = file.rsplit('/').next().unwrap();
            assert!(
                purged.output.contains(&format!(" {name}*")),
                "{file} has {marker}"
            );
        }
    }
    assert_eq!(post("/count", String::new()).await, "kept");
    service.stop().await;
}

/// The `sqlite3` shell ignores foreign keys, so its `DELETE` leaves a user's other rows.
#[test]
fn the_guide_deletes_a_user_through_the_app() {
    let guide = fs::read_to_string(repository().join("docs/guides/your-data.md")).unwrap();
    let commands = guide.lines().filter(|it| it.starts_with("byz exec"));
    let deleting = Vec::from_iter(commands.filter(|it| it.to_lowercase().contains("delete")));
    assert!(matches!(deleting[..], [only] if only.contains("manage.py")));
}
