//! A service that is created again on retained volumes, some of which are empty.

use byzantine_base::telemetry::status::EnrolmentState;
use byzantine_proof::Membership;
use byzantine_test_support::eventually_async;
use serde_json::json;

use super::replica::{Replica, enrol_all};
use super::service::Service;

/// The service after its deletion and the loss of these volumes, and its first membership.
async fn reapplied(lost: &[usize]) -> (Service, Vec<Replica>, Membership) {
    let service = Service::start().await;
    let all = |service: &Service| {
        (0..4)
            .map(|it| Replica::new(service, it))
            .collect::<Vec<_>>()
    };
    let replicas = all(&service);
    let [first, ..] = enrol_all(&replicas).await;
    for map in ["epoch-0", "enrolment"] {
        service.api.delete(&service.map_path(map));
    }
    for replica in lost {
        std::fs::remove_dir_all(&replicas[*replica].volume).unwrap();
    }
    service.apply(&json!({"app": {"image": "wallet:dev"}}));
    let replicas = all(&service);
    (service, replicas, first.membership)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_volume_that_enrols_first_joins_the_restored_membership() {
    let (service, replicas, genesis) = reapplied(&[3]).await;
    let overrides = json!([{"ordinal": 3, "incarnation": 2}]);
    service.edit(
        "spec",
        json!({"app": {"image": "x"}, "overrides": overrides}),
    );
    replicas[3].enrol_until(EnrolmentState::Waiting).await;
    let (a, b) = tokio::join!(replicas[0].enrol(), replicas[1].enrol());
    tokio::join!(replicas[0].affirm(a), replicas[1].affirm(b));
    assert_eq!(replicas[3].enrol().await.membership, genesis);
    let pins = service.api.get(&service.map_path("enrolment")).unwrap();
    assert!(pins["data"]["joining-3"].is_string(), "{pins}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_survivor_gets_no_new_membership() {
    let (service, mut replicas, _) = reapplied(&[1, 2, 3]).await;
    let survivor = replicas.remove(0);
    let affirming = tokio::spawn(async move { survivor.affirm(survivor.enrol().await).await });
    let vouched = || service.api.get(&service.map_path("enrolment")).is_some();
    eventually_async("the survivor's enrolment", vouched).await;
    for replica in &replicas {
        let why = replica.enrol_until(EnrolmentState::Refused).await;
        assert!(why.contains("has had members before"), "{why}");
    }
    assert!(service.api.get(&service.map_path("epoch-0")).is_none());
    affirming.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn empty_volumes_get_no_new_membership_while_the_status_has_one() {
    let (service, replicas, genesis) = reapplied(&[0, 1, 2, 3]).await;
    let digest = genesis.digest().to_string();
    service.edit("status", json!({"membership": {"genesis": digest}}));
    for replica in &replicas {
        replica.enrol_until(EnrolmentState::Refused).await;
    }
    assert!(service.api.get(&service.map_path("epoch-0")).is_none());
}
