//! Whether a `Durable` app can continue from a survivor's data, as far as the sidecar knows.

use byzantine_consensus::{Carried, Record};

use super::report::Remains;
use super::survivor::outvoted;

/// What a plan says unless its platform keeps the data.
pub(super) const SET_ASIDE: &str = "The data of the Durable apps is NOT used: it is set aside, and \
    every app is rebuilt. That is not rehearsed. If the app's code or settings have changed, the \
    replay may differ, and no replica is ready until you put a copy of that data in place.";

/// The name of the data that a plan can use. Outvoted data may lack an acknowledged write, so it counts
/// only if no survivor has other data, as when a page differs.
pub(super) fn usable_name<'a>(mut all: impl Iterator<Item = &'a Remains>, label: &str) -> String {
    if all.any(|it| it.sound_versions.iter().any(|it| it == label)) {
        label.to_owned()
    } else {
        outvoted(label)
    }
}

/// The data may have the first call that is ordered again, because an app repeats its last response.
/// It repeats no earlier one, so those would be lost.
pub(super) fn last_usable_call(
    remains: &Remains,
    label: &str,
    (certified, carried): (u64, &Carried),
) -> Option<u64> {
    let has_requests = |it: &&Record| matches!(it, Record::Batch(_, all) if !all.is_empty());
    let first = carried.records.iter().find(has_requests);
    let is_carried = remains.remembers_votes && first.is_some_and(|it| remains.window.contains(it));
    let is_sound = remains.sound_versions.iter().any(|it| it == label);
    is_sound.then(|| certified.saturating_add(is_carried.into()))
}
