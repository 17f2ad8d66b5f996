//! Health checks shift nothing that an app draws or counts.

use std::cell::RefCell;
use std::time::Duration;

use byzantine_harness::Call;
use byzantine_scripted::{Launch, Part, Process, Reply, Request, Service, run};
use serde_json::{Value, json};
use tokio::time::sleep;

/// Longer than the interval of health checks.
const IDLE: Duration = Duration::from_millis(2500);

/// Draws an ID for each request, and stores those of the writes. Every start has the same seed.
async fn app(process: Process) -> u8 {
    let state = RefCell::new((fastrand::Rng::with_seed(1), 0, Vec::new()));
    let handler = async |request: Request| {
        let (generator, checks, rows) = &mut *state.borrow_mut();
        let id = generator.u64(..).to_string();
        *checks += u32::from(request.path == "/healthz");
        if request.method == "POST" {
            rows.push(id);
        }
        Reply::json(200, &json!({"checks": checks, "rows": rows.join(" ")}))
    };
    process.serve(handler).await.code()
}

#[test]
fn each_start_of_a_memory_app_gets_one_health_check() {
    run(async {
        let settings = json!({"app": {"healthPath": "/healthz"}});
        let mut service = Launch::new("Memory", app).with(settings).start().await;
        rows(&service, "first").await;
        service.kill(1, Part::App);
        service.kill(2, Part::Sidecar);
        sleep(IDLE).await;
        let before = rows(&service, "second").await;
        service.stop().await;
        service.start().await;
        let after = rows(&service, "third").await;
        assert!(after.starts_with(&before), "{before}\n{after}");
        assert_eq!(after.split_whitespace().count(), 3, "{after}");
    });
}

/// Writes a row, and returns all of them.
async fn rows(service: &Service, key: &str) -> String {
    let write = Call::post("/rows", &Value::Null, key);
    let response = service.client().call(&write, 0).await;
    let seen = response.json();
    assert_eq!(response.status(), 200, "{seen}");
    assert_eq!(seen["checks"], 1);
    seen["rows"].as_str().unwrap().to_owned()
}
