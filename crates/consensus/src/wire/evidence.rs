//! What settles the answers of a sequence. It is a function of signed messages alone, so all
//! replicas that are shown the same evidence decide the same.

use std::collections::BTreeMap;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::MAX_MEMBERS;

use crate::{
    Digest, Members, Promise, PromisedAnswer, Rejection, Result, ResultVote, Sequence, Signed,
    at_most,
};

/// The part of a RESOLVE that settles one sequence.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Resolution {
    /// The sequence.
    pub sequence: Sequence,
    /// What settles it.
    pub evidence: Evidence,
}

/// What a resolution rests on.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum Evidence {
    /// RESULTs that agree.
    Results(Results),
    /// PROMISEs of exactly n−f members.
    Promises(#[borsh(deserialize_with = "at_most::<_, _, MAX_MEMBERS>")] Vec<Signed<Promise>>),
}

/// RESULTs of distinct members, which name one leaf q times for each answer.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize, Default)]
pub struct Results(
    #[borsh(deserialize_with = "at_most::<_, _, MAX_MEMBERS>")] pub Vec<Signed<ResultVote>>,
);

/// The leaf of one answer; or a certified 502, where none is known to be a correct replica's.
type Decision = Result<Digest, Disagreement>;

/// What the PROMISEs say of an answer that too few of them share.
#[derive(Debug, Clone, Default)]
pub struct Disagreement {
    /// How many replicas gave an answer.
    pub answers: usize,
    /// How many replicas lost theirs.
    pub lost: usize,
    /// The answers for which their PROMISEs had room.
    pub shown: Vec<PromisedAnswer>,
}

impl Results {
    /// Checks them, and returns the leaves of a sequence with so many answers.
    pub(crate) fn check(&self, at: Sequence, answers: usize, by: &Members) -> Result<Vec<Digest>> {
        by.check_each(&self.0, |result| result.sequence == at)?;
        let leaves = self.agreed(answers, by.quorum);
        leaves.ok_or(Rejection::Certificate)
    }

    /// Rule 14: for each answer the leaf that a quorum names. Two quorums share a correct replica,
    /// which sends one RESULT, so no other RESULTs give other leaves.
    pub(crate) fn agreed(&self, answers: usize, quorum: usize) -> Option<Vec<Digest>> {
        let agreed = |index| self.support(index).find(|(_, count)| *count >= quorum);
        (0..answers).map(|index| Some(agreed(index)?.0)).collect()
    }

    /// Each leaf that a RESULT names for an answer, with the number of RESULTs that name it.
    pub(crate) fn support(&self, at: usize) -> impl Iterator<Item = (Digest, usize)> {
        let named = move || self.0.iter().filter_map(move |it| *it.body.leaves.get(at)?);
        named().map(move |leaf| (leaf, named().filter(|other| *other == leaf).count()))
    }
}

impl Resolution {
    /// Rule 19: checks the evidence for a sequence with so many answers, and decides each.
    ///
    /// Where n−f members promised, at most 2f can ever cosign another leaf: too few for a proof.
    pub(crate) fn decide(&self, answers: usize, members: &Members) -> Result<Vec<Decision>> {
        match &self.evidence {
            Evidence::Results(results) => {
                let leaves = results.check(self.sequence, answers, members)?;
                Ok(leaves.into_iter().map(Ok).collect())
            }
            Evidence::Promises(promises) if promises.len() == members.correct => {
                members.check_each(promises, |it| it.sequence == self.sequence && it.is_sound())?;
                let decide = |index| decide(promises, index, members);
                Ok((0..answers).map(decide).collect())
            }
            Evidence::Promises(_) => Err(Rejection::Certificate),
        }
    }
}

/// The leaf that q name; else the only one that f+1 name, which a correct replica's app gave.
fn decide(promises: &[Signed<Promise>], index: usize, members: &Members) -> Decision {
    let mut counts: BTreeMap<Digest, usize> = BTreeMap::new();
    for leaf in promises.iter().filter_map(|it| it.body.leaf(index)) {
        *counts.entry(leaf).or_default() += 1;
    }
    let only = |least: usize| {
        let mut enough = counts.iter().filter(|(_, count)| **count >= least);
        enough.next().filter(|_| enough.next().is_none())
    };
    if let Some((leaf, _)) = only(members.quorum).or_else(|| only(members.f + 1)) {
        return Ok(*leaf);
    }
    let shown = promises.iter().flat_map(|it| &it.body.answers);
    let shown = shown.filter(|it| usize::from(it.index) == index);
    let answers = counts.values().sum();
    Err(Disagreement {
        answers,
        lost: promises.len() - answers,
        shown: shown.cloned().collect(),
    })
}
