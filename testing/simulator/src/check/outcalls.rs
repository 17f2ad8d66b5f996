//! An outcall is sent at most once, and only if correct apps have asked for it in a committed request.
//! Every app gets the outcome that the log has, and no certificate ends within a request. This checker
//! derives positions by itself.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use byzantine_consensus::limits::OUTCALLS;
use byzantine_consensus::{
    BatchId, Outcall, OutcallVote, ReplicaId, Request, RequestId, Sequence, Settled,
};
use byzantine_proof::Chain;

use super::{Checks, Violation};

/// What can become of an outcall, and of a record.
pub const RECORDED: &str = "outcall recorded";
pub const UNSENT: &str = "outcall not sent";
pub const UNRECORDED: &str = "outcall sent without a record";
pub const MISPLACED: &str = "record misplaced";
pub const RESOLVED: &str = "calling request disputed";

#[derive(Debug, Default)]
pub struct OutcallChecks {
    /// The machines whose apps have asked.
    asked: BTreeMap<OutcallVote, BTreeSet<ReplicaId>>,
    sent: BTreeMap<Outcall, OutcallVote>,
    /// All that relays have signed.
    records: BTreeMap<RequestId, Outcall>,
    /// The record that correct apps were given, if any.
    outcomes: BTreeMap<Outcall, Option<RequestId>>,
    /// The sequences that correct replicas have cosigned.
    cosigned: BTreeSet<Sequence>,
}

/// What a log has of outcalls.
#[derive(Debug, Default)]
pub struct Positions {
    /// The records that must be calls, by their sequences.
    pub(super) recorded: BTreeMap<Sequence, RequestId>,
    unfinished: BTreeSet<Sequence>,
    pub fates: BTreeSet<&'static str>,
}

impl OutcallChecks {
    pub fn asked(&mut self, machine: ReplicaId, vote: OutcallVote) {
        self.asked.entry(vote).or_default().insert(machine);
    }

    pub fn sent(&mut self, vote: OutcallVote, checks: &Checks) -> Result<(), Violation> {
        let group = checks.group_at(vote.outcall.batch.sequence);
        let askers = self.asked.get(&vote).cloned().unwrap_or_default();
        let is_authentic = checks.with_faulty(group, &askers) >= group.quorum();
        Violation::unless(is_authentic, "outcall-authentic", || {
            format!("{vote:?} is sent, and only {askers:?} have asked")
        })?;
        let is_first = self.sent.insert(vote.outcall, vote).is_none();
        Violation::unless(is_first, "outcall-once", || {
            format!("{vote:?} is sent twice")
        })
    }

    pub fn signed(&mut self, record: RequestId, outcall: Outcall) {
        self.records.insert(record, outcall);
    }

    pub fn is_record(&self, id: RequestId) -> bool {
        self.records.contains_key(&id)
    }

    pub fn given(&mut self, outcall: Outcall, record: Option<RequestId>) -> Result<(), Violation> {
        let first = *self.outcomes.entry(outcall).or_insert(record);
        Violation::unless(first == record, "one-outcome", || {
            format!("{outcall:?} has the outcomes {first:?} and {record:?}")
        })
    }

    pub fn cosigned(&mut self, sequence: Sequence) {
        self.cosigned.insert(sequence);
    }

    /// Checks the whole log. In a run that `is_calm`, whatever was sent must have its record.
    pub fn follow(
        &self,
        log: &[Rc<Settled>],
        (chain, window): (&Chain, u64),
        is_calm: bool,
    ) -> Result<Positions, Violation> {
        let mut found = self.positions(log, chain, window)?;
        let cosigned = found.unfinished.intersection(&self.cosigned).next();
        Violation::unless(cosigned.is_none(), "outcall-unfinished", || {
            format!("{cosigned:?} is cosigned, and ends within a calling request")
        })?;
        let record_of = |it: Outcall| {
            let id = found.recorded.get(&it.sequence()).copied();
            id.filter(|id| self.records[id] == it)
        };
        for (outcall, given) in &self.outcomes {
            Violation::unless(record_of(*outcall) == *given, "one-outcome", || {
                format!("an app got {given:?} for {outcall:?}, which the log does not have")
            })?;
            let fate = match (given, self.sent.contains_key(outcall)) {
                (Some(_), _) => RECORDED,
                (None, true) => UNRECORDED,
                (None, false) => UNSENT,
            };
            Violation::unless(!is_calm || fate != UNRECORDED, "outcall-recorded", || {
                format!("{outcall:?} was sent, and its record is not in the log")
            })?;
            found.fates.insert(fate);
        }
        Ok(found)
    }

    fn positions(
        &self,
        log: &[Rc<Settled>],
        chain: &Chain,
        window: u64,
    ) -> Result<Positions, Violation> {
        let (mut found, mut awaited) = (Positions::default(), None::<Outcall>);
        let limit = u64::from(OUTCALLS).min(window - 3);
        for settled in log {
            let (sequence, before) = (settled.sequence, awaited.take());
            let Some(outcalls) = chain.at(sequence.0).outcalls() else {
                continue;
            };
            let is_alone = settled.requests.len() == 1;
            for request in settled.requests.iter().filter_map(|it| Request::decode(it)) {
                if outcalls.is_calling(&request.method, &request.target) {
                    Violation::unless(is_alone, "outcall-alone", || {
                        format!("s{sequence} has a calling request among others")
                    })?;
                    let digest = BatchId::digest_of(&settled.batch);
                    awaited = Some(Outcall::first(BatchId { sequence, digest }));
                    let is_disputed = settled
                        .answers
                        .iter()
                        .any(|it| super::is_verdict(&it.answer));
                    found.fates.extend(is_disputed.then_some(RESOLVED));
                } else if let Some(outcall) = self.records.get(&request.id()).copied() {
                    if is_alone && before == Some(outcall) && u64::from(outcall.number) <= limit {
                        found.recorded.insert(sequence, request.id());
                        awaited = Some(outcall.next());
                    } else {
                        found.fates.insert(MISPLACED);
                    }
                }
            }
            found.unfinished.extend(awaited.map(|_| sequence));
        }
        Ok(found)
    }
}
