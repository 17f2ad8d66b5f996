//! The outcall settings that the spec asks for, and whether the members have agreed on any.

use byzantine_proof::Outcalls;

use super::Situation;

impl Situation<'_> {
    /// The outcall settings that the spec asks for. The spec must be valid.
    pub(crate) fn wanted_outcalls(&self) -> Option<Outcalls> {
        let outbound = &self.observed.service.spec.outbound;
        outbound.agreed(outbound.relay.as_ref()?.key()?).ok()?
    }

    /// Whether the spec has upstreams, and the configuration allows no outcall yet.
    pub(crate) fn awaits_outcalls(&self) -> bool {
        let current = self.pinned.configuration.as_ref();
        self.wanted_outcalls().is_some() && current.is_none_or(|it| it.outcalls().is_none())
    }
}
