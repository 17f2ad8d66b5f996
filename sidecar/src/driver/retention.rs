//! What the driver drops, and when: the journal's past, old bodies, and more of both while the disk
//! is nearly full.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::error::SidecarError;
use byzantine_base::telemetry::unix_milliseconds;
use byzantine_consensus::{Answer, Record, Request, Sequence, UnixMillis};
use byzantine_proof::Digest;
use byzantine_store::blobs::BlobStore;
use byzantine_store::disk_space::{DiskMonitor, FreeSpace};
use byzantine_store::ledger::Dispensable;
use byzantine_store::snapshots::Snapshots;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::{Driver, WorldParts};

/// Between two attempts to free space.
const TIDY_INTERVAL: Duration = Duration::from_secs(1);

/// Between two renewals at most, while there are long bodies that nothing may name any more.
const SWEEP_INTERVAL: Duration = Duration::from_secs(30);

/// Which bodies may be dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replays {
    /// The app has no state: none is ever needed again.
    Never,
    /// The requests that the older of two snapshots covers are not needed again.
    FromSnapshots,
    /// Every call may be needed again.
    All,
}

/// What is kept, for whom and how long.
pub(crate) struct Retained {
    /// Snapshots of the app's state.
    pub snapshots: Arc<Snapshots>,
    /// Which bodies may be dropped at all.
    pub replays: Replays,
    /// And after how long, in agreed time.
    pub keep_bodies: Duration,
    /// Sequences between two renewals of the journal.
    pub interval: u64,
    /// How full the disk is.
    pub room: Arc<DiskMonitor>,
}

impl Retained {
    /// The snapshots, if the app needs one in place of pruned bodies.
    pub(super) fn needed_snapshots(&self) -> Option<Arc<Snapshots>> {
        (self.replays == Replays::FromSnapshots).then(|| Arc::clone(&self.snapshots))
    }
}

/// When each kind of maintenance was last done.
pub(super) struct Maintenance {
    durable: Sequence,
    swept: Instant,
    measured: Option<Instant>,
    tidied: Option<Instant>,
    pub(super) horizon_due: Instant,
    /// A purge that waits for the next renewal.
    pub(super) awaited_renewal: Option<oneshot::Sender<()>>,
}

impl Maintenance {
    pub(super) fn new(durable: Sequence) -> Self {
        Self {
            durable,
            swept: Instant::now(),
            measured: None,
            tidied: None,
            horizon_due: Instant::now(),
            awaited_renewal: None,
        }
    }
}

impl Driver {
    pub(super) fn is_renewal_due(&self) -> bool {
        let WorldParts { journal, blobs, .. } = &self.world.parts;
        self.is_interval_over()
            || journal.is_long()
            || self.maintenance.awaited_renewal.is_some()
            || (self.maintenance.swept.elapsed() >= SWEEP_INTERVAL && !blobs.is_swept())
    }

    pub(super) fn after_renewal(&mut self) -> Result<(), SidecarError> {
        self.maintenance.durable = self.world.parts.ledger.sequence();
        self.sweep();
        if let Some(done) = self.maintenance.awaited_renewal.take() {
            let _ = done.send(());
        }
        self.prune(
            self.world.parts.ledger.time(),
            self.retained.snapshots.prunable(self.maintenance.durable),
        )
    }

    /// Makes what was followed without bodies durable once an interval: no journal has it.
    pub(super) fn save_followed(&mut self) -> Result<(), SidecarError> {
        if self.is_interval_over() {
            self.world.make_durable()?;
            self.maintenance.durable = self.world.parts.ledger.sequence();
        }
        Ok(())
    }

    /// Goes on at once where there is space. With little it drops what was kept long enough; without
    /// any it also waits until there is some. `false` if it is told to stop meanwhile.
    pub(super) async fn await_free_space(&mut self) -> Result<bool, SidecarError> {
        let interval = |disk: &DiskMonitor| disk.space().measure_interval();
        while is_due(
            &mut self.maintenance.measured,
            interval(&self.retained.room),
        ) {
            let free = self.retained.room.measure(self.world.parts.ledger.spare());
            self.check_compaction()?;
            let can_prune = free != FreeSpace::Enough && self.retained.room.space().is_writable();
            if can_prune && is_due(&mut self.maintenance.tidied, TIDY_INTERVAL) {
                self.free_space()?;
            }
            if free != FreeSpace::None || self.shutdown.is_stopping() {
                break;
            }
            tracing::warn!("the disk is full: this replica is paused until space is freed");
            self.publish();
            let closed = async { while self.inbox.stop.recv().await.is_some() {} };
            if timeout(TIDY_INTERVAL, closed).await.is_ok() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Frees space for the first turn. The journal is not compacted, because it may have entries that
    /// only this turn adds to the ledger.
    pub(super) fn prune_before_start(&mut self) -> Result<(), SidecarError> {
        let (disk, spare) = (&self.retained.room, self.world.parts.ledger.spare());
        // Under the first condition, `keep_journaled` has run.
        if !disk.is_enough() && disk.measure(spare) == FreeSpace::None {
            self.prune_expired()?;
        }
        Ok(())
    }

    /// Agreed time stands still while nothing is ordered, so this replica's clock says how old a body
    /// is: no more than its own copies depend on it. As a last resort, an unverified snapshot counts:
    /// no peer may have one of this sequence, and a paused replica could not ask them.
    fn prune_expired(&mut self) -> Result<(), SidecarError> {
        let now = UnixMillis(unix_milliseconds()).max(self.world.parts.ledger.time());
        self.prune(now, self.retained.snapshots.newest())
    }

    fn free_space(&mut self) -> Result<(), SidecarError> {
        self.prune_expired()?;
        self.move_horizon_for_space()?;
        self.admit_first_call();
        self.world.make_durable()?;
        // A journal that finds no space for its new beginning goes on as it was.
        match self.world.parts.journal.compact(&self.replica.base()) {
            Ok(()) => self.sweep(),
            Err(error) => tracing::warn!(%error, "journal compaction failed"),
        }
        Ok(())
    }

    /// A converted app has no snapshot to prune to until a call has followed the pause. That call
    /// does not wait for the confirmation, because the owner checks the app's data with it.
    fn admit_first_call(&self) {
        let calls = self.world.parts.ledger.tip().ordinal;
        let conversion = self.configuration.conversion;
        if conversion.is_some_and(|it| it.awaits_call(calls)) {
            self.retained.room.admit_one();
        }
    }

    fn is_interval_over(&self) -> bool {
        self.world.parts.ledger.sequence() >= self.maintenance.durable + self.retained.interval
    }

    /// Removes long bodies that nothing names. The journal must just have been renewed.
    fn sweep(&mut self) {
        self.maintenance.swept = Instant::now();
        let WorldParts { ledger, blobs, .. } = &self.world.parts;
        let mut named = self.replica.blobs();
        named.extend(self.world.clients.blobs());
        let in_ledger = |digest: &Digest| ledger.names_blob(digest).unwrap_or(true);
        let standing = self.replica.standing();
        let running = (standing.certified, standing.committed);
        warn_unless_removed(blobs.sweep(&named, running, in_ledger));
    }

    /// Drops some bodies that are old at `now`, have run here, and that no replay after `snapshot`
    /// needs.
    fn prune(&mut self, now: UnixMillis, snapshot: Option<Sequence>) -> Result<(), SidecarError> {
        let first_bodies = self.world.parts.ledger.first_bodies();
        let conversion = self.configuration.conversion;
        if conversion.is_some_and(|it| it.keeps_history(first_bodies)) {
            return Ok(());
        }
        let executed = self.replica.standing().executed;
        let snapshot = snapshot.and_then(|it| self.retained.snapshots.sparing_origin(it));
        let upto = match (self.retained.replays, snapshot) {
            (Replays::Never, _) => executed,
            (Replays::FromSnapshots, Some(snapshot)) => snapshot.min(executed),
            _ => return Ok(()),
        };
        let kept = u64::try_from(self.keep_bodies()?.as_millis()).unwrap_or(u64::MAX);
        let before = UnixMillis(now.0.saturating_sub(kept));
        let released = self
            .world
            .parts
            .ledger
            .prune(Dispensable { upto, before })?;
        if !released.is_empty() {
            self.world.make_durable()?;
            self.release(&released);
        }
        Ok(())
    }

    /// A bounded ledger that is short of space keeps bodies only while clients may ask for them.
    fn keep_bodies(&self) -> Result<Duration, SidecarError> {
        let (ledger, kept) = (&self.world.parts.ledger, self.retained.keep_bodies);
        let is_short =
            ledger.is_bounded() && (self.retained.room.nears_low() || ledger.exceeds_share()?);
        Ok(if is_short {
            kept.min(self.config.key_retention)
        } else {
            kept
        })
    }
}

/// Protects the large bodies that the journal names from pruning, until the core has claimed them.
pub(super) fn keep_journaled(records: &[Record], blobs: &BlobStore) {
    for record in records {
        let named = match record {
            Record::Batch(_, requests) => {
                let requests = requests.iter().filter_map(|it| Request::decode(it));
                requests.filter_map(|it| it.body.blob()).collect()
            }
            Record::Ran(_, outcomes) => {
                outcomes.iter().flatten().filter_map(Answer::blob).collect()
            }
            Record::Entry(_, entry) => entry.blobs(),
            _ => Vec::new(),
        };
        for blob in &named {
            blobs.has(blob);
        }
    }
}

/// Files that stay take space, and do no other harm.
pub(super) fn warn_unless_removed(removed: std::io::Result<()>) {
    if let Err(error) = removed {
        tracing::warn!(%error, "cannot remove unreferenced large bodies");
    }
}

/// Whether so much time has passed; if so, it begins anew.
fn is_due(last: &mut Option<Instant>, interval: Duration) -> bool {
    let due = last.is_none_or(|last| last.elapsed() >= interval);
    if due {
        *last = Some(Instant::now());
    }
    due
}
