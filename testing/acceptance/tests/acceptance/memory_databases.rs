//! An app on `SQLite` that runs without `--state`, and so as `Memory`.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs::{self, File};
use std::net::TcpListener;

use byzantine_harness::eventually::until;
use byzantine_harness::programs::repository;
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use nix::sys::signal::{Signal, kill};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn a_start_that_would_store_other_rows_needs_consent_once() {
    let mut service = with_two_orders().await;
    for is_killed in [false, true] {
        if is_killed {
            service.kill_everything();
        } else {
            service.stop().await;
        }
        service.reconfigure(launch("12"));
        service.spawn();
        for replica in service.replicas() {
            let detail = async || Some(service.status(replica).await?.app.detail);
            let is_refused = |detail: &Option<String>| {
                let detail = detail.as_deref().unwrap_or_default();
                detail.contains("stored other data in app/shop")
                    && detail.contains("--replay report")
            };
            until("the replay is refused", detail, is_refused).await;
        }
        service.printed("PRICE (modified)").await;
        assert_eq!(total_after_restart(&mut service, launch("10")).await, 20);
    }
    let consenting = launch("12").with_options(&["--replay", "report"]);
    assert_eq!(total_after_restart(&mut service, consenting).await, 24);
    assert_eq!(total_after_restart(&mut service, launch("12")).await, 24);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_timer_has_written_stops_no_app_that_is_unchanged() {
    let mut service = launch("10").start().await;
    for replica in service.replicas() {
        kill(service.pid(replica, Part::App).unwrap(), Signal::SIGUSR1).unwrap();
        let mark = service.replica_directory(replica).join("app/swept");
        until("it has swept", async || mark.exists(), |exists| *exists).await;
    }
    order_twice(&service).await;
    assert_eq!(total_after_restart(&mut service, launch("10")).await, 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_printed_options_give_it_a_directory() {
    let mut service = launch("10").start().await;
    service.printed("has the database shop").await;
    service.printed("--state directory --fresh -- ").await;
    order_twice(&service).await;
    assert_eq!(total_after_restart(&mut service, launch("10")).await, 20);
    let options = ["--state", "directory", "--switch", "--compare-path", "/"];
    service.printed(&options.join(" ")).await;
    service.stop().await;
    service.reconfigure(launch("10").with_options(&options));
    service.start().await;
    service.printed("switched: version").await;
    assert_eq!(total(&service).await, 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_waits_for_the_sidecar_of_a_killed_run() {
    let mut service = with_two_orders().await;
    service.stop().await;
    let lock = File::open(service.replica_directory(0).join("ledger/LOCK")).unwrap();
    lock.lock().unwrap();
    let port = TcpListener::bind(service.gateway_address(0)).unwrap();
    service.spawn();
    service.printed("waiting for the sidecars").await;
    drop((port, lock));
    service.ready(0).await;
    assert_eq!(total(&service).await, 20);
}

fn launch(price: &str) -> Launch {
    let project = repository().join("testing/acceptance/apps/projects/shop");
    let launch = Launch::command(&["python3", "-S", "app.py"]);
    launch.in_project(&project).with_variable("PRICE", price)
}

async fn with_two_orders() -> Service {
    let service = launch("10").start().await;
    order_twice(&service).await;
    let inputs = |it| fs::read(service.replica_directory(it).join("instance.inputs")).unwrap();
    for replica in service.replicas() {
        assert_eq!(inputs(replica), inputs(0));
    }
    service
}

async fn order_twice(service: &Service) {
    for key in ["first", "second"] {
        let call = Call::post("/", &json!(1), key);
        assert_eq!(service.client().call(&call, 0).await.status(), 200);
    }
    settle(service).await;
}

/// Waits until all apps are idle after the last request.
async fn settle(service: &Service) {
    let last = service.status(0).await.unwrap().ordinal.to_be_bytes();
    for replica in service.replicas() {
        let file = service.replica_directory(replica).join("ledger/app-idle");
        let record = async || fs::read(&file).unwrap_or_default();
        until("it is idle", record, |record| record.starts_with(&last)).await;
    }
}

async fn total(service: &Service) -> u64 {
    let key = format!("total-{}", service.status(0).await.unwrap().ordinal);
    let response = service.client().call(&Call::get("/", key), 0).await;
    response.json().as_u64().unwrap()
}

async fn total_after_restart(service: &mut Service, launch: Launch) -> u64 {
    service.stop().await;
    service.reconfigure(launch);
    service.start().await;
    let total = total(service).await;
    settle(service).await;
    total
}
