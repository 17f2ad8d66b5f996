//! Programs that nobody changed, with identifiers, tokens and times of their own: every answer is
//! certified, also after an app was killed and fed its history. `cargo xtask programs` has more.

use std::time::Instant;

use byzantine_acceptance::unmodified::Unmodified;
use byzantine_acceptance::{Call, Client, Launch, Service};

/// A request of each kind, many times.
const REQUESTS: usize = 60;

#[tokio::test(flavor = "multi_thread")]
async fn express_answers_alike_everywhere() {
    answers_alike("express").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn flask_answers_alike_everywhere() {
    answers_alike("flask").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_of_the_model_context_protocol_answers_alike_everywhere() {
    answers_alike("mcp").await;
}

async fn answers_alike(name: &'static str) {
    if let Some(program) = Unmodified::install(name) {
        let answered = program.provided(REQUESTS).await;
        assert_eq!(answered, (REQUESTS, REQUESTS, false));
    }
}

/// Two services side by side, asked in turns: what else this machine does slows both.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_takes_hardly_longer() {
    const SERVER: &str =
        "require('http').createServer((_, to) => to.end('well')).listen(process.env.PORT)";
    let Some(_npm) = Unmodified::install("express") else {
        return;
    };
    let mut services = Vec::new();
    for determinism in ["own", "provided"] {
        let launch = Launch::command(&["node", "-e", SERVER]).beside_others();
        let launch = launch.with_options(&["--determinism", determinism]);
        services.push(launch.start().await);
    }
    let clients: Vec<_> = services.iter().map(Service::client).collect();
    let mut ratios = Vec::new();
    for pair in 0..10 {
        let (mut own, mut provided) = (0.0, 0.0);
        for number in 0..30 {
            let call = Call::get("/", format!("{pair}-{number}"));
            own += duration(&clients[0], &call).await;
            provided += duration(&clients[1], &call).await;
        }
        ratios.push(provided / own);
    }
    ratios.sort_by(f64::total_cmp);
    let median = f64::midpoint(ratios[4], ratios[5]);
    println!("a request takes {median:.3} of the time that it takes with the app's own clock");
    assert!(median < 1.25, "{ratios:?}");
    for service in &mut services {
        service.stop().await;
    }
}

/// How many seconds a request takes.
async fn duration(client: &Client, call: &Call) -> f64 {
    let began = Instant::now();
    assert_eq!(client.call(call, 0).await.status(), 200);
    began.elapsed().as_secs_f64()
}
