//! Enrolment with a service that has remote members, under a name from another namespace.

use byzantine_base::telemetry::status::EnrolmentState;
use byzantine_proof::Member;
use byzantine_test_support::PATIENCE;
use serde_json::{Value, json};

use super::replica::{Replica, enrol_all};
use super::service::Service;

fn replicas(service: &Service) -> Vec<Replica> {
    let replica = |it| Replica::new(service, it).of("wallet.consortium.cluster.local");
    (0..4).map(replica).collect()
}

/// The entry of `spec.members` for a member that runs elsewhere.
pub(super) fn entry(member: &Member) -> Value {
    json!({"ordinal": member.id.0, "address": "elsewhere:1", "keys": {
        "vote": member.vote.to_base64(),
        "cosigner": member.cosigner.to_base64(),
        "link": member.link.to_base64(),
    }})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_name_of_a_service_may_have_another_namespace() {
    let service = Service::start().await;
    let replicas = replicas(&service);
    let refusal = replicas[0].enrol_until(EnrolmentState::Refused).await;
    assert!(refusal.contains("the service is wallet.bank."), "{refusal}");

    let spec = json!({"app": {"image": "wallet:dev"}, "proofs": {"namespace": "consortium"}});
    service.edit("spec", spec);
    let [first, ..] = enrol_all(&replicas).await;
    assert_eq!(first.membership.service().namespace(), "consortium");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_local_replica_restores_the_first_membership() {
    let service = Service::start().await;
    let mut spec = json!({"app": {"image": "wallet:dev"}, "proofs": {"namespace": "consortium"}});
    service.edit("spec", spec.clone());
    let replicas = replicas(&service);
    let [first, ..] = enrol_all(&replicas).await;

    spec["members"] = first.membership.members()[1..].iter().map(entry).collect();
    service.edit("spec", spec);
    for map in ["epoch-0", "enrolment"] {
        service.api.delete(&service.map_path(map));
    }
    let affirmed = tokio::time::timeout(PATIENCE, replicas[0].affirm(first.clone())).await;
    affirmed.expect("the operator confirms the membership");
    let map = service.api.get(&service.map_path("epoch-0")).unwrap();
    assert_eq!(map["data"]["membership"], first.membership.to_text());
}
