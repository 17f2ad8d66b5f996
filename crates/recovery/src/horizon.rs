//! When entries no longer affect a judgement, and where a replica that lacks them begins.

use std::time::Duration;

use byzantine_consensus::limits::KEY_GRACE;
use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_proof::{Chain, Membership, TICK_MEMORY_MS};

/// Rule 62: the last agreed time at which a leaf up to `sequence`, which ran at `time`, can be
/// remembered. It never falls as the sequence grows.
///
/// A key may expire one grace period beyond the retention, and is remembered for another one. A tick
/// has run after its time, and is remembered for a fixed span from that.
pub fn key_expiry(chain: &Chain, sequence: Sequence, time: UnixMillis) -> UnixMillis {
    let ends = chain.steps().iter().map(|it| it.proof().leaf());
    let ends = ends.take_while(|it| it.sequence < sequence.0);
    let times = ends.map(|it| UnixMillis(it.time_ms)).chain([time]);
    let expiries = times.zip(chain.configurations()).map(|(last, ordering)| {
        let retention = Duration::from_millis(ordering.http().key_retention_ms);
        let ticks = TICK_MEMORY_MS * u64::from(!ordering.schedules().is_empty());
        let keys = last.after(retention).after(2 * KEY_GRACE);
        keys.max(last.after(Duration::from_millis(ticks)))
    });
    expiries.max().unwrap_or(time)
}

/// Rule 64: the anchor for a ledger that ends at `last`, given the horizon that each peer has shown.
///
/// It is the highest that f+1 peers have reached. So a correct one has pruned that far, and has the
/// entries that end the wait of rule 65.
pub fn choose_anchor(
    last: Sequence,
    horizons: impl IntoIterator<Item = Sequence>,
    membership: &Membership,
) -> Option<Sequence> {
    let mut horizons = Vec::from_iter(horizons);
    horizons.sort_unstable();
    let anchor = horizons.into_iter().nth_back(membership.f());
    anchor.filter(|it| *it > last)
}
