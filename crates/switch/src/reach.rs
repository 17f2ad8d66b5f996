//! Rule 106: what holds back a switch that would give the app a stricter library.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use byzantine_resource::{Determinism, Spec};

/// What the owner can do about a connection that holds a switch back.
pub const IF_CONNECTS: &str = "set spec.outbound.direct (--outbound-direct) to Allow to keep these \
    connections, or to Block if the new version does without them; list the port of a replica's own \
    database in spec.outbound.databasePorts (--database-port)";

/// Rule 106: what the replicas' reports show, the most often reported first.
///
/// That is nothing unless more than `faults` of them report something. Correct replicas need not
/// report the same, since a name can have several addresses.
pub fn witnessed<T: Ord>(reports: impl IntoIterator<Item = BTreeSet<T>>, faults: usize) -> Vec<T> {
    let (mut counts, mut witnesses) = (BTreeMap::<T, usize>::new(), 0);
    for report in reports.into_iter().filter(|it| !it.is_empty()) {
        witnesses += 1;
        for item in report {
            *counts.entry(item).or_default() += 1;
        }
    }
    if witnesses <= faults {
        return Vec::new();
    }
    if counts.values().any(|it| *it > faults) {
        counts.retain(|_, it| *it > faults);
    }
    let mut all = Vec::from_iter(counts);
    all.sort_by_key(|(_, count)| Reverse(*count));
    all.into_iter().map(|(item, _)| item).collect()
}

/// Rule 106: whether a version with this spec would be refused a connection to `HOST:PORT`, although
/// its owner has not asked for that.
pub fn refuses_unasked(spec: &Spec, address: &str) -> bool {
    spec.app.determinism() == Determinism::Provided
        && spec.outbound.direct.is_none()
        && !spec.outbound.is_own_database(address)
}
