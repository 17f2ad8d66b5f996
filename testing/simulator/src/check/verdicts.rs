//! No client is told that apps differ where all of them said the same, but for f; and a correct
//! replica's RESULTs are what is compared.

use std::collections::BTreeSet;
use std::rc::Rc;

use byzantine_consensus::{
    Answer, Digest, Finding, Promise, ReplicaId, Sequence, Settled, SettledAnswer,
};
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

    /// So does its PROMISE, except where that marks a leaf.
    pub(super) fn promised(&mut self, by: ReplicaId, promise: &Promise) -> Result<(), Violation> {
        let result = self
            .results
            .get(&promise.sequence)
            .and_then(|it| it.get(&by));
        let mut leaves = promise.leaves.clone();
        if result.is_none() && (0..leaves.len()).any(|at| promise.finding(at) == Finding::Marked) {
            return Ok(());
        }
        for (index, (leaf, own)) in leaves
            .iter_mut()
            .zip(result.into_iter().flatten())
            .enumerate()
        {
            if promise.finding(index) == Finding::Marked {
                *leaf = *own;
            }
        }
        self.answered(by, promise.sequence, &leaves)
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

    /// Rule 87: q members gave each certified response of an app.
    pub fn has_quorums(&self, entry: &Settled) -> Result<(), Violation> {
        let (sequence, group) = (entry.sequence, self.group_at(entry.sequence));
        // A single provider certifies before its RESULT has left.
        let is_checked = group.needs_quorums && group.machines.len() > 1;
        let is_response = |it: &SettledAnswer| it.call.is_some() && !is_verdict(&it.answer);
        let answers = entry.answers.iter().enumerate();
        let mut answers = answers.filter(|(_, it)| is_checked && is_response(it));
        answers.try_for_each(|(index, SettledAnswer { answer, .. })| {
            let results = self.results.get(&sequence).into_iter().flatten();
            let leaf = Some(answer.leaf_hash());
            let equal = results.filter(|(_, leaves)| leaves.get(index) == Some(&leaf));
            let givers = equal.map(|(by, _)| *by).collect::<BTreeSet<_>>();
            let is_enough = self.with_faulty(group, &givers) >= group.quorum();
            Violation::unless(is_enough, "response-quorum", || {
                format!(
                    "sequence {sequence}, leaf {index}: only {givers:?} are correct and gave it"
                )
            })
        })
    }

    /// Whether n−f correct replicas said the same. Under rule 87, q of any n−f must have.
    fn is_needless(&self, entry: &Settled, index: usize) -> bool {
        let results = self.results.get(&entry.sequence).into_iter().flatten();
        let kept = results.filter(|(by, _)| self.is_correct(**by));
        let leaves = kept.filter_map(|(_, leaves)| leaves.get(index).copied().flatten());
        let leaves: Vec<Digest> = leaves.collect();
        let alike = |leaf: &Digest| leaves.iter().filter(|other| *other == leaf).count();
        let most = leaves.iter().map(alike).max().unwrap_or(0);
        let group = self.group_at(entry.sequence);
        if group.needs_quorums {
            return most >= group.quorum() + group.tolerated;
        }
        most >= group.machines.len() - group.tolerated
    }
}

/// Whether an answer is a certified 502.
pub fn is_verdict(answer: &Answer) -> bool {
    let leaf = ResponseLeaf::parse(&String::from_utf8_lossy(&answer.leaf));
    leaf.is_ok_and(|it| it.kind == LeafKind::Verdict)
}
