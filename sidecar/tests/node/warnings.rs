//! What the launcher has warned about appears in the status.

use std::fs;
use std::os::unix::fs::symlink;

use byzantine_base::telemetry::status::Status;
use nix::sys::stat::Mode;
use serde_json::{Value, json};

use crate::service::serving;
use crate::support::{Sidecar, eventually, mark_reached, page};

#[test]
fn the_status_has_the_warning_of_the_launcher_and_no_other_file() {
    let (directory, [mut replica, _others @ ..]) = serving();
    let path = |name: &str| directory.path().join(name);
    replica.process.stop();
    let mut settings: Value = serde_json::from_slice(&fs::read(&replica.config).unwrap()).unwrap();
    settings["app"]["determinism"] =
        json!({"library": path("library.so"), "page": path("page"), "start": 1});
    fs::write(&replica.config, settings.to_string()).unwrap();
    mark_reached(&path("page"));
    replica.process = Sidecar::start(0, &replica.config);
    let status = || serde_json::from_str::<Status>(&page(replica.admin, "/status").ok()?.1).ok();
    let is_well = || status().is_some_and(|it| it.ready && it.reasons.is_empty());
    eventually("readiness", is_well);
    let reasons = || status().unwrap().reasons;

    let record = path("page.warning");
    fs::write(&record, "/app was built with\x1b go1.99.\n").unwrap();
    assert_eq!(reasons(), ["byz-launch: /app was built with go1.99."]);
    assert!(status().unwrap().ready);
    fs::write(&record, "x".repeat(1 << 20)).unwrap();
    assert_eq!(reasons()[0].len(), "byz-launch: ".len() + 1024);

    // The app can replace the record.
    fs::remove_file(&record).unwrap();
    symlink(path("secret"), &record).unwrap();
    assert_eq!(reasons(), [""; 0]);
    fs::remove_file(&record).unwrap();
    nix::unistd::mkfifo(&record, Mode::S_IRWXU).unwrap();
    assert_eq!(reasons(), [""; 0]);
}
