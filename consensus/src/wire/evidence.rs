//! What settles the answers of a sequence. It is a function of signed messages alone, so all
//! replicas that are shown the same evidence decide the same.

use std::collections::BTreeMap;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::MAX_MEMBERS;

use super::counted::at_most;
use crate::{Digest, Disagreement, Members, Promise, Rejection, ResultVote, Sequence, Signed};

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
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Results(
    #[borsh(deserialize_with = "at_most::<_, _, MAX_MEMBERS>")] pub Vec<Signed<ResultVote>>,
);

/// What becomes of one answer.
#[derive(Debug)]
pub(crate) enum Decision {
    Leaf(Digest),
    /// No leaf can be known to be a correct replica's: a certified 502.
    Differed(Disagreement),
}

impl Results {
    /// Checks them, and returns the leaves of a sequence with so many answers.
    pub(crate) fn check(
        &self,
        sequence: Sequence,
        answers: usize,
        members: &Members,
    ) -> Result<Vec<Digest>, Rejection> {
        members.check_each(&self.0, |result| result.sequence == sequence)?;
        agreed_leaves(&self.0, answers, members.quorum()).ok_or(Rejection::Certificate)
    }
}

impl Resolution {
    /// Rule 19: checks the evidence for a sequence with so many answers, and decides each.
    ///
    /// Where n−f members promised, at most 2f can ever cosign another leaf: too few for a proof.
    pub(crate) fn decide(
        &self,
        answers: usize,
        members: &Members,
    ) -> Result<Vec<Decision>, Rejection> {
        match &self.evidence {
            Evidence::Results(results) => {
                let leaves = results.check(self.sequence, answers, members)?;
                Ok(leaves.into_iter().map(Decision::Leaf).collect())
            }
            Evidence::Promises(promises) if promises.len() == members.correct() => {
                members.check_each(promises, |it| it.sequence == self.sequence && it.is_sound())?;
                Ok((0..answers)
                    .map(|index| decide(promises, index, members))
                    .collect())
            }
            Evidence::Promises(_) => Err(Rejection::Certificate),
        }
    }
}

/// Rule 14: for each answer the leaf that a quorum names. Two quorums share a correct replica,
/// which sends one RESULT, so no other RESULTs give other leaves.
pub(crate) fn agreed_leaves(
    results: &[Signed<ResultVote>],
    answers: usize,
    quorum: usize,
) -> Option<Vec<Digest>> {
    let agreed = |index| support(results, index).find(|(_, count)| *count >= quorum);
    (0..answers).map(|index| Some(agreed(index)?.0)).collect()
}

/// Each leaf that a RESULT names for an answer, with the number of RESULTs that name it.
pub(crate) fn support(
    results: &[Signed<ResultVote>],
    index: usize,
) -> impl Iterator<Item = (Digest, usize)> {
    let named = move || {
        results
            .iter()
            .filter_map(move |it| *it.body.leaves.get(index)?)
    };
    named().map(move |leaf| (leaf, named().filter(|other| *other == leaf).count()))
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
    match only(members.quorum()).or_else(|| only(members.faulty() + 1)) {
        Some((leaf, _)) => Decision::Leaf(*leaf),
        None => Decision::Differed(disagreement(promises, index)),
    }
}

fn disagreement(promises: &[Signed<Promise>], index: usize) -> Disagreement {
    let answered = promises.iter().filter(|it| it.body.leaf(index).is_some());
    let lost = promises.len() - answered.clone().count();
    let shown = answered.map(|promise| {
        let mut answers = promise.body.answers.iter();
        let answer = answers.find(|answer| usize::from(answer.index) == index);
        let fields = answer.map(|it| &it.fields[..]).filter(|it| !it.is_empty());
        (answer.map(|it| &it.leaf[..]), fields)
    });
    Disagreement::between(lost, shown)
}
