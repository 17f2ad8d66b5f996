//! Clients that overload a service of the app `target`, beside one whose latencies are returned.

pub mod crowd;
pub mod repeats;

use std::time::{Duration, Instant};

/// Sends requests one after another until `end`, and returns their latencies, sorted.
///
/// A client that is kept out gets responses only before the attack takes hold and after it, so one
/// must arrive in its second half.
async fn latencies(end: Instant, request: impl AsyncFn(usize)) -> Vec<Duration> {
    let middle = Instant::now() + end.saturating_duration_since(Instant::now()) / 2;
    let (mut took, mut served) = (Vec::new(), false);
    while Instant::now() < end {
        let started = Instant::now();
        served |= started > middle;
        request(took.len()).await;
        took.push(started.elapsed());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert!(served, "the client was kept out: {took:?}");
    took.sort_unstable();
    took
}
