//! One replica's stop does not wait for the work of the others.

use std::cell::Cell;
use std::time::Duration;

use byzantine_harness::Call;
use byzantine_harness::eventually::eventually;
use byzantine_scripted::{Launch, Process, Reply, run};
use serde_json::json;
use tokio::time::{sleep, timeout};

async fn slow(process: Process) -> u8 {
    let handler = async |_| {
        sleep(Duration::from_millis(20)).await;
        Reply::json(200, &"done")
    };
    process.serve_at_most(usize::MAX, handler).await.code()
}

#[test]
fn a_primary_that_stops_alone_under_load_leaves_and_hands_over() {
    run(async {
        let mut service = Launch::new("Memory", slow).start().await;
        service.client().call(&Call::get("/", "first"), 1).await;
        let primary = service.status(1).await.unwrap().primary;
        let (client, is_over) = (service.client_without(primary), Cell::new(false));
        let load = async {
            for number in (0..).take_while(|_| !is_over.get()) {
                let call = Call::post("/", &json!(1), format!("load-{number}"));
                assert_eq!(client.call(&call, number).await.status(), 200);
            }
        };
        let leave = async {
            sleep(Duration::from_millis(200)).await;
            // Half of the time after which a replica leaves in any case.
            let left = timeout(Duration::from_secs(9), service.stop_replicas([primary]));
            left.await.expect("the primary has left");
            service.spawn_replica(primary);
            let replaced = async || {
                let status = service.status((primary + 1) % 4).await;
                status.filter(|status| status.primary != primary)
            };
            eventually("another replica is primary", replaced).await;
            is_over.set(true);
        };
        tokio::join!(load, leave);
    });
}
