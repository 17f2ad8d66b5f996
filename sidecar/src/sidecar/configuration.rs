//! The parts of a sidecar that belong to one configuration: journal, links, driver and transfer.
//! The stores, the executor and the servers outlive them.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::Behavior;
use byzantine_base::config::limits::buffered_bytes;
use byzantine_base::error::SidecarError;
use byzantine_base::message::point_request::has_requested_points;
use byzantine_behavior::Feature;
use byzantine_consensus::limits::{WINDOW, extended_frame_bytes, frame_bytes};
use byzantine_consensus::{Authority, Keys, Members, Record, Sequence};
use byzantine_gateway::{Front, GatewayParts};
use byzantine_peers::{BodyLinks, BodyStore, Neighbourhood, PeerEvents, Peers, guest_id};
use byzantine_proof::{Chain, Configuration, Membership, ReplicaId};
use byzantine_relay::RelayClient;
use byzantine_store::configurations::Configurations;
use byzantine_store::directory;
use byzantine_store::evidence::EvidenceStore;
use byzantine_store::journal::JournalLog;
use byzantine_store::keystore::Keystore;
use byzantine_store::orders::Orders;
use byzantine_submission::reads::{ReadPort, Reader};
use byzantine_submission::{Driver, Submission};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;

use super::identity::{address_of, keys_for};
use super::outcalls::OutcallVoter;
use super::points::PointMember;
use super::purging::Purger;
use super::successor::{later_chain, watch_successor};
use super::vote_recovery::Memory;
use super::voting::Voting;
use super::{Foundation, Shared};
use crate::admin::{Admin, ConfiguredAdmin, Excerpts, HeldDataReporter, LedgerReporter, Reporter};
use crate::driver::{self, Adoption, DriverParts, Inbox, Inheritance, Proposal, WorldParts};

/// How long a state transfer may take to notice that its driver has ended.
const TRANSFER_STOP: Duration = Duration::from_secs(5);

/// This replica in one configuration.
pub(super) struct Seat<'a> {
    pub(super) foundation: &'a Foundation,
    pub(super) chain: Chain,
    /// Its number among the members, or that of a guest.
    pub(super) id: ReplicaId,
    keys: Keystore,
    member: bool,
}

/// A configuration whose journal is open.
pub(super) struct Opened<'a> {
    seat: Seat<'a>,
    journal: (JournalLog, Vec<Record>),
}

/// A configuration whose driver runs.
pub(super) struct ActiveConfiguration {
    pub(super) chain: Chain,
    pub(super) gateway: GatewayParts,
    pub(super) front: Arc<Front>,
    pub(super) admin: Arc<ConfiguredAdmin>,
    driver: oneshot::Receiver<Result<Option<Inheritance>, SidecarError>>,
    superseded: watch::Sender<bool>,
    transfer: JoinSet<()>,
    watcher: JoinSet<()>,
}

impl Foundation {
    /// Rule 39: stores the proofs that `known` lacks, and opens the newest configuration's journal.
    /// No driver runs, and the ledger has everything that the last one had certified.
    pub(super) fn open(
        &self,
        known: &Chain,
        later: Option<Chain>,
    ) -> Result<Opened<'_>, SidecarError> {
        let (stores, mut chain) = (&self.stores, later.unwrap_or_else(|| known.clone()));
        if let Some(ending) = stores.ledger.ending(chain.start())? {
            let proof = ending.proof(chain.current().membership());
            let proof = proof.ok_or(SidecarError::DriverLost)?;
            chain
                .extend(proof)
                .map_err(|source| SidecarError::Reconfiguration { source })?;
        }
        let current = chain.current();
        for configuration in chain.configurations() {
            directory::allow(&self.config.data, configuration)?;
        }
        if current.number() > known.current().number() {
            stores.ledger.make_durable()?;
            Configurations::new(&self.config.keys).store(&chain, known.steps().len())?;
            let (configuration, epoch) = (current.number(), current.membership().epoch());
            tracing::info!(
                configuration,
                epoch,
                after = chain.start(),
                "the service was reconfigured"
            );
        }
        stores.ledger.follow(&chain)?;
        self.rules.follow(&self.config, &chain)?;
        stores.telemetry.configure(current);
        let (before, after) = (known.current().membership(), current.membership());
        stores.telemetry.forget_replaced(before, after);
        let (keys, member) = keys_for(&self.config, &chain)?;
        let memory = Memory {
            blobs: Arc::clone(&stores.blobs),
            journal: self.config.data.join(directory::JOURNAL),
            members: most_members(&chain),
            mark: self.config.keys.join(directory::VOTE_MARK),
            replica: self.replica,
            configuration: current.number(),
            start: Sequence(chain.start()),
            member,
            alone: member && current.membership().n() == 1,
        };
        let journal = memory.open(&stores.ledger, &stores.telemetry)?;
        stores.ledger.record_configuration(current.number())?;
        let id = if member {
            self.replica
        } else {
            guest_id(self.replica)
        };
        let seat = Seat {
            foundation: self,
            chain,
            id,
            keys,
            member,
        };
        Ok(Opened { seat, journal })
    }
}

impl Opened<'_> {
    pub(super) const fn chain(&self) -> &Chain {
        &self.seat.chain
    }

    /// Starts the links, and the driver between them, the gateway and the executor.
    pub(super) fn start(
        self,
        shared: &Shared,
        inherited: Inheritance,
    ) -> Result<ActiveConfiguration, SidecarError> {
        let (seat, (journal, records)) = (self.seat, self.journal);
        let superseded = watch::Sender::new(false);
        let (mut transfer, messages, commands) = seat.transfer(&shared.health)?;
        let (gateway, submissions) = seat.gateway(shared);
        let (reader, reads) = seat.reads(shared).filter(|_| seat.member).unzip();
        let (peers, peer_events) = seat.peers(shared)?;
        let links: Option<Arc<BodyLinks>> = peers.bodies().cloned();
        let (horizon, horizon_commands) = transfer.horizon_commands();
        let purger = seat.foundation.purger(&seat.chain, &shared.health, horizon);
        // In this order, a switch that has begun never looks withdrawn.
        shared.chain.send_replace(seat.chain.clone());
        shared.proposal.send_replace(Proposal::None);
        let parts = DriverParts {
            config: seat.core(),
            records,
            world: seat.world(shared, journal, peers),
            inbox: Inbox {
                peers: peer_events,
                submissions,
                outcomes: inherited.outcomes,
                commands,
                stop: inherited.stop,
            },
            snapshot: shared.snapshot.clone(),
            transfer: messages,
            retained: seat.retained(),
        };
        let configuration = driver::ConfigurationParts {
            members: seat.members(),
            proposal: shared.proposal.subscribe(),
            adoption: seat.adoption(),
            approvals: shared.approvals.clone(),
            superseded: superseded.subscribe(),
            health: shared.health.clone(),
            data: Some(seat.foundation.config.data.clone()),
            evidence: Some(seat.evidence()),
            reads,
            horizon_commands: Some(horizon_commands),
            backlog: inherited.backlog,
            offers: shared.offers.clone(),
            due_point: shared.due_point.subscribe(),
            conversion: seat.foundation.version.conversion(&seat.chain),
            readers: shared.readers.clone(),
            differences: Arc::clone(seat.foundation.stores.snapshots.differences()),
            app_timeout: seat.foundation.config.app.timeout,
            outcalls: shared.outcalls.clone(),
        };
        let mut active = ActiveConfiguration {
            driver: driver::spawn(parts, configuration)?,
            front: seat.front(&gateway, links, reader),
            admin: Arc::new(seat.admin(shared, purger.as_ref())),
            watcher: seat.watcher(shared, &gateway.driver, purger),
            gateway,
            superseded,
            transfer: JoinSet::new(),
            chain: seat.chain,
        };
        active.transfer.spawn(transfer.run());
        Ok(active)
    }
}

impl ActiveConfiguration {
    /// Waits for the end of the configuration and starts the next; `None` once the driver has
    /// stopped because it was told to.
    pub(super) async fn next(
        mut self,
        foundation: &Foundation,
        shared: &Shared,
    ) -> Result<Option<Self>, SidecarError> {
        let isolation = shared.interposer.isolation();
        let snapshot = shared.snapshot.subscribe();
        let (ended, later) = tokio::select! {
            ended = &mut self.driver => (ended, None),
            later = later_chain(&foundation.config, &self.chain, snapshot, isolation) => {
                self.superseded.send_replace(true);
                ((&mut self.driver).await, Some(later))
            }
        };
        let Some(inherited) = ended.unwrap_or(Err(SidecarError::DriverLost))? else {
            return Ok(None);
        };
        self.watcher.shutdown().await;
        // It may be writing a snapshot that the next one reads.
        let _ = tokio::time::timeout(TRANSFER_STOP, self.transfer.join_next()).await;
        foundation
            .open(&self.chain, later)?
            .start(shared, inherited)
            .map(Some)
    }
}

impl Seat<'_> {
    pub(super) fn configuration(&self) -> &Configuration {
        self.chain.current()
    }

    pub(super) fn membership(&self) -> &Membership {
        self.configuration().membership()
    }

    pub(super) fn key_retention(&self) -> Duration {
        Duration::from_millis(self.configuration().http().key_retention_ms)
    }

    pub(super) fn members(&self) -> Members {
        Members::of(&self.chain, |membership| self.authority(membership))
    }

    /// Only a member follows its administrator's successor, and votes for voiding calls.
    fn watcher(&self, shared: &Shared, driver: &Driver, purger: Option<Purger>) -> JoinSet<()> {
        let mut watcher: JoinSet<()> = purger.map(Purger::run).into_iter().collect();
        if self.member {
            let (verdict, proposal) = (shared.verdict.subscribe(), shared.proposal.clone());
            watcher.spawn(watch_successor(
                Arc::clone(&self.foundation.config),
                self.chain.clone(),
                verdict,
                proposal,
            ));
            let voting = Voting {
                member: self.id,
                key: self.keys.vote.clone(),
                driver: driver.clone(),
                orders: Orders::of(&self.foundation.config.data),
                view: shared.voids.subscribe(),
                health: shared.health.clone(),
            };
            watcher.spawn(voting.run());
            if let Some(member) = self.point_member(shared, driver) {
                watcher.spawn(member.run());
            }
            if let Some(voter) = self.outcall_voter(shared) {
                watcher.spawn(voter.run());
            }
        }
        watcher
    }

    fn adoption(&self) -> Option<Adoption> {
        let state = self.foundation.config.app.state.kind;
        Adoption::of(self.configuration(), state, Behavior::goal()).filter(|_| self.member)
    }

    fn outcall_voter(&self, shared: &Shared) -> Option<OutcallVoter> {
        let Foundation { config, stores, .. } = self.foundation;
        let (exchange, key) = (
            shared.outcalls.clone()?,
            *self.configuration().outcalls()?.relay(),
        );
        let (link, epoch) = (&self.keys.link, self.membership().epoch());
        let relay = RelayClient::new(link, epoch, (config.outbound.relay.clone(), key));
        let relay = relay.inspect_err(|error| tracing::error!(%error, "cannot vote on outcalls"));
        Some(OutcallVoter {
            exchange,
            relay: relay.ok()?,
            blobs: Arc::clone(&stores.blobs),
        })
    }

    /// `None` unless this replica has the service's version of a `Directory` app.
    fn point_member(&self, shared: &Shared, driver: &Driver) -> Option<PointMember> {
        let Foundation { config, stores, .. } = self.foundation;
        let is_current = self.configuration().app() == config.app.label();
        Some(PointMember {
            member: self.id,
            key: self.keys.vote.clone(),
            driver: driver.clone(),
            ledger: Arc::clone(&stores.ledger),
            store: Arc::clone(stores.snapshots.directories().filter(|_| is_current)?),
            health: shared.health.clone(),
            differences: Arc::clone(stores.snapshots.differences()),
            data: config.data.clone(),
            orders: Orders::of(&config.data),
            proposal: shared.proposal.subscribe(),
            can_request: has_requested_points(self.configuration()),
            reports_databases: self.configuration().http().has(Feature::DatabaseReports),
            is_crash_safe: config.directory.as_ref()?.crash_safe,
        })
    }

    fn authority(&self, membership: &Membership) -> Arc<dyn Authority> {
        let (vote, cosigner) = (self.keys.vote.clone(), self.keys.cosigner.clone());
        Arc::new(Keys::new(membership.clone(), vote, cosigner))
    }

    fn evidence(&self) -> EvidenceStore {
        let Foundation { config, stores, .. } = self.foundation;
        let telemetry = Arc::clone(&stores.telemetry);
        EvidenceStore::open(&config.data, self.chain.clone(), telemetry)
    }

    fn behavior(&self) -> Behavior {
        self.foundation.rules.current().responder.rules().behavior()
    }

    fn core(&self) -> byzantine_consensus::Config {
        let consensus = &self.foundation.config.consensus;
        byzantine_consensus::Config {
            replica: self.id,
            membership: self.membership().clone(),
            request_timeout: consensus.request_timeout,
            window: WINDOW,
            clock_bound: consensus.clock_bound,
            key_retention: self.key_retention(),
            verdicts: Arc::new(self.foundation.rules.current().responder.clone()),
        }
    }

    fn world(&self, shared: &Shared, journal: JournalLog, peers: Peers) -> WorldParts {
        let stores = self.foundation.stores.clone();
        WorldParts {
            journal,
            ledger: stores.ledger,
            blobs: stores.blobs,
            history: stores.history,
            peers,
            behavior: self.behavior(),
            executions: shared.executions.clone(),
            diverged: shared.diverged.clone(),
            interposer: Arc::clone(&shared.interposer),
            telemetry: stores.telemetry,
        }
    }

    /// The links also carry the entries of earlier configurations, so their limits never fall.
    fn peers(&self, shared: &Shared) -> Result<(Peers, PeerEvents), SidecarError> {
        let (config, blobs) = (&self.foundation.config, &self.foundation.stores.blobs);
        let longest = if self.behavior().has(Feature::WideLimits) {
            extended_frame_bytes
        } else {
            frame_bytes
        };
        let limit = self
            .chain
            .configurations()
            .map(|it| it.http().max_body_bytes)
            .max();
        let limit = usize::try_from(limit.unwrap_or(0)).unwrap_or(usize::MAX);
        let address = |id| address_of(config, self.configuration(), id).unwrap_or_default();
        let neighbourhood = Neighbourhood {
            chain: self.chain.clone(),
            replica: self.id,
            addresses: self.membership().ids().map(address).collect(),
            isolation: shared.interposer.isolation(),
            longest_frame: longest(most_members(&self.chain), buffered_bytes(limit)),
        };
        let store = (buffered_bytes(limit) < limit).then(|| BodyStore {
            blobs: Arc::clone(blobs),
            max_body_bytes: limit,
        });
        Peers::start_in(
            neighbourhood,
            &self.keys.link,
            Arc::clone(&shared.peer_port),
            store,
        )
    }

    fn gateway(&self, shared: &Shared) -> (GatewayParts, mpsc::Receiver<Submission>) {
        let Foundation {
            config,
            stores,
            rules,
            ..
        } = self.foundation;
        // How long a client may have to wait: its app's time, and a few changes of the primary.
        let timeout = config.app.timeout + config.consensus.request_timeout * 12;
        let (driver, submissions) = Driver::channel(
            Arc::new(self.membership().clone()),
            Arc::clone(&stores.ledger),
            (Arc::clone(&stores.blobs), Arc::clone(&stores.disk)),
            timeout,
        );
        let rules = rules.current().responder.rules().clone();
        let driver = driver.signing(rules.signatures().clone());
        let driver = driver.watching(Arc::clone(&stores.app_volume));
        // Rule 73: a retry must find the response that its carried batch gets.
        let carried = self
            .configuration()
            .recovery()
            .map_or(0, |it| it.carried.len() as u64);
        let parts = GatewayParts {
            driver: driver.starting_after(self.chain.start() + carried.saturating_sub(1)),
            rules,
            key_retention: self.key_retention(),
            transport: config.proofs.transport,
            cors_allow_origins: config.http.cors_allow_origins.clone(),
            loopback_ports: config.http.loopback_ports.clone(),
            interposer: Arc::clone(&shared.interposer),
            replica: self.foundation.replica,
            telemetry: Arc::clone(&stores.telemetry),
        };
        (parts, submissions)
    }

    fn reads(&self, shared: &Shared) -> Option<(Reader, ReadPort)> {
        let config = &self.foundation.config;
        Reader::channel(
            &config.app,
            &shared.reads,
            config.consensus.request_timeout / 4,
        )
    }

    fn front(
        &self,
        parts: &GatewayParts,
        links: Option<Arc<BodyLinks>>,
        reader: Option<Reader>,
    ) -> Arc<Front> {
        let front = Front::new(parts, Some(self.chain.clone()), self.member, links);
        let front = front.publishing(self.foundation.published.clone());
        let front = front.among(&self.foundation.config.http.gateways);
        Arc::new(front.reading(reader).after(self.foundation.rules.earlier()))
    }

    fn admin(&self, shared: &Shared, purger: Option<&Purger>) -> ConfiguredAdmin {
        let Foundation { config, stores, .. } = self.foundation;
        let app_page = config.app.determinism.as_ref().map(|it| it.page.clone());
        if let Some((store, page)) = stores.snapshots.directories().zip(app_page.as_ref()) {
            store.set_app_page(page);
        }
        let reporter = Reporter {
            membership: Arc::new(self.membership().clone()),
            replica: self.foundation.replica,
            ledger: Arc::clone(&stores.ledger),
            snapshots: Arc::clone(&stores.snapshots),
            room: Arc::clone(&stores.disk),
            health: shared.health.clone(),
            behavior: self.behavior(),
            state: config.app.state.kind,
            checkpoint_interval: config.consensus.checkpoint_interval,
            excerpts: Excerpts::new(&config.data),
        };
        ConfiguredAdmin {
            admin: Admin {
                reporter,
                telemetry: Arc::clone(&stores.telemetry),
                snapshot: shared.snapshot.subscribe(),
            },
            ledger: LedgerReporter::new(
                config,
                self.replays(),
                Arc::clone(&stores.disk),
                Arc::clone(&stores.growth),
            ),
            held: HeldDataReporter::new(config, purger.map(Purger::status)),
            chain: self.chain.clone(),
            member: self.member,
            in_pod: config.enrolment.is_some(),
            app_page,
            blocks_replays: config.outbound.block_replays,
            warnings: config.warnings(),
            version: shared.version.subscribe(),
            fingerprint: self.foundation.fingerprint.clone(),
            settings: Arc::clone(&self.foundation.version),
            voids: shared.voids.subscribe(),
        }
    }
}

fn most_members(chain: &Chain) -> usize {
    let sizes = chain.configurations().map(|it| it.membership().n());
    sizes.max().unwrap_or_default()
}
