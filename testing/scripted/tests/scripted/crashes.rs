//! Processes are killed while payments go on, and started again: nothing acknowledged is lost, and
//! nothing runs twice.

pub(crate) mod wallet;

use byzantine_harness::Call;
use byzantine_harness::wallet::Wallet;
use byzantine_scripted::{Part, Service, run};
use serde_json::json;
use wallet::{in_flight, launch, ledgers_are_equal, payments};

use crate::connections::wire::caught_up;

#[test]
fn the_primarys_sidecar_is_killed_under_load() {
    run(killed_under_load(0, Part::Sidecar));
}

#[test]
fn a_backups_sidecar_is_killed_under_load() {
    run(killed_under_load(3, Part::Sidecar));
}

#[test]
fn an_app_is_killed_under_load() {
    run(killed_under_load(1, Part::App));
}

async fn killed_under_load(victim: u8, part: Part) {
    let mut service = launch().start().await;
    let mut wallet = Wallet::open(&service.client(), in_flight()).await;
    // At least two rounds of payments are still to come at the first kill.
    wallet.set_in_flight(in_flight().div_ceil(2));
    let mut load = wallet.start("killed", payments());
    load.reached(payments() / 4).await;
    service.kill(victim, part);
    load.reached(payments() / 2).await;
    service.kill_when_back(victim, part).await;
    wallet.finish(load).await;
    wallet.check("killed").await;
    wallet.repeat(6).await;
    caught_up(&service).await;
    votes_again(&service, victim).await;
    service.stop().await;
    ledgers_are_equal(&service);
}

/// While another replica stands still, there is a quorum only if the one that was killed votes.
async fn votes_again(service: &Service, victim: u8) {
    let (other, client) = ((victim + 1) % 4, service.client());
    service.pause(other);
    for number in 0..2 {
        let call = Call::get("/total", format!("votes-{number}"));
        let gateway = client.call(&call, victim.into()).await.gateway;
        assert_eq!(gateway, usize::from(victim), "{:?}", client.refusals());
    }
    service.resume(other);
}

#[test]
fn a_client_whose_gateway_dies_gets_the_first_answer_from_another() {
    run(async {
        let service = launch().start().await;
        let (client, account) = (service.client(), json!({"owner": "ada", "opening": 7}));
        let open = Call::post("/accounts", &account, "the-only-key");
        let first = client.call(&open, 2).await;
        assert_eq!(first.gateway, 2);
        service.kill(2, Part::Sidecar);
        let again = client.call(&open, 2).await;
        assert_eq!(again.leaf(), first.leaf());
        assert_eq!(again.verified.body, first.verified.body);
        let other = Call {
            body: "{}".into(),
            ..open
        };
        let reused = client.call(&other, 1).await;
        assert_eq!(reused.status(), 422, "{reused:?}");
        service.ready(2).await;
    });
}
