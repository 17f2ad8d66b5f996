//! The idempotency key of an incoming request: the client's, or a fresh one of the gateway's.
//!
//! A key that the gateway makes has 128 random bits, so it meets no other.

use std::time::Duration;

use byzantine_consensus::limits::REQUEST_LIFETIME;
use byzantine_consensus::{UnixMillis, key_end};
use byzantine_proof::IdempotencyKey;
use http::HeaderMap;

use crate::message::problem::{Problem, ProblemKind};

/// The request and response header that carries the key.
pub const KEY_HEADER: &str = "idempotency-key";

/// The client's key, or a fresh one where it sent none.
///
/// # Errors
/// [`ProblemKind::InvalidIdempotencyKey`] for a malformed key and for several keys, and
/// [`ProblemKind::NotAccepted`] if the operating system has no randomness to give.
pub(crate) fn key_of(headers: &HeaderMap, now: UnixMillis) -> Result<IdempotencyKey, Problem> {
    let mut values = headers.get_all(KEY_HEADER).iter();
    let Some(value) = values.next() else {
        return fresh_key(now);
    };
    if values.next().is_some() {
        return Err(refused("There are several Idempotency-Key fields."));
    }
    let text = value
        .to_str()
        .map_err(|_| refused("The key is not ASCII."))?;
    IdempotencyKey::parse(text).map_err(|error| refused(&error.to_string()))
}

/// Rule 2: refuses a key whose end is further ahead than keys are remembered. No other replica may
/// hear of that request, or a faulty replica could have it run later.
pub fn check_end(key: &str, now: UnixMillis, retention: Duration) -> Result<(), Problem> {
    let horizon = retention.max(REQUEST_LIFETIME);
    let latest = now.after(horizon);
    let Some(end) = key_end(key).filter(|end| *end > latest) else {
        return Ok(());
    };
    let detail = format!(
        "The key expires at {}, in milliseconds since 1970. The time here is {}, and an \
         expiry may be at most {} ahead: {} at the latest. The request was not run.",
        end.0,
        now.0,
        humantime::format_duration(horizon),
        latest.0
    );
    Err(Problem::new(ProblemKind::KeyEndsTooLate, detail))
}

/// Rule 2: a key that a gateway makes ends when its request is not held any more.
fn fresh_key(now: UnixMillis) -> Result<IdempotencyKey, Problem> {
    let mut bytes = [0_u8; 16];
    getrandom::fill(&mut bytes).map_err(|error| {
        let detail = format!("The operating system gave no random bytes for a key: {error}.");
        Problem::new(ProblemKind::NotAccepted, detail)
    })?;
    let key = format!(
        "until-{:013}-{}",
        now.after(REQUEST_LIFETIME).0,
        hex::encode(bytes)
    );
    IdempotencyKey::new(&key).map_err(|error| refused(&error.to_string()))
}

fn refused(detail: &str) -> Problem {
    Problem::new(ProblemKind::InvalidIdempotencyKey, detail)
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    const NOW: UnixMillis = UnixMillis(1_800_000_000_000);

    fn headers(keys: &[&'static str]) -> HeaderMap {
        let value = |key: &&'static str| {
            (
                http::HeaderName::from_static(KEY_HEADER),
                HeaderValue::from_static(key),
            )
        };
        keys.iter().map(value).collect()
    }

    #[test]
    fn the_clients_key_is_taken() {
        for sent in ["k-1", "\"k-1\""] {
            assert_eq!(key_of(&headers(&[sent]), NOW).unwrap().as_str(), "k-1");
        }
    }

    #[test]
    fn a_missing_key_is_made() {
        let [one, two] = [NOW; 2].map(|now| key_of(&HeaderMap::new(), now).unwrap());
        assert_eq!(key_end(one.as_str()), Some(UnixMillis(NOW.0 + 60_000)));
        assert_eq!(check_end(one.as_str(), NOW, Duration::ZERO), Ok(()));
        assert_ne!(one, two);
    }

    #[test]
    fn an_end_is_at_most_as_far_ahead_as_keys_are_remembered() {
        let passes = |key| check_end(key, NOW, Duration::from_hours(1)).is_ok();
        assert!(passes("k") && passes("until-0000000000001-k") && passes("until-1800003600000-k"));
        let problem = check_end("until-1800003600001-k", NOW, Duration::from_hours(1)).unwrap_err();
        assert_eq!(problem.kind, ProblemKind::KeyEndsTooLate);
        assert!(problem.detail.contains("1h ahead: 1800003600000"));
    }

    #[test]
    fn malformed_and_double_keys_are_refused() {
        let bad = [&["a b"][..], &[""], &["\"a"], &["a", "a"], &["a, b"]];
        for keys in bad {
            let problem = key_of(&headers(keys), NOW).unwrap_err();
            assert_eq!(problem.kind, ProblemKind::InvalidIdempotencyKey, "{keys:?}");
        }
    }
}
