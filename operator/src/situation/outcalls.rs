//! The outcall settings that the spec asks for, and those on which the members have agreed.

use byzantine_proof::{MAX_RECONFIGURATIONS, Outcalls, PublicKey};

use super::Situation;

/// How many reconfigurations are kept for other changes than the keys of the operator's relay.
const RESERVED: u64 = 1000;

impl Situation<'_> {
    /// Those of the current configuration.
    pub(crate) fn agreed_outcalls(&self) -> Option<&Outcalls> {
        self.pinned.configuration.as_ref()?.outcalls()
    }

    /// Whether the operator runs a relay: one that the spec needs, or that the serving version still does.
    pub(crate) fn has_own_relay(&self) -> bool {
        let outbound = &self.observed.service.spec.outbound;
        match &outbound.relay {
            // `resolve` adds the operator's own without a key.
            Some(relay) => relay.public_key.is_empty(),
            None => self.agreed_outcalls().is_some() && self.observed.has_relay_objects(),
        }
    }

    /// The key that the configuration should have. That of the operator's relay stays while it has no pod.
    pub(crate) fn relay_key(&self) -> Option<PublicKey> {
        let named = self.observed.service.spec.outbound.relay.as_ref();
        let own = || {
            self.observed
                .relay_key()
                .filter(|_| self.can_agree_on_key())
        };
        let agreed = || Some(*self.agreed_outcalls()?.relay());
        named
            .and_then(byzantine_resource::Relay::key)
            .or_else(own)
            .or_else(agreed)
    }

    /// A pod that is evicted again and again must not use up the service's reconfigurations.
    pub(crate) fn can_agree_on_key(&self) -> bool {
        let mut current = self.pinned.configuration.iter();
        current.all(|it| it.number() + RESERVED < MAX_RECONFIGURATIONS)
    }

    /// Whether the spec has upstreams, and the configuration allows no outcall yet.
    pub(crate) fn awaits_outcalls(&self) -> bool {
        !self.observed.service.spec.outbound.upstreams.is_empty()
            && self.agreed_outcalls().is_none()
    }
}
