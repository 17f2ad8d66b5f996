//! What no test may bring about, whatever else it is about.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_consensus::{Digest, Frame, Notice, ReplicaId, Sequence, View};

use super::ledger::Ledger;
use super::replica_id;

/// A configuration, and one of its views.
type ViewOf = (usize, u64);

#[derive(Default)]
pub(super) struct Referee {
    /// The members in whose name a test has spoken.
    pub(super) liars: BTreeSet<ReplicaId>,
    /// What was voted, by sender, kind, view and sequence or size.
    votes: BTreeMap<(ReplicaId, &'static str, Option<ViewOf>, u64), Digest>,
    roots: BTreeMap<Sequence, Digest>,
}

impl Referee {
    /// There is one log.
    pub(super) fn check_ledger(&mut self, ledger: &Ledger) {
        if let Some(last) = ledger.sequences.last() {
            let root = self.roots.entry(last.sequence).or_insert(last.root);
            assert_eq!(*root, last.root, "two logs at {}", last.sequence);
        }
    }

    /// The members have new keys, and are other replicas.
    pub(super) fn forget_votes(&mut self) {
        self.votes.clear();
    }

    pub(super) fn forget_log_above(&mut self, kept: Sequence) {
        self.roots.retain(|sequence, _| *sequence <= kept);
    }

    /// No correct replica is blamed.
    pub(super) fn check_notice(&self, by: usize, notice: &Notice) {
        let blamed = match notice {
            Notice::Rejected(replica, rejection, _) if rejection.convicts() => replica,
            Notice::Equivocated(replica, _) => replica,
            _ => return,
        };
        assert!(
            self.liars.contains(blamed),
            "{by} blames a correct replica: {notice:?}"
        );
    }

    /// No replica contradicts itself, also not after a restart.
    pub(super) fn check_frame(&mut self, from: usize, configuration: usize, frame: &Frame) {
        let of = |view: View| Some((configuration, view.0));
        let (from, whole) = (replica_id(from), || Digest::of(&frame.encode()));
        let (view, place, said) = match frame {
            Frame::PrePrepare(it, _) | Frame::Prepare(it) if it.sender == from => {
                (of(it.body.view), it.body.sequence.0, it.body.digest)
            }
            Frame::Commit(it) => (of(it.view), it.sequence.0, it.digest),
            Frame::NewView(it) if it.sender == from => (of(it.body.view), 0, whole()),
            Frame::Result(it) => (None, it.body.sequence.0, whole()),
            Frame::Promise(it) => (None, it.body.sequence.0, whole()),
            Frame::Attest(it) => (None, it.tree.0, it.tree.1),
            _ => return,
        };
        let before = self
            .votes
            .entry((from, frame.kind(), view, place))
            .or_insert(said);
        assert!(
            *before == said || self.liars.contains(&from),
            "{from} contradicts itself: {frame:?}"
        );
    }
}
