//! `--connections` belongs to the app's version.

use byzantine_harness::programs::byz;
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};

/// Starts the wallet again with these options, and waits for this output.
async fn restart(service: &mut Service, options: &[&str], outcome: &str) {
    service.stop().await;
    service.reconfigure(Launch::wallet().with_options(options));
    service.spawn();
    service.printed(outcome).await;
}

fn configured(service: &Service) -> Vec<Value> {
    let read = |replica| {
        let file = service.replica_directory(replica).join("sidecar.json");
        let mut config: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
        config["connections"].take()
    };
    service.replicas().map(read).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_version_leaves_the_old_value_and_a_switch_applies_the_new_one() {
    let mut service = Launch::wallet().start().await;
    service.client().call(&Call::get("/total", "a"), 0).await;
    let per_call = ["--switch", "--connections", "per-call", "--"];
    let wallet = [&per_call[..], &["wallet", "--data", "{data}"]].concat();
    let broken = [&wallet[..], &["--fault", "crash"]].concat();
    restart(&mut service, &broken, "keeps serving").await;
    assert_eq!(configured(&service), vec![json!("Reuse"); 4]);

    restart(&mut service, &wallet, "switched: version v2").await;
    assert_eq!(configured(&service), vec![Value::Null; 4]);
    service.stop().await;

    let data = service.data();
    let audit = ["audit", "--replay", "--data", data.to_str().unwrap()];
    let ran = byz([&audit[..], &["--connections=v1=reuse", "--", "wallet"]].concat());
    assert_eq!(ran.code, Some(2), "{ran:#?}");
    assert!(ran.errors.contains("one of initial, v2"), "{ran:#?}");
}
