//! What a sidecar keeps, how long, and who brings over what is not kept.

use std::sync::Arc;
use std::time::Duration;

use byzantine_consensus::Members;
use tokio::sync::mpsc;

use super::Foundation;
use crate::config::StateKind;
use crate::driver::{Replays, Retained};
use crate::storage::directory_snapshots::DirectorySnapshots;
use crate::storage::disk_space::RoomWatch;
use crate::storage::ledger::Ledger;
use crate::storage::snapshots::{SnapshotError, Snapshots};
use crate::transfer::{Command, Delivered, Transfer, TransferParts};

impl Foundation {
    pub(super) fn snapshots(&self) -> Result<Snapshots, SnapshotError> {
        let snapshots = Snapshots::open(self.config.data.join("snapshots"))?;
        let Some(settings) = &self.config.directory else {
            return Ok(snapshots);
        };
        let directories = DirectorySnapshots::open(&self.config.data, settings)?;
        Ok(snapshots.with_directories(Arc::new(directories)))
    }

    pub(super) fn transfer(
        &self,
        ledger: &Arc<Ledger>,
        snapshots: &Arc<Snapshots>,
    ) -> (Transfer, mpsc::Sender<Delivered>, mpsc::Receiver<Command>) {
        Transfer::new(TransferParts {
            membership: Arc::clone(&self.membership),
            replica: self.replica,
            members: Members::new(&self.membership, Arc::new(self.authority())),
            ledger: Arc::clone(ledger),
            snapshots: Arc::clone(snapshots),
        })
    }

    /// An answer may be asked for up to the furthest end that its key can name.
    fn keep_bodies(&self) -> Duration {
        let kept = self.config.storage.keep_bodies;
        kept.max(self.config.http.key_retention)
    }

    fn replays(&self) -> Replays {
        let state = &self.config.app.state;
        match (state.kind, &state.snapshot_path) {
            (StateKind::None, _) => Replays::Never,
            (StateKind::Directory, _) | (_, Some(_)) => Replays::FromSnapshots,
            (_, None) => Replays::All,
        }
    }

    pub(super) fn retained(&self, snapshots: Arc<Snapshots>, room: Arc<RoomWatch>) -> Retained {
        Retained {
            snapshots,
            replays: self.replays(),
            keep_bodies: self.keep_bodies(),
            interval: self.config.consensus.checkpoint_interval,
            room,
        }
    }
}
