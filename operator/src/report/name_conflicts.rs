//! Reports `NameConflict`: an object that the service needs already exists with another owner.

use kube::ResourceExt as _;

use super::wording::listed;
use super::{Inputs, Reason, Verdict};
use crate::shared::names;

/// Seconds in which the garbage collector removes the objects of a deleted service.
const GARBAGE_COLLECTION: i64 = 60;

pub(super) fn verdict(conflicts: &[String]) -> Verdict {
    let message = format!(
        "these objects already exist with another owner and were left unchanged: {}. Next: delete \
         them, or rename the service",
        listed(conflicts.iter().take(5))
    );
    Verdict::no(Reason::NameConflict, message)
}

/// Whether all conflicts are with objects that a deleted service of the same name has just left.
pub(super) fn awaits_collection(inputs: &Inputs<'_>) -> bool {
    let observed = inputs.situation.observed;
    let created = observed.service.creation_timestamp();
    let (name, age) = (
        observed.service.name_any(),
        inputs.since(created.map(|it| it.0.as_second())),
    );
    let is_left_over = |conflict: &String| {
        observed.objects.iter().any(|((kind, object), existing)| {
            *conflict == format!("{kind} {object}")
                && existing.label(names::SERVICE_LABEL) == Some(&name)
                && existing.controller().is_some()
        })
    };
    age < GARBAGE_COLLECTION && inputs.conflicts.iter().all(is_left_over)
}
