//! Takes the primary away under load, and returns the longest wait of any payment each time.

use std::time::Duration;

use tokio::sync::watch;

use crate::comeback::{caught_up, ledgers_are_equal};
use crate::eventually::until;
use crate::network::Network;
use crate::service::Part;
use crate::wallet::Wallet;
use crate::{Launch, Service};

/// Each pays again as soon as it has its answer.
const CLIENTS: usize = 8;

/// Payments before the primary goes, and again afterwards.
const PAYMENTS: usize = 5 * CLIENTS;

/// `byz run` gives up a process at its fifth crash in a minute, so it is started anew before.
const KILLS_A_RUN: usize = 4;

/// Counts the views that a replica left because its link to the primary ended, before any timeout.
const LEFT_FOR_THE_LINK: &str = r#"byzantine_view_changes_total{reason="link"}"#;

pub async fn kill_primaries(kills: usize) -> Vec<Duration> {
    let mut service = Launch::wallet().start().await;
    let mut wallet = Wallet::open(&service.client(), CLIENTS).await;
    let mut waits = Vec::new();
    for kill in 0..kills {
        if kill > 0 && kill.is_multiple_of(KILLS_A_RUN) {
            service.stop().await;
            service.start().await;
            wallet.pay(&format!("started-{kill}"), CLIENTS).await;
        }
        waits.push(longest_wait(&mut wallet, kill_the_primary(&mut service)).await);
        println!("kill {} of {kills}: {:.0?}", kill + 1, waits[kill]);
    }
    nothing_is_lost(service, &wallet).await;
    waits
}

/// Ends when the replica is back, so that what its return costs is measured too.
async fn kill_the_primary(service: &mut Service) {
    let victim = primary(service, 0).await;
    replace(service, victim, || service.kill(victim, Part::Sidecar)).await;
    service.ready(victim).await;
}

/// Clients ask the other gateways: at the one that is cut off they wait as long as they choose to.
pub async fn vanish(network: &Network) -> Duration {
    let service = Launch::wallet().start().await;
    let victim = primary(&service, 0).await;
    let mut wallet = Wallet::open(&service.client_without(victim), CLIENTS).await;
    let wait = longest_wait(&mut wallet, async {
        assert_eq!(
            primary(&service, 0).await,
            victim,
            "it was left for no reason"
        );
        let port = service.peer_port(victim);
        replace(&service, victim, || network.drop_packets(port)).await;
    })
    .await;
    network.heal();
    nothing_is_lost(service, &wallet).await;
    wait
}

async fn longest_wait(wallet: &mut Wallet, fault: impl Future<Output = ()>) -> Duration {
    let (stop, stopped) = watch::channel(false);
    let mut load = wallet.keep_paying(Duration::ZERO, stopped);
    load.more(PAYMENTS).await;
    fault.await;
    load.more(PAYMENTS).await;
    stop.send_replace(true);
    wallet.finish(load).await
}

async fn primary(service: &Service, witness: u8) -> u8 {
    let status = service.status(witness).await;
    status.expect("a replica that runs has a status").primary
}

/// Injects a fault into the primary, and checks that the others leave its view because of the link.
async fn replace(service: &Service, victim: u8, fault: impl FnOnce()) {
    let before = left_for_the_link(service, victim).await;
    fault();
    let seen = async || primary(service, (victim + 1) % 4).await;
    until("another one leads", seen, |primary| *primary != victim).await;
    let left = async || left_for_the_link(service, victim).await;
    until("the link ends the view", left, |count| *count > before).await;
}

async fn left_for_the_link(service: &Service, victim: u8) -> f64 {
    let mut count = 0.0;
    for replica in service.replicas().filter(|replica| *replica != victim) {
        let metrics = service.metrics(replica).await.expect("the replica runs");
        count += metrics
            .value(LEFT_FOR_THE_LINK)
            .expect("every reason is exported");
    }
    count
}

async fn nothing_is_lost(mut service: Service, wallet: &Wallet) {
    wallet.check("after").await;
    caught_up(&mut service, 0).await;
    service.stop().await;
    ledgers_are_equal(&service);
}
