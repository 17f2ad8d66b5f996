//! What the clients of one measurement saw.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{float, median, milliseconds, percentile};

#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// Of the successful requests.
    pub(crate) latencies: Vec<Duration>,
    /// How often each error occurred.
    pub(crate) errors: BTreeMap<String, usize>,
    /// From the first request to the last response.
    pub(crate) elapsed: Duration,
}

/// The figures of one round, or their medians.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Figures {
    pub(crate) rate: f64,
    pub(crate) p50: f64,
    pub(crate) p99: f64,
    /// The sum over all rounds and the warm-up.
    pub(crate) failed: usize,
}

impl Tally {
    pub(crate) fn add(&mut self, other: Self) {
        self.latencies.extend(other.latencies);
        self.elapsed += other.elapsed;
        for (error, count) in other.errors {
            *self.errors.entry(error).or_default() += count;
        }
    }

    pub(crate) fn failed(&self) -> usize {
        self.errors.values().sum()
    }

    /// Successful requests per second.
    pub(crate) fn rate(&self) -> f64 {
        float(self.latencies.len()) / self.elapsed.as_secs_f64()
    }

    /// In milliseconds. A failed request counts as one that never ends.
    pub(crate) fn percentile(&self, percent: usize) -> f64 {
        let succeeded = self.latencies.iter().copied().map(milliseconds);
        let failed = std::iter::repeat_n(f64::INFINITY, self.failed());
        percentile(succeeded.chain(failed), percent)
    }

    /// Shows the figures and the errors, as progress.
    pub(crate) fn print(&self, label: &str) {
        let (rate, p50, p99) = (self.rate(), self.percentile(50), self.percentile(99));
        eprintln!("  {label} {rate:>7.0}/s  p50 {p50:>8.2} ms  p99 {p99:>8.2} ms");
        for (error, count) in &self.errors {
            eprintln!("    {count} failed: {error}");
        }
    }
}

impl Figures {
    pub(crate) fn medians(rounds: &[Self]) -> Self {
        Self {
            rate: median(rounds.iter().map(|it| it.rate)),
            p50: median(rounds.iter().map(|it| it.p50)),
            p99: median(rounds.iter().map(|it| it.p99)),
            failed: rounds.iter().map(|it| it.failed).sum(),
        }
    }
}

impl From<&Tally> for Figures {
    fn from(tally: &Tally) -> Self {
        Self {
            rate: tally.rate(),
            p50: tally.percentile(50),
            p99: tally.percentile(99),
            failed: tally.failed(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_lower_the_rate_and_raise_the_percentiles() {
        let tally = Tally {
            latencies: (1..=80).rev().map(Duration::from_secs).collect(),
            errors: [("503".to_owned(), 20)].into(),
            elapsed: Duration::from_secs(2),
        };
        let figures = [tally.rate(), tally.percentile(50), tally.percentile(99)];
        assert_eq!(figures.map(|it| it.to_string()), ["40", "50000", "inf"]);
    }
}
