//! Bringing over what is too old or too large for the agreement: entries without bodies, what
//! stands for pruned entries, and snapshots of the app's state.
//!
//! One task, beside the driver, that talks to that of the other replicas. It believes
//! nothing that it cannot check: entries by certificates, chunks by digests, and a snapshot's
//! digest because f+1 replicas offer it, or a certified leaf names the state.

mod certifying;
mod claims;
mod directory;
mod fetching;
mod following;
mod horizon;
mod lookahead;
mod message;
mod old_hashes;
mod point_reports;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::{Certified, Members, Sequence};
use byzantine_proof::{Membership, ReplicaId};
use byzantine_recovery::Offers;
use byzantine_store::ledger::{Ledger, LedgerError};
use byzantine_store::snapshots::{Manifest, Snapshots};
use certifying::Poll;
use claims::Claims;
pub use directory::DirectoryMessage;
use directory::{Exchange, Outbox};
use fetching::Fetching;
use following::Following;
pub(crate) use horizon::HorizonCommand;
use horizon::HorizonMessage;
use lookahead::Lookahead;
pub(crate) use message::MAX_OFFERS;
pub use message::Message;
use old_hashes::HashFetching;
use point_reports::PointReports;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::time::{Instant, MissedTickBehavior};

/// Between two checks of what is missing.
const TICK: Duration = Duration::from_millis(250);

/// Messages that wait; more are dropped, and asked for again.
const QUEUE: usize = 256;

/// A message of a peer, and its part of the peer's memory budget.
pub(crate) type Delivered = (ReplicaId, Bytes, OwnedSemaphorePermit);

/// What the driver is asked to do.
#[derive(Debug)]
pub enum Command {
    /// To send a message to a peer.
    Send(ReplicaId, Message),
    /// To stop taking part, since the ledger will move without the core; told once that is so.
    Suspend(oneshot::Sender<()>),
    /// To append sequences without bodies; told once that is done.
    Append(Box<Certified>, oneshot::Sender<()>),
    /// To take part again, from where the ledger ends now.
    Resume,
}

/// What a transfer is made of.
pub(crate) struct TransferParts {
    /// The members.
    pub membership: Arc<Membership>,
    /// This replica.
    pub replica: ReplicaId,
    /// Checks certificates.
    pub members: Members,
    /// The ledger, to read.
    pub ledger: Arc<Ledger>,
    /// The snapshots.
    pub snapshots: Arc<Snapshots>,
}

/// Carries state between replicas.
pub(crate) struct Transfer {
    parts: TransferParts,
    others: Vec<ReplicaId>,
    inbox: mpsc::Receiver<Delivered>,
    commands: mpsc::Sender<Command>,
    horizon_commands: Option<mpsc::Sender<HorizonCommand>>,
    /// From where on each peer has bodies.
    bodies: BTreeMap<ReplicaId, Sequence>,
    /// What each peer offers.
    offers: Offers<Manifest>,
    following: Option<Following>,
    hashes: HashFetching,
    /// The member that this guest replaces.
    predecessor: Option<ReplicaId>,
    lookahead: Option<Lookahead>,
    poll: Option<Poll>,
    fetching: Fetching,
    /// Takes the place of `fetching` for a `Directory` app.
    directory: Option<Exchange>,
    point_reports: Option<PointReports>,
    claims: Option<Claims>,
}

/// Why the transfer cannot go on.
#[derive(Debug, thiserror::Error)]
enum Ended {
    #[error("the driver has stopped")]
    Driver,
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

impl Transfer {
    /// A transfer, where its messages come in, and where its commands come out.
    pub(crate) fn new(
        parts: TransferParts,
    ) -> (Self, mpsc::Sender<Delivered>, mpsc::Receiver<Command>) {
        let (deliver, inbox) = mpsc::channel(QUEUE);
        let (commands, received) = mpsc::channel(QUEUE);
        let ids = parts.membership.ids();
        let transfer = Self {
            others: ids.filter(|id| *id != parts.replica).collect(),
            directory: Exchange::new(&parts.snapshots, &parts.membership, parts.replica),
            point_reports: PointReports::new(&parts),
            claims: None,
            offers: Offers::new(&parts.membership, parts.replica),
            parts,
            inbox,
            commands,
            horizon_commands: None,
            bodies: BTreeMap::new(),
            following: None,
            hashes: HashFetching::default(),
            predecessor: None,
            lookahead: None,
            poll: None,
            fetching: Fetching::default(),
        };
        (transfer, deliver, received)
    }

    /// Runs until the driver has stopped, or the ledger cannot be read.
    pub(crate) async fn run(mut self) {
        if let Err(ended @ Ended::Ledger(_)) = self.carry().await {
            tracing::error!(%ended, "state transfer stopped; restart this replica");
        }
    }

    async fn carry(&mut self) -> Result<(), Ended> {
        let mut ticks = tokio::time::interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut news = self.parts.snapshots.differences().news.subscribe();
        loop {
            tokio::select! {
                delivered = self.inbox.recv() => {
                    let Some((from, bytes, permit)) = delivered else { return Ok(()) };
                    if let Some(message) = Message::decode(&bytes) {
                        self.take(from, message).await?;
                    } else if let Some(message) = HorizonMessage::decode(&bytes) {
                        self.take_horizon(from, message).await?;
                    } else if let Some(point_report) = point_reports::decode(&bytes) {
                        self.take_point_report(from, point_report).await?;
                    } else if let Some(claim) = claims::decode(&bytes) {
                        self.take_claim(from, claim).await?;
                    } else {
                        tracing::warn!(%from, "cannot decode state transfer message");
                    }
                    drop(permit);
                }
                Some(()) = PointReports::changed(self.point_reports.as_mut()) => {
                    self.tell_point_report().await?;
                    self.exchange(|exchange| exchange.tick(Instant::now())).await?;
                }
                Some(()) = Claims::changed(self.claims.as_mut()) => self.tell_claim().await?,
                Ok(()) = news.changed() => ticks.reset_immediately(),
                _ = ticks.tick() => {
                    self.tell_point_report().await?;
                    self.check_following().await?;
                    self.check_hashes().await?;
                    if self.directory.is_some() {
                        self.exchange(|exchange| exchange.tick(Instant::now())).await?;
                    } else {
                        self.check_certifying().await?;
                        self.check_fetching().await?;
                    }
                    self.tell_claim().await?;
                }
            }
        }
    }

    async fn take(&mut self, from: ReplicaId, message: Message) -> Result<(), Ended> {
        if !self.others.contains(&from) {
            return self.serve_guest(from, message).await;
        }
        self.take_from_member(from, message).await
    }

    /// Rule 35: a guest is served, and nothing that it says is counted.
    async fn serve_guest(&mut self, from: ReplicaId, message: Message) -> Result<(), Ended> {
        match message {
            Message::Directory(DirectoryMessage::Report(_)) => {
                self.tell_guest_point_report(from).await?;
                self.tell_guest_claim(from).await?;
                self.exchange(move |exchange| exchange.report_to(from))
                    .await
            }
            Message::AskSnapshots => {
                self.tell_guest_claim(from).await?;
                self.offer(from).await
            }
            Message::AskEntries(_)
            | Message::AskChunk { .. }
            | Message::Directory(DirectoryMessage::AskChunk { .. }) => {
                self.take_from_member(from, message).await
            }
            _ => Ok(()),
        }
    }

    async fn take_from_member(&mut self, from: ReplicaId, message: Message) -> Result<(), Ended> {
        match message {
            Message::AskEntries(first) => self.give_entries(from, first).await,
            Message::Bodies { first } => {
                self.bodies.insert(from, first);
                self.check_following().await
            }
            Message::Entries(entries) if self.following.is_some() => {
                self.on_entries(from, *entries).await
            }
            Message::Entries(entries) => self.on_entries_ahead(from, *entries).await,
            Message::AskSnapshots => self.offer(from).await,
            Message::Snapshots(offered) => {
                self.on_offer(from, offered);
                Ok(())
            }
            Message::AskChunk { snapshot, index } => self.give_chunk(from, snapshot, index).await,
            Message::Chunk {
                snapshot,
                index,
                bytes,
            } => self.on_chunk(from, snapshot, index, &bytes).await,
            Message::Directory(message) => {
                self.exchange(move |exchange| exchange.receive(from, message, Instant::now()))
                    .await
            }
        }
    }

    /// Runs one step of the directory exchange off the runtime, and sends its messages.
    async fn exchange(
        &mut self,
        step: impl FnOnce(&mut Exchange) -> Outbox + Send + 'static,
    ) -> Result<(), Ended> {
        let Some(mut exchange) = self.directory.take() else {
            return Ok(());
        };
        let (outbox, exchange) = run_blocking(move || (step(&mut exchange), exchange)).await;
        self.directory = Some(exchange);
        for (to, message) in outbox {
            self.send(to, Message::Directory(message)).await?;
        }
        Ok(())
    }

    /// Rule 64: in place of entries that are pruned, gives the certificate of the horizon.
    async fn give_entries(&self, to: ReplicaId, first: Sequence) -> Result<(), Ended> {
        let bodies = self.parts.ledger.first_bodies();
        self.send(to, Message::Bodies { first: bodies }).await?;
        let ledger = Arc::clone(&self.parts.ledger);
        // A faulty replica may have led the peer past this end: the last certificate makes that
        // final so far.
        let first = first.min(ledger.sequence());
        match run_blocking(move || ledger.bare_entries(first)).await {
            Ok(Some(entries)) => self.send(to, Message::Entries(Box::new(entries))).await,
            Ok(None) => Ok(()),
            Err(LedgerError::Pruned { .. }) => match self.parts.ledger.anchor().checkpoint {
                Some(anchor) => {
                    self.tell(to, &HorizonMessage::Anchor(Box::new(anchor)))
                        .await
                }
                None => Ok(()),
            },
            Err(error) => Err(error.into()),
        }
    }

    async fn ask_for_offers(&self) -> Result<(), Ended> {
        for peer in &self.others {
            self.send(*peer, Message::AskSnapshots).await?;
        }
        Ok(())
    }

    async fn offer(&self, to: ReplicaId) -> Result<(), Ended> {
        let mut manifests = self.parts.snapshots.offered();
        manifests.truncate(MAX_OFFERS);
        self.send(to, Message::Snapshots(manifests)).await
    }

    async fn give_chunk(
        &self,
        to: ReplicaId,
        snapshot: byzantine_proof::Digest,
        index: u32,
    ) -> Result<(), Ended> {
        let snapshots = Arc::clone(&self.parts.snapshots);
        let Some(chunk) = run_blocking(move || snapshots.chunk(snapshot, index)).await else {
            // It is superseded; the next offers say by which.
            return Ok(());
        };
        let chunk = Message::Chunk {
            snapshot,
            index,
            bytes: Bytes::from(chunk),
        };
        self.send(to, chunk).await
    }

    async fn send(&self, to: ReplicaId, message: Message) -> Result<(), Ended> {
        self.command(Command::Send(to, message)).await
    }

    async fn command(&self, command: Command) -> Result<(), Ended> {
        self.commands.send(command).await.map_err(|_| Ended::Driver)
    }
}
