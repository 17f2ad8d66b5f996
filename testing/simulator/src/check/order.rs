//! What may have been committed stays: no correct replica agrees to another batch for a sequence
//! in a later view. (OSDI'99 §4.5.1: a committed request keeps its number across views)

use std::collections::{BTreeMap, BTreeSet};

use byzantine_consensus::{Digest, ReplicaId, Vote};

use super::{Checks, Speaker, Violation};

/// The votes of correct replicas for one sequence.
#[derive(Debug, Default)]
pub(super) struct Ordered {
    /// Who committed what, by view.
    committed: BTreeMap<(u64, Digest), BTreeSet<ReplicaId>>,
    /// What was agreed to, by view.
    agreed: BTreeSet<(u64, Digest)>,
}

impl Checks {
    /// A correct replica sends a PRE-PREPARE or PREPARE.
    pub(super) fn agreed(&mut self, by: Speaker, vote: &Vote) -> Result<(), Violation> {
        let ordered = self
            .ordered
            .entry((by.configuration, vote.sequence))
            .or_default();
        ordered.agreed.insert((vote.view.0, vote.digest));
        self.keeps_its_place(by.configuration, vote)
    }

    /// A correct replica sends a COMMIT.
    pub(super) fn committed(&mut self, by: Speaker, vote: &Vote) -> Result<(), Violation> {
        let ordered = self
            .ordered
            .entry((by.configuration, vote.sequence))
            .or_default();
        ordered
            .committed
            .entry((vote.view.0, vote.digest))
            .or_default()
            .insert(by.machine);
        self.keeps_its_place(by.configuration, vote)
    }

    /// With the votes of the faulty a quorum may have committed it.
    fn keeps_its_place(&self, configuration: usize, vote: &Vote) -> Result<(), Violation> {
        let Some(ordered) = self.ordered.get(&(configuration, vote.sequence)) else {
            return Ok(());
        };
        let group = &self.groups[configuration];
        let quorum = group.quorum();
        let possible = ordered
            .committed
            .iter()
            .filter(|(_, by)| self.with_faulty(group, by) >= quorum);
        for ((view, digest), _) in possible {
            let other = |(later, agreed): &&(u64, Digest)| later > view && agreed != digest;
            if let Some((later, _)) = ordered.agreed.iter().find(other) {
                let sequence = vote.sequence;
                let detail = format!(
                    "sequence {sequence} may have been committed in view {view}, and a correct \
                     replica agrees to another batch in view {later}"
                );
                return Err(Violation::new("order", detail));
            }
        }
        Ok(())
    }
}
