//! The one certified log of a world. Every ledger is a prefix of it, or agreement is broken; so
//! its tree and its index are built once, and not by each replica.

use std::rc::Rc;

use byzantine_consensus::{Digest, Found, Remembered, RequestId, Sequence, Settled};
use byzantine_proof::tree::{Frontier, inclusion_path, leaf_hash};

use crate::check::Violation;
use crate::random::QuickMap;

#[derive(Debug, Default)]
pub struct Log {
    sequences: Vec<Rc<Settled>>,
    /// The tree after each of them.
    trees: Vec<Frontier>,
    nodes: QuickMap<(u8, u64), Digest>,
    /// By key, oldest first.
    calls: QuickMap<Digest, Vec<Remembered>>,
    refusals: QuickMap<RequestId, Vec<Remembered>>,
}

impl Log {
    pub fn sequences(&self) -> &[Rc<Settled>] {
        &self.sequences
    }

    pub fn at(&self, sequence: Sequence) -> Option<&Rc<Settled>> {
        self.sequences.get(place(sequence)?)
    }

    pub fn tree(&self, sequence: Sequence) -> Option<&Frontier> {
        self.trees.get(place(sequence)?)
    }

    /// Takes the next sequence, or compares an earlier one with what is here.
    pub fn agree(&mut self, settled: Settled) -> Result<(), Violation> {
        let Some(first) = self.at(settled.sequence) else {
            return self.append(settled);
        };
        Violation::unless(**first == settled, "agreement", || {
            format!("two ledgers differ at sequence {}", settled.sequence)
        })
    }

    fn append(&mut self, settled: Settled) -> Result<(), Violation> {
        let mut tree = self.trees.last().cloned().unwrap_or_default();
        let before = tree.size();
        let leaves = settled.answers.iter().map(|it| it.answer.leaf_hash());
        for leaf in leaves.chain([leaf_hash(&settled.batch_leaf)]) {
            let nodes = tree.append(leaf).into_iter();
            self.nodes
                .extend(nodes.map(|it| ((it.level, it.index), it.hash)));
        }
        let said = (settled.size_before, settled.size, settled.root);
        Violation::unless(said == (before, tree.size(), tree.root()), "ledger", || {
            format!(
                "the root of sequence {} is not its leaves'",
                settled.sequence
            )
        })?;
        self.remember(&settled);
        self.trees.push(tree);
        self.sequences.push(Rc::new(settled));
        Ok(())
    }

    fn remember(&mut self, settled: &Settled) {
        for (index, answer) in (0..).zip(&settled.answers) {
            let (id, sequence, until) = (answer.request_id, settled.sequence, answer.until);
            let leaves = match answer.call {
                Some(_) => self.calls.entry(answer.key_hash).or_default(),
                None => self.refusals.entry(id).or_default(),
            };
            leaves.push(Remembered {
                id,
                sequence,
                index,
                until,
            });
        }
    }

    /// The newest leaves of a key and a request, among those that a ledger `has`.
    pub fn find(&self, key: &Digest, id: &RequestId, has: impl Fn(&Remembered) -> bool) -> Found {
        let newest = |leaves: &Vec<Remembered>| leaves.iter().copied().rfind(&has);
        Found {
            call: self.calls.get(key).and_then(newest),
            refusal: self.refusals.get(id).and_then(newest),
        }
    }

    pub fn leaf(&self, position: u64) -> Digest {
        self.nodes[&(0, position)]
    }

    pub fn path(&self, position: u64, size: u64) -> Option<Vec<Digest>> {
        inclusion_path(position, size, |level, index| {
            self.nodes.get(&(level, index)).copied()
        })
    }
}

fn place(sequence: Sequence) -> Option<usize> {
    usize::try_from(sequence.0.checked_sub(1)?).ok()
}
