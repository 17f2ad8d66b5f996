//! Warns when an app first connects to another service, and when such a connection is first blocked.

use std::collections::BTreeSet;

use byzantine_status::OutboundStatus;

use crate::output::summary;
use crate::service::outbound_advice::{IF_ALLOWED, IF_BLOCKED, IF_LIVE};

/// The most warnings that are remembered, and so printed.
const MAX_WARNINGS: usize = 256;

/// The destinations that have been named, and whether that was for a blocked connection.
#[derive(Default)]
pub(super) struct OutboundWarnings(BTreeSet<(String, bool)>);

impl OutboundWarnings {
    /// The warnings for what is new in one replica's report.
    pub(super) fn about(&mut self, report: &OutboundStatus) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some(addresses) = self.first_seen(report, false) {
            warnings.push(if report.blocks_replays {
                format!(
                    "the app connects to {addresses}\n  Every replica makes each call. Replays \
                     cannot connect, so a response that depends on the call cannot be replayed.\n  \
                     next: {IF_LIVE}"
                )
            } else {
                format!(
                    "the app connects to {addresses}\n  Every replica makes each call, and every \
                     replay repeats it.\n  next: {IF_ALLOWED}"
                )
            });
        }
        if let Some(addresses) = self.first_seen(report, true) {
            warnings.push(format!(
                "blocked the app's connection to {addresses} in a start or a replay\n  next: \
                 {IF_BLOCKED}"
            ));
        }
        warnings
    }

    fn first_seen(&mut self, report: &OutboundStatus, is_blocked: bool) -> Option<String> {
        let mut new = Vec::new();
        for it in &report.destinations {
            let count = if is_blocked { it.blocked } else { it.allowed };
            let has_room = self.0.len() < MAX_WARNINGS;
            if count > 0 && has_room && self.0.insert((it.address.clone(), is_blocked)) {
                new.push(&it.address);
            }
        }
        (!new.is_empty()).then(|| summary(&new))
    }
}
