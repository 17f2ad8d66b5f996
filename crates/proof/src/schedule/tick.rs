//! One run of a job, and its name.

use std::fmt;

use crate::digest::Digest;
use crate::idempotency_key::IdempotencyKey;
use crate::leaf::key_hash_of;
use crate::text::decimal;

/// The header field that tells the app which tick a request is.
pub const SCHEDULE_HEADER: &str = "byzantine-schedule";

/// Stands for the client in a key's hash. It is neither `-` nor a public key.
const CLIENT: &str = "schedule";

/// A schedule's name and one of its times.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tick {
    name: String,
    at_ms: u64,
}

impl Tick {
    /// Reads exactly what `Display` writes. No schedule need have such a tick.
    pub fn parse(text: &str) -> Option<Self> {
        let (name, at) = text.split_once(";at=")?;
        let at_ms = decimal(at)?;
        is_name(name).then(|| Self::new(name, at_ms))
    }

    /// The name of its schedule.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its time, in milliseconds since 1970.
    pub const fn at_ms(&self) -> u64 {
        self.at_ms
    }

    /// Rule 77: what it is remembered under. No client's key has this hash.
    pub fn key_hash(&self) -> Digest {
        let key = IdempotencyKey::new(&self.to_string()).expect("it is short and printable");
        key_hash_of(CLIENT, &key)
    }

    pub(super) fn new(name: &str, at_ms: u64) -> Self {
        let name = name.to_owned();
        Self { name, at_ms }
    }
}

/// Its idempotency key, which is also the value of [`SCHEDULE_HEADER`]: an RFC 9651 item.
impl fmt::Display for Tick {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{};at={}", self.name, self.at_ms)
    }
}

pub(crate) fn is_name(text: &str) -> bool {
    let allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
    text.len() <= 63
        && text.starts_with(|first: char| first.is_ascii_lowercase())
        && text.bytes().all(allowed)
}
