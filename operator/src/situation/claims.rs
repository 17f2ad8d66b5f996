//! Which volume claims belong to a replica, and whether its ledger volume is usable.

use super::{ClaimTrouble, Situation};
use crate::shared::names;
use crate::shared::object::{Existing, Kind};

impl Situation<'_> {
    /// Whether a claim belongs to that replica of this service. Claims that outlive their resource
    /// have no owner; their labels say whose they are.
    pub(crate) fn owns_claim(&self, claim: &Existing, ordinal: u32) -> bool {
        let labels = names::volume_labels(&self.subject().name(), ordinal);
        let labelled = labels.iter().all(|(key, it)| claim.label(key) == Some(it));
        labelled && (claim.controller().is_none() || self.observed.owns(claim))
    }
}

/// Whether no pod of the replica can start, for lack of its ledger volume.
pub(crate) fn ledger_is_lost(situation: &Situation<'_>, ordinal: u32) -> bool {
    let name = situation.claim_names(ordinal).ledger();
    existing(situation, &name)
        .is_none_or(|claim| trouble(situation, claim, ordinal) == Some(ClaimTrouble::VolumeLost))
}

pub(crate) fn existing<'a>(situation: &'a Situation<'_>, name: &str) -> Option<&'a Existing> {
    let observed = situation.observed;
    observed.object(Kind::PersistentVolumeClaim, name)
}

pub(crate) fn trouble(
    situation: &Situation<'_>,
    existing: &Existing,
    ordinal: u32,
) -> Option<ClaimTrouble> {
    if !situation.owns_claim(existing, ordinal) {
        Some(ClaimTrouble::Foreign)
    } else if existing.is_going() {
        Some(ClaimTrouble::LedgerGoing)
    } else if is_volume_lost(existing) {
        Some(ClaimTrouble::VolumeLost)
    } else {
        None
    }
}

/// Whether the volume behind a claim is gone.
pub(crate) fn is_volume_lost(claim: &Existing) -> bool {
    claim.body["status"]["phase"] == "Lost"
}
