//! Whether memory and disk stayed where they were.
//!
//! A straight line is laid through each series, the first third left out: caches fill then, and
//! nothing is old enough to be forgotten. What the line gains over the rest is the growth.

use super::footprint::{Sample, Taken};
use crate::measuring::Target;

/// What the memory of a process may gain over the run: a restart makes it small again, so that a
/// line through it swings by some megabytes; a leak of one kilobyte a payment is far above.
const MEMORY_GROWTH: f64 = 12.0 * 1024.0 * 1024.0;

/// What a payment leaves on each disk for ever: its leaf, its request's name and key, its nodes
/// of the tree, and its share of the batch's leaf and of pages that are not full.
const LEFT_FOR_EVER: f64 = 3.0 * 1024.0;

/// Pages that the store reserves and has no use for yet: files grow in steps.
const SLACK: f64 = 16.0 * 1024.0 * 1024.0;

const MIB: f64 = 1024.0 * 1024.0;

/// For each series, the replica in which it grew most.
pub(super) fn judge(samples: &[Sample]) -> [Target; 5] {
    let settled = &samples[samples.len() / 3..];
    let replicas = settled.first().map_or(0, |sample| sample.replicas.len());
    let target = |name: &str, bound: f64, of: fn(&Taken) -> Option<u64>| {
        let growths = (0..replicas).map(|it| growth(settled, |sample| of(&sample.replicas[it])));
        let largest = growths.reduce(f64::max).unwrap_or_default();
        let name = format!("Largest growth of {name}, in MiB");
        Target::at_most(&name, largest / MIB, bound / MIB).required()
    };
    let payments = paid(settled);
    let ledger = format!("a ledger over {payments:.0} payments");
    [
        target("a sidecar's memory", MEMORY_GROWTH, |taken| taken.sidecar),
        target("an app's memory", MEMORY_GROWTH, |taken| taken.app),
        target(&ledger, payments.mul_add(LEFT_FOR_EVER, SLACK), |taken| {
            Some(taken.ledger)
        }),
        target("a journal", SLACK, |taken| Some(taken.journal)),
        target("a replica's snapshots", SLACK, |taken| {
            Some(taken.snapshots)
        }),
    ]
}

#[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
fn paid(samples: &[Sample]) -> f64 {
    match (samples.first(), samples.last()) {
        (Some(first), Some(last)) => (last.acknowledged - first.acknowledged) as f64,
        _ => 0.0,
    }
}

/// What the line of least squares gains from the first sample to the last.
#[allow(clippy::cast_precision_loss, reason = "bytes are far below 2^52")]
fn growth(samples: &[Sample], value: impl Fn(&Sample) -> Option<u64>) -> f64 {
    let points: Vec<(f64, f64)> = samples
        .iter()
        .filter_map(|sample| Some((sample.at.as_secs_f64(), value(sample)? as f64)))
        .collect();
    let count = points.len() as f64;
    if points.len() < 2 {
        return 0.0;
    }
    let mean = |of: fn(&(f64, f64)) -> f64| points.iter().map(of).sum::<f64>() / count;
    let (middle, level) = (mean(|point| point.0), mean(|point| point.1));
    let (mut rise, mut run) = (0.0, 0.0);
    for (at, bytes) in &points {
        rise += (at - middle) * (bytes - level);
        run += (at - middle).powi(2);
    }
    rise / run * (points[points.len() - 1].0 - points[0].0)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn samples(sidecar: fn(u64) -> u64) -> Vec<Sample> {
        let sample = |number: u64| Sample {
            at: Duration::from_secs(number * 5),
            acknowledged: usize::try_from(number * 100).unwrap(),
            replicas: vec![Taken {
                sidecar: Some(sidecar(number)),
                app: Some(10 << 20),
                ..Taken::default()
            }],
        };
        (0..100).map(sample).collect()
    }

    #[test]
    fn restarts_are_forgiven_and_leaks_are_not() {
        let met = |sidecar| judge(&samples(sidecar)).map(|it| it.met);
        assert_eq!(
            met(|number| (60 << 20) + (number % 7) * (1 << 20)),
            [true; 5]
        );
        assert_eq!(
            met(|number| (60 << 20) + number * 200_000),
            [false, true, true, true, true]
        );
    }

    #[test]
    fn a_line_gains_what_it_gains() {
        let gained = growth(&samples(|number| number * 1000), |sample| {
            sample.replicas[0].sidecar
        });
        assert!((gained - 99_000.0).abs() < 1.0, "{gained}");
    }
}
