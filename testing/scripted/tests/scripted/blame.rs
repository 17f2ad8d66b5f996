//! The replicas list the pages that differ, and blame the app or a replica.

use std::cell::RefCell;

use byzantine_adversary::Fault;
use byzantine_harness::Call;
use byzantine_harness::eventually::until;
use byzantine_scripted::{Launch, Process, Reply, Request, Service, run};
use byzantine_status::{Differences, DifferingPage, ObservationKind, Status};
use serde_json::{Value, json};

use crate::restart_points::reports;

/// `/coin` shows one bit and `/noise` many on which replicas do not agree.
async fn tosses(process: Process) -> u8 {
    let random = RefCell::new(fastrand::Rng::with_seed(process.replica.into()));
    let handle = async |request: Request| match request.path.split('?').next() {
        Some("/coin") => Reply::json(200, &random.borrow_mut().bool()),
        Some("/noise") => Reply::json(200, &random.borrow_mut().u64(..)),
        _ => Reply::json(200, &"plain"),
    };
    process.serve(handle).await.code()
}

fn launch() -> Launch {
    Launch::new("None", tosses).with(json!({"app": {"determinism": Value::Null}}))
}

async fn get(service: &Service, target: &str, key: &str) -> u16 {
    let (client, call) = (service.client(), Call::get(target, key));
    client.call(&call, 0).await.status()
}

/// What a ready replica has seen, once it lists this page as expected.
async fn listing(
    service: &Service,
    replica: u8,
    page: &str,
    expected: impl Fn(&DifferingPage) -> bool,
) -> Differences {
    let lists = |status: &Status| {
        let mut pages = status.differences.iter().flat_map(|seen| &seen.pages);
        status.ready && pages.any(|listed| listed.page == page && expected(listed))
    };
    reports(service, replica, lists).await.differences.unwrap()
}

/// The replicas that any but `except` charges with a wrong response.
async fn charged(service: &Service, except: Option<u8>) -> Vec<Option<u8>> {
    let observed = service.observed(except).await.into_iter();
    let wrong = observed.filter(|(_, kind, _)| *kind == ObservationKind::WrongAnswer);
    wrong.map(|(.., subject)| subject).collect()
}

#[test]
fn a_coin_page_is_blamed_on_the_app_and_on_no_replica() {
    run(async {
        let service = launch().start().await;
        for key in ["a", "b", "c"] {
            assert_eq!(get(&service, &format!("/noise?{key}"), key).await, 502);
            assert_eq!(get(&service, "/", &format!("after-{key}")).await, 200);
        }
        for replica in service.replicas() {
            let has_failed = |page: &DifferingPage| (page.requests, page.failed) == (3, 3);
            listing(&service, replica, "GET /noise", has_failed).await;
        }

        let mut keys = 0..;
        let outvoted = async || {
            // With a plain page after each toss, most requests succeed.
            for page in ["/coin", "/"] {
                get(&service, page, &format!("{:?}", keys.next())).await;
            }
            let metrics = service.metrics(0).await.unwrap();
            let losses = |replica| metrics.of_replica("byzantine_divergences_total", replica);
            (0..4).filter(|replica| losses(*replica) > 0.0).count()
        };
        until("two replicas lose a toss", outvoted, |count| *count > 1).await;
        let charges = async || charged(&service, None).await;
        until("no sidecar charges a replica", charges, Vec::is_empty).await;
        for replica in service.replicas() {
            let seen = listing(&service, replica, "GET /coin", |_| true).await;
            assert!(
                seen.nondeterministic && seen.suspects.is_empty(),
                "{seen:?}"
            );
        }
    });
}

#[test]
fn a_liar_is_named_beside_a_page_that_differs() {
    run(async {
        let service = launch().with_fault(2, Fault::WrongAnswer).start().await;
        assert_eq!(get(&service, "/noise", "noise").await, 502);
        for number in 0..12 {
            assert_eq!(get(&service, "/", &number.to_string()).await, 200);
        }
        for replica in [0, 1, 3] {
            let only_the_liar = |page: &DifferingPage| page.requests == 12 && page.replicas == [2];
            let seen = listing(&service, replica, "GET /", only_the_liar).await;
            assert!(!seen.excuses(2), "{seen:?}");
        }
        assert_eq!(charged(&service, Some(2)).await, [Some(2); 3]);
    });
}
