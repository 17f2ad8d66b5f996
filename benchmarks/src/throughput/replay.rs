//! Measures how fast a killed app gets its history again.

use std::time::{Duration, Instant};

use byzantine_harness::Service;
use byzantine_harness::eventually::DEADLINE;
use byzantine_harness::service::Part;

/// The calls in the history for each second of a round.
pub(crate) const CALLS_PER_SECOND: u32 = 8000;

/// Each look at the status takes a little from the replay.
const INTERVAL: Duration = Duration::from_millis(20);

/// Kills one app, and returns the calls per second from the first that is seen replayed to the last.
pub(crate) async fn rate(service: &Service, replica: u8) -> Result<f64, String> {
    let status = async || service.status(replica).await.ok_or("a sidecar has ended");
    let before = status().await?;
    let (start, end) = (
        before.past.replayed_calls,
        before.past.replayed_calls + before.ordinal,
    );
    service.kill(replica, Part::App);
    let (killed, mut first) = (Instant::now(), None);
    while killed.elapsed() < DEADLINE {
        tokio::time::sleep(INTERVAL).await;
        let (replayed, now) = (status().await?.past.replayed_calls, Instant::now());
        if replayed >= end {
            let (since, from) = first.unwrap_or((killed, start));
            let calls = u32::try_from(end - from).unwrap_or(u32::MAX);
            return Ok(f64::from(calls) / (now - since).as_secs_f64());
        }
        first = first.or((replayed > start).then_some((now, replayed)));
    }
    Err(format!("the replay took longer than {DEADLINE:?}"))
}
