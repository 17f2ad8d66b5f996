//! The settings for outcalls that simulated administrators make, and what the bank asks for.

use std::sync::LazyLock;

use byzantine_consensus::limits::OUTCALLS;
use byzantine_consensus::{Digest, RequestId};
use byzantine_proof::{Outcalls, SecretKey};

/// Two transfers of five are calling requests, and so are the ticks of one schedule.
const PATHS: [&str; 3] = ["/transfer/0", "/transfer/1", "/jobs/a"];

static RELAY_KEYS: LazyLock<[SecretKey; 2]> =
    LazyLock::new(|| [201, 202].map(|byte| SecretKey::from_seed(&[byte; 32])));

/// Settings with another relay key than the present ones.
pub fn other_outcalls(present: Option<&Outcalls>) -> Outcalls {
    let mut keys = RELAY_KEYS.iter().map(SecretKey::public_key);
    let key = keys.find(|key| present.is_none_or(|it| it.relay() != key));
    let paths = PATHS.map(str::to_owned).into();
    Outcalls::new(key.expect("there are two"), paths, vec!["provider".into()])
        .expect("they are valid")
}

pub fn relay_key(outcalls: &Outcalls) -> &'static SecretKey {
    let is_named = |it: &&SecretKey| it.public_key() == *outcalls.relay();
    RELAY_KEYS
        .iter()
        .find(is_named)
        .expect("it is one of these")
}

/// How many outcalls the bank makes for a calling request. Now and then that is beyond the limit.
pub const fn outcalls_of(request: RequestId) -> usize {
    match request.0.as_bytes()[0] {
        0..4 => OUTCALLS as usize + 2,
        4..40 => 0,
        40..180 => 1,
        180..230 => 2,
        _ => 3,
    }
}

/// The digest of the next outcall, which depends on the responses so far.
pub fn next_bytes(request: RequestId, outcomes: &[Option<RequestId>], oddness: u8) -> Digest {
    let last = outcomes.last().copied().flatten().unwrap_or(request);
    Digest::of_parts(&[request.0.as_bytes(), last.0.as_bytes(), &[oddness]])
}
