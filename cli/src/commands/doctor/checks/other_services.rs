//! Lists the other services to which the instances have connected, or tried to.

use byzantine_determinism::Connections;

use crate::commands::doctor::run::sidecar::page_in;
use crate::host::project::ProjectCopy;

/// The destinations of all instances that have run in `copy` with the agreed time and randomness.
pub(crate) fn destinations(copy: &ProjectCopy) -> Vec<String> {
    let all = Connections::read(&page_in(copy.directory())).destinations;
    all.into_iter().map(|it| it.address).collect()
}

/// The destinations that a replay could not reach.
pub(crate) fn blocked(copy: &ProjectCopy) -> Vec<String> {
    let all = Connections::read(&page_in(copy.directory())).destinations;
    let blocked = all.into_iter().filter(|it| it.blocked > 0);
    blocked.map(|it| it.address).collect()
}
