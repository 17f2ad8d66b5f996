//! Keys for later epochs, and the successors that sidecars fetch.

use byzantine_proof::{Change, Configuration, Digest, HttpSettings, Membership, ReplicaId};
use byzantine_store::configurations::Configurations;
use byzantine_store::keystore::Keystore;
use byzantine_test_support::eventually_async;
use serde_json::{Value, json};

use super::replica::{Replica, enrol_all};
use super::service::Service;

async fn started() -> (Service, Vec<Replica>, Membership) {
    let service = Service::start().await;
    let replicas: Vec<Replica> = (0..4).map(|it| Replica::new(&service, it)).collect();
    let [first, ..] = enrol_all(&replicas).await;
    (service, replicas, first.membership)
}

fn pinned(service: &Service, key: &str) -> Option<Value> {
    let map = service.api.get(&service.map_path("enrolment"))?;
    serde_json::from_str(map["data"][key].as_str()?).ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_incarnation_gets_the_first_membership_and_its_keys_are_pinned() {
    let (service, replicas, genesis) = started().await;
    std::fs::remove_dir_all(&replicas[2].volume).unwrap();
    service.edit(
        "spec",
        json!({"app": {"image": "x"}, "overrides": [{"ordinal": 2, "incarnation": 2}]}),
    );
    let guest = Replica::new(&service, 2).enrol().await;
    assert_eq!(guest.membership, genesis);
    let pin = pinned(&service, "joining-2").unwrap();
    assert_eq!(
        pin["votePublicKey"],
        guest.keys.vote.public_key().to_base64()
    );
    assert_eq!((&pin["incarnation"], &pin["epoch"]), (&json!(2), &json!(0)));
    assert!(!Replica::new(&service, 2).enrol().await.confirmed);

    std::fs::remove_dir_all(&replicas[2].volume).unwrap();
    let refused = byzantine_base::telemetry::status::EnrolmentState::Refused;
    let why = Replica::new(&service, 2).enrol_until(refused).await;
    assert!(why.contains("KeyChanged"), "{why}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_on_the_volume_of_an_earlier_incarnation_do_not_take_the_place_of_the_next() {
    let (service, replicas, _) = started().await;
    std::fs::remove_dir_all(&replicas[2].volume).unwrap();
    service.edit(
        "spec",
        json!({"app": {"image": "x"}, "overrides": [{"ordinal": 2, "incarnation": 3}]}),
    );
    service.mount_ledger(2, 2);
    let refused = byzantine_base::telemetry::status::EnrolmentState::Refused;
    let mut earlier =
        std::pin::pin!(async { Replica::new(&service, 2).enrol_until(refused).await });
    let are_pinned = || pinned(&service, "joining-2").is_some();
    tokio::select! {
        why = &mut earlier => assert!(why.contains("KeyChanged"), "{why}"),
        () = eventually_async("the keys or a refusal", are_pinned) => panic!("they were pinned"),
    }

    std::fs::remove_dir_all(&replicas[2].volume).unwrap();
    service.mount_ledger(2, 3);
    Replica::new(&service, 2).enrol().await;
    assert_eq!(pinned(&service, "joining-2").unwrap()["incarnation"], 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sidecar_stores_the_successor_and_enrols_next_keys_when_asked() {
    let (service, replicas, genesis) = started().await;
    let http = |max_body_bytes| HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes,
        key_retention_ms: 60_000,
        drop_request_headers: Vec::new(),
        drop_response_headers: Vec::new(),
        hosts: Vec::new(),
        client_signatures: false,
    };
    let current = Configuration::initial(genesis.clone(), http(1));
    let next = current.successor(Change::Http(http(2))).unwrap().to_text();
    let keys = replicas[1].volume.join("keys");
    let file = |name: &str| std::fs::read_to_string(keys.join(name)).ok();
    let ask = |mut asked: Value| {
        asked["text"] = json!(current.to_text());
        service.edit("status", json!({"configuration": asked}));
    };
    let following = tokio::spawn(replicas[1].follower().follow(genesis));

    ask(json!({"successor": {"text": next}}));
    eventually_async("the proposal", || file("proposed").as_ref() == Some(&next)).await;
    assert_eq!(file("approved"), None);
    ask(json!({"successor": {"text": next, "approved": true}}));
    eventually_async("the approval", || file("approved").as_ref() == Some(&next)).await;
    assert!(!keys.join("next").exists());

    ask(json!({"awaitedNextKeys": [1]}));
    eventually_async("the next keys", || pinned(&service, "next-1").is_some()).await;
    assert_eq!((file("approved"), file("proposed")), (None, None));
    let stored = Keystore::load(&keys.join("next")).unwrap();
    let key = stored.member(ReplicaId(1)).link.to_base64();
    assert_eq!(pinned(&service, "next-1").unwrap()["linkPublicKey"], key);
    following.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_membership_comes_back_from_volumes_whose_keys_were_rotated() {
    let (service, replicas, genesis) = started().await;
    for map in ["epoch-0", "enrolment"] {
        service.api.delete(&service.map_path(map));
    }
    for replica in &replicas {
        std::fs::remove_dir_all(replica.volume.join("keys")).unwrap();
        Keystore::generate(&replica.volume.join("keys")).unwrap();
    }
    let [a, b, ..] = enrol_all(&replicas).await;
    tokio::join!(replicas[0].affirm(a), replicas[1].affirm(b));
    let map = service.api.get(&service.map_path("epoch-0")).unwrap();
    assert_eq!(map["data"]["membership"], genesis.to_text());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_joins_after_a_recovery_accepts_its_digest() {
    let (service, replicas, _) = started().await;
    let (path, digest) = (service.map_path("enrolment"), Digest::of(b"recovery"));
    let pin = json!(digest.to_string());
    service.api.edit(&path, |it| it["data"]["recovery-1"] = pin);
    std::fs::remove_dir_all(&replicas[2].volume).unwrap();
    service.edit(
        "spec",
        json!({"app": {"image": "x"}, "overrides": [{"ordinal": 2, "incarnation": 2}]}),
    );
    Replica::new(&service, 2).enrol().await;
    let files = Configurations::new(&replicas[2].volume.join("keys"));
    assert_eq!(files.accepted().unwrap(), [digest]);
}
