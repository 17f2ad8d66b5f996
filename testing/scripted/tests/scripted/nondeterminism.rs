//! An app whose responses differ between replicas. The client gets a certified 502 that names what
//! differed, the service goes on, and the status names the request.

use byzantine_harness::Call;
use byzantine_harness::eventually::until;
use byzantine_scripted::{Launch, Process, Reply, Request, run};
use serde_json::{Value, json};

async fn app(process: Process) -> u8 {
    let ticket = process.own("ticket");
    let handler = async |request: Request| match &*request.path {
        "/ticket" => Reply::new(200, &[("x-ticket", &ticket)], b"anybody"),
        _ => Reply::json(200, &"well"),
    };
    process.serve(handler).await.code()
}

#[test]
fn what_differs_everywhere_is_a_certified_502_and_the_service_goes_on() {
    run(async {
        let own = json!({"app": {"determinism": Value::Null}});
        let service = Launch::new("Memory", app).with(own).start().await;
        let client = service.client();
        let same = client.call(&Call::get("/", "the-same-everywhere"), 1).await;
        assert_eq!(same.status(), 200);
        let verdict = client.call(&Call::get("/ticket", "a-ticket"), 1).await;
        assert_eq!(verdict.status(), 502);
        let problem = verdict.json();
        let detail = problem["detail"].as_str().unwrap_or_default();
        assert!(detail.contains("the header field x-ticket"), "{problem}");
        let after = client.call(&Call::get("/", "after-it"), 2).await;
        assert_eq!(after.status(), 200);
        let told = async || json!(service.status(0).await.unwrap().divergences).to_string();
        until("the status names request and header", told, |told| {
            told.contains("GET /ticket") && told.contains("x-ticket")
        })
        .await;
        for replica in service.replicas() {
            assert!(service.is_ready(replica).await);
        }
        // Nobody is to blame when no answer has a quorum.
        for (_, kind, replica) in service.observed(None).await {
            assert_eq!(replica, None, "{kind:?}");
        }
    });
}
