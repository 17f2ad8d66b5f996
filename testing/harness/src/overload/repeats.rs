//! Questions that cost little to ask and much to answer.

use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use crate::{Call, Load, Service};

/// Clients that repeat one request.
const CLIENTS: usize = 32;

/// For how long.
const TIME: Duration = Duration::from_secs(8);

/// Returns the other client's latencies, sorted.
pub async fn round(service: &Service) -> Vec<Duration> {
    let client = service.client();
    // Small answers that share a batch with large ones.
    let calls = (0..200).flat_map(|number| {
        let large = Call::get(format!("/big?{number}"), format!("large-{number}"));
        let small = Call::get("/count", format!("small-{number}"));
        [large, small]
    });
    Load::start(&client, calls.collect(), 400).finish().await;
    let (mut repeating, end) = (JoinSet::new(), Instant::now() + TIME);
    for number in 0..CLIENTS {
        let (client, call) = (
            client.clone(),
            Call::get("/count", format!("small-{number}")),
        );
        repeating.spawn(async move {
            while Instant::now() < end {
                // Whether it is answered is not what is asked here.
                let _ = client.once(&call, 0).await;
            }
        });
    }
    let took = super::latencies(end, async |number| {
        let call = Call::get("/", format!("polite-{number}"));
        assert_eq!(client.call(&call, 0).await.status(), 200);
    })
    .await;
    repeating.join_all().await;
    took
}
