//! The other services to which the auditor's app has connected.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use byzantine_cli_base::output::{self, summary};
use byzantine_determinism::Connections;

/// Each destination, and whether the connection was blocked. Every start of an app adds at most 64.
#[derive(Default)]
pub(super) struct Contacts(Mutex<BTreeSet<(String, bool)>>);

impl Contacts {
    /// Warns of the new destinations of the app that has used `page`.
    pub(super) fn note(&self, page: &Path) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for destination in Connections::read(page).destinations {
            let (address, is_blocked) = (destination.address, destination.blocked > 0);
            match (known.insert((address.clone(), is_blocked)), is_blocked) {
                (false, _) => {}
                (true, true) => output::note(format_args!(
                    "note: blocked the app's connections to {address}"
                )),
                (true, false) => output::warn(format_args!(
                    "the audit has repeated the app's calls to {address}\n  next: prevent that \
                     with --outbound-replays block"
                )),
            }
        }
    }

    /// The destinations that the app could not reach, or else those that it could.
    pub(super) fn named(&self, is_blocked: bool) -> Option<String> {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let found = known.iter().filter(|it| it.1 == is_blocked);
        let found: Vec<_> = found.map(|it| &it.0).collect();
        (!found.is_empty()).then(|| summary(&found))
    }
}
