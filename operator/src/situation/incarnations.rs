//! The incarnation, and so the claims, that each local replica should run on. `plan::replacement`
//! chooses them.

use std::collections::BTreeMap;

use crate::shared::claim_names::ClaimNames;

/// The claims that a replica is to run on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Incarnation {
    pub(crate) claims: ClaimNames,
    /// The incarnation for which its ledger claim was or is made.
    pub(crate) number: u64,
    /// Whether the ledger claim is missing, and must not be made again.
    pub(crate) is_lost: bool,
    /// Whether the spec has a later incarnation, which cannot begin yet.
    pub(crate) waits: bool,
    /// Whether the later incarnation has enrolled keys, and its ledger claim was then deleted.
    pub(crate) is_withdrawn: bool,
}

/// The incarnations of the replicas that run here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Incarnations {
    pub(crate) all: BTreeMap<u32, Incarnation>,
    /// The members whose keys are gone, if the others are fewer than a quorum.
    pub(crate) beyond_quorum: Vec<u32>,
}

impl Incarnations {
    pub(crate) fn get(&self, ordinal: u32) -> Option<&Incarnation> {
        self.all.get(&ordinal)
    }

    /// The members whose keys are gone, if they are so many that no quorum can form again.
    pub(crate) fn beyond_quorum(&self) -> &[u32] {
        &self.beyond_quorum
    }
}
