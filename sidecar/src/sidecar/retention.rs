//! What a sidecar keeps, how long, and who brings over what is not kept.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;

use super::configuration::Seat;
use crate::config::StateKind;
use crate::driver::{Replays, Retained};
use crate::storage::snapshots::SnapshotError;
use crate::transfer::{Command, Delivered, Transfer, TransferParts};

impl Seat<'_> {
    pub(super) fn transfer(
        &self,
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
        Retained {
            snapshots: Arc::clone(&stores.snapshots),
            replays: self.replays(),
            keep_bodies: self.keep_bodies(),
            interval: self.foundation.config.consensus.checkpoint_interval,
            room: Arc::clone(&stores.disk),
        }
    }
}
