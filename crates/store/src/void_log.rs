//! Rule 59: finds the votes in the log, and keeps what they have decided.
//!
//! Nothing of it is stored. Votes follow the calls that they name, so it reads only from the first
//! batch that an app may still get, and one lifetime of a vote before that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use byzantine_base::config::limits::{REMEMBERED_VOTED_CALLS, VOTE_LIFETIME_MS};
use byzantine_base::message::void_vote::{Ground, VoidVote, is_vote};
use byzantine_consensus::{Execution, ExecutionItem, Judgement, Sequence};
use byzantine_proof::Chain;
use byzantine_recovery::{Position, Tally};
use tokio::time::Instant;

use super::ledger::{History, LedgerError};

/// Batches in memory at a time, as in a replay.
const READ_BATCHES: usize = 8;

/// How long one call of [`VoidLog::read`] works.
const READ_SLICE: Duration = Duration::from_secs(1);

/// The decision about one call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Void {
    /// The ground on which the quorum voted to void the call.
    pub ground: Ground,
    /// The ordinal of the vote that completed the quorum.
    pub decided_at: u64,
}

/// The votes in a part of the log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VoidLog {
    /// The first batch that was read, and the next one to read.
    range: Option<(Sequence, Sequence)>,
    /// Whether the range has all votes that still counted at its first one.
    is_complete: bool,
    dispensable: Tally,
    approved: Tally,
    voids: BTreeMap<Position, Void>,
    done_without: BTreeSet<Position>,
}

/// Where an item stands in the log.
pub const fn position(item: &ExecutionItem) -> Position {
    Position::new(item.place.sequence.0, item.place.index)
}

impl VoidLog {
    /// The calls that a quorum has voided so far, by position.
    pub const fn voids(&self) -> &BTreeMap<Position, Void> {
        &self.voids
    }

    /// The newest calls that are not void, but that a correct member has once voted dispensable.
    pub const fn done_without(&self) -> &BTreeSet<Position> {
        &self.done_without
    }

    /// The votes that were cast on `ground` so far.
    pub const fn tally(&self, ground: Ground) -> &Tally {
        match ground {
            Ground::Dispensable => &self.dispensable,
            Ground::Approved => &self.approved,
        }
    }

    /// Rule 61: whether the certified response to this call may have depended on a write that an
    /// administrator gave up later.
    pub fn excuses(&self, call: Position, ordinal: u64) -> bool {
        let mut earlier = self.voids.range(..call).map(|(_, void)| void);
        earlier.any(|it| it.ground == Ground::Approved && ordinal < it.decided_at)
    }

    /// Whether a call of this batch or an earlier one is voided by a vote after the call `ordinal`.
    pub fn voids_later(&self, batch: Sequence, ordinal: u64) -> bool {
        let mut earlier = self.voids.range(..Position::new(batch.next().0, 0));
        earlier.any(|(_, void)| ordinal < void.decided_at)
    }

    /// Takes the next batch if that needs no reading, and returns whether it did.
    pub fn passes(&mut self, batch: &Execution) -> bool {
        let sequence = batch.sequence;
        let (_, next) = self.range.get_or_insert((sequence, sequence));
        if *next == sequence && first_vote(batch).is_none() {
            *next = sequence.next();
        }
        *next > sequence
    }

    /// Reads from `from` towards the end of the history, and returns whether it got there.
    pub fn read(
        &mut self,
        history: &dyn History,
        chain: &Chain,
        from: Sequence,
    ) -> Result<bool, LedgerError> {
        let began = Instant::now();
        if self.range.is_none_or(|(first, _)| from < first) {
            *self = Self::beginning_at(from);
        }
        while let Some((first, next)) = self.range
            && began.elapsed() < READ_SLICE
        {
            let batches = match history.calls_from(next, READ_BATCHES) {
                Ok(batches) if batches.is_empty() => return Ok(true),
                Err(LedgerError::Pruned { first: kept, .. }) => {
                    // Votes in the gap may have replaced those before it.
                    (self.dispensable, self.approved) = Default::default();
                    self.range = Some((first, Sequence(kept)));
                    continue;
                }
                batches => batches?,
            };
            if let Some(vote) = batches.iter().find_map(first_vote)
                && !self.is_complete
            {
                let earliest = before_live_votes(history, vote)?;
                if earliest < first {
                    *self = Self::beginning_at(earliest);
                }
                self.is_complete = true;
                continue;
            }
            for batch in &batches {
                self.count(batch, chain);
            }
        }
        Ok(false)
    }

    /// Rule 59: counts the votes of a batch, unless that was done. All earlier ones must be read.
    pub fn count(&mut self, batch: &Execution, chain: &Chain) {
        let unread = |it: &&mut (Sequence, Sequence)| it.1 <= batch.sequence;
        let Some((_, next)) = self.range.as_mut().filter(unread) else {
            return;
        };
        *next = batch.sequence.next();
        let members = chain.at(batch.sequence.0).membership();
        let rules = (members.epoch(), members.order_quorum());
        for item in &batch.items {
            let time = item.place.time.0;
            let (Judgement::Call(decided_at), Some(cast)) = (
                item.judgement,
                VoidVote::verify(&item.request, members, time),
            ) else {
                continue;
            };
            let (ground, calls) = (cast.ground, cast.vote.calls().clone());
            let tally = match ground {
                Ground::Dispensable => &mut self.dispensable,
                Ground::Approved => &mut self.approved,
            };
            tally.count((cast.member.0, cast.vote), (position(item), time), rules);
            for call in calls {
                if tally.voided_by(call).is_some() {
                    let void = Void { ground, decided_at };
                    self.voids.entry(call).or_insert(void);
                }
                if self.voids.contains_key(&call) {
                    self.done_without.remove(&call);
                } else if ground == Ground::Dispensable
                    && tally.voters(call, time).count() >= members.weak_quorum()
                    && self.done_without.insert(call)
                    && self.done_without.len() > REMEMBERED_VOTED_CALLS
                {
                    self.done_without.pop_first();
                }
            }
        }
    }

    fn beginning_at(first: Sequence) -> Self {
        Self {
            range: Some((first, first)),
            ..Self::default()
        }
    }
}

fn first_vote(batch: &Execution) -> Option<&ExecutionItem> {
    batch.items.iter().find(|it| is_vote(&it.request))
}

/// A batch before which no vote was ordered that still counts at this item, or else the first one.
fn before_live_votes(history: &dyn History, item: &ExecutionItem) -> Result<Sequence, LedgerError> {
    let is_expired = |it: &ExecutionItem| it.place.time.0 + VOTE_LIFETIME_MS < item.place.time.0;
    let mut distance = 1;
    while distance < item.place.sequence.0 {
        let sequence = Sequence(item.place.sequence.0 - distance);
        match history.calls_from(sequence, 1) {
            Err(LedgerError::Pruned { first, .. }) => return Ok(Sequence(first)),
            batches => {
                if batches?.iter().flat_map(|it| &it.items).any(is_expired) {
                    return Ok(sequence);
                }
            }
        }
        distance = distance.saturating_mul(2);
    }
    Ok(Sequence(1))
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::{Body, Place, Request, UnixMillis};
    use byzantine_proof::Digest;
    use byzantine_test_support::members::{key, membership};

    use super::*;

    const CALL: Position = Position::new(2, 0);

    /// One request in each batch, and one batch in each second.
    struct Log {
        batches: Vec<Execution>,
        first_bodies: u64,
    }

    impl Log {
        fn of(writes: u64) -> Self {
            let mut log = Self {
                batches: Vec::new(),
                first_bodies: 1,
            };
            log.write(writes);
            log
        }

        fn write(&mut self, count: u64) {
            for _ in 0..count {
                self.order(Request {
                    method: "POST".to_owned(),
                    target: "/".to_owned(),
                    headers: Vec::new(),
                    body: Body::Inline("".into()),
                    key: "k".to_owned(),
                });
            }
        }

        fn vote(&mut self, member: u8, ground: Ground) {
            let vote = byzantine_base::message::void_vote::VoidVote {
                member: byzantine_proof::ReplicaId(member),
                ground,
                vote: byzantine_recovery::Vote::new([CALL].into(), true, 9_000_000).unwrap(),
            };
            self.order(vote.to_request(&membership(0), &key(member), [0; 16]));
        }

        fn order(&mut self, request: Request) {
            let sequence = Sequence(self.batches.len() as u64 + 1);
            let time = UnixMillis(sequence.0 * 1000);
            let item = ExecutionItem {
                place: Place {
                    sequence,
                    index: 0,
                    time,
                    until: time,
                },
                request_id: request.identity(),
                request,
                judgement: Judgement::Call(sequence.0),
            };
            self.batches.push(Execution {
                sequence,
                batch: Digest::of(b""),
                times: UnixMillis(0).into(),
                items: vec![item],
                recorded: None,
                abstains: false,
            });
        }

        fn read(&self, from: u64) -> VoidLog {
            let chain = Chain::new(membership(0), byzantine_test_support::http_settings());
            let mut log = VoidLog::default();
            while !log.read(self, &chain, Sequence(from)).unwrap() {}
            log
        }
    }

    impl History for Log {
        fn calls_from(&self, from: Sequence, limit: usize) -> Result<Vec<Execution>, LedgerError> {
            let (asked, first) = (from.0, self.first_bodies);
            if asked < first {
                return Err(LedgerError::Pruned { asked, first });
            }
            let later = self.batches.iter().filter(|it| it.sequence >= from);
            Ok(later.take(limit).cloned().collect())
        }

        fn batch_of_call(&self, ordinal: u64) -> Result<Sequence, LedgerError> {
            Ok(Sequence(ordinal))
        }
    }

    #[test]
    fn every_reader_that_begins_before_the_deciding_vote_finds_it() {
        let mut log = Log::of(100);
        for member in 0..3 {
            log.vote(member, Ground::Approved);
            log.write(25);
        }
        for (first_bodies, from) in [(1, 1), (1, 102), (1, 153), (90, 1), (90, 153)] {
            log.first_bodies = first_bodies;
            assert_eq!(log.read(from).voids()[&CALL].decided_at, 153, "{from}");
        }
    }

    #[test]
    fn votes_of_different_grounds_or_minutes_make_no_quorum() {
        let mut log = Log::of(3);
        log.vote(0, Ground::Approved);
        log.vote(1, Ground::Approved);
        log.vote(2, Ground::Dispensable);
        log.write(60);
        log.vote(3, Ground::Approved);
        assert!(log.read(1).voids().is_empty());
    }

    #[test]
    fn a_call_counts_as_done_without_from_two_votes_until_it_is_void() {
        let mut log = Log::of(3);
        let is_listed = |log: &Log| log.read(1).done_without().contains(&CALL);
        log.vote(0, Ground::Dispensable);
        log.vote(0, Ground::Dispensable);
        log.vote(1, Ground::Approved);
        log.vote(2, Ground::Approved);
        assert!(!is_listed(&log));
        log.vote(1, Ground::Dispensable);
        log.write(100);
        assert!(is_listed(&log), "also after the votes have expired");
        (0..3).for_each(|member| log.vote(member, Ground::Dispensable));
        assert!(!is_listed(&log));
    }

    #[test]
    fn only_an_approved_void_excuses_and_only_the_calls_before_its_decision() {
        for (ground, excused) in [
            (Ground::Approved, &[3, 4, 5][..]),
            (Ground::Dispensable, &[]),
        ] {
            let mut log = Log::of(3);
            (0..3).for_each(|member| log.vote(member, ground));
            let log = log.read(1);
            let calls = (1..9).filter(|call| log.excuses(Position::new(*call, 0), *call));
            assert_eq!(calls.collect::<Vec<_>>(), excused);
        }
    }
}
