//! A sidecar that restarts keeps the instance of its app.

use std::cell::Cell;
use std::fs;

use byzantine_harness::Call;
use byzantine_harness::eventually::until;
use byzantine_scripted::{Launch, Process, Reply, Request, run};
use serde_json::json;

/// Responds with the `Connection` header that it got, and the number of its requests.
async fn app(process: Process) -> u8 {
    let count = Cell::new(0);
    let handler = async |request: Request| {
        count.update(|count| count + 1);
        Reply::json(200, &(request.headers.get("connection"), count.get()))
    };
    process.serve(handler).await.code()
}

#[test]
fn an_idle_app_outlives_a_kill_of_its_sidecar() {
    run(async {
        let service = Launch::new("Memory", app).start().await;
        // The body is a request itself, so the app is asked to close the connection.
        let call = |key| Call {
            body: "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 0\r\n\r\n".into(),
            ..Call::post("/", &json!(null), key)
        };
        service.client().call(&call("first"), 2).await;
        let file = service.replica_directory(2).join("ledger/app-idle");
        let record = async || fs::read(&file).unwrap_or_default();
        until("the app is idle", record, |record| {
            record.starts_with(&1_u64.to_be_bytes())
        })
        .await;
        let starts = service.faults.count("starts-2");
        service.replace_sidecar(2).await;
        service.ready(2).await;
        // The quorum now needs its response.
        service.pause(3);
        let response = service.client_without(3).call(&call("second"), 2).await;
        assert_eq!(response.json(), json!(["close", 2]));
        assert_eq!(service.faults.count("starts-2"), starts);
    });
}
