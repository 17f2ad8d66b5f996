//! Waits for a condition that no event announces.

use std::time::{Duration, Instant};

/// The limit on any wait for something that must happen. It only keeps a failing test from hanging,
/// so it is far longer than a slow or busy machine needs.
pub const PATIENCE: Duration = Duration::from_mins(2);

const SHORTEST_PAUSE: Duration = Duration::from_millis(1);
const LONGEST_PAUSE: Duration = Duration::from_millis(20);

/// The result of checking a condition once: a `bool`, or an `Option` of what was found.
pub trait Attempt {
    /// What a successful attempt yields.
    type Value;

    /// The value, if the attempt has succeeded.
    fn value(self) -> Option<Self::Value>;
}

impl Attempt for bool {
    type Value = ();

    fn value(self) -> Option<()> {
        self.then_some(())
    }
}

impl<T> Attempt for Option<T> {
    type Value = T;

    fn value(self) -> Option<T> {
        self
    }
}

/// Repeats `attempt` until it succeeds. Panics after [`PATIENCE`], naming `what` it waited for.
#[track_caller]
pub fn eventually<A: Attempt>(what: &str, mut attempt: impl FnMut() -> A) -> A::Value {
    let began = Instant::now();
    loop {
        if let Some(value) = attempt().value() {
            return value;
        }
        std::thread::sleep(next_pause(what, began));
    }
}

/// The same as [`eventually`], while the runtime's other tasks continue.
pub async fn eventually_async<A: Attempt>(what: &str, mut attempt: impl FnMut() -> A) -> A::Value {
    let began = Instant::now();
    loop {
        if let Some(value) = attempt().value() {
            return value;
        }
        tokio::time::sleep(next_pause(what, began)).await;
    }
}

/// Pauses grow with the wait, so that a short one ends promptly and a long one costs little.
#[track_caller]
fn next_pause(what: &str, began: Instant) -> Duration {
    let waited = began.elapsed();
    assert!(waited < PATIENCE, "timed out waiting for {what}");
    (waited / 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)
}
