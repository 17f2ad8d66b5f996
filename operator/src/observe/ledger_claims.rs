//! Finds the existing ledger claims of a replica.

use kube::ResourceExt as _;

use super::observed::Observed;
use crate::shared::claim_names::ClaimNames;
use crate::shared::names;
use crate::shared::object::{Existing, Kind};

/// The ledger claims that a replica can use, the oldest first.
pub(crate) fn ledgers(observed: &Observed, ordinal: u32) -> Vec<(ClaimNames, &Existing)> {
    let service = observed.service.name_any();
    let claims = observed.all(Kind::PersistentVolumeClaim);
    let own = claims.filter_map(|claim| {
        let names = ClaimNames::containing(&service, ordinal, claim.name())?;
        let is_free = claim.controller().is_none() || observed.owns(claim);
        let is_labelled = claim.label(names::SERVICE_LABEL) == Some(&service);
        (names.ledger() == claim.name() && is_free && is_labelled).then_some((names, claim))
    });
    let mut own: Vec<_> = own.collect();
    own.sort_by_key(|(names, _)| names.number());
    own
}

/// A replica's newest ledger claim that is not being deleted.
pub(crate) fn newest_ledger(observed: &Observed, ordinal: u32) -> Option<&Existing> {
    let mut claims = ledgers(observed, ordinal).into_iter().map(|(_, it)| it);
    claims.rfind(|it| !it.is_going())
}
