//! Applies the section `ledger` of the configuration to a ledger that has just been opened.

use std::sync::Arc;
use std::time::Duration;

use byzantine_config::{Config, History};
use byzantine_consensus::Sequence;
use byzantine_proof::Chain;
use byzantine_store::disk_space::Space;
use byzantine_store::ledger::{Ledger, LedgerError};
use byzantine_store::ledger_archive::Archiver;
use tokio::time::Instant;

use super::Stores;

/// Between two lines about the progress of pruning.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Tells the ledger whether it may prune entries. With an archive it prunes nothing yet.
pub(super) fn configure(ledger: &Ledger, config: &Config, chain: &Chain) {
    ledger.sign_by(chain);
    if config.ledger.archive.is_some() {
        ledger.set_archived(Sequence(0));
    }
    if config.ledger.history == History::Bounded {
        ledger.bound(Space::of(&config.data).total);
    }
}

/// Gives a nearly full disk all that the ledger can spare. Pruning alone would leave the space inside
/// the ledger's file, where snapshots, large bodies and the journal cannot use it.
pub(super) fn shrink(ledger: &mut Ledger) -> Result<(), LedgerError> {
    let mut logged = Instant::now();
    while ledger.prune_entries()?.has_more {
        ledger.make_durable()?;
        if logged.elapsed() >= LOG_INTERVAL {
            logged = Instant::now();
            let (horizon, bodies) = (ledger.horizon().0, ledger.first_bodies().0);
            tracing::info!(
                horizon,
                bodies,
                "the disk is nearly full: pruning old entries"
            );
        }
    }
    ledger.compact()
}

impl Stores {
    pub(super) fn archiver(&self, config: &Config, chain: &Chain) -> Option<Archiver> {
        let (ledger, blobs) = (Arc::clone(&self.ledger), Arc::clone(&self.blobs));
        let (root, first) = (config.ledger.archive.as_ref()?, chain.at(0).membership());
        Some(Archiver::new(root, first, ledger, blobs))
    }
}
