//! What settles the answers of a sequence. It is a function of signed messages alone, so all
//! replicas that are shown the same evidence decide the same.

use std::collections::BTreeMap;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::MAX_MEMBERS;

use crate::{
    Digest, Finding, Members, Promise, PromisedAnswer, Rejection, Result, ResultVote, Sequence,
    Signed, at_most, ensure,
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
    /// PROMISEs of n−f members, or from behavior version 8 on of more.
    Promises(#[borsh(deserialize_with = "at_most::<_, _, MAX_MEMBERS>")] Vec<Signed<Promise>>),
}

/// RESULTs of distinct members, which name one leaf q times for each answer.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize, Default)]
pub struct Results(
    #[borsh(deserialize_with = "at_most::<_, _, MAX_MEMBERS>")] pub Vec<Signed<ResultVote>>,
);

/// The leaf of one answer; or a certified 502.
type Decision = Result<Digest, Undecided>;

/// Why an answer gets a certified 502.
#[derive(Debug)]
pub(crate) struct Undecided {
    pub(crate) disagreement: Disagreement,
    /// Whether two replicas are known to have given different answers.
    pub(crate) differs: bool,
    /// The only leaf that f+1 name, which a correct replica gave.
    pub(crate) genuine: Option<Digest>,
}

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
        (0..answers).map(|at| self.leaf(at, quorum)).collect()
    }

    /// The leaf that a quorum names for an answer.
    pub(crate) fn leaf(&self, index: usize, quorum: usize) -> Option<Digest> {
        Some(self.support(index).find(|(_, count)| *count >= quorum)?.0)
    }

    /// How many RESULTs name the commonest leaf of an answer.
    pub(crate) fn most(&self, index: usize) -> usize {
        let support = self.support(index);
        support.fold(0, |most, (_, count)| most.max(count))
    }

    /// Rule 87: what they show of an answer.
    pub(crate) fn finding(&self, index: usize, quorum: usize) -> Finding {
        match self.most(index) {
            most if most >= quorum => Finding::Marked,
            most if most < self.support(index).count() => Finding::Differing,
            _ => Finding::TooFew,
        }
    }

    /// Each leaf that a RESULT names for an answer, with the number of RESULTs that name it.
    fn support(&self, at: usize) -> impl Iterator<Item = (Digest, usize)> {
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
            Evidence::Promises(promises) => {
                let (count, has_marks) = (promises.len(), members.has_marks());
                let is_enough = count == members.correct || (has_marks && count > members.correct);
                ensure(is_enough, Rejection::Certificate)?;
                let fits =
                    |it: &Promise| it.sequence == self.sequence && it.is_sound_among(members);
                members.check_each(promises, fits)?;
                let decide = |index| decide(promises, index, members);
                Ok((0..answers).map(decide).collect())
            }
        }
    }
}

/// Rule 87: the leaf that q name, or that f+1 mark. Either way q replicas gave it. Before behavior
/// version 8, f+1 need only name it.
fn decide(promises: &[Signed<Promise>], index: usize, members: &Members) -> Decision {
    let all = || promises.iter().map(|it| &it.body);
    let named = count(all().filter_map(|it| it.leaf(index)));
    let backers = all().filter(|it| !members.has_marks() || it.finding(index) == Finding::Marked);
    let backed = count(backers.filter_map(|it| it.leaf(index)));
    let only = |least| only_with(&backed, least);
    if let Some(leaf) = only_with(&named, members.quorum).or_else(|| only(members.f + 1)) {
        return Ok(leaf);
    }
    let shown = all().flat_map(|it| {
        if members.has_marks() {
            it.parts().0
        } else {
            &it.answers
        }
    });
    let shown = shown.filter(|it| usize::from(it.index) == index);
    let answers = named.values().sum();
    Err(Undecided {
        disagreement: Disagreement {
            answers,
            lost: promises.len() - answers,
            shown: shown.cloned().collect(),
        },
        genuine: only_with(&named, members.f + 1),
        differs: named.len() > 1 || all().any(|it| it.finding(index) == Finding::Differing),
    })
}

fn count(leaves: impl Iterator<Item = Digest>) -> BTreeMap<Digest, usize> {
    let mut counts = BTreeMap::new();
    for leaf in leaves {
        *counts.entry(leaf).or_default() += 1;
    }
    counts
}

/// The leaf that was counted so often, unless there are several.
fn only_with(counts: &BTreeMap<Digest, usize>, least: usize) -> Option<Digest> {
    let mut enough = counts.iter().filter(|(_, count)| **count >= least);
    let (leaf, _) = enough.next().filter(|_| enough.next().is_none())?;
    Some(*leaf)
}
