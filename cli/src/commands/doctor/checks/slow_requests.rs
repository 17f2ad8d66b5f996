//! Finds the requests that are always slow.

use std::time::Duration;

use crate::commands::doctor::run::rounds::{Rounds, SLOW};
use crate::commands::doctor::run::settings::Settings;

/// Returns the index and the shortest duration of each request that was slow every time. A request
/// that is slow only sometimes more likely met a cold start or a busy machine.
pub(crate) fn slow_requests(settings: &Settings, all: &[&Rounds]) -> Vec<(usize, Duration)> {
    let count = settings.exchanges.len();
    let slow = (0..count).filter_map(|index| {
        let durations = all.iter().flat_map(|it| it.durations_of(index, count));
        let least = durations.min().filter(|least| *least >= SLOW)?;
        Some((index, least))
    });
    slow.collect()
}
