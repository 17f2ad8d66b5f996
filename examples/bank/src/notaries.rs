//! The rule on shared notaries: when a peer's proofs can be believed.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_proof::Policy;
use serde::{Deserialize, Serialize};

use crate::answer::{Code, Result};

/// The grounds on which a bank deals with a peer.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Trust {
    /// The administrator vouches for the peer, as for a virtual bank between disjoint groups.
    Contract,
    /// Each replica of the peer that an own notary runs, with that notary's own replica.
    Shared(BTreeMap<u8, u8>),
}

impl Trust {
    pub(crate) fn check(&self, own: &Policy, peer: &Policy) -> Result<()> {
        let Self::Shared(pairs) = self else {
            return Ok(());
        };
        let (ours, theirs) = (own.cosigners().len(), peer.cosigners().len());
        let exist = |(from, to): (&u8, &u8)| usize::from(*from) < theirs && usize::from(*to) < ours;
        let notaries: BTreeSet<_> = pairs.values().collect();
        if pairs.iter().all(exist) && notaries.len() == pairs.len() {
            return Ok(());
        }
        Code::Invalid.refuse(format!(
            "`shared` must map replicas of the peer, numbered below {theirs}, one-to-one to \
             replicas of this bank, numbered below {ours}"
        ))
    }

    /// The shared and the required number of notaries, if too few are shared.
    ///
    /// A gateway chooses which k of the peer's n replicas sign, so it can leave out n − k shared
    /// ones. Of the rest, f may be faulty, and one must be correct.
    pub(crate) fn shortfall(&self, own: &Policy, peer: &Policy) -> Option<(usize, usize)> {
        let Self::Shared(pairs) = self else {
            return None;
        };
        let required = peer.cosigners().len() - peer.quorum() + faults(own) + 1;
        (pairs.len() < required).then_some((pairs.len(), required))
    }
}

/// A policy does not state f, so this is the largest one with 2f + 1 ≤ k ≤ n − f.
fn faults(policy: &Policy) -> usize {
    let (n, k) = (policy.cosigners().len(), policy.quorum());
    ((k - 1) / 2).min(n - k)
}
