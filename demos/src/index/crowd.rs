//! Strangers with new keys, who try to change the ranking.

use std::time::Duration;

use bytes::Bytes;
use byzantine_harness::Service;
use byzantine_harness::eventually::eventually;
use byzantine_harness::exchange::Http;
use byzantine_harness::signing::{post, to_http};
use byzantine_proof::{Origin, SecretKey};
use tokio::task::JoinSet;

use super::ranking;
use super::services::{Providers, false_report};
use crate::narration::{say, step};

/// Requests in flight.
const CLIENTS: usize = 50;

const TIMEOUT: Duration = Duration::from_mins(1);

pub(crate) async fn try_to_change_the_ranks(index: &Service, providers: &Providers, keys: usize) {
    step(&format!(
        "{keys} new keys sign reports against `honest` and for `closed`."
    ));
    let reports = [(&providers.honest, "wrong"), (&providers.closed, "passed")];
    let reports = reports.map(|(of, result)| Bytes::from(false_report(of, result).to_string()));
    let (origin, mut clients) = (index.policy().origin().clone(), JoinSet::new());
    let work = index.replicas().cycle().zip(reports.iter().cycle());
    for (first, (replica, report)) in work.take(CLIENTS).enumerate() {
        let (gateway, origin, report) = (index.gateway(replica), origin.clone(), report.clone());
        clients.spawn_local(async move {
            let http = Http::default();
            for _ in (first..keys).step_by(CLIENTS) {
                let status = send(&http, (&gateway, &origin), "/reports", &report).await;
                assert_eq!(status, 403, "a stranger's report");
            }
        });
    }
    clients.join_all().await;
    say(&format!("{keys} reports: 403."));
    let id = providers.honest.membership().digest();
    let (http, target) = (Http::default(), format!("/providers/{id}/evidence"));
    for (length, expected) in [(100, 400), (300_000, 413)] {
        let body = Bytes::from(vec![b'x'; length]);
        let status = send(&http, (&index.gateway(0), &origin), &target, &body).await;
        assert_eq!(status, expected, "malformed evidence");
        say(&format!("{length} bytes that are not evidence: {status}."));
    }
    assert_eq!(ranking(index).await, ["honest"]);
}

/// Signs a POST with a new key, and returns the status of the certified response.
async fn send(http: &Http, (gateway, origin): (&str, &Origin), target: &str, body: &Bytes) -> u16 {
    let secret = SecretKey::from_seed(&std::array::from_fn(|_| fastrand::u8(..)));
    let request = post(target, body).signed(&secret, origin);
    let request = request.expect("its idempotency key has an expiry");
    eventually("the index responds", async || {
        let response = http.send(to_http(&request, body, gateway), TIMEOUT).await;
        let certified = response
            .ok()
            .filter(|it| it.header("byzantine-proof").is_some());
        certified.map(|it| it.status)
    })
    .await
}
