//! Readiness and status, put together from what the driver, the ledger and the executor say.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use byzantine_base::config::Behavior;
use byzantine_base::config::StateKind;
use byzantine_base::telemetry::detail::Detail;
use byzantine_base::telemetry::status::{
    AppStatus, DirectoryStatus, Divergence, PastStatus, PeerStatus, Status,
};
use byzantine_base::telemetry::{Telemetry, unix_milliseconds};
use byzantine_consensus::{Abstention, Sequence, Standing};
use byzantine_proof::{Membership, ReplicaId};
use byzantine_status::Cause;
use byzantine_store::disk_space::DiskMonitor;
use byzantine_store::ledger::Ledger;
use byzantine_store::snapshots::Snapshots;
use byzantine_submission::{AppHealth, Diverged};
use tokio::sync::watch;

use super::excerpts::Excerpts;
use crate::driver::Snapshot;

const GUEST: &str = "this replica's keys are not in the membership: it was removed, or the members \
                     have not approved a successor that lists it yet";

const REJOINING: &str = "this replica has started, and the others have not connected to it yet; \
                         if this lasts, check that they run and can reach its peer address";

const STRANDED: &str = "the other replicas have pruned the entries that this one needs next, and \
                        its history is Keep; set it to Bounded, or copy this replica's ledger \
                        elsewhere and replace the replica";

const FETCHING_HASHES: &str = "fetching the hashes for old consistency proofs; wait";

/// The agreed time is reported if it is further ahead of the clock.
const TOLERATED_LEAD: Duration = Duration::from_mins(1);

/// Knows what to say about one replica.
pub(crate) struct Reporter {
    /// The members.
    pub membership: Arc<Membership>,
    /// This replica.
    pub replica: ReplicaId,
    /// Its ledger.
    pub ledger: Arc<Ledger>,
    /// The snapshots of its app's state.
    pub snapshots: Arc<Snapshots>,
    /// How full its disk is.
    pub room: Arc<DiskMonitor>,
    /// Its app.
    pub health: watch::Receiver<AppHealth>,
    /// The behavior version of the service.
    pub behavior: Behavior,
    /// What its app keeps.
    pub state: StateKind,
    /// A replica that lags by more sequences is not ready.
    pub checkpoint_interval: u64,
    /// What the answers said that differed.
    pub excerpts: Excerpts,
}

impl Reporter {
    /// Why the app's process must be started anew, if that helps.
    pub(super) fn app_to_restart(&self) -> Option<String> {
        let health = self.health.borrow();
        let helps = health.diverged == Some(Diverged::Memory);
        helps.then(|| health.detail.clone())
    }

    /// Whether clients should be sent here, and everything that is not as it should be. A missing
    /// quorum is told, and is no reason to send clients elsewhere: there is no elsewhere.
    pub(super) fn readiness(&self, snapshot: &Snapshot) -> (bool, Vec<Detail>) {
        let Some(standing) = &snapshot.standing else {
            return (
                false,
                vec!["this replica is still reading its journal; wait".into()],
            );
        };
        let mut reasons = Vec::new();
        reasons.extend(snapshot.guest.then(|| GUEST.into()));
        reasons.extend(self.ledger.is_stranded().then(|| STRANDED.into()));
        reasons.extend(self.app_trouble());
        reasons.extend(standing.abstention.map(abstains));
        let catching_up = snapshot
            .catching_up
            .then(|| "catching up with the others; wait".to_owned());
        reasons.extend(
            self.lag(standing, snapshot)
                .or(catching_up)
                .map(Detail::from),
        );
        reasons.extend(snapshot.rejoining.then(|| REJOINING.into()));
        reasons.extend(self.ledger.fetches_hashes().then(|| FETCHING_HASHES.into()));
        let ready = reasons.is_empty();
        let causes = [
            self.missing_quorum(snapshot),
            self.is_opposed().then_some(Cause::Opposed),
            (!self.room.is_enough()).then_some(Cause::DiskFull),
            self.room
                .is_app_volume_low()
                .then_some(Cause::AppVolumeFull),
        ];
        reasons.extend(causes.into_iter().flatten().map(Detail::from));
        reasons.extend(self.time_ahead().map(Detail::from));
        let differences = self.health.borrow().replay_differences.clone();
        reasons.extend(differences.map(|it| {
            let (count, first) = (it.count, it.first);
            format!("{count} replayed responses differ from the certified ones. {first}").into()
        }));
        let difference = self.directory().and_then(|it| it.difference);
        reasons.extend(difference.map(|it| it.to_string().into()));
        (ready, reasons)
    }

    /// The status with this health of the app.
    pub(super) fn status(
        &self,
        snapshot: &Snapshot,
        health: AppHealth,
        telemetry: &Telemetry,
    ) -> Status {
        let (ready, reasons) = self.readiness(snapshot);
        let causes = reasons.iter().filter_map(|it| it.cause.as_ref());
        let causes = causes.chain(&health.causes).cloned().collect();
        let (tip, membership) = (self.ledger.tip(), &self.membership);
        let mut status = Status {
            service: membership.service().to_string(),
            origin: membership.origin().to_string(),
            behavior: self.behavior.number(),
            replica: self.replica.0,
            members: membership.n(),
            quorum: membership.order_quorum(),
            reply_quorum: membership.reply_quorum(),
            fault_tolerance: membership.f(),
            ready,
            reasons: reasons.into_iter().map(|it| it.text).collect(),
            settled_sequence: tip.sequence.0,
            ledger_size: tip.frontier.size(),
            ledger_root: tip.frontier.root().to_base64(),
            ordinal: tip.ordinal,
            app: self.app(health),
            past: self.past(),
            directory: self.directory(),
            peers: peers(snapshot),
            counters: telemetry.counters(),
            observations: telemetry.observations(),
            divergences: self.divergences(telemetry),
            evidence: telemetry.evidence_report(),
            causes: Some(causes),
            ..Status::default()
        };
        if let Some(standing) = &snapshot.standing {
            status.view = standing.view.0;
            status.primary = standing.primary.0;
            status.in_view_change = standing.changing && !standing.sits_out;
            status.executed_sequence = standing.executed.0;
            status.sits_out = standing.sits_out;
        }
        status
    }

    /// Where answers differed, for everybody; what they said goes to a file.
    fn divergences(&self, telemetry: &Telemetry) -> Vec<Divergence> {
        let whole = telemetry.divergences();
        self.excerpts.keep(&whole);
        let places = whole.into_iter().map(Divergence::without_contents);
        places.collect()
    }

    pub(super) fn directory(&self) -> Option<DirectoryStatus> {
        self.snapshots.directories().map(|it| it.status())
    }

    fn past(&self) -> PastStatus {
        let report = self.snapshots.report();
        PastStatus {
            first_bodies: self.ledger.first_bodies().0,
            snapshot_sequence: report.newest.map(|(sequence, _)| sequence.0),
            snapshot_bytes: report.newest.map_or(0, |(_, bytes)| bytes),
            restored_sequence: report.restored.map(|sequence| sequence.0),
            replayed_calls: report.replayed,
            trouble: report.trouble.or_else(|| self.snapshots.pruning_trouble()),
        }
    }

    fn app(&self, health: AppHealth) -> AppStatus {
        AppStatus {
            healthy: health.healthy,
            state: format!("{:?}", self.state),
            diverged: health.diverged.is_some(),
            data_differ: health.diverged == Some(Diverged::Data),
            detail: health.detail,
            listening: if health.healthy || health.rebuilding {
                Vec::new()
            } else {
                byzantine_executor::listening_in_pod()
            },
            replay: health.replay,
            replay_mismatch: health.replay_mismatch,
            replay_differences: health.replay_differences,
        }
    }

    /// An app without state has nothing to repair.
    fn is_opposed(&self) -> bool {
        self.state != StateKind::None
            && self.snapshots.differences().opposed().is_some()
            && self.health.borrow().healthy
    }

    fn app_trouble(&self) -> Option<Detail> {
        let health = self.health.borrow();
        let what: Detail = if health.diverged.is_some() {
            "the app's state differs from the agreed state".into()
        } else if health.replay_mismatch {
            "the replay did not reproduce a certified response".into()
        } else if health.rebuilding {
            "the app is being brought up to date".into()
        } else if health.healthy {
            return None;
        } else {
            Cause::AppDown.into()
        };
        let gap = if health.detail.is_empty() { "" } else { ": " };
        Some(what.within(|it| format!("{it}{gap}{}", health.detail)))
    }

    /// Lag behind what at least one correct replica has: f faulty replicas cannot invent it.
    fn lag(&self, standing: &Standing, snapshot: &Snapshot) -> Option<String> {
        let mut certified: Vec<Sequence> = snapshot
            .peers
            .iter()
            .map(|peer| peer.report.certified)
            .collect();
        certified.sort_unstable_by(|left, right| right.cmp(left));
        let reached = *certified.get(self.membership.f())?;
        let lag = reached.0.saturating_sub(standing.certified.0);
        let lags = lag > self.checkpoint_interval;
        lags.then(|| format!("{lag} sequences behind the others; catching up, wait"))
    }

    fn time_ahead(&self) -> Option<String> {
        let agreed = Duration::from_millis(self.ledger.time().0);
        let lead = agreed.saturating_sub(Duration::from_millis(unix_milliseconds()));
        // Later times cannot be formatted.
        let shown = UNIX_EPOCH + agreed.min(Duration::from_secs(253_402_300_799));
        (lead > TOLERATED_LEAD).then(|| {
            format!(
                "the agreed time, {}, is {} min ahead of this replica's clock; correct the clock \
                 if it is wrong. The agreed time never goes back: the app's time stands still \
                 until the clocks reach it, and a key that expires before it is refused",
                humantime::format_rfc3339_seconds(shown),
                lead.as_secs() / 60
            )
        })
    }

    fn missing_quorum(&self, snapshot: &Snapshot) -> Option<Cause> {
        let connected = snapshot.peers.iter().filter(|peer| peer.connected).count() + 1;
        let (members, quorum) = (self.membership.n(), self.membership.order_quorum());
        (connected < quorum).then_some(Cause::CutOff {
            connected,
            members,
            quorum,
        })
    }
}

fn peers(snapshot: &Snapshot) -> Vec<PeerStatus> {
    let peers = snapshot.peers.iter();
    let peers = peers.map(|peer| PeerStatus {
        replica: peer.replica.0,
        connected: peer.connected,
        executed_sequence: peer.report.executed.0,
        view: peer.report.view.0,
    });
    peers.collect()
}

/// Not ready while it abstains: it is one of the f faults until it votes again.
fn abstains(abstention: Abstention) -> Detail {
    let until = match abstention {
        Abstention::Unbounded => None,
        Abstention::Until { sequence, .. } => Some(sequence.0),
    };
    Cause::VotesLost { until }.into()
}
