//! Whether an app can be rebuilt from a backup. The replica and the verifier ask the same question.

use byzantine_config::StateKind;
use byzantine_consensus::{LedgerState, Sequence};
use byzantine_executor::count_acknowledged;
use byzantine_proof::{Chain, Digest};
use byzantine_recovery::{Floor, key_expiry};
use byzantine_status::UncertifiedSnapshot;
use byzantine_store::directory_snapshots::Summary;
use byzantine_store::ledger::Ledger;
pub(super) use byzantine_store::ledger::reconfigures;
use byzantine_store::snapshots::Manifest;

use super::Result;

pub(super) const LACKS_KEYS: &str = "its log lacks idempotency keys that are still remembered";

/// The next step. A longer retention also counts for the entries that were pruned before it was set.
pub(super) const WITHOUT_KEYS: &str = "back up another replica; if http.keyRetention was raised in \
    the sidecars' files, all of them refuse for up to that much longer, so try again then";

/// Where a snapshot of either kind stands in the log.
#[derive(Debug, Clone, Copy)]
pub(super) struct Point {
    pub(super) sequence: Sequence,
    pub(super) ordinal: u64,
    pub(super) digest: Digest,
}

/// The log of a backup.
pub(super) struct Extent<'a> {
    pub(super) ledger: &'a Ledger,
    pub(super) chain: &'a Chain,
    pub(super) state: StateKind,
    pub(super) end: &'a LedgerState,
    pub(super) first_bodies: Sequence,
}

impl From<&Manifest> for Point {
    fn from(manifest: &Manifest) -> Self {
        Self {
            sequence: manifest.sequence,
            ordinal: manifest.ordinal,
            digest: manifest.digest(),
        }
    }
}

impl From<&Summary> for Point {
    fn from(summary: &Summary) -> Self {
        Self {
            sequence: summary.point.sequence,
            ordinal: summary.point.ordinal,
            digest: summary.digest(),
        }
    }
}

impl Extent<'_> {
    /// Why this snapshot and the calls after it do not give the app's state.
    pub(super) fn obstacle(&self, snapshot: Option<Point>) -> Result<Option<&'static str>> {
        let (floor, start) = (
            Floor::of(self.chain),
            snapshot.map_or(Sequence(0), |it| it.sequence),
        );
        Ok(Some(match snapshot {
            _ if lacks_keys(self.chain, &self.ledger.anchor(), self.end) => LACKS_KEYS,
            None if self.state == StateKind::None => return Ok(None),
            None if floor.is_some() => "its version began with a snapshot, and none is verified",
            _ if start > self.end.sequence => "the snapshot is beyond the end of the log",
            _ if start.next() < self.first_bodies => {
                "requests are pruned that no verified snapshot covers"
            }
            Some(it) if floor.is_some_and(|floor| !floor.admits(it.sequence, it.digest)) => {
                "the snapshot is not of the current app version"
            }
            Some(it) if !self.fits(it)? => "the snapshot names another last call than the log",
            _ => return Ok(None),
        }))
    }

    /// What a restore could lose with an uncertified snapshot that has the writes up to `finished`.
    pub(super) fn uncertified(&self, finished: u64) -> UncertifiedSnapshot {
        let calls = finished.saturating_add(1)..=self.end.ordinal;
        UncertifiedSnapshot {
            finished,
            later_writes: count_acknowledged(&calls, self.ledger),
        }
    }

    /// A restart point may be in the middle of the next batch.
    fn fits(&self, snapshot: Point) -> Result<bool> {
        let anchor = self.ledger.anchor();
        let calls = if snapshot.sequence == anchor.sequence {
            anchor.ordinal
        } else {
            self.ledger.stored_entry(snapshot.sequence)?.ordinal
        };
        Ok(match self.state {
            StateKind::Directory => (calls..=self.end.ordinal).contains(&snapshot.ordinal),
            _ => calls == snapshot.ordinal,
        })
    }
}

/// Whether a request up to `anchor` may still be remembered at `end`. A recovery refuses such a log.
pub(super) fn lacks_keys(chain: &Chain, anchor: &LedgerState, end: &LedgerState) -> bool {
    anchor.sequence.0 > 0 && key_expiry(chain, anchor.sequence, anchor.time) >= end.time
}
