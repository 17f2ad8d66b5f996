//! The idempotency key of an incoming request: the client's, or a fresh one of the gateway's.
//!
//! A key that the gateway makes has 128 random bits, so it meets no other.

use std::time::Duration;

use byzantine_consensus::limits::REQUEST_LIFETIME;
use byzantine_consensus::{UnixMillis, key_end};
use byzantine_proof::IdempotencyKey;
use http::HeaderMap;

use crate::problem::{Problem, ProblemKind};

/// The request and response header that carries the key.
pub const KEY_HEADER: &str = "idempotency-key";

/// The client's key, or a fresh one where it sent none.
///
/// # Errors
/// [`ProblemKind::InvalidIdempotencyKey`] for a malformed key and for several keys, and
/// [`ProblemKind::NotAccepted`] if the operating system has no randomness to give.
pub fn key_of(headers: &HeaderMap, now: UnixMillis) -> Result<IdempotencyKey, Problem> {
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
/// hear of that request, or a liar could have it run later.
pub(crate) fn check_end(key: &str, now: UnixMillis, retention: Duration) -> Result<(), Problem> {
    let horizon = retention.max(REQUEST_LIFETIME);
    if key_end(key).is_none_or(|end| end <= now.after(horizon)) {
        return Ok(());
    }
    let (horizon, now) = (humantime::format_duration(horizon), now.0);
    Err(refused(&format!(
        "The end that the key names is more than {horizon} after {now}, the time here in \
         milliseconds. Name an earlier one, and check your clock."
    )))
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
        assert!(!passes("until-1800003600001-k"));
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
