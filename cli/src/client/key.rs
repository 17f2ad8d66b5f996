//! The key of a call, which a lying gateway can take by having an altered request ordered under it.

use byzantine_proof::{IdempotencyKey, ProofError, SIGNED_LIFETIME_MS};
use http::HeaderValue;

#[derive(Clone)]
pub(crate) struct Key {
    pub(crate) value: IdempotencyKey,
    /// It was drawn for this call, so a certified 422 is not the caller's mistake.
    fresh: bool,
    /// The field value, which the app receives.
    pub(super) spelling: HeaderValue,
}

impl Key {
    pub(crate) fn fresh() -> Self {
        let value = fresh_key();
        let spelling = value.to_string().parse().expect("a key is printable ASCII");
        Self {
            value,
            fresh: true,
            spelling,
        }
    }

    /// The caller's key, which is sent as it is spelled.
    pub(crate) fn given(text: &str) -> Result<Self, ProofError> {
        Ok(Self {
            value: IdempotencyKey::parse(text)?,
            fresh: false,
            spelling: text.parse().map_err(|_| ProofError::IdempotencyKey)?,
        })
    }

    pub(super) const fn is_fresh(&self) -> bool {
        self.fresh
    }

    /// Gives a random key an expiry. A caller's key must bring its own: an expiry that differs
    /// between the caller's retries would make each of them run.
    pub(super) fn expire_from(&mut self, now_ms: u64) {
        let expiry = now_ms.saturating_add(SIGNED_LIFETIME_MS);
        let text = format!("until-{expiry:013}-{}", fresh_key().as_str());
        self.value = IdempotencyKey::new(&text).expect("digits and hyphens are a key");
    }

    /// Spells it as a signature needs it.
    pub(super) fn quote(&mut self) {
        let quoted = self.value.to_string().parse();
        self.spelling = quoted.expect("a key is printable ASCII");
    }
}

/// Random, so that the answer cannot be older than the call.
pub(crate) fn fresh_key() -> IdempotencyKey {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).expect("every supported system has random bytes");
    IdempotencyKey::new(&hex::encode(bytes)).expect("32 hexadecimal digits are a key")
}
