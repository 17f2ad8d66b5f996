//! One replica of four is faulty, as the first primary or as a backup, while payments go through
//! all gateways: every payment is made exactly once, and nobody but the faulty one is blamed.
//!
//! The acceptance tests have these faults in the other role, and the slow and the crashing replica.

use std::sync::Arc;
use std::time::Duration;

use byzantine_adversary::Fault;
use byzantine_base::telemetry::status::ObservationKind;
use byzantine_harness::eventually::until;
use byzantine_harness::metrics::Metrics;
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Client, size};
use byzantine_scripted::{Service, run};

use crate::crashes::wallet::{in_flight, launch, ledgers_are_equal, payments};

const PRIMARY: u8 = 0;
const BACKUP: u8 = 2;

/// How long a client waits for a mute gateway in the short form, before it tries the next one.
const MUTE_TIMEOUT: Duration = Duration::from_secs(2);

#[test]
fn a_backup_that_is_mute() {
    run(survive(Fault::Mute, BACKUP));
}

#[test]
fn a_backup_that_equivocates() {
    run(survive(Fault::Equivocate, BACKUP));
}

#[test]
fn a_primary_whose_app_answers_wrongly() {
    run(survive(Fault::WrongAnswer, PRIMARY));
}

#[test]
fn a_primary_that_lies_to_clients() {
    run(survive(Fault::LyingGateway, PRIMARY));
}

#[test]
fn a_backup_that_corrupts_votes() {
    run(survive(Fault::CorruptVotes, BACKUP));
}

async fn survive(fault: Fault, liar: u8) {
    let mut service = launch().with_fault(liar, fault).start().await;
    let client = client(&service, fault);
    let mut wallet = Wallet::open(&client, in_flight()).await;
    wallet.pay("all", payments()).await;
    wallet.check("all").await;
    wallet.repeat(6).await;
    let expected = Vec::from_iter((fault == Fault::LyingGateway).then_some(usize::from(liar)));
    assert_eq!(client.liars(), expected, "{:?}", client.refusals());
    noticed(&service, fault, liar).await;
    nobody_else_is_blamed(&service, liar).await;
    service.stop().await;
    ledgers_are_equal(&service);
}

fn client(service: &Service, fault: Fault) -> Arc<Client> {
    if fault != Fault::Mute || size::given(size::PAYMENTS_VARIABLE).is_some() {
        return service.client();
    }
    let gateways = service.replicas().map(|replica| service.gateway(replica));
    let client = Client::new(gateways.collect(), service.policy());
    Arc::new(client.with_timeout(MUTE_TIMEOUT))
}

/// What the correct replicas are to say of this fault, in the status and in the metrics.
async fn noticed(service: &Service, fault: Fault, liar: u8) {
    let Some(kind) = evidence_of(fault) else {
        return;
    };
    let look = async || service.observed(Some(liar)).await;
    let found = until("the fault is noticed", look, |observed| {
        observed
            .iter()
            .any(|(_, seen, replica)| (*seen, *replica) == (kind, Some(liar)))
    })
    .await;
    for (observer, ..) in found
        .iter()
        .filter(|seen| (seen.1, seen.2) == (kind, Some(liar)))
    {
        let metrics = service
            .metrics(*observer)
            .await
            .expect("a correct replica serves metrics");
        assert!(
            counted(&metrics, fault, liar) > 0.0,
            "replica {observer}, {fault}: {metrics:?}"
        );
    }
}

/// What a correct replica can prove or measure. A crash and silence are facts, not blame; what a
/// gateway tells its clients, the other replicas never see.
fn evidence_of(fault: Fault) -> Option<ObservationKind> {
    match fault {
        Fault::Equivocate => Some(ObservationKind::Equivocation),
        Fault::WrongAnswer => Some(ObservationKind::WrongAnswer),
        Fault::CorruptVotes => Some(ObservationKind::BadSignature),
        Fault::Mute => Some(ObservationKind::Silent),
        Fault::Slow => Some(ObservationKind::Slow),
        Fault::Crash | Fault::LyingGateway | Fault::FalseSnapshot => None,
    }
}

fn counted(metrics: &Metrics, fault: Fault, liar: u8) -> f64 {
    match fault {
        Fault::Equivocate => metrics.of_replica("byzantine_equivocations_total", liar),
        Fault::WrongAnswer => metrics.of_replica("byzantine_divergences_total", liar),
        Fault::CorruptVotes => metrics.of_kind("byzantine_rejections_total", "signature"),
        // Silence has no counter: links stand, and nothing comes.
        _ => 1.0,
    }
}

/// No correct replica says anything bad of another one, or of itself.
async fn nobody_else_is_blamed(service: &Service, liar: u8) {
    let observed = service.observed(Some(liar)).await;
    let accusations = observed.iter().filter(|(_, kind, replica)| {
        *kind != ObservationKind::ViewChange && replica.is_some_and(|replica| replica != liar)
    });
    let accusations: Vec<_> = accusations.collect();
    assert!(
        accusations.is_empty(),
        "correct replicas are accused: {accusations:?}"
    );
    for replica in service.replicas().filter(|replica| *replica != liar) {
        let metrics = service
            .metrics(replica)
            .await
            .expect("a correct replica serves metrics");
        for other in service.replicas().filter(|other| *other != liar) {
            for name in [
                "byzantine_equivocations_total",
                "byzantine_divergences_total",
            ] {
                let count = metrics.of_replica(name, other);
                assert!(
                    count.abs() < f64::EPSILON,
                    "{name} of {other} is {count} at {replica}"
                );
            }
        }
    }
}
