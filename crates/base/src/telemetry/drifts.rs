//! The recent calls in which the app saw something of its machine, which may explain a difference.

use std::collections::VecDeque;

use byzantine_consensus::limits::BATCH_REQUESTS;
use byzantine_determinism::Drift;

/// How many drifts are kept: enough for a whole batch, and as many before it.
const LIMIT: usize = 2 * BATCH_REQUESTS;

/// `K` names a call.
#[derive(Debug, Default)]
pub struct Drifts<K>(VecDeque<(K, Drift)>);

impl<K: Copy + PartialEq> Drifts<K> {
    /// Replaces what is known of an earlier attempt at this call.
    pub fn set(&mut self, call: K, drift: Option<Drift>) {
        self.0.retain(|it| it.0 != call);
        self.0.extend(drift.map(|it| (call, it)));
        if self.0.len() > LIMIT {
            self.0.pop_front();
        }
    }

    /// The drift of the first call that `matches`.
    pub fn find(&self, matches: impl Fn(K) -> bool) -> Option<Drift> {
        self.0.iter().find(|it| matches(it.0)).map(|it| it.1)
    }
}
