//! No client is told that apps differ where all of them said the same, but for f; and a correct
//! replica's RESULTs are what is compared.

use std::rc::Rc;

use byzantine_consensus::{Answer, Digest, ReplicaId, Sequence, Settled};
use byzantine_proof::{LeafKind, ResponseLeaf};

use super::{Checks, HOUR, Violation};

impl Checks {
    /// A correct replica says what its app answered: the same each time.
    pub(super) fn answered(
        &mut self,
        by: ReplicaId,
        sequence: Sequence,
        leaves: &[Option<Digest>],
    ) -> Result<(), Violation> {
        let results = self.results.entry(sequence).or_default();
        let first = results.entry(by).or_insert_with(|| leaves.to_vec());
        Violation::unless(first == leaves, "one-vote", || {
            format!("replica {by} has two RESULTs for sequence {sequence}")
        })
    }

    /// Verdicts stand only where they must, and agreed time goes forward, with the clocks.
    pub fn judged(&self, ledger: &[Rc<Settled>], latest: u64) -> Result<(), Violation> {
        let mut before = 0;
        for entry in ledger {
            let sequence = entry.sequence;
            if entry.time.0 < before || entry.time.0 > latest + HOUR {
                let time = entry.time.0;
                let detail = format!("sequence {sequence} runs at {time}, after {before}");
                return Err(Violation::new("time", detail));
            }
            before = entry.time.0;
            let answers = entry.answers.iter().enumerate();
            for (index, _) in answers.filter(|(_, settled)| is_verdict(&settled.answer)) {
                if self.is_needless(entry, index) {
                    let detail = format!("sequence {sequence}, leaf {index}: all apps agreed");
                    return Err(Violation::new("needless-verdict", detail));
                }
            }
        }
        Ok(())
    }

    /// Whether n−f correct replicas said the same.
    fn is_needless(&self, entry: &Settled, index: usize) -> bool {
        let results = self.results.get(&entry.sequence).into_iter().flatten();
        let kept = results.filter(|(by, _)| self.is_correct(**by));
        let leaves = kept.filter_map(|(_, leaves)| leaves.get(index).copied().flatten());
        let leaves: Vec<Digest> = leaves.collect();
        let alike = |leaf: &Digest| leaves.iter().filter(|other| *other == leaf).count();
        let most = leaves.iter().map(alike).max().unwrap_or(0);
        let group = self.group_at(entry.sequence);
        most >= group.machines.len() - group.tolerated
    }
}

/// Whether an answer is a certified 502.
pub fn is_verdict(answer: &Answer) -> bool {
    let leaf = ResponseLeaf::parse(&String::from_utf8_lossy(&answer.leaf));
    leaf.is_ok_and(|it| it.kind == LeafKind::Verdict)
}
