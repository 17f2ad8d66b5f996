//! Where the replica stands, for the admin server: renewed fifty times a second at most.

use byzantine_base::telemetry::integer;
use byzantine_base::telemetry::status::{ScheduleStatus, SuccessorStatus};
use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{ScheduleStanding, Standing, Status};
use byzantine_peers::is_guest;
use byzantine_proof::ReplicaId;
use byzantine_status::BehaviorAdoption;
use tokio::time::Instant;

use super::rejoining::Links;
use super::{Driver, SNAPSHOT_INTERVAL};

/// The replica at one moment.
#[derive(Debug, Clone, Default)]
pub(crate) struct Snapshot {
    /// The core's own account; `None` before it has recovered.
    pub standing: Option<Standing>,
    /// The other replicas.
    pub peers: Vec<Neighbour>,
    /// Requests for which a client of this gateway waits.
    pub awaited: usize,
    /// Whether the gateway sends clients elsewhere until this replica has caught up.
    pub catching_up: bool,
    /// Whether it has restarted or runs in a pod, and its peers have not reached it yet.
    pub rejoining: bool,
    /// Whether this replica is not a member.
    pub guest: bool,
    /// The successor that it has been given.
    pub successor: Option<SuccessorStatus>,
    /// The behavior version that it is about to adopt.
    pub adoption: Option<BehaviorAdoption>,
    /// When this was taken; `None` before the first time.
    pub taken: Option<Instant>,
}

impl Snapshot {
    /// Whether the driver that follows this snapshot has to wait for its peers. A reconfiguration
    /// starts a new driver, but is not a restart.
    pub(super) const fn next_rejoins(&self, has_journal: bool) -> bool {
        match self.taken {
            Some(_) => self.rejoining,
            None => self.rejoining || has_journal,
        }
    }
}

/// Another replica as seen from here.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Neighbour {
    /// Which one.
    pub replica: ReplicaId,
    /// Whether frames reach it.
    pub connected: bool,
    /// What it last said of itself.
    pub report: Status,
}

impl Driver {
    pub(super) fn publish_if_due(&mut self) {
        if self.core.is_suspended()
            || self
                .unpublished
                .is_some_and(|since| since.elapsed() >= SNAPSHOT_INTERVAL)
        {
            self.publish();
        }
    }

    pub(super) fn publish(&mut self) {
        self.unpublished = None;
        self.review_rejoining();
        let standing = self.replica.standing();
        let others = self.world.others.iter();
        let peers: Vec<Neighbour> = others.map(|peer| self.neighbour(*peer)).collect();
        let connected = peers.iter().filter(|peer| peer.connected).count();
        let awaited = self.world.clients.awaited();
        self.gauge(&standing, connected);
        let schedules = self
            .replica
            .schedules()
            .iter()
            .map(schedule_status)
            .collect();
        self.world.parts.telemetry.set_schedules(schedules);
        let approvals = self.replica.approvals();
        self.configuration
            .approvals
            .send_if_modified(|last| std::mem::replace(last, approvals) != approvals);
        self.snapshot.send_replace(Snapshot {
            standing: Some(standing),
            peers,
            awaited,
            catching_up: self.core.is_suspended()
                || self.startup.is_catching_up
                || self.world.parts.ledger.lacks_keys_until().is_some()
                || standing.certified + WINDOW < self.configuration.members.start(),
            rejoining: self.startup.rejoining.is_some(),
            guest: is_guest(self.config.replica),
            successor: self.successor_status(),
            adoption: self.adoption_status(),
            taken: Some(Instant::now()),
        });
    }

    fn review_rejoining(&mut self) {
        let (peers, others) = (&self.world.parts.peers, &self.world.others);
        let quorum = self.config.membership.order_quorum();
        self.startup.rejoining.take_if(|rejoining| {
            let links = others.iter().map(|peer| Links {
                outbound: peers.is_connected(*peer),
                inbound: peers.was_dialed_by(*peer),
            });
            rejoining.is_done(&links.collect::<Vec<_>>(), quorum, Instant::now())
        });
    }

    fn neighbour(&self, replica: ReplicaId) -> Neighbour {
        let report = self.replica.peers().get(&replica);
        Neighbour {
            replica,
            connected: self.world.parts.peers.is_connected(replica),
            report: report.copied().unwrap_or_default(),
        }
    }

    /// How far the app is behind that of a correct replica: f faulty ones cannot invent it.
    fn lag(&self, standing: &Standing) -> u64 {
        let peers = self.replica.peers().values();
        let mut executed: Vec<u64> = peers.map(|it| it.executed.0).collect();
        executed.sort_unstable();
        let reached = executed.iter().nth_back(self.config.membership.f());
        reached.map_or(0, |it| it.saturating_sub(standing.executed.0))
    }

    fn gauge(&self, standing: &Standing, connected: usize) {
        let metrics = self.world.parts.telemetry.metrics();
        metrics.lag.set(integer(self.lag(standing)));
        metrics.view.set(integer(standing.view.0));
        metrics.is_primary.set(i64::from(
            standing.primary == self.config.replica && !standing.changing,
        ));
        metrics.peers_connected.set(integer(connected));
        metrics.executed_sequence.set(integer(standing.executed.0));
        metrics
            .certified_sequence
            .set(integer(standing.certified.0));
        let depths = [
            ("waiting", self.world.clients.waiting()),
            ("in_flight", self.world.clients.in_flight()),
            ("executions", self.world.parts.history.uncertified()),
        ];
        for (queue, depth) in depths {
            let gauge = metrics.queue_depth.with_label_values(&[queue]);
            gauge.set(integer(depth));
        }
        let dropped = self.world.parts.peers.dropped_links();
        self.world
            .parts
            .telemetry
            .count(|counters| counters.dropped_links = dropped);
    }
}

fn schedule_status(standing: &ScheduleStanding) -> ScheduleStatus {
    let (schedule, mut status) = (&standing.schedule, ScheduleStatus::default());
    (status.name, status.cron) = (schedule.name().to_owned(), schedule.cron().to_string());
    (status.method, status.path) = (schedule.method().to_owned(), schedule.path().to_owned());
    status.last_tick_ms = standing.last.map(|it| it.0);
    status.next_tick_ms = standing.next.map(|it| it.0);
    status.missed_ticks = standing.missed;
    status
}
