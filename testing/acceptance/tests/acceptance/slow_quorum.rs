//! A response needs a quorum, so beside a liar the others wait for the slowest correct replica.

use byzantine_adversary::Fault;
use byzantine_base::telemetry::status::ObservationKind;
use byzantine_harness::eventually::until;
use byzantine_harness::message::Message;
use byzantine_harness::programs::repository;
use byzantine_harness::service::Part;
use byzantine_harness::{Launch, Service};

const CORRECT: [u8; 3] = [0, 1, 2];
const SLOW: u8 = 2;
const LIAR: u8 = 3;

#[tokio::test(flavor = "multi_thread")]
async fn a_liar_beside_a_slow_replica_causes_no_502_and_no_rebuild() {
    let app = repository().join("testing/acceptance/apps/laggard.py");
    let launch = Launch::command(&["python3", &app.display().to_string()]);
    let mut service = launch.with_fault(LIAR, Fault::WrongAnswer).start().await;
    let apps = CORRECT.map(|it| service.pid(it, Part::App));
    for (count, gateway) in (1..).zip(CORRECT) {
        assert_eq!(write_late(&service, gateway), format!("{count}"));
    }

    let named = (ObservationKind::WrongAnswer, Some(LIAR));
    let look = async || service.observed(Some(LIAR)).await;
    let observed = until("the liar is named", look, |all| {
        all.iter().any(|it| (it.1, it.2) == named)
    })
    .await;
    let blames = |(_, kind, replica): &&(u8, ObservationKind, Option<u8>)| {
        *kind != ObservationKind::ViewChange && replica.is_some_and(|it| it != LIAR)
    };
    assert_eq!(observed.iter().find(blames), None);
    assert_eq!(CORRECT.map(|it| service.pid(it, Part::App)), apps);
    for replica in CORRECT {
        let metrics = service.metrics(replica).await.expect("it runs");
        for other in CORRECT {
            let count = metrics.of_replica("byzantine_divergences_total", other);
            assert!(count.abs() < f64::EPSILON, "{other} at {replica}");
        }
    }
    service.stop().await;
}

/// The verified body of a write that the slow replica executes five seconds after the others.
fn write_late(service: &Service, gateway: u8) -> String {
    let address = service.gateway_address(gateway);
    let request = Message::request("POST", &format!("/late/{SLOW}"), address);
    let response = request.send(address);
    let body = String::from_utf8_lossy(&response.body).into_owned();
    let verified = response.verified(&request, &service.policy(), address);
    verified.unwrap_or_else(|error| panic!("{error}: {body}"));
    assert_eq!(response.status(), 200, "{body}");
    body
}
