//! Medians and percentiles.

use std::time::Duration;

/// The middle value, or the mean of the two in the middle. Not a number if there are none.
pub(crate) fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let values = sorted(values);
    match values.len() {
        0 => f64::NAN,
        count => values[(count - 1) / 2].midpoint(values[count / 2]),
    }
}

/// The least value that `percent` of all do not exceed (nearest rank). Infinite if there are none.
pub(crate) fn percentile(values: impl IntoIterator<Item = f64>, percent: usize) -> f64 {
    let values = sorted(values);
    let rank = (values.len() * percent).div_ceil(100);
    let value = values.get(rank.saturating_sub(1));
    value.copied().unwrap_or(f64::INFINITY)
}

/// A percentile of durations, in milliseconds.
pub(crate) fn percentile_ms(times: &[Duration], percent: usize) -> f64 {
    percentile(times.iter().copied().map(milliseconds), percent)
}

pub(crate) fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
pub(crate) const fn float(count: usize) -> f64 {
    count as f64
}

fn sorted(values: impl IntoIterator<Item = f64>) -> Vec<f64> {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn medians_of_odd_even_and_no_values() {
        let medians = [&[9.0, 1.0, 2.0][..], &[4.0, 1.0, 2.0, 9.0], &[]];
        let medians = medians.map(|values| median(values.iter().copied()).to_string());
        assert_eq!(medians, ["2", "3", "NaN"]);
    }

    #[test]
    fn percentiles_are_values_of_the_nearest_rank() {
        let of = |percent| percentile((1..=10).rev().map(f64::from), percent).to_string();
        assert_eq!([0, 50, 51, 99, 100].map(of), ["1", "5", "6", "10", "10"]);
        assert!(percentile([], 50).is_infinite());
    }
}
