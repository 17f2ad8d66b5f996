//! Holds an app's responses against the other members' RESULTs and the ledger, as the sidecar's driver
//! does, and tells the events of rule 89.

use std::collections::BTreeMap;

use byzantine_consensus::{Digest, Execution, Judgement, Outcome, ResultVote, Sequence};
use byzantine_recovery::differences::Event;

use crate::check::is_verdict;
use crate::ledger::Ledger;

/// A call, its place in the batch, and the own leaf unless that is lost.
type Own = (u64, usize, Option<Digest>);

/// What one process has seen.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    own: BTreeMap<Sequence, Vec<Own>>,
    /// The first RESULT of each other member.
    claims: BTreeMap<Sequence, BTreeMap<u8, Vec<Option<Digest>>>>,
    /// The last sequence that it has held against the ledger.
    compared: Sequence,
    /// The sequences with news.
    changed: Vec<Sequence>,
}

impl Comparison {
    pub(super) fn ran(&mut self, execution: &Execution, outcomes: &[Outcome]) {
        let both = execution.items.iter().zip(outcomes);
        let own = both.filter_map(|(item, outcome)| match item.judgement {
            Judgement::Call(call) => {
                let leaf = outcome.as_ref().map(byzantine_consensus::Answer::leaf_hash);
                Some((call, item.place.index as usize, leaf))
            }
            _ => None,
        });
        self.own.insert(execution.sequence, own.collect());
        self.changed.push(execution.sequence);
    }

    pub(super) fn calls(&self, at: Sequence) -> impl Iterator<Item = u64> {
        self.own.get(&at).into_iter().flatten().map(|it| it.0)
    }

    pub(super) fn hear(&mut self, from: u8, result: &ResultVote) {
        let claims = self.claims.entry(result.sequence).or_default();
        claims.entry(from).or_insert_with(|| {
            self.changed.push(result.sequence);
            result.leaves.clone()
        });
    }

    pub(super) fn events(&mut self, ledger: &Ledger, weak_quorum: usize) -> Vec<Event> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        let opposed = changed.filter_map(|at| self.opposed(at, weak_quorum));
        let mut events = opposed.map(Event::Opposed).collect::<Vec<_>>();
        for (at, own) in self.own.range(self.compared.next()..) {
            let Some(settled) = ledger.since(*at).next() else {
                break;
            };
            self.compared = *at;
            let certified =
                |it: &Own| Some(&settled.answers[it.1].answer).filter(|it| !is_verdict(it));
            let is_missed =
                |it: &&Own| certified(it).is_some_and(|to| it.2 != Some(to.leaf_hash()));
            let missed = own.iter().filter(is_missed).collect::<Vec<_>>();
            let ends = own.first().zip(own.last());
            events.extend(
                ends.map(|(first, last)| Event::Compared(first.0, last.0, missed.is_empty())),
            );
            let wrong = missed.into_iter().filter(|it| it.2.is_some());
            events.extend(wrong.map(|it| Event::Outvoted(it.0)));
        }
        events
    }

    fn opposed(&self, at: Sequence, weak_quorum: usize) -> Option<u64> {
        let (own, claims) = self.own.get(&at).zip(self.claims.get(&at))?;
        let is_opposed = |(_, place, own): &&Own| {
            let theirs = claims.values().filter_map(|it| *it.get(*place)?);
            own.is_some_and(|own| theirs.filter(|it| *it != own).count() >= weak_quorum)
        };
        own.iter().rfind(is_opposed).map(|it| it.0)
    }
}
