//! The chain of a service that has been recovered (rule 72), in which members find the points of rule 107.
//!
//! Its records are genuine, but stand beside the order: each certifies a tree of one leaf, and no
//! replica uses its keys.

use byzantine_consensus::Sequence;
use byzantine_proof::{
    BatchLeaf, Chain, Checkpoint, Cosignature, Digest, Membership, Reconfiguration, Recovery,
};

use crate::member::{cosigner, member, membership};
use crate::plan::Plan;
use crate::roster::http;

#[derive(Debug)]
pub(super) struct Recoveries {
    chain: Chain,
    /// The last sequence that each has kept or carried, and its digest.
    ends: Vec<(Sequence, Digest)>,
}

impl Recoveries {
    pub(super) fn new(plan: &Plan) -> Self {
        let members = membership(plan.options.members, plan.faulty, plan.reply_quorum);
        Self {
            chain: Chain::new(members, http(1, plan.behavior, false, plan.key_retention)),
            ends: Vec::new(),
        }
    }

    pub(super) const fn chain(&self) -> &Chain {
        &self.chain
    }

    /// The digest of the last one whose carried batches precede a sequence.
    pub(super) fn before(&self, sequence: Sequence) -> Option<Digest> {
        let (_, digest) = self.ends.iter().rfind(|(end, _)| *end < sequence)?;
        Some(*digest)
    }

    /// Adds one that keeps the log up to `last`. It carries so many batches, and those that the previous one did.
    pub(super) fn add(&mut self, last: Sequence, carried: u64) {
        let previous = self.ends.last().map_or(0, |(end, _)| end.0);
        let end = previous.max(last.0 + carried);
        let record = self.record(last.0, end);
        let digest = Digest::of(record.text().as_bytes());
        self.chain = self.chain.clone().accepting([digest]);
        self.chain.extend(record).expect("the record is valid");
        self.ends.push((Sequence(end), digest));
    }

    fn record(&self, last: u64, end: u64) -> Reconfiguration {
        let (old, signers) = (self.chain.current(), self.chain.at(last).membership());
        let batch = |sequence: u64| Digest::of(&sequence.to_le_bytes());
        let leaf = BatchLeaf {
            service: signers.service().clone(),
            sequence: last,
            time_ms: 0,
            batch: batch(last),
            leaves: 0,
            duplicates: 0,
            calls: 0,
            resolved: Vec::new(),
        };
        let (size, root) = (1, leaf.hash());
        let tree = |of: &Membership| Checkpoint {
            origin: of.origin().clone(),
            size,
            root,
        };
        let carried = (last + 1..=end).map(batch).collect();
        let recovery = Recovery::new(tree(old.membership()), carried);
        let next = old.recovered(recovery, next_epoch(old.membership()), old.seats().to_vec());
        let text = next.expect("all keys are new").to_text();
        let cosignatures = (signers.ids().zip(first_key(signers)..))
            .map(|(id, key)| (id, Cosignature::cosign(&cosigner(key), &tree(signers), 0)))
            .collect::<Vec<_>>();
        Reconfiguration::new(signers, text, (leaf, vec![]), (size, root), &cosignatures)
    }
}

/// The number of the keys of member 0. The others follow it.
fn first_key(members: &Membership) -> usize {
    members.n() * usize::try_from(members.epoch()).expect("a run has few epochs")
}

fn next_epoch(old: &Membership) -> Membership {
    let small = |number| u8::try_from(number).expect("a small group");
    let (f, k, first) = (old.f(), old.reply_quorum(), first_key(old) + old.n());
    let members = (0..old.n()).map(|id| member(id, first + id)).collect();
    let (service, epoch) = (old.service().clone(), old.epoch() + 1);
    Membership::new(service, epoch, small(f), small(k), members).expect("n, f and k fit together")
}
