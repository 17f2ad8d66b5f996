//! What a sidecar achieves by claiming that its volume has a first membership.

use byzantine_proof::{Member, Membership, ReplicaId, SecretKey, ServiceName};
use futures_util::future::join_all;
use serde_json::{Value, json};

use super::remote::entry;
use super::replica::{application, post};
use super::service::{NAME, NAMESPACE, Service};

/// The seeds of the members' keys.
const TRUE: [u8; 4] = [10, 20, 30, 40];
/// The same for a membership that replica 0 has made up around its own keys.
const FALSE: [u8; 4] = [10, 120, 130, 140];

fn member(id: u8, seed: u8) -> Member {
    let key = |kind: u8| SecretKey::from_seed(&[seed + kind; 32]).public_key();
    Member {
        id: ReplicaId(id),
        vote: key(0),
        cosigner: key(1),
        link: key(2),
    }
}

fn sized(seeds: &[u8], faults: u8, quorum: u8) -> Membership {
    let name = ServiceName::new(NAME, NAMESPACE, "cluster.local").unwrap();
    let members = (0..).zip(seeds).map(|(id, seed)| member(id, *seed));
    Membership::new(name, 0, faults, quorum, members.collect()).unwrap()
}

fn membership(seeds: [u8; 4]) -> Membership {
    sized(&seeds, 1, 3)
}

fn spec() -> Value {
    json!({"app": {"image": "wallet:dev"}, "consensus": {"replyQuorum": 3}})
}

async fn start(spec: Value) -> Service {
    let service = Service::start().await;
    service.edit("spec", spec);
    service
}

/// A spec in which only replica 0 runs here, and the others have the keys of these seeds.
fn one_local(seeds: [u8; 4]) -> Value {
    let mut spec = spec();
    spec["members"] = membership(seeds).members()[1..].iter().map(entry).collect();
    spec
}

fn raise_first_incarnation(service: &Service) {
    let mut spec = spec();
    spec["overrides"] = json!([{"ordinal": 0, "incarnation": 2}]);
    service.edit("spec", spec);
}

fn confirm(service: &Service, genesis: &Membership) {
    let digest = genesis.digest().to_string();
    service.annotate("byzantine.dev/confirm-genesis", &digest);
}

async fn ask(service: &Service, id: u8, seed: u8, genesis: Option<&Membership>) -> (u16, Value) {
    let token = service.token(id);
    let mut body = application(id, &token.uid, seed);
    body["genesis"] = json!(genesis.map(Membership::to_text));
    post(service, &service.api.issue(token), &body).await
}

/// Enrols with an empty volume.
async fn enrol(service: &Service, id: u8, seed: u8) -> (u16, Value) {
    ask(service, id, seed, None).await
}

async fn vouch(service: &Service, id: u8, seed: u8, genesis: &Membership) -> (u16, Value) {
    ask(service, id, seed, Some(genesis)).await
}

/// Enrols replicas 1 to 3 at once, with empty volumes.
async fn enrol_others(service: &Service) -> Vec<(u16, Value)> {
    join_all((1..4).map(|id| enrol(service, id, TRUE[usize::from(id)]))).await
}

/// The digest of the membership of epoch 0.
fn published(service: &Service) -> Option<String> {
    let map = service.api.get(&service.map_path("epoch-0"))?;
    let membership = Membership::parse(map["data"]["membership"].as_str()?).unwrap();
    Some(membership.digest().to_string())
}

#[track_caller]
fn assert_published(service: &Service, seeds: [u8; 4]) {
    let digest = membership(seeds).digest().to_string();
    assert_eq!(published(service), Some(digest));
}

fn pins(service: &Service) -> Value {
    service.api.get(&service.map_path("enrolment")).unwrap()["data"].take()
}

/// Stores a voucher without an incarnation, as earlier releases did.
fn store_voucher(service: &Service, id: u8, genesis: &Membership) {
    let (path, digest) = (service.map_path("enrolment"), genesis.digest().to_string());
    let store = |map: &mut Value| map["data"][format!("genesis-{id}")] = json!(digest);
    service.api.edit(&path, store);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_only_local_sidecar_cannot_choose_the_first_membership() {
    let service = start(one_local(TRUE)).await;
    for made_up in [
        membership(FALSE),
        membership([10, 20, 30, 140]),
        membership([10, 30, 20, 40]),
        membership([110, 20, 30, 40]),
        sized(&TRUE, 0, 3),
        sized(&[10, 20, 30, 40, 150], 1, 3),
        sized(&[10], 0, 1),
    ] {
        let (status, answer) = vouch(&service, 0, 10, &made_up).await;
        assert_eq!(published(&service), None, "{}", made_up.to_text());
        assert_eq!(status, 409, "{answer}");
    }
    let events = service.api.events();
    let advises = |(_, note): &(String, String)| note.contains("byzantine.dev/confirm-genesis");
    assert!(events.iter().any(advises), "{events:?}");

    assert_eq!(vouch(&service, 0, 10, &membership(TRUE)).await.0, 200);
    assert_published(&service, TRUE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_without_keys_agree_with_no_membership() {
    let mut spec = one_local(TRUE);
    spec["members"][2]["keys"].take();
    let service = start(spec).await;
    let (status, answer) = vouch(&service, 0, 10, &membership(TRUE)).await;
    assert_eq!((status, published(&service)), (409, None), "{answer}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_administrator_confirms_a_membership_whose_keys_were_rotated_since() {
    let service = start(one_local([50, 60, 70, 80])).await;
    assert_eq!(vouch(&service, 0, 50, &membership(TRUE)).await.0, 409);
    // The voucher keeps the controller from making another membership of the current keys.
    assert!(pins(&service)["genesis-0"].is_string());

    confirm(&service, &membership(TRUE));
    assert_eq!(vouch(&service, 0, 50, &membership(FALSE)).await.0, 409);
    assert_eq!(vouch(&service, 0, 50, &membership(TRUE)).await.0, 200);
    assert_published(&service, TRUE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_membership_that_the_status_records_needs_no_confirmation() {
    let service = start(one_local([50, 60, 70, 80])).await;
    let digest = membership(TRUE).digest().to_string();
    service.edit("status", json!({"membership": {"genesis": digest}}));
    assert_eq!(vouch(&service, 0, 50, &membership(TRUE)).await.0, 200);
    assert_published(&service, TRUE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_local_replica_that_was_replaced_needs_no_confirmation() {
    let service = start(one_local(TRUE)).await;
    assert_eq!(vouch(&service, 0, 50, &membership(TRUE)).await.0, 200);
    assert_published(&service, TRUE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_false_voucher_does_not_keep_the_others_keys_from_being_pinned() {
    let service = start(spec()).await;
    vouch(&service, 0, 10, &membership(FALSE)).await;
    let answers = enrol_others(&service).await;
    for (id, (_, answer)) in (1..4).zip(answers) {
        let pin = &pins(&service)[format!("replica-{id}")];
        assert!(pin.is_string(), "replica {id} is not pinned: {answer}");
        let detail = answer["detail"].as_str().unwrap();
        assert!(detail.contains("replica 0"), "{detail}");
    }
    assert_eq!(published(&service), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_service_starts_once_its_false_voucher_is_replaced() {
    let mut service = start(spec()).await;
    service.mount_ledger(0, 1);
    vouch(&service, 0, 10, &membership(FALSE)).await;
    raise_first_incarnation(&service);
    enrol_others(&service).await;
    assert_eq!(published(&service), None, "it has the abandoned keys");

    // Until its pod is gone, the earlier incarnation tries to take the place of the next.
    vouch(&service, 0, 110, &membership([110, 120, 130, 140])).await;
    enrol(&service, 0, 110).await;
    service.start_operator().await;
    service.restart_pod(0);
    service.mount_ledger(0, 2);
    let (status, answer) = enrol(&service, 0, 50).await;
    assert_eq!(status, 200, "{answer}");
    assert_published(&service, [50, 20, 30, 40]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replacement_leaves_the_controller_no_voucher_to_wait_for() {
    let mut spec = one_local(TRUE);
    let service = start(spec.clone()).await;
    vouch(&service, 0, 10, &membership(FALSE)).await;
    spec["overrides"] = json!([{"ordinal": 0, "incarnation": 2}]);
    service.edit("spec", spec);
    let (status, answer) = enrol(&service, 0, 50).await;
    assert_eq!(status, 202, "{answer}");
    let pins = pins(&service);
    let keys: Vec<_> = pins.as_object().unwrap().keys().collect();
    assert_eq!(keys, ["replica-0"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_voucher_of_an_abandoned_incarnation_counts_only_if_it_is_repeated() {
    let (service, genesis) = (start(spec()).await, membership(TRUE));
    service.mount_ledger(0, 1);
    vouch(&service, 0, 10, &genesis).await;
    raise_first_incarnation(&service);
    let (status, _) = vouch(&service, 1, 20, &genesis).await;
    assert_eq!((status, published(&service)), (202, None));

    // A member that waits for its replacement still runs on its volume.
    assert_eq!(vouch(&service, 0, 10, &genesis).await.0, 200);
    assert_published(&service, TRUE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_false_voucher_among_returning_replicas_changes_nothing() {
    let service = start(spec()).await;
    let claims = [FALSE, TRUE, TRUE, TRUE].map(membership);
    let all = (0..4).zip(TRUE).zip(&claims);
    join_all(all.map(|((id, seed), genesis)| vouch(&service, id, seed, genesis))).await;
    assert_published(&service, TRUE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_volume_that_is_bound_in_place_of_an_empty_one_vouches() {
    let (service, genesis) = (start(spec()).await, membership(TRUE));
    vouch(&service, 0, 10, &genesis).await;
    enrol(&service, 1, 60).await;
    assert_eq!(vouch(&service, 1, 20, &genesis).await.0, 200);
    assert_published(&service, TRUE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restoration_goes_on_from_the_vouchers_that_a_stopped_operator_stored() {
    let (service, genesis) = (start(spec()).await, membership(TRUE));
    enrol(&service, 3, 80).await;
    store_voucher(&service, 0, &genesis);
    store_voucher(&service, 1, &genesis);
    assert_eq!(enrol(&service, 2, 70).await.0, 503);
    assert!(pins(&service)["replica-2"].is_null());

    assert_eq!(vouch(&service, 1, 20, &genesis).await.0, 200);
    assert_published(&service, TRUE);
    assert!(pins(&service)["replica-3"].is_null());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_vouchers_end_with_their_replicas() {
    let service = start(spec()).await;
    enrol_others(&service).await;
    store_voucher(&service, 0, &membership(FALSE));
    // The spec had more replicas then.
    store_voucher(&service, 6, &membership(FALSE));
    raise_first_incarnation(&service);
    let (status, answer) = enrol(&service, 0, 50).await;
    assert_eq!(status, 200, "{answer}");
    assert_published(&service, [50, 20, 30, 40]);
}
