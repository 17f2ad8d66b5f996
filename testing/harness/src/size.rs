//! How much the tests do. The defaults finish in minutes on two cores; the full measure is
//! `BYZANTINE_PAYMENTS=10000 cargo xtask acceptance faults --include-ignored`.

/// Set to the number of payments in a test.
pub const PAYMENTS_VARIABLE: &str = "BYZANTINE_PAYMENTS";

/// Set to 1 to go on without third-party programs that cannot be installed.
pub const SKIP_VARIABLE: &str = "BYZANTINE_SKIP_THIRD_PARTY";

const PAYMENTS: usize = 400;

/// Requests in flight at a time.
const IN_FLIGHT: usize = 1_000;

pub fn payments() -> usize {
    given(PAYMENTS_VARIABLE).unwrap_or(PAYMENTS)
}

/// The number in a variable of the environment, if that is set.
pub fn given(variable: &str) -> Option<usize> {
    let number = std::env::var(variable).ok()?.parse();
    Some(number.unwrap_or_else(|_| panic!("{variable} must be a number")))
}

/// How many of them are in flight at a time: all four gateways' fill, or half of what there is.
pub fn in_flight() -> usize {
    IN_FLIGHT.min(payments() / 2).max(1)
}

pub fn may_skip_third_parties() -> bool {
    std::env::var(SKIP_VARIABLE).is_ok_and(|value| value == "1")
}
