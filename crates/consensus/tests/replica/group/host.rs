//! The `World` of one member, in memory.

use std::time::Duration;

use bytes::Bytes;
use byzantine_consensus::{
    Blob, Certified, Digest, Entries, Execution, Found, Frame, Notice, Outcall, Outcome, Permit,
    ReadCall, ReadEnd, Recipients, Record, Recovered, ReplicaId, Request, RequestId, Sequence,
    Stopped, World,
};

use super::app::App;
use super::ledger::Ledger;

#[derive(Default)]
pub struct Host {
    pub app: App,
    pub ledger: Ledger,
    journal: Vec<Bytes>,
    /// How many records of the journal are durable.
    synced: usize,
    pub syncs: usize,
    pub sync_time: Duration,
    /// Whether the next sync fails, and loses what it covered.
    pub fails_sync: bool,
    pub lacks_blobs: bool,
    pub extended: bool,
    /// Requests whose target starts with this have no effect.
    pub harmless: Option<&'static str>,
    /// The call from which on a restart point is due, and the quiet time.
    pub due: Option<(u64, Duration)>,
    /// The members that say that they do not vote.
    pub idle: Vec<ReplicaId>,
    /// What it gives as the outcomes of any certified sequence.
    pub remembered: Option<Vec<Outcome>>,
    /// How its gateway's unordered reads have ended.
    pub reads: Vec<ReadEnd>,
    /// All permits of all its processes, and the outcall that it has given up.
    pub permits: Vec<Outcall>,
    pub given_up: Option<Outcall>,
    /// How far its turn has got in time. Only a sync takes any.
    pub(super) clock: Duration,
    pub(super) outbox: Vec<(Duration, Recipients, Frame)>,
    pub(super) notices: Vec<Notice>,
}

impl Host {
    pub fn recovered(&self) -> Recovered {
        let records = self.journal.iter().map(|it| Record::decode(it).unwrap());
        Recovered {
            ledger: self.ledger.end(),
            records: records.collect(),
        }
    }

    /// Keeps what is certified, and no vote.
    pub fn forget_window(&mut self) {
        self.renew(Vec::new()).unwrap();
    }

    pub(super) fn lose_unsynced(&mut self) {
        self.journal.truncate(self.synced);
        self.ledger.lose_unsynced();
    }
}

impl World for Host {
    fn find(&mut self, key: &Digest, id: &RequestId) -> Result<Found, Stopped> {
        Ok(self.ledger.find(key, id))
    }

    fn entries(&mut self, _: ReplicaId, first: Sequence) -> Result<Option<Entries>, Stopped> {
        Ok(self.ledger.entries(first.0, 8))
    }

    fn outcomes(&self, _: Sequence) -> Option<&[Outcome]> {
        self.remembered.as_deref()
    }

    fn takes_extended_requests(&self) -> bool {
        self.extended
    }

    fn has(&mut self, _: &Blob, _: ReplicaId) -> bool {
        !self.lacks_blobs
    }

    fn write(&mut self, record: &Record) -> Result<(), Stopped> {
        self.journal.push(record.encode());
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Stopped> {
        if std::mem::take(&mut self.fails_sync) {
            self.journal.truncate(self.synced);
            return Err(Stopped);
        }
        self.synced = self.journal.len();
        self.syncs += 1;
        self.clock += self.sync_time;
        Ok(())
    }

    fn renew(&mut self, base: Vec<Record>) -> Result<(), Stopped> {
        self.ledger.sync();
        self.journal = base.iter().map(Record::encode).collect();
        self.synced = self.journal.len();
        Ok(())
    }

    fn send(&mut self, to: Recipients, frame: Frame) -> Result<(), Stopped> {
        let frame = Frame::decode(&frame.encode()).expect("a peer can read it");
        self.outbox.push((self.clock, to, frame));
        Ok(())
    }

    fn run(&mut self, execution: Execution) -> Result<(), Stopped> {
        self.app.give(execution);
        Ok(())
    }

    fn executes_tentatively(&self) -> bool {
        self.harmless.is_some()
    }

    fn has_no_effect(&self, request: &Request) -> bool {
        let target = &request.target;
        self.harmless.is_some_and(|it| target.starts_with(it))
    }

    fn run_tentatively(&mut self, execution: Execution) -> Result<(), Stopped> {
        self.app.offer(execution, self.clock);
        Ok(())
    }

    fn quiet_time(&self, calls: u64) -> Option<Duration> {
        let due = self.due.filter(|(call, _)| *call <= calls);
        due.map(|(_, quiet_time)| quiet_time)
    }

    fn is_idle(&self, member: ReplicaId) -> bool {
        self.idle.contains(&member)
    }

    fn permit(&mut self, permit: Permit) {
        let is_proof = |it: &Bytes| match Record::decode(it) {
            Some(Record::Prepared(proof)) => proof.vote.batch() == permit.outcall().batch,
            _ => false,
        };
        let is_synced = self.journal[..self.synced].iter().any(is_proof);
        assert!(is_synced, "the next process would vote again");
        self.permits.push(permit.outcall());
    }

    fn has_given_up(&self, outcall: Outcall) -> bool {
        self.given_up == Some(outcall)
    }

    fn keep(&mut self, certified: Certified) -> Result<(), Stopped> {
        self.ledger.append(certified, self.clock);
        Ok(())
    }

    fn serves_read(&self, request: &Request) -> bool {
        request.target == "/parity"
    }

    fn read(&mut self, call: ReadCall) {
        self.app.reads.push(call);
    }

    fn end_read(&mut self, _: RequestId, end: ReadEnd) {
        self.reads.push(end);
    }

    fn tell(&mut self, notice: Notice) {
        if let Notice::VotesAgain(_) = notice {
            assert_eq!(
                self.synced,
                self.journal.len(),
                "a crash would take it back"
            );
        }
        self.notices.push(notice);
    }
}
