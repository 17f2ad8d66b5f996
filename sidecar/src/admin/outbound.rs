//! Reports the services to which the app has connected.

use std::path::Path;

use byzantine_determinism::{Connections, Destination};
use byzantine_status::{OutboundDestination, OutboundStatus};

/// Those of the app that uses `page`.
pub(super) fn status(page: &Path, blocks_replays: bool) -> OutboundStatus {
    let (connections, mut status) = (Connections::read(page), OutboundStatus::default());
    status.blocks_replays = blocks_replays;
    status.unlisted = connections.unlisted;
    let destinations = connections.destinations.into_iter();
    status.destinations = destinations.map(destination).collect();
    status
}

fn destination(seen: Destination) -> OutboundDestination {
    let mut destination = OutboundDestination::default();
    (destination.allowed, destination.blocked) = (seen.allowed, seen.blocked);
    destination.address = seen.address;
    destination
}
