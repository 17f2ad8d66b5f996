//! Programs that nobody changed, with identifiers, tokens and times of their own: every answer is
//! certified, also after an app was killed and fed its history. `cargo xtask programs` has more.

use byzantine_harness::unmodified::Unmodified;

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
