//! Warns when an app first connects to another service, and when such a connection is first blocked.

use std::collections::BTreeSet;

use byzantine_cli_base::output::summary;
use byzantine_status::{OutboundStatus, direct_calls};

use crate::service::outbound_advice::{IF_ALLOWED, IF_BLOCKED};

/// The most warnings that are remembered, and so printed.
const MAX_WARNINGS: usize = 256;

/// The destinations that have been named, and whether that was for a blocked connection.
#[derive(Default)]
pub(super) struct OutboundWarnings(BTreeSet<(String, bool)>);

impl OutboundWarnings {
    /// The warnings for what is new in one replica's report.
    pub(super) fn about(&mut self, report: &OutboundStatus) -> Vec<String> {
        let mut warnings = self.about_refusals_and_databases(report);
        if let Some(addresses) = self.first_seen(report, false) {
            warnings.push(if report.blocks_replays {
                format!(
                    "the app connects to {addresses}\n  Every replica makes each call. Replays \
                     cannot connect, so a response that depends on the call cannot be replayed.\n  \
                     next: {}",
                    direct_calls::IF_SERVICE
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

    /// Each of these has its own warning.
    fn about_refusals_and_databases(&mut self, report: &OutboundStatus) -> Vec<String> {
        let (mut warnings, is_refused) = (Vec::new(), report.refuses_direct);
        for it in &report.destinations {
            let applies = if is_refused {
                it.blocked > 0
            } else {
                it.is_database
            };
            if applies
                && self.0.len() < MAX_WARNINGS
                && self.0.insert((it.address.clone(), is_refused))
            {
                let what = if is_refused {
                    direct_calls::refusal(&it.address, it.is_database)
                } else {
                    format!(
                        "the app connects to {}",
                        direct_calls::name(&it.address, true)
                    )
                };
                let advice = direct_calls::advice([it.is_database], is_refused);
                warnings.push(format!("{what}\n  next: {advice}"));
            }
        }
        warnings
    }

    fn first_seen(&mut self, report: &OutboundStatus, is_blocked: bool) -> Option<String> {
        let mut new = Vec::new();
        for it in report.destinations.iter().filter(|it| !it.is_database) {
            let count = if is_blocked { it.blocked } else { it.allowed };
            let has_room = self.0.len() < MAX_WARNINGS;
            if count > 0 && has_room && self.0.insert((it.address.clone(), is_blocked)) {
                new.push(&it.address);
            }
        }
        (!new.is_empty()).then(|| summary(&new))
    }
}
