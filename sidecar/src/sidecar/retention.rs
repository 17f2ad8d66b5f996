//! What a sidecar keeps, how long, and who brings over what is not kept.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::StateKind;
use byzantine_behavior::Feature;
use byzantine_config::{Config, History};
use byzantine_consensus::Sequence;
use byzantine_proof::Configuration;
use byzantine_recovery::Origin;
use byzantine_store::snapshots::SnapshotError;
use byzantine_submission::AppHealth;
use tokio::sync::{mpsc, watch};

use super::Stores;
use super::configuration::Seat;
use crate::driver::{Replays, Retained};
use crate::transfer::{Command, Delivered, Transfer, TransferParts};

impl Stores {
    /// Tells the snapshots whether the app needs its origin in this configuration.
    pub(super) fn note_origin(&self, config: &Config, configuration: &Configuration) {
        let app = &config.app;
        let may_lack_numbers = app.state.kind == StateKind::Memory
            && app.state.snapshot_path.is_some()
            && app.determinism.is_some();
        let origin = if !may_lack_numbers {
            Origin::Unneeded
        } else if config.exact_snapshots || config.ledger.history == History::Bounded {
            Origin::Fallback
        } else if !configuration.http().has(Feature::RebuildFromOrigin) {
            // Its apps may have been changed in place, which only their snapshots conceal.
            Origin::Kept
        } else {
            Origin::Preferred
        };
        // The snapshots must not keep the ledger's file open.
        let ledger = Arc::downgrade(&self.ledger);
        let first_bodies = move || ledger.upgrade().map_or(Sequence(0), |it| it.first_bodies());
        self.snapshots.set_origin(origin, first_bodies);
    }
}

impl Seat<'_> {
    pub(super) fn transfer(
        &self,
        health: &watch::Receiver<AppHealth>,
    ) -> Result<(Transfer, mpsc::Sender<Delivered>, mpsc::Receiver<Command>), SnapshotError> {
        let stores = &self.foundation.stores;
        let (mut transfer, messages, commands) = Transfer::new(TransferParts {
            membership: Arc::new(self.membership().clone()),
            replica: self.id,
            members: self.members(),
            ledger: Arc::clone(&stores.ledger),
            snapshots: stores.versions.exchanged(self.configuration())?,
        });
        transfer.set_number(self.foundation.replica);
        if self.configuration().http().has(Feature::QuorumResponses) {
            let config = &self.foundation.config;
            let is_current = self.configuration().app() == config.app.label();
            // Only an administrator deletes the data in a pod.
            let is_rebuilt_in_turn = match config.app.state.kind {
                StateKind::Memory => true,
                StateKind::Durable => config.enrolment.is_none(),
                StateKind::None | StateKind::Directory => false,
            };
            transfer.follow_differences(is_current.then(|| health.clone()), is_rebuilt_in_turn);
        }
        Ok((transfer, messages, commands))
    }

    /// An answer may be asked for up to the furthest end that its key can name.
    fn keep_bodies(&self) -> Duration {
        let kept = self.foundation.config.storage.keep_bodies;
        kept.max(self.key_retention())
    }

    /// An unconfirmed conversion is left to the driver, because a state transfer can end its hold.
    pub(super) fn replays(&self) -> Replays {
        let (app, version) = (&self.foundation.config.app, &self.foundation.version);
        match (app.state.kind, &app.state.snapshot_path) {
            _ if version.misfit().is_some() => Replays::All,
            // The service's version may return here, and this one cannot tell what that needs.
            _ if app.label() != self.configuration().app() => Replays::All,
            _ if self.foundation.config.http.public_ledger => Replays::All,
            (StateKind::None, _) => Replays::Never,
            (StateKind::Directory, _) | (_, Some(_)) => Replays::FromSnapshots,
            (_, None) => Replays::All,
        }
    }

    pub(super) fn retained(&self) -> Retained {
        let stores = &self.foundation.stores;
        stores.note_origin(&self.foundation.config, self.configuration());
        if stores.snapshots.origin().is_kept() {
            tracing::info!(
                "the app's snapshots may lack random numbers, so the requests of this version are \
                 not pruned; see exactSnapshots"
            );
        }
        Retained {
            snapshots: Arc::clone(&stores.snapshots),
            replays: self.replays(),
            keep_bodies: self.keep_bodies(),
            interval: self.foundation.config.consensus.checkpoint_interval,
            room: Arc::clone(&stores.disk),
        }
    }
}
