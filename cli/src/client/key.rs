//! The key of a call, which a lying gateway can take by having an altered request ordered under it.

use byzantine_proof::{IdempotencyKey, LeafKind, ProofError, SIGNED_LIFETIME_MS};
use http::{HeaderValue, Method};

use super::standby::Traffic;
use super::{Certified, Client, Failure, Gateway, Hashed};

const TAKEN: &str = "E_KEY_TAKEN: a different request already ran with this key, possibly an \
    altered copy of yours; check what it changed before you send yours with a new key";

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

impl Client {
    /// Where the key was taken, what asks for no change goes again under a new one.
    pub(super) async fn attempt_under(
        &self,
        gateway: &Gateway,
        request: &Hashed<'_>,
        key: &mut Key,
        traffic: &Traffic<'_>,
    ) -> Result<Certified, Failure> {
        // Nobody else can take the key of a signed request.
        let fresh = key.fresh && self.signer.is_none();
        let taken = |answer: &Certified| fresh && answer.verified.leaf().kind == LeafKind::Reused;
        let mut answer = self.attempt(gateway, request, key, traffic).await?;
        if taken(&answer) && matches!(*request.request.method(), Method::GET | Method::HEAD) {
            *key = Key::fresh();
            answer = self.attempt(gateway, request, key, traffic).await?;
        }
        if taken(&answer) {
            return Err(Failure::unverified(TAKEN));
        }
        Ok(answer)
    }
}

/// Random, so that the answer cannot be older than the call.
pub(crate) fn fresh_key() -> IdempotencyKey {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).expect("every supported system has random bytes");
    IdempotencyKey::new(&hex::encode(bytes)).expect("32 hexadecimal digits are a key")
}
