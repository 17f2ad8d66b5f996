//! What a long run recorded, and whether it meets the targets.

use std::time::Duration;

use crate::measuring::{Target, float, median};

/// The last throughput, as a share of the first.
const MIN_RATE_RATIO: f64 = 0.9;

/// As in the soak test. Over the last three quarters of a million requests, it is 17 bytes each.
const MAX_GROWTH_MIB: f64 = 12.0;

/// The late restart time, as a multiple of the early one.
const MAX_RESTART_RATIO: f64 = 2.0;

/// A few seconds of load.
#[derive(Debug, Clone)]
pub(crate) struct Slice {
    pub(crate) requests: usize,
    pub(crate) elapsed: Duration,
    /// The resident memory of each sidecar at its end.
    pub(crate) memory_mib: Vec<f64>,
}

#[derive(Debug, Default)]
pub(crate) struct History {
    pub(crate) slices: Vec<Slice>,
    /// Those of a new service, which alternated with the last ones.
    pub(crate) new_service: Vec<Slice>,
    /// Seconds.
    pub(crate) early_restart: f64,
    pub(crate) late_restart: f64,
}

impl History {
    /// `window` is the time over which each throughput is measured.
    pub(crate) fn targets(&self, window: Duration) -> [Target; 4] {
        let first = rate(self.slices.iter(), window);
        let last = rate(self.slices.iter().rev(), window);
        let new = rate(self.new_service.iter(), window);
        let (early, late) = (self.early_restart, self.late_restart);
        let (before, after) = self.largest_growth();
        [
            kept_rate("Throughput at the end, relative to the start", last, first),
            kept_rate(
                "Throughput at the end, relative to a new service",
                last,
                new,
            ),
            Target {
                name: "Largest growth of a sidecar's memory".into(),
                measured: format!("{:.1} MiB (to {after:.1} MiB)", after - before),
                bound: format!("at most {MAX_GROWTH_MIB} MiB"),
                met: after - before <= MAX_GROWTH_MIB,
                slowness: None,
            },
            Target {
                name: "Restart time at the end, relative to that after a tenth".into(),
                measured: format!("{:.2}× ({late:.2} s, {early:.2} s)", late / early),
                bound: format!("at most {MAX_RESTART_RATIO}×"),
                met: late <= MAX_RESTART_RATIO * early,
                slowness: Some(late / early),
            },
        ]
    }

    /// The median memory of the sidecar that grew most: in the third tenth of the slices, when its
    /// caches have filled, and in the last tenth.
    fn largest_growth(&self) -> (f64, f64) {
        let (count, tenth) = (self.slices.len(), self.slices.len().div_ceil(10));
        let level = |replica: usize, start: usize| {
            let slices = self.slices.iter().skip(start).take(tenth);
            median(slices.map(|it| it.memory_mib[replica]))
        };
        let replicas = 0..self.slices.first().map_or(0, |it| it.memory_mib.len());
        let levels = replicas.map(|it| (level(it, count / 5), level(it, count - tenth)));
        let largest = levels.max_by(|a, b| (a.1 - a.0).total_cmp(&(b.1 - b.0)));
        largest.unwrap_or((f64::NAN, f64::NAN))
    }
}

fn kept_rate(name: &'static str, last: f64, baseline: f64) -> Target {
    let percent = (100.0 * last / baseline).floor();
    Target {
        name: name.into(),
        measured: format!("{percent:.0}% ({last:.0}/s, {baseline:.0}/s)"),
        bound: format!("at least {:.0}%", 100.0 * MIN_RATE_RATIO),
        met: last >= MIN_RATE_RATIO * baseline,
        slowness: Some(baseline / last),
    }
}

/// Requests per second in as many slices as fill the window.
fn rate<'a>(slices: impl Iterator<Item = &'a Slice>, window: Duration) -> f64 {
    let (mut requests, mut elapsed) = (0, Duration::ZERO);
    for slice in slices {
        requests += slice.requests;
        elapsed += slice.elapsed;
        if elapsed >= window {
            break;
        }
    }
    float(requests) / elapsed.as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which targets a run of 100 one-second slices meets. The new service is as fast as its middle.
    fn met(
        requests: fn(usize) -> usize,
        memory: fn(usize) -> usize,
        late_restart: f64,
    ) -> [bool; 4] {
        let slices = (0..100).map(|second| Slice {
            requests: requests(second),
            elapsed: Duration::from_secs(1),
            memory_mib: vec![50.0, float(memory(second))],
        });
        let history = History {
            new_service: slices.clone().skip(50).take(10).collect(),
            slices: slices.collect(),
            early_restart: 1.0,
            late_restart,
        };
        history.targets(Duration::from_secs(10)).map(|it| it.met)
    }

    #[test]
    fn a_slowdown_a_leak_and_a_slow_restart_each_miss_their_target() {
        assert_eq!(met(|it| 1000 - it, |it| 4 * it.min(15), 2.0), [true; 4]);
        assert_eq!(
            met(|it| 1000 - 2 * it, |_| 50, 1.0),
            [false, true, true, true]
        );
        assert_eq!(
            met(|it| 1000 + 200 * usize::from(it / 10 == 5), |_| 50, 1.0),
            [true, false, true, true]
        );
        assert_eq!(
            met(|_| 1000, |it| 50 + it / 4, 1.0),
            [true, true, false, true]
        );
        assert_eq!(met(|_| 1000, |_| 50, 2.1), [true, true, true, false]);
    }
}
