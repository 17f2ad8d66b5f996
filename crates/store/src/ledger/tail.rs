//! The end of the ledger that is not in its file yet. One transaction for many sequences writes
//! each page once, and no client waits for it.

use std::collections::BTreeMap;

use bytes::Bytes;
use byzantine_consensus::{Certificate, Certified, Settled, SettledAnswer};
use byzantine_proof::Digest;
use byzantine_proof::tree::{Frontier, Node};

use super::index::{Index, Written};

/// About what index and tree take for one leaf.
const LEAF_OVERHEAD: usize = 400;

/// What was appended since the last write.
#[derive(Default)]
pub(super) struct Tail {
    pub(super) sequences: Vec<Settled>,
    pub(super) certificates: Vec<Certificate>,
    /// The new nodes of the tree, by level and index.
    pub(super) nodes: BTreeMap<(u8, u64), Digest>,
    /// It may also hold rows of earlier sequences.
    pub(super) index: Index,
    /// About what all of it takes.
    pub(super) bytes: usize,
}

impl Tail {
    /// Appends sequences whose leaves add `nodes` to the tree `before`. The first ones bring the
    /// edge of that tree along, so that each leaf here can be proved without the file.
    pub(super) fn push(&mut self, certified: Certified, before: &Frontier, nodes: &[Node]) {
        if self.nodes.is_empty() {
            self.nodes
                .extend(edge(before.size()).zip(before.hashes().iter().copied()));
        }
        self.nodes.extend(
            nodes
                .iter()
                .map(|node| ((node.level, node.index), node.hash)),
        );
        self.certificates.push(certified.checkpoint.certificate);
        for settled in certified.sequences {
            self.index.add(settled.sequence, &settled.answers);
            self.bytes += body_bytes(&settled)
                + entry_bytes(&settled.batch, &settled.batch_leaf, &settled.answers);
            self.sequences.push(settled);
        }
    }

    /// Drops what the file has now, and returns about how many bytes that was.
    pub(super) fn committed(&mut self, written: Written) -> usize {
        self.index.committed(written);
        self.sequences.clear();
        self.certificates.clear();
        self.nodes.clear();
        std::mem::take(&mut self.bytes)
    }
}

/// Level and index of the nodes that a [`Frontier`] of `size` leaves holds, in its order.
pub(super) fn edge(size: u64) -> impl Iterator<Item = (u8, u64)> {
    let levels = (0..63u8).rev().filter(move |level| size >> level & 1 == 1);
    levels.map(move |level| (level, (size >> level) - 1))
}

/// About what a sequence takes without its bodies. Appending and pruning count alike, so that the
/// count of spare bytes does not drift.
pub(super) fn entry_bytes(batch: &[u8], batch_leaf: &[u8], answers: &[SettledAnswer]) -> usize {
    let leaves: usize = answers.iter().map(|it| it.answer.leaf.len()).sum();
    leaves + batch.len() + batch_leaf.len() + (answers.len() + 1) * LEAF_OVERHEAD
}

/// What its bodies take in the file.
pub(super) fn body_bytes(settled: &Settled) -> usize {
    let answers = settled.answers.iter().map(|settled| &settled.answer);
    let texts = answers.flat_map(|it| [&it.fields, &it.content]);
    texts.chain(&settled.requests).map(Bytes::len).sum()
}
