//! Waiting for what must come true, with a deadline so generous that only a defect misses it.

use std::fmt::Debug;
use std::time::Duration;

use tokio::time::Instant;

/// Until when something must have happened, unless a test says otherwise.
pub const DEADLINE: Duration = Duration::from_secs(90);

/// Between two looks at something that cannot announce itself, such as another process.
const PAUSE: Duration = Duration::from_millis(50);

/// Looks until `seen` gives a value.
pub async fn eventually<T>(what: &str, seen: impl AsyncFnMut() -> Option<T>) -> T {
    within(DEADLINE, what, seen).await
}

/// The same with another deadline.
pub async fn within<T>(
    deadline: Duration,
    what: &str,
    mut seen: impl AsyncFnMut() -> Option<T>,
) -> T {
    let started = Instant::now();
    loop {
        if let Some(value) = seen().await {
            return value;
        }
        assert!(
            started.elapsed() < deadline,
            "after {deadline:?} still not: {what}"
        );
        tokio::time::sleep(PAUSE).await;
    }
}

/// Looks until `value` satisfies `enough`, and shows the last one if it never does.
pub async fn until<T: Debug>(
    what: &str,
    mut value: impl AsyncFnMut() -> T,
    enough: impl Fn(&T) -> bool,
) -> T {
    let started = Instant::now();
    loop {
        let seen = value().await;
        if enough(&seen) {
            return seen;
        }
        assert!(
            started.elapsed() < DEADLINE,
            "still not: {what}; the last seen: {seen:#?}"
        );
        tokio::time::sleep(PAUSE).await;
    }
}
