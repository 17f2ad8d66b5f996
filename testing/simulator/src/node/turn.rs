//! One turn of a replica: the node as the core's [`World`]. The process may end at any call, and
//! what it did before that stays done.

use std::time::Duration;

use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{
    BatchId, Blob, Certified, Digest, Dropped, Entries, Event, Execution, Found, Frame, Notice,
    Outcall, Outcome, Permit, ReadCall, ReadEnd, Recipients, Record, ReplicaId, Request, RequestId,
    Sequence, Stopped, World,
};
use byzantine_proof::ClientSignature;

use super::Node;
use crate::check::Violation;
use crate::client::Reply;
use crate::executor::Scope;
use crate::journal::Witnessed;
use crate::signers;

pub type Sent = Vec<(Recipients, Frame)>;

/// What a turn brought about.
#[derive(Debug, Default)]
pub struct Turn {
    /// Frames that left before any sync, and those that left after one.
    pub early: Sent,
    pub late: Sent,
    pub synced: bool,
    /// Batches that the app was given.
    pub started: Vec<BatchId>,
    pub notices: Vec<Notice>,
    pub replies: Vec<Reply>,
    /// The unordered reads that ended, by the number of their call.
    pub reads: Vec<(usize, ReadEnd)>,
    /// The peers that asked for pruned entries.
    pub too_late: Vec<ReplicaId>,
    pub ended: Option<Ended>,
}

impl Turn {
    pub fn frames(&self) -> impl DoubleEndedIterator<Item = &(Recipients, Frame)> {
        self.early.iter().chain(&self.late)
    }
}

/// Why a process ended in a turn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ended {
    Killed,
    PowerFailed,
    Broken(Violation),
}

/// How a process is going to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fuse {
    /// At the call after so many others.
    Call(u64),
    /// At the sync after so many others, and what that was to cover is lost.
    Sync(u64),
}

impl Node {
    /// Gives the core all that came. `turn` is empty before.
    pub fn turn(&mut self, now: u64, turn: &mut Turn) {
        let Some(mut process) = self.process.take_if(|it| !it.is_suspended) else {
            return;
        };
        process.has_turned = true;
        if let Some(points) = &mut self.points {
            points.follow(&self.ledger, &self.role.members);
        }
        let mut events = std::mem::take(&mut self.inbox);
        // Not at once, so that a journal begins anew in every kind of turn.
        if self.ledger.last() >= self.renewed + self.renewal && self.random.chance(200) {
            events.push(Event::Renew);
        }
        let (time, journal) = (self.time(now, process.booted), &mut process.journal);
        let mut world = Surroundings {
            node: self,
            journal,
            turn,
        };
        let stopped = process.replica.turn(time, events, &mut world).is_err();
        assert_eq!(stopped, turn.ended.is_some(), "a turn fails if a call does");
        self.process = Some(process);
    }
}

struct Surroundings<'a> {
    node: &'a mut Node,
    journal: &'a mut Witnessed,
    turn: &'a mut Turn,
}

impl World for Surroundings<'_> {
    fn find(&mut self, key: &Digest, id: &RequestId) -> Result<Found, Stopped> {
        self.call()?;
        Ok(self.node.ledger.find(key, id))
    }

    fn entries(&mut self, to: ReplicaId, first: Sequence) -> Result<Option<Entries>, Stopped> {
        self.call()?;
        let bodies = self.node.ledger.first_bodies();
        if bodies > Sequence(1) && first < bodies {
            self.turn.too_late.push(to);
            return Ok(None);
        }
        // As in production, a snapshot interval is no shorter than the way to the next certificate.
        let most = self.node.executor.snapshot_interval().unwrap_or(WINDOW);
        let fitting = self.node.random.pick(&[1, 3, most, most]);
        Ok(self.node.ledger.entries(first, fitting))
    }

    fn outcomes(&self, _: Sequence) -> Option<&[Outcome]> {
        None
    }

    fn takes_extended_requests(&self) -> bool {
        self.node.extended
    }

    fn verifies(&mut self, signature: &ClientSignature) -> bool {
        signers::verifies(signature)
    }

    fn has(&mut self, blob: &Blob, _: ReplicaId) -> bool {
        self.node.blobs.has(*blob, &mut self.node.random)
    }

    /// Shortly before the process ends, a record may be durable although those after it are not.
    fn write(&mut self, record: &Record) -> Result<(), Stopped> {
        self.call()?;
        self.journal.append(record, &mut self.node.promise);
        if matches!(self.node.fuse, Some(Fuse::Call(..8))) && self.node.random.chance(300) {
            self.flush()?;
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Stopped> {
        self.call()?;
        match &mut self.node.fuse {
            Some(Fuse::Sync(0)) => return Err(self.end(Ended::Killed)),
            Some(Fuse::Sync(left)) => *left -= 1,
            _ => {}
        }
        self.flush()?;
        self.turn.synced = true;
        Ok(())
    }

    fn renew(&mut self, base: Vec<Record>) -> Result<(), Stopped> {
        self.call()?;
        self.node.ledger.make_durable();
        self.node.renewed = self.node.ledger.last();
        self.sync()?;
        let renewed = self.journal.compact(&base, &mut self.node.promise);
        renewed.map_err(|_| self.end(Ended::PowerFailed))
    }

    fn send(&mut self, to: Recipients, frame: Frame) -> Result<(), Stopped> {
        self.call()?;
        let Turn {
            early,
            late,
            synced,
            ..
        } = self.turn;
        if *synced { late } else { early }.push((to, frame));
        Ok(())
    }

    fn run(&mut self, execution: Execution) -> Result<(), Stopped> {
        self.call()?;
        let (sequence, digest) = (execution.sequence, execution.batch);
        self.turn.started.push(BatchId { sequence, digest });
        if let Some(points) = &mut self.node.points {
            points.run(&execution);
        }
        let taken = self.node.executor.take(execution);
        taken.map_err(|broken| self.end(Ended::Broken(broken)))
    }

    fn executes_tentatively(&self) -> bool {
        self.node.executor.scope != Scope::Nothing
    }

    fn has_no_effect(&self, request: &Request) -> bool {
        self.node.executor.scope.covers(request)
    }

    fn run_tentatively(&mut self, execution: Execution) -> Result<(), Stopped> {
        self.call()?;
        let taken = self.node.executor.offer(execution);
        taken.map_err(|broken| self.end(Ended::Broken(broken)))
    }

    fn quiet_time(&self, calls: u64) -> Option<Duration> {
        self.node.points.as_ref()?.quiet_time(calls)
    }

    fn app_timeout(&self) -> Duration {
        self.node.app_timeout
    }

    fn is_idle(&self, member: ReplicaId) -> bool {
        self.node.idle.contains(&member)
    }

    fn permit(&mut self, permit: Permit) {
        self.node.permit = Some(permit);
    }

    fn has_given_up(&self, outcall: Outcall) -> bool {
        self.node.given_up == Some(outcall)
    }

    fn keep(&mut self, certified: Certified) -> Result<(), Stopped> {
        self.call()?;
        let first = self.node.ledger.last().next();
        let kept = self.node.ledger.keep(certified);
        kept.map_err(|broken| self.end(Ended::Broken(broken)))?;
        self.answer_from(first);
        Ok(())
    }

    fn serves_read(&self, request: &Request) -> bool {
        request.target.starts_with("/balance/")
    }

    fn read(&mut self, call: ReadCall) {
        self.node.executor.reads.push(call);
    }

    fn end_read(&mut self, id: RequestId, end: ReadEnd) {
        let call = self.node.reading.remove(&id);
        self.turn.reads.extend(call.map(|call| (call, end)));
    }

    fn tell(&mut self, notice: Notice) {
        if let Notice::Dropped(id, why) = notice {
            self.dropped(id, why);
        }
        if !matches!(notice, Notice::Phase(..)) {
            self.turn.notices.push(notice);
        }
    }
}

impl Surroundings<'_> {
    fn call(&mut self) -> Result<(), Stopped> {
        assert!(self.turn.ended.is_none(), "no call follows one that failed");
        match &mut self.node.fuse {
            Some(Fuse::Call(0)) => {
                let power = self.node.random.chance(500);
                return Err(self.end(if power {
                    Ended::PowerFailed
                } else {
                    Ended::Killed
                }));
            }
            Some(Fuse::Call(left)) => *left -= 1,
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, how: Ended) -> Stopped {
        self.turn.ended = Some(how);
        Stopped
    }

    fn flush(&mut self) -> Result<(), Stopped> {
        let synced = self.journal.sync(&mut self.node.promise);
        synced.map_err(|_| self.end(Ended::PowerFailed))
    }

    /// Answers the clients that wait here, by place: a key may be forgotten already.
    fn answer_from(&mut self, first: Sequence) {
        let Node {
            ledger, submitted, ..
        } = self.node;
        for settled in ledger.since(first) {
            for (index, id) in (0..).zip(settled.answers.iter().map(|it| it.request_id)) {
                if let Some((_, client, _)) = submitted.remove(&id) {
                    let proven = ledger.prove_at(settled.sequence, index);
                    self.turn.replies.push(Reply { client, id, proven });
                }
            }
        }
    }

    /// A client that is told nothing asks again.
    fn dropped(&mut self, id: RequestId, why: Dropped) {
        if let Some((key, client, _)) = self.node.submitted.remove(&id) {
            let proven = self.node.ledger.prove(&key, id);
            if proven.is_some() || why == Dropped::Gone {
                self.turn.replies.push(Reply { client, id, proven });
            }
        }
    }
}
