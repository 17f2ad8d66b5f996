//! The driver: one thread owns the replica, its journal and its appends to the ledger.
//!
//! It waits for inputs, makes events of them, and gives the replica a turn on the sidecar's
//! [`World`](byzantine_consensus::World).

mod adoption;
mod approval;
mod catch_up;
mod clients;
mod comparison;
mod configuration;
mod departure;
mod history;
mod horizon;
mod inbox;
mod lifecycle;
mod notices;
mod peer_health;
mod queue;
mod rejoining;
mod retention;
mod stages;
mod status;
mod witness;
mod world;

use std::time::Duration;

pub(crate) use adoption::Adoption;
use approval::Approval;
pub(crate) use approval::{Proposal, Successor};
use byzantine_base::error::SidecarError;
use byzantine_base::telemetry::unix_milliseconds;
use byzantine_consensus::limits::PIPELINE;
use byzantine_consensus::{
    Ask, Config, Event, Fallback, Frame, Recipients, Record, Recovered, Replica, Time, UnixMillis,
};
use byzantine_evidence::Witness;
use byzantine_peers::{PeerEvent, is_guest};
use byzantine_proof::ReplicaId;
use byzantine_submission::reads::ReadInput;
use byzantine_submission::{NotAccepted, Submission};
use clients::refuse;
use configuration::Backlog;
pub(crate) use configuration::{ConfigurationParts, Inheritance, Offers};
use departure::{Departure, Progress};
pub(crate) use history::CallHistory;
pub(crate) use inbox::Inbox;
use inbox::Inputs;
use lifecycle::{Core, Shutdown, Startup};
use peer_health::PeerHealth;
use rejoining::Rejoining;
use retention::Maintenance;
pub(crate) use retention::{Replays, Retained};
pub(crate) use status::Snapshot;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot, watch};
use tokio::time::Instant;
use world::DriverIo;
pub(crate) use world::WorldParts;

use crate::transfer::Delivered;

/// How long a primary that shall stop stays to help the next view begin.
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(250);

/// How long a replica that has restarted sends clients elsewhere at most.
const RETURN_TIMEOUT: Duration = Duration::from_secs(2);

/// How old the published status may be.
const SNAPSHOT_INTERVAL: Duration = Duration::from_millis(20);

/// What a driver is made of.
pub(crate) struct DriverParts {
    /// The core's settings.
    pub config: Config,
    /// What the journal held.
    pub records: Vec<Record>,
    /// What the replica acts on.
    pub world: WorldParts,
    /// What comes to it.
    pub inbox: Inbox,
    /// Where the status is published.
    pub snapshot: watch::Sender<Snapshot>,
    /// Where messages of state transfer go.
    pub transfer: mpsc::Sender<Delivered>,
    /// What is kept, for whom and how long.
    pub retained: Retained,
}

/// How a driver ended: `None` if it was told to stop, and else at a reconfiguration.
type Ended = Result<Option<Inheritance>, SidecarError>;

/// Starts the driver of one configuration.
pub(crate) fn spawn(
    parts: DriverParts,
    configuration: ConfigurationParts,
) -> Result<oneshot::Receiver<Ended>, SidecarError> {
    let (tell, ended) = oneshot::channel();
    let drive = async { Box::pin(Driver::new(parts, configuration).run()).await };
    if byzantine_base::runtime::worker::IS_STEPPED.get() {
        tokio::spawn(async { drop(tell.send(drive.await)) });
        return Ok(ended);
    }
    let thread = |source| SidecarError::Thread { source };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .enable_time()
        .build();
    let runtime = runtime.map_err(thread)?;
    let run = move || {
        // As a task, it is woken by the links' readers without a system call.
        let ended = runtime.block_on(runtime.spawn(drive));
        let ended = ended.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
        // Nobody waits any more when the sidecar itself was dropped.
        drop(tell.send(ended));
    };
    let builder = std::thread::Builder::new().name("driver".to_owned());
    builder.spawn(run).map_err(thread)?;
    Ok(ended)
}

struct Driver {
    config: Config,
    configuration: ConfigurationParts,
    startup: Startup,
    core: Core,
    shutdown: Shutdown,
    approval: Approval,
    replica: Replica,
    witness: Witness,
    world: DriverIo,
    inbox: Inbox,
    /// The events of the next turn.
    events: Vec<Event>,
    /// What their frames take of their senders' shares of memory.
    permits: Vec<OwnedSemaphorePermit>,
    snapshot: watch::Sender<Snapshot>,
    /// Since when the published status may be out of date.
    unpublished: Option<Instant>,
    health: PeerHealth,
    transfer: mpsc::Sender<Delivered>,
    retained: Retained,
    maintenance: Maintenance,
    started: Instant,
    departure: Departure,
}

impl Driver {
    fn new(parts: DriverParts, mut configuration: ConfigurationParts) -> Self {
        let DriverParts {
            config, records, ..
        } = parts;
        let (started, ledger) = (Instant::now(), parts.world.ledger.tip());
        let (maintenance, approval) = (
            Maintenance::new(ledger.sequence),
            Approval::new(ledger.sequence),
        );
        if !parts.retained.room.is_enough() {
            retention::keep_journaled(&records, &parts.world.blobs);
        }
        let has_journal = !records.is_empty();
        let rejoins = parts.snapshot.borrow().next_rejoins(has_journal);
        let recovered = Recovered { ledger, records };
        let replica = Replica::among(
            config.clone(),
            configuration.members.clone(),
            recovered,
            time(started),
        )
        .judging_after(parts.world.ledger.lacks_keys_until())
        .putting_reads_first(configuration.readers.is_some());
        let snapshots = parts.retained.needed_snapshots();
        Self {
            world: DriverIo::new(parts.world, &config, &mut configuration, snapshots),
            health: PeerHealth::new(config.membership.n(), config.membership.f(), started),
            departure: Departure::new(config.membership.f()),
            witness: Witness::new(configuration.members.clone(), config.membership.n()),
            config,
            configuration,
            startup: Startup {
                is_catching_up: has_journal,
                rejoining: rejoins.then(Rejoining::default),
            },
            core: Core::Running,
            shutdown: Shutdown::NotRequested,
            approval,
            replica,
            inbox: parts.inbox,
            events: Vec::new(),
            permits: Vec::new(),
            snapshot: parts.snapshot,
            unpublished: None,
            transfer: parts.transfer,
            retained: parts.retained,
            maintenance,
            started,
        }
    }

    async fn run(mut self) -> Ended {
        self.world.parts.peers.read_here();
        self.prune_before_start()?;
        self.turn()?;
        self.publish();
        while !self.is_done() && !self.is_superseded() && self.await_free_space().await? {
            let (wake, stopping) = (self.wake(), self.shutdown.is_stopping());
            let horizon = self.configuration.horizon_commands.as_mut();
            let reads = self.world.reads.inputs();
            let outcalls = self.configuration.outcalls.as_deref();
            let inputs = self
                .inbox
                .wait(wake, stopping, reads, horizon, outcalls)
                .await;
            // Another program may have filled the disk during the wait.
            if !inputs.stop && !self.await_free_space().await? {
                break;
            }
            self.take(inputs)?;
            self.depart();
            self.review_successor();
            if !self.events.is_empty() || Instant::now() >= self.next_turn() {
                self.turn()?;
            }
            self.world.flush()?;
            self.move_horizon()?;
            if self.startup.is_catching_up
                && (self.started.elapsed() >= RETURN_TIMEOUT || !self.lags())
            {
                self.startup.is_catching_up = false;
            }
            self.check_peers();
            self.publish_if_due();
        }
        self.world.make_durable()?;
        if self.is_superseded() && !self.shutdown.is_stopping() {
            return Ok(Some(self.bequeath()));
        }
        tracing::info!("the driver has stopped");
        Ok(None)
    }

    fn turn(&mut self) -> Result<(), SidecarError> {
        let (mut events, _permits) = (
            std::mem::take(&mut self.events),
            std::mem::take(&mut self.permits),
        );
        self.unpublished.get_or_insert_with(Instant::now);
        if self.core.is_suspended() {
            return Ok(());
        }
        let renews = self.is_renewal_due();
        events.extend(renews.then_some(Event::Renew));
        self.world.comparison.begin_turn(&events);
        let turned = self
            .replica
            .turn(time(self.started), events, &mut self.world);
        turned.map_err(|_| self.world.failure())?;
        if let Some(exchange) = &self.configuration.outcalls {
            let in_ledger = self.world.parts.ledger.sequence();
            exchange.advance(self.replica.standing().committed, in_ledger);
        }
        self.advance_witness();
        self.events.append(&mut self.world.passed);
        self.world.comparison.end_turn();
        self.world.report_comparison();
        if renews { self.after_renewal() } else { Ok(()) }
    }

    /// When the core wants a turn without any event.
    fn next_turn(&self) -> Instant {
        if self.core.is_suspended() {
            return Instant::now() + PeerHealth::INTERVAL;
        }
        self.started + self.replica.wake()
    }

    /// When there is something to do without any input; `None` for now.
    fn wake(&self) -> Option<Instant> {
        let publication = self.unpublished.map(|since| since + SNAPSHOT_INTERVAL);
        let departure = self.departure.next_check(Instant::now());
        let others = [publication, departure, self.horizon_due()];
        let earliest = others.into_iter().flatten().chain([self.next_turn()]).min();
        earliest.filter(|_| !self.world.clients.has_more() && self.events.is_empty())
    }

    /// Whether the app is behind what is committed, or too few peers have said how far that is.
    fn lags(&self) -> bool {
        let peers = self.replica.peers().values();
        let mut committed: Vec<_> = peers.map(|status| status.committed).collect();
        committed.sort_unstable();
        // A correct replica is as far as the one below the f highest.
        let reached = committed.iter().nth_back(self.config.membership.f());
        let own = self.replica.standing();
        reached.is_none_or(|reached| own.executed + PIPELINE < own.committed.max(*reached))
    }

    /// Tells the peers how far the stop has come, and the core once they need this replica no more.
    fn depart(&mut self) {
        let now = Instant::now();
        if self.shutdown == Shutdown::NotRequested {
            return;
        }
        let progress = if self.shutdown.is_stopping() && self.world.clients.awaited() == 0 {
            Progress::Drained
        } else {
            Progress::Draining
        };
        if let Some(message) = self.departure.announce(progress, now) {
            self.world.queue(Recipients::All, &Frame::State(message));
        }
        if self.shutdown == Shutdown::Stopping && !self.is_needed(now) {
            self.shutdown = Shutdown::Leaving(now);
            self.events.push(Event::ShuttingDown);
        }
    }

    /// Whether requests that other gateways accepted depend on this replica.
    fn is_needed(&self, now: Instant) -> bool {
        let (standing, links) = (self.replica.standing(), &self.world.parts.peers);
        let busy = standing.waiting > 0 || standing.certified < standing.committed;
        let peers = self.world.others.iter().copied();
        let connected = peers.filter(|peer| links.is_connected(*peer));
        self.departure.is_needed(connected, busy, now)
    }

    fn is_done(&self) -> bool {
        let Shutdown::Leaving(since) = self.shutdown else {
            return false;
        };
        let waited = since.elapsed();
        let (standing, now) = (self.replica.standing(), Instant::now());
        let hands_over =
            standing.primary == self.config.replica || (standing.changing && !standing.sits_out);
        let finished = self.world.clients.awaited() == 0 && !self.is_needed(now);
        (finished || self.departure.is_overdue(now)) && (!hands_over || waited >= HANDOVER_TIMEOUT)
    }

    /// Makes the next turn's events of what came.
    fn take(&mut self, inputs: Inputs) -> Result<(), SidecarError> {
        for command in inputs.commands {
            self.on_command(command)?;
        }
        for command in inputs.horizon_commands {
            self.on_horizon_command(command)?;
        }
        if inputs.drain || inputs.stop {
            self.departure.begin(Instant::now());
            self.shutdown = Shutdown::Draining;
        }
        if inputs.stop {
            tracing::info!("finishing accepted requests");
            self.shutdown = Shutdown::Stopping;
        }
        for (sequence, outcomes) in inputs.outcomes {
            self.world.stages.finished(sequence, Instant::now());
            self.events.push(Event::Ran { sequence, outcomes });
        }
        for (peer, event) in inputs.peers {
            self.on_peer(peer, event);
        }
        for read in inputs.reads {
            self.on_read(read);
        }
        if let Some(records) = inputs.records {
            self.world.send_bodies(&records);
            self.events.push(Event::Submitted(records));
        }
        for submission in inputs.submissions {
            self.on_submission(submission)?;
        }
        self.submit();
        Ok(())
    }

    fn on_peer(&mut self, from: ReplicaId, event: PeerEvent) {
        if is_guest(from) {
            return self.on_guest(from, event);
        }
        match event {
            PeerEvent::Connected => {
                self.health.connected(from);
                self.world.greet_reader(from);
                self.events.push(Event::Connected(from));
            }
            PeerEvent::Disconnected => self.events.push(Event::Disconnected(from)),
            PeerEvent::Malformed => self.world.notices.malformed(from),
            PeerEvent::Frame {
                frame,
                room: permit,
            } => self.on_frame(from, frame, permit),
        }
    }

    fn on_frame(&mut self, from: ReplicaId, frame: Frame, permit: OwnedSemaphorePermit) {
        match frame {
            Frame::Ask(Ask::Blobs(names)) => self.world.owe_blobs(from, names),
            Frame::Blob(bytes) => self.world.take_blob(from, &bytes),
            Frame::State(message) if self.departure.hear(from, &message, Instant::now()) => {}
            Frame::State(message) if self.world.hear_reader(from, &message) => {}
            // What does not fit is asked for again.
            Frame::State(message) => drop(self.transfer.try_send((from, message, permit))),
            frame => {
                self.health.heard(from, &frame);
                if let (Frame::Approve(it), Some(adoption)) =
                    (&frame, &mut self.configuration.adoption)
                {
                    adoption.hear(from, *it);
                }
                self.witness(from, &frame);
                self.events.push(Event::Received { from, frame });
                self.permits.push(permit);
            }
        }
    }

    fn on_read(&mut self, input: ReadInput) {
        match input {
            ReadInput::Ran(ticket, outcome) => self.events.push(Event::WasRead(ticket, outcome)),
            ReadInput::Asked(request, reply) => {
                if self.shutdown.is_stopping()
                    || self.core.is_suspended()
                    || self.startup.is_catching_up
                {
                    let _ = reply.send(Err(Fallback::Unavailable));
                } else if self.world.reads.accept(request.id(), reply) {
                    self.events.push(Event::Read(request));
                }
            }
        }
    }

    /// A request that was answered before is answered from the ledger, by its client's own task.
    fn on_submission(&mut self, submission: Submission) -> Result<(), SidecarError> {
        let WorldParts {
            ledger, telemetry, ..
        } = &self.world.parts;
        telemetry.count(|counters| counters.requests += 1);
        if ledger
            .remembered(&submission.key_hash, submission.id)?
            .is_some()
        {
            telemetry.count(|counters| counters.answered += 1);
            // A client that has gone needs no answer.
            let _ = submission.reply.send(Ok(None));
        } else if let Some(cause) = self.obstacle(&submission) {
            refuse(submission.reply, cause);
        } else {
            self.world.clients.accept(submission);
        }
        Ok(())
    }

    fn obstacle(&self, submission: &Submission) -> Option<NotAccepted> {
        if self.shutdown.is_stopping() {
            return Some(NotAccepted::ShuttingDown);
        }
        if self.core.is_suspended()
            || self.startup.is_catching_up
            || is_guest(self.config.replica)
            || self.world.parts.ledger.lacks_keys_until().is_some()
        {
            return Some(NotAccepted::CatchingUp);
        }
        // A long body is swept if its request takes two renewals to get here.
        let swept = !self.world.parts.blobs.has(&submission.request.body.blob()?);
        swept.then_some(NotAccepted::QueueFull)
    }

    /// Gives the core the requests that may be in flight now.
    fn submit(&mut self) {
        let requests = self.world.clients.take_ready();
        if !requests.is_empty() {
            self.world.send_bodies(&requests);
            self.events.push(Event::Submitted(requests));
        }
    }
}

fn time(started: Instant) -> Time {
    Time {
        monotonic: started.elapsed(),
        unix: UnixMillis(unix_milliseconds()),
    }
}
