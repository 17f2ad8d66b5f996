//! Restart points at idle moments.

use byzantine_harness::Call;
use byzantine_harness::eventually::{eventually, until};
use byzantine_scripted::{Part, Service, run};
use serde_json::json;

use crate::directory::{launch, write_all};
use crate::restart_points::snapshots;

/// Waits until every replica has a certified snapshot after this call, and has never taken another.
async fn certified_everywhere(service: &Service, call: u64) {
    for replica in service.replicas() {
        let own = snapshots(service, replica, |own| own.certified_ordinal == Some(call)).await;
        assert_eq!((own.difference, own.warnings), (None, vec![]));
    }
    assert!(!service.console().contains("the app's directory differs"));
}

/// Asserts that a replica passes one point, and that no call waits for it.
async fn has_passed_one_point_idle(service: &Service, replica: u8) {
    let counts = async || {
        let metrics = service.metrics(replica).await.unwrap();
        let value = |name| metrics.value(&format!("byzantine_restart_point_{name}"));
        ["seconds_count{phase=\"start\"}", "waits_total"]
            .map(|name| value(name).unwrap_or_default().to_string())
    };
    let passed = until("the point", counts, |counts| counts[0] != "0").await;
    assert_eq!(passed, ["1", "0"], "replica {replica}");
}

#[test]
fn a_quiet_service_passes_its_points_although_the_primary_or_everything_dies() {
    run(async {
        let idle = json!({"directory": {"restartAtMost": 30, "quietTime": "500ms"}});
        let mut service = launch().with(idle).start().await;
        write_all(&service, 0..10).await;
        certified_everywhere(&service, 10).await;
        for replica in service.replicas() {
            has_passed_one_point_idle(&service, replica).await;
        }

        write_all(&service, 10..20).await;
        service.kill(service.status(0).await.unwrap().primary, Part::Sidecar);
        certified_everywhere(&service, 20).await;
        for replica in service.replicas() {
            service.ready(replica).await;
        }

        service.faults.add("hold");
        write_all(&service, 20..30).await;
        let is_stopping = |replica| service.faults.count(&format!("stopping-{replica}")) > 0;
        let all_stop = async || service.replicas().all(is_stopping).then_some(());
        eventually("all apps shut down", all_stop).await;
        service.kill_everything().await;
        service.faults.clear("hold");
        service.start().await;
        certified_everywhere(&service, 30).await;
        let state = service.client().call(&Call::get("/", "state"), 0).await;
        assert_eq!(state.json()["count"], 30);
        assert_eq!(state.json()["starts"], json!([0, 10, 20, 30]));
    });
}
