//! The sidecar as the core sees it: journal, links, executor, ledger and clients.

mod blob_exchange;
mod reads;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use blob_exchange::Lacking;
use byzantine_base::config::Behavior;
use byzantine_base::error::SidecarError;
use byzantine_base::message::signature_cache;
use byzantine_base::runtime::interposer::{Interposer, Outbound};
use byzantine_base::telemetry::Telemetry;
use byzantine_behavior::Feature;
use byzantine_consensus::{
    Batch, Blob, Certified, Config, Content, Entries, Event, Execution, Found, Frame, Members,
    Notice, Outcall, Outcome, Permit, ReadCall, ReadEnd, Recipients, Record, Request, RequestId,
    Sequence, Status, Stopped, World,
};
use byzantine_peers::{Peers, is_guest};
use byzantine_proof::{ClientSignature, Configuration, Digest, ReplicaId};
use byzantine_recovery::Disclosure;
use byzantine_store::blobs::BlobStore;
use byzantine_store::differences::SharedDifferences;
use byzantine_store::directory;
use byzantine_store::journal::JournalLog;
use byzantine_store::ledger::{Ledger, LedgerError};
use byzantine_store::snapshots::Snapshots;
use byzantine_submission::outcalls::OutcallExchange;
use byzantine_submission::readers::ReaderPort;
use byzantine_submission::restart_points::DuePoint;
use byzantine_submission::{AppHealth, Proved};
use reads::Reads;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::clients::Clients;
use super::comparison::{Comparison, Effect};
use super::notices::Notices;
use super::stages::Stages;
use super::{Backlog, CallHistory, ConfigurationParts, Offers};
use crate::transfer::Message;

/// What a replica acts on.
pub(crate) struct WorldParts {
    /// The open journal.
    pub journal: JournalLog,
    /// The ledger.
    pub ledger: Arc<Ledger>,
    /// Long bodies.
    pub blobs: Arc<BlobStore>,
    /// All calls of the app, for its rebuilding.
    pub history: Arc<CallHistory>,
    /// The links.
    pub peers: Peers,
    /// The behavior version of the service.
    pub behavior: Behavior,
    /// Where batches go to be run.
    pub executions: mpsc::Sender<Execution>,
    /// Where the executor hears that an own answer was not the settled one.
    pub diverged: watch::Sender<Option<Sequence>>,
    /// Alters what is sent, in tests; honest otherwise.
    pub interposer: Arc<dyn Interposer>,
    /// Metrics and observations.
    pub telemetry: Arc<Telemetry>,
}

/// The sidecar's [`World`].
pub(super) struct DriverIo {
    pub(super) parts: WorldParts,
    pub(super) clients: Clients,
    pub(super) reads: Reads,
    pub(super) notices: Notices,
    pub(super) stages: Stages,
    pub(super) comparison: Comparison,
    lacking: Lacking,
    /// The long bodies that each peer has just asked for.
    owed: BTreeMap<ReplicaId, Vec<Blob>>,
    disclosure: Disclosure,
    /// The snapshots, if the app needs one in place of pruned bodies.
    snapshots: Option<Arc<Snapshots>>,
    pub(super) others: Vec<ReplicaId>,
    own: ReplicaId,
    members: Members,
    pub(super) backlog: Backlog,
    offers: Option<Offers>,
    readers: Option<ReaderPort>,
    differences: Arc<SharedDifferences>,
    due_point: watch::Receiver<Option<DuePoint>>,
    app_timeout: Duration,
    outcalls: Option<Arc<OutcallExchange>>,
    /// The executor got the sequences up to here in an earlier configuration.
    inherited: Sequence,
    /// The ends of such sequences and of reads that went nowhere, for the next turn.
    pub(super) passed: Vec<Event>,
    health: watch::Receiver<AppHealth>,
    /// The data directory, whose format a RECONFIGURE may change.
    data: Option<PathBuf>,
    failure: Option<SidecarError>,
}

impl DriverIo {
    pub(super) fn new(
        parts: WorldParts,
        config: &Config,
        configuration: &mut ConfigurationParts,
        snapshots: Option<Arc<Snapshots>>,
    ) -> Self {
        let (own, membership) = (config.replica, &config.membership);
        Self {
            clients: Clients::default(),
            reads: Reads::new(configuration.reads.take()),
            notices: Notices::new(Arc::clone(&parts.telemetry), own, membership),
            stages: Stages::default(),
            comparison: Comparison::new(own, parts.ledger.sequence())
                .with_readers(configuration.readers.as_ref())
                .opposed_by(membership.weak_quorum()),
            lacking: Lacking::default(),
            owed: BTreeMap::new(),
            disclosure: Disclosure::default(),
            snapshots,
            others: membership.ids().filter(|id| *id != own).collect(),
            own,
            members: configuration.members.clone(),
            inherited: configuration.backlog.last,
            backlog: std::mem::take(&mut configuration.backlog),
            offers: configuration.offers.take(),
            readers: configuration.readers.clone(),
            differences: Arc::clone(&configuration.differences),
            due_point: configuration.due_point.clone(),
            app_timeout: configuration.app_timeout,
            outcalls: configuration.outcalls.clone(),
            passed: Vec::new(),
            health: configuration.health.clone(),
            data: configuration.data.take(),
            failure: None,
            parts,
        }
    }

    /// Does what a turn has left: frames first, the ledger's file last.
    pub(super) fn flush(&mut self) -> Result<(), SidecarError> {
        self.ask_for_blobs();
        self.parts.peers.flush();
        self.deliver();
        self.give_blobs();
        Ok(self.parts.ledger.shorten_tail()?)
    }

    /// Makes long bodies, journal and ledger durable, in this order.
    pub(super) fn make_durable(&mut self) -> Result<(), SidecarError> {
        self.parts.peers.flush();
        self.parts.journal.sync()?;
        Ok(self.parts.ledger.make_durable()?)
    }

    /// Queues a frame. It leaves with the next sync, or at the end of the turn.
    pub(super) fn queue(&self, to: Recipients, frame: &Frame) {
        let peers = match &to {
            Recipients::All => &self.others[..],
            Recipients::One(peer) => std::slice::from_ref(peer),
        };
        let (own, members) = (self.own, &self.members);
        for outgoing in self.parts.interposer.outbound(&Outbound {
            own,
            peers,
            frame,
            members,
        }) {
            self.parts.peers.queue(outgoing);
        }
    }

    /// Rule 32: tells a peer which bodies to do without, given that they begin at `first` here.
    pub(super) fn tell_bodies(&self, to: ReplicaId, first: Sequence) {
        let (snapshots, certified) = (self.snapshots.as_ref(), self.parts.ledger.sequence());
        let assured = snapshots.map_or(first, |it| it.assured(first, certified));
        // Rule 95: a follower stops exactly at a purge's floor, and so needs no margin below it.
        let purged = self.parts.ledger.purge_floor().map(Sequence::next);
        let assured = assured.max(first.min(purged.unwrap_or_default()));
        let first = self.disclosure.told(to, first, assured);
        let bodies = Message::Bodies { first };
        self.queue(Recipients::One(to), &Frame::State(bodies.encode()));
    }

    /// Sends and tells what the comparison of answers has come to.
    pub(super) fn report_comparison(&mut self) {
        for finding in self.comparison.take_findings() {
            if self.differences.is_active() {
                self.differences.tell(finding);
            }
        }
        self.notices.splits(|f| self.comparison.take_splits(f));
        for effect in self.comparison.take_effects() {
            match effect {
                Effect::Send(to, frame) => self.queue(Recipients::One(to), &frame),
                Effect::Differs(divergence) => self.parts.telemetry.diverged(divergence),
                Effect::Reordered(request) => self.parts.telemetry.reordered(&request),
                Effect::Outvoted(replica, sequence, index) => {
                    self.notices.outvoted(replica, sequence, index);
                    if replica == self.own && !self.differences.is_active() {
                        self.parts.diverged.send_replace(Some(sequence));
                    }
                }
                Effect::ReaderOutvoted(sequence, index) => {
                    self.notices.outvoted(self.own, sequence, index);
                    if let Some(readers) = &self.readers {
                        readers.outvoted.send_replace(Some(sequence));
                    }
                }
            }
        }
    }

    /// Drops what a core had begun that is given up. Its clients ask elsewhere.
    pub(super) fn abandon(&mut self) {
        self.backlog.undelivered.clear();
        self.inherited = Sequence(0);
        self.clients = Clients::default();
        self.reads.abandon();
    }

    /// Rule 55: changes the format of the data directory before a RECONFIGURE that needs it.
    pub(super) fn before_storing(&self, batch: &[u8]) -> Result<(), SidecarError> {
        let content = Batch::decode(batch).map(|it| it.content);
        let (Some(data), Some(Content::Reconfigure(text))) = (&self.data, content) else {
            return Ok(());
        };
        match Configuration::parse(&text) {
            Ok(next) => directory::allow(data, &next),
            Err(_) => directory::allow_reconfiguration(data),
        }
    }

    /// Rule 35: members send STATUS to their guests too. A guest reports no executed sequence until
    /// its app is ready and it has the old hashes, since the members wait for that.
    fn send_status(&self, mut status: Status) {
        let is_complete = || self.health.borrow().healthy && !self.parts.ledger.fetches_hashes();
        if is_guest(self.own) && !is_complete() {
            status = Status {
                executed: Sequence(0),
                ..status
            };
        }
        let guests = self.parts.peers.guests().map(Recipients::One);
        for to in guests.chain([Recipients::All]) {
            self.queue(to, &Frame::Status(status));
        }
    }

    /// Why the last turn stopped.
    pub(super) fn failure(&mut self) -> SidecarError {
        self.failure.take().unwrap_or(SidecarError::DriverLost)
    }

    fn stop(&mut self, error: impl Into<SidecarError>) -> Stopped {
        self.failure = Some(error.into());
        Stopped
    }

    /// Hands executions to the executor in order, as far as its queue has room.
    fn deliver(&mut self) {
        while let Some(next) = self.backlog.undelivered.pop_front() {
            // A closed queue means that the executor has stopped, and this replica is about to.
            if let Err(TrySendError::Full(next)) = self.parts.executions.try_send(next) {
                self.backlog.undelivered.push_front(next);
                break;
            }
        }
    }

    /// Rule 16: clients get their answers from memory, before the ledger's file has them.
    fn answer(&mut self, certified: Certified) -> Result<(), LedgerError> {
        let awaited = self.clients.awaited_in(&certified.sequences);
        let WorldParts {
            ledger,
            history,
            telemetry,
            ..
        } = &self.parts;
        ledger.append(certified)?;
        history.certified(ledger.sequence());
        let mut replies = Vec::with_capacity(awaited.len());
        for (id, answer, position) in awaited {
            let proof = ledger.prove(&answer, position)?;
            replies.push((id, proof.map(|proof| Proved { answer, proof })));
        }
        let replies = replies.into_iter();
        let answered: u64 = replies
            .map(|(id, proved)| self.clients.reply(&id, Ok(proved)))
            .sum();
        telemetry.count(|counters| counters.answered += answered);
        Ok(())
    }
}

impl World for DriverIo {
    fn find(&mut self, key: &Digest, id: &RequestId) -> Result<Found, Stopped> {
        self.parts
            .ledger
            .find(key, id)
            .map_err(|error| self.stop(error))
    }

    /// A peer that asks for what is not kept any more is told where bodies begin.
    fn entries(&mut self, to: ReplicaId, first: Sequence) -> Result<Option<Entries>, Stopped> {
        match self.parts.ledger.entries(first) {
            Err(LedgerError::Pruned { first, .. }) => {
                self.disclosure.note_refusal(to, Sequence(first));
                self.tell_bodies(to, Sequence(first));
                Ok(None)
            }
            entries => entries.map_err(|error| self.stop(error)),
        }
    }

    fn outcomes(&self, sequence: Sequence) -> Option<&[Outcome]> {
        self.comparison.outcomes(sequence)
    }

    fn takes_extended_requests(&self) -> bool {
        self.parts.behavior.has(Feature::WideLimits)
    }

    fn verifies(&mut self, signature: &ClientSignature) -> bool {
        signature_cache::verify(signature).is_ok()
    }

    fn has(&mut self, blob: &Blob, holder: ReplicaId) -> bool {
        let here = self.parts.blobs.has(blob);
        if !here {
            self.fetch_blob(holder, *blob);
        }
        here
    }

    fn write(&mut self, record: &Record) -> Result<(), Stopped> {
        let batch = match record {
            Record::Batch(batch, requests) if requests.is_empty() => Some(batch),
            Record::Entry(_, entry) if entry.requests.is_empty() => Some(&entry.batch),
            _ => None,
        };
        if let Some(batch) = batch {
            self.before_storing(batch)
                .map_err(|error| self.stop(error))?;
        }
        self.parts
            .journal
            .append(&record.encode())
            .map_err(|error| self.stop(error))
    }

    /// What was sent so far does not wait for the disk.
    fn sync(&mut self) -> Result<(), Stopped> {
        self.parts.peers.flush();
        self.parts.journal.sync().map_err(|error| self.stop(error))
    }

    /// Rule 30: the journal begins anew above what the ledger has on disk.
    fn renew(&mut self, base: Vec<Record>) -> Result<(), Stopped> {
        let renewed = self
            .make_durable()
            .and_then(|()| self.parts.journal.compact(&base));
        renewed.map_err(|error| self.stop(error))
    }

    fn send(&mut self, to: Recipients, frame: Frame) -> Result<(), Stopped> {
        self.comparison.sent(&frame);
        match (to, &frame) {
            (Recipients::All, Frame::Status(status)) => self.send_status(*status),
            (_, Frame::Read(read)) => self.send_read(read, &frame),
            _ => self.queue(to, &frame),
        }
        Ok(())
    }

    fn run(&mut self, execution: Execution) -> Result<(), Stopped> {
        let (sequence, outcomes) = (execution.sequence, Vec::new());
        if let Some(exchange) = &self.outcalls {
            exchange.show(&execution);
        }
        if sequence <= self.inherited {
            self.passed.push(Event::Ran { sequence, outcomes });
            return Ok(());
        }
        self.backlog.last = sequence;
        self.stages.started(sequence, Instant::now());
        self.parts.history.started(&execution);
        self.comparison.started(&execution);
        self.backlog.undelivered.push_back(execution);
        self.deliver();
        Ok(())
    }

    fn permit(&mut self, permit: Permit) {
        if let Some(exchange) = &self.outcalls {
            exchange.permit(permit);
        }
    }

    fn has_given_up(&self, outcall: Outcall) -> bool {
        let exchange = self.outcalls.as_ref();
        exchange.is_some_and(|it| it.given_up(outcall).is_some())
    }

    fn executes_tentatively(&self) -> bool {
        self.offers.is_some()
    }

    fn has_no_effect(&self, request: &Request) -> bool {
        let offers = self.offers.as_ref();
        offers.is_some_and(|it| it.app.has_no_effect(&request.method, &request.target))
    }

    /// An offer must not overtake a committed batch.
    fn run_tentatively(&mut self, execution: Execution) -> Result<(), Stopped> {
        if let Some(offers) = &self.offers
            && self.backlog.undelivered.is_empty()
        {
            offers.newest.send_replace(Some(execution));
        }
        Ok(())
    }

    fn app_timeout(&self) -> Duration {
        self.app_timeout
    }

    fn quiet_time(&self, calls: u64) -> Option<Duration> {
        let due = self.due_point.borrow().filter(|it| it.call <= calls);
        due.map(|it| it.quiet_time)
    }

    fn keep(&mut self, certified: Certified) -> Result<(), Stopped> {
        for settled in &certified.sequences {
            let answers = settled.answers.iter().map(|it| &it.answer);
            self.comparison.certified(settled.sequence, answers);
            self.notices.certified(settled);
            let (now, submitted) = (Instant::now(), self.clients.submitted(settled));
            for stages in self.stages.certified(settled.sequence, now, submitted) {
                self.parts.telemetry.metrics().request_stages(stages);
            }
        }
        self.report_comparison();
        self.answer(certified).map_err(|error| self.stop(error))
    }

    fn is_idle(&self, member: ReplicaId) -> bool {
        self.differences.is_idle(member)
    }

    fn serves_read(&self, request: &Request) -> bool {
        self.reads.is_declared(request) && self.health.borrow().healthy
    }

    fn read(&mut self, call: ReadCall) {
        self.run_read(call);
    }

    fn end_read(&mut self, id: RequestId, end: ReadEnd) {
        self.reads.end(&id, end);
    }

    fn tell(&mut self, notice: Notice) {
        if let Notice::Dropped(id, why) = notice {
            self.clients.dropped(&id, why);
        }
        if let Notice::CaughtUp(last) = notice {
            self.parts.history.caught_up(last);
        }
        self.notices.take(&notice);
    }
}
