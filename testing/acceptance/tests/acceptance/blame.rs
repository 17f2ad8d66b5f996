//! `byz status` lists the pages that differ, blames the app or a replica, and advises what works.

use byzantine_adversary::Fault;
use byzantine_base::telemetry::status::ObservationKind;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{Ran, byz, repository};
use byzantine_harness::{Call, Launch, Service};

fn app() -> Launch {
    let app = repository().join("testing/acceptance/apps/tosses.py");
    Launch::command(&["python3", &app.display().to_string()])
}

fn tosses(state: &str) -> Launch {
    app().with_options(&["--state", state])
}

async fn get(service: &Service, target: &str, key: &str) -> u16 {
    let (client, call) = (service.client(), Call::get(target, key));
    client.call(&call, 0).await.status()
}

/// The status once the service serves and it contains a text.
async fn status_with(service: &Service, text: &str) -> String {
    let data = service.data().display().to_string();
    let status = async || byz(["status", "--data", &data]);
    let has_it = |it: &Ran| it.code == Some(0) && it.output.contains(text);
    until(text, status, has_it).await.output
}

#[tokio::test(flavor = "multi_thread")]
async fn a_coin_page_is_blamed_on_the_app_and_on_no_replica() {
    let mut service = tosses("none").start().await;
    for key in ["a", "b", "c"] {
        assert_eq!(get(&service, &format!("/noise?{key}"), key).await, 502);
        assert_eq!(get(&service, "/", &format!("after-{key}")).await, 200);
    }
    status_with(&service, "- GET /noise: 3 requests, of which 3 got a 502\n").await;

    let mut keys = 0..;
    let outvoted = async || {
        // With a plain page after each toss, most requests succeed.
        for page in ["/coin", "/"] {
            get(&service, page, &format!("{:?}", keys.next())).await;
        }
        let metrics = service.metrics(0).await.expect("it serves metrics");
        let counts = (0..4).map(|it| metrics.of_replica("byzantine_divergences_total", it));
        counts.filter(|it| *it > 0.0).count()
    };
    until("two replicas lose a toss", outvoted, |it| *it > 1).await;
    let text = status_with(&service, "- GET /coin: ").await;
    assert!(text.contains("the app is not deterministic"), "{text}");
    assert!(!text.contains("wrong response"), "{text}");
    let observed = async || service.observed(None).await;
    until("no sidecar charges a replica", observed, |all| {
        all.iter().all(|it| it.1 != ObservationKind::WrongAnswer)
    })
    .await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_liar_is_named_beside_a_page_that_differs() {
    let launch = tosses("none").with_fault(2, Fault::WrongAnswer);
    let mut service = launch.start().await;
    assert_eq!(get(&service, "/noise", "noise").await, 502);
    for it in 0..12 {
        assert_eq!(get(&service, "/", &it.to_string()).await, 200);
    }
    let text = status_with(&service, "- GET /: 12 requests, only on replica 2\n").await;
    assert!(text.contains("wrong response (replica 2)"), "{text}");
    assert_eq!(text.matches("wrong response").count(), 1, "{text}");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_data_that_differs_is_named_with_the_command_that_chooses_a_replica() {
    let project = tempfile::tempdir().expect("a temporary directory can be made");
    let mut service = tosses("directory").in_project(project.path()).start().await;
    let call = Call::post("/noise", &serde_json::Value::Null, "noise");
    assert_eq!(service.client().call(&call, 0).await.status(), 502);
    let data = service.data().display().to_string();
    byz(["snapshot", "--data", &data]);
    let command = format!("`byz recover --data {data} --from-files --replica N`");
    let text = status_with(&service, &command).await;
    assert!(text.contains("stored.txt (content)"), "{text}");
    service.stop().await;
}
