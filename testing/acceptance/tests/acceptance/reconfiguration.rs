//! Members, keys and HTTP settings change under load, and no payment is lost or repeated.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::byz;
use byzantine_harness::reconfigure::{
    all_in, apply, configuration, for_all, for_one, keygen, save,
};
use byzantine_harness::service::Part;
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Call, Client, Launch, Load, Service};
use serde_json::json;
use tokio::sync::watch;

const PAUSE: Duration = Duration::from_millis(40);

/// Continuous payments by a client that was given only the first policy.
pub(crate) struct Payments {
    client: Arc<Client>,
    wallet: Wallet,
    load: Load,
    stop: watch::Sender<bool>,
}

impl Payments {
    pub(crate) async fn start(client: Arc<Client>) -> Self {
        let wallet = Wallet::open(&client, 4).await;
        let (stop, stopped) = watch::channel(false);
        let mut load = wallet.keep_paying(PAUSE, stopped);
        load.more(10).await;
        Self {
            client,
            wallet,
            load,
            stop,
        }
    }

    pub(crate) async fn go_on(&mut self) {
        self.load.more(10).await;
    }

    /// Checks that every acknowledged payment was made exactly once.
    pub(crate) async fn check(mut self) -> Wallet {
        self.go_on().await;
        self.stop.send(true).unwrap();
        self.wallet.finish(self.load).await;
        self.wallet.check("end").await;
        assert!(
            self.client.liars().is_empty(),
            "{:?}",
            self.client.refusals()
        );
        self.wallet
    }
}

/// Shows that `replica` votes: there is no quorum of four without it while another one is paused.
async fn votes(service: &mut Service, replica: u8, key: &str) {
    service.ready(replica).await;
    let other = (replica + 1) % 4;
    service.pause(other);
    let (client, call) = (service.following(None), Call::get("/total", key));
    assert_eq!(client.call(&call, replica.into()).await.status(), 200);
    service.resume(other);
}

#[tokio::test(flavor = "multi_thread")]
async fn two_replicas_are_replaced_in_turn_and_all_keys_rotate() {
    let mut service = Launch::wallet().start().await;
    let policy = fs::read(service.policy_file()).unwrap();
    let mut payments = Payments::start(service.following(None)).await;

    fs::remove_dir_all(service.replica_directory(2).join("keys")).unwrap();
    service.kill(2, Part::Sidecar);
    apply(&service, &["--replace", "2"]).await;
    all_in(&mut service, 1, 1).await;
    payments.go_on().await;
    apply(&service, &["--replace", "0"]).await;
    all_in(&mut service, 2, 2).await;
    votes(&mut service, 0, "both-new").await;

    let key = service.replica_directory(1).join("keys/vote.key");
    let before = fs::read(&key).unwrap();
    apply(&service, &["--rotate", "all"]).await;
    all_in(&mut service, 3, 3).await;
    assert_ne!(fs::read(&key).unwrap(), before);
    let wallet = payments.check().await;

    service.stop().await;
    service.start().await;
    all_in(&mut service, 3, 3).await;
    wallet.check("restarted").await;
    assert_eq!(fs::read(service.policy_file()).unwrap(), policy);
    let status = byz(["status", "--data", &service.data().display().to_string()]);
    let line = "configuration 3, epoch 3, app version initial";
    assert!(status.output.contains(line), "{status:#?}");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn four_replicas_become_seven_and_four_again() {
    let mut service = Launch::wallet().start().await;
    let mut payments = Payments::start(service.following(None)).await;
    apply(&service, &["--faults", "2"]).await;
    service.expect_replicas(7);
    all_in(&mut service, 1, 1).await;
    payments.go_on().await;

    // The command line is the same, and still says f = 1.
    service.stop().await;
    service.start().await;
    service.pause(0);
    service.pause(1);
    let (client, call) = (service.following(None), Call::get("/total", "five"));
    assert_eq!(client.call(&call, 2).await.status(), 200);
    service.resume(0);
    service.resume(1);
    payments.go_on().await;

    apply(&service, &["--faults", "1"]).await;
    assert_eq!(service.pid(6, Part::Sidecar), None);
    service.expect_replicas(4);
    all_in(&mut service, 2, 2).await;
    payments.check().await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_approves_members_that_never_start() {
    let mut service = Launch::wallet().start().await;
    let mut payments = Payments::start(service.following(None)).await;
    let files = ["r4", "r5", "r6"].map(|name| {
        let directory = service.data().with_file_name(format!("{name}-keys"));
        keygen(&service, name, &[], &directory)
    });
    let mut change = vec!["apply", "--no-wait", "--faults", "2"];
    change.extend(files.iter().flat_map(|file| ["--add", file]));
    let approved = for_all(&service, &change).await;
    assert!(approved.output.contains("replica 6 joins"), "{approved:#?}");
    for replica in service.replicas() {
        configuration(&service, replica, |it| it.successor.is_some()).await;
    }
    payments.load.more(50).await;
    for replica in service.replicas() {
        let found = configuration(&service, replica, |_| true).await;
        let successor = found.successor.unwrap();
        assert_eq!(
            (found.number, successor.approves, successor.approvals),
            (0, false, 0)
        );
        assert!(successor.detail.contains('4'), "{}", successor.detail);
    }
    let second = for_all(&service, &["apply", "--rotate", "0"]).await;
    assert!(second.errors.contains("another change"), "{second:#?}");

    let withdrawn = for_all(&service, &["withdraw"]).await;
    assert!(withdrawn.output.contains("withdrew"), "{withdrawn:#?}");
    configuration(&service, 0, |it| it.successor.is_none()).await;
    apply(&service, &["--key-retention", "2h"]).await;
    all_in(&mut service, 1, 0).await;
    payments.check().await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_sleeps_through_several_reconfigurations() {
    const SLEEPER: u8 = 3;
    let mut service = Launch::wallet().start().await;
    let mut payments = Payments::start(service.following(Some(SLEEPER))).await;
    service.pause(SLEEPER);
    for change in [
        &["--rotate", "0", "--rotate", "1", "--rotate", "2"][..],
        &["--max-body", "2MB"],
        &["--rotate", "all"],
    ] {
        apply(&service, change).await;
        payments.go_on().await;
    }
    service.resume(SLEEPER);
    all_in(&mut service, 3, 2).await;
    payments.check().await;
    caught_up(&mut service, SLEEPER).await;
    votes(&mut service, SLEEPER, "awake").await;

    // Under the lower limit, a body that no frame carries still needs a quorum of copies.
    service.pause(2);
    service.pause(SLEEPER);
    let large = Call::post("/payments", &json!(" ".repeat(1_500_000)), "large");
    let refusal = service.client().send(&large, 0).await.unwrap().text();
    assert!(
        refusal.contains("too few replicas have received"),
        "{refusal}"
    );
    service.resume(2);
    service.resume(SLEEPER);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quorum_of_administrators_approves_a_mailed_rotation() {
    let mut service = Launch::wallet().start().await;
    let mut payments = Payments::start(service.following(None)).await;
    let propose = async |name, options: &[&str], directory: std::path::PathBuf| {
        let keys = format!("1={}", keygen(&service, name, options, &directory));
        let mut proposed = for_one(&service, 0, &["propose", "--rotate", &keys]).await;
        proposed.output = format!("Hello,\n\n{}", proposed.output).replace('\n', "\r\n> ");
        save(&service, &format!("{name}.mail"), &proposed)
    };
    let forged = propose("other", &[], service.data().with_file_name("other-keys")).await;
    let refused = for_one(&service, 1, &["approve", &forged]).await;
    assert!(
        refused.errors.contains("keys that are not in"),
        "{refused:#?}"
    );

    let next = propose("r1", &["--next"], service.replica_directory(1).join("keys")).await;
    for replica in [0, 1] {
        let approved = for_one(&service, replica, &["approve", "--no-wait", &next]).await;
        assert!(
            approved.output.contains("replica 1 gets new keys"),
            "{approved:#?}"
        );
    }
    configuration(&service, 0, |it| {
        it.successor.as_ref().is_some_and(|it| it.approvals == 2)
    })
    .await;
    payments.go_on().await;
    let status = async || byz(["status", "--admin", &service.administration(0)]).output;
    until("two approvals are shown", status, |it| {
        it.contains("2 of 3 approvals")
    })
    .await;
    let last = for_one(&service, 2, &["approve", &next]).await;
    assert!(last.output.contains("is in effect (epoch 1)"), "{last:#?}");
    all_in(&mut service, 1, 1).await;
    let stale = for_one(&service, 3, &["approve", &forged]).await;
    assert!(
        stale.errors.contains("propose the change again"),
        "{stale:#?}"
    );
    payments.check().await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proposal_with_client_signatures_can_be_approved() {
    let mut service = Launch::wallet().start().await;
    let proposed = for_one(&service, 0, &["propose", "--client-signatures", "on"]).await;
    let file = save(&service, "signatures", &proposed);
    let approved = for_one(&service, 0, &["approve", "--dry-run", &file]).await;
    assert_eq!(approved.code, Some(0), "{approved:#?}");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_options_reconfigure_the_service_with_consent() {
    let status = async |service: &Service, key: &str| {
        let call = Call::post("/payments", &json!(" ".repeat(3000)), key);
        service.client().send(&call, 0).await.unwrap().status
    };
    let mut service = Launch::wallet().start().await;
    assert_eq!(status(&service, "first").await, 400);
    service.stop().await;
    let smaller = Launch::wallet().with_options(&["--max-body", "2000", "--replicas", "5"]);
    service.reconfigure(smaller.clone());
    service.spawn();
    service.printed("add --reconfigure").await;
    service.kill_everything();

    service.reconfigure(smaller.with_options(&["--reconfigure"]));
    service.start().await;
    service.expect_replicas(5);
    all_in(&mut service, 2, 1).await;
    service.printed("reconfigured: configuration 2").await;
    assert_eq!(status(&service, "second").await, 413);
    service.stop().await;

    // A higher limit has never needed a flag.
    service.reconfigure(Launch::wallet().with_options(&["--max-body", "9000", "--replicas", "5"]));
    service.start().await;
    all_in(&mut service, 3, 1).await;
    assert_eq!(status(&service, "third").await, 400);
    service.stop().await;
}
