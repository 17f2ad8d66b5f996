//! Reports the services to which the app has connected.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use byzantine_determinism::{Connections, Destination};
use byzantine_executor::listening_sockets;
use byzantine_status::{OutboundDestination, OutboundStatus, Status, direct_calls};

/// The time between two searches for new refusals.
const PERIOD: Duration = Duration::from_secs(1);

/// The most destinations that are logged. The app can write anything to its table.
const MAX_LOGGED: usize = 256;

/// The connections to other services of the app that uses `page`.
pub(super) fn status(page: &Path, blocks_replays: bool) -> OutboundStatus {
    let (connections, mut status) = (Connections::read(page), OutboundStatus::default());
    status.blocks_replays = blocks_replays;
    status.unlisted = connections.unlisted;
    status.refuses_direct = connections.refuses_direct;
    let destinations = connections.destinations.into_iter();
    let destinations = destinations.filter(|it| !(status.refuses_direct && is_vacant(it)));
    status.destinations = destinations.map(destination).collect();
    status
}

/// Whether it is a local port at which nothing listens. The connection would have failed anyway, and
/// the app may be waiting for a server that it has just started.
fn is_vacant(destination: &Destination) -> bool {
    destination.local_port.is_some_and(|port| {
        listening_sockets(port).is_ok_and(|all| all.iter().all(|(it, _)| it.port() != port))
    })
}

/// Logs the first refusal of each destination. Never returns.
pub(super) async fn log_refusals(page: &Path) {
    let mut logged = BTreeSet::new();
    loop {
        tokio::time::sleep(PERIOD).await;
        let report = status(page, false);
        for it in report.destinations.iter().filter(|it| it.blocked > 0) {
            if report.refuses_direct
                && logged.len() < MAX_LOGGED
                && logged.insert(it.address.clone())
            {
                let refusal = direct_calls::refusal(&it.address, it.is_database);
                let advice = direct_calls::advice([it.is_database], true);
                tracing::warn!("{refusal}. Next: {advice}");
            }
        }
    }
}

/// The other remedies for a replay mismatch give up acknowledged writes, so this one comes first.
pub(super) fn explain_mismatch(status: &mut Status, outbound: &OutboundStatus) {
    let blocked = outbound.destinations.iter().find(|it| it.blocked > 0);
    // A connection that always fails cannot make a replay differ.
    let is_cause = outbound.blocks_replays && !outbound.refuses_direct;
    let Some(blocked) = blocked.filter(|_| status.app.replay_mismatch && is_cause) else {
        return;
    };
    let cause = format!(
        "The replay could not connect to {}. If the app's calls are safe to repeat, set \
         spec.outbound.replays to Allow (--outbound-replays allow) before you try anything else.",
        blocked.address
    );
    let detail = std::mem::take(&mut status.app.detail);
    status.app.detail = format!("{cause} {detail}");
    for reason in status.reasons.iter_mut().filter(|_| !detail.is_empty()) {
        *reason = reason.replace(&detail, &status.app.detail);
    }
}

fn destination(seen: Destination) -> OutboundDestination {
    let mut destination = OutboundDestination::default();
    (destination.allowed, destination.blocked) = (seen.allowed, seen.blocked);
    (destination.address, destination.is_database) = (seen.address, seen.is_database);
    destination
}
