//! When the driver moves the horizon of a bounded ledger.

use std::io::{self, ErrorKind};
use std::time::Duration;

use byzantine_base::error::SidecarError;
use byzantine_base::telemetry::unix_milliseconds;
use byzantine_consensus::{Frame, Recipients, UnixMillis};
use byzantine_proof::Digest;
use tokio::time::Instant;

use super::Driver;
use crate::transfer::HorizonCommand;

/// The horizon rests between two moves, so that a peer that adopts it gets the next entries.
const REST: Duration = Duration::from_secs(2);

/// A long move takes at most one part of the driver's time for so many that clients get.
const DUTY: u32 = 3;

/// How long a replica that is low on space prunes before it measures again.
const LONG_SLICE: Duration = Duration::from_millis(500);

impl Driver {
    /// When [`Self::move_horizon`] has something to do.
    pub(super) fn horizon_due(&self) -> Option<Instant> {
        let ledger = &self.world.parts.ledger;
        ledger.is_bounded().then_some(self.maintenance.horizon_due)
    }

    pub(super) fn move_horizon(&mut self) -> Result<(), SidecarError> {
        let began = Instant::now();
        if self.horizon_due().is_some_and(|due| due <= began) {
            let has_more = self.prune_entries()?;
            let pause = if has_more {
                began.elapsed() * DUTY
            } else {
                REST
            };
            self.maintenance.horizon_due = Instant::now() + pause;
        }
        Ok(())
    }

    /// Prunes for longer while space is low. Agreed time advances only with requests, so if all
    /// gateways refused them all, the entries that fill their disks would never expire.
    pub(super) fn move_horizon_for_space(&mut self) -> Result<(), SidecarError> {
        let began = Instant::now();
        while self.horizon_due().is_some_and(|it| it <= began) && began.elapsed() < LONG_SLICE {
            if !self.prune_entries()? {
                self.maintenance.horizon_due = Instant::now() + REST;
            }
        }
        let now = UnixMillis(unix_milliseconds());
        if self.world.parts.ledger.awaits_time(now)? {
            self.retained.room.admit_one();
        }
        Ok(())
    }

    /// A ledger is compacted only at a start. This error has the process start again.
    pub(super) fn check_compaction(&mut self) -> Result<(), SidecarError> {
        let has_refused = self.world.parts.blobs.quota().take_refusal();
        if self.horizon_due().is_none() || !self.retained.room.needs_compaction(has_refused) {
            return Ok(());
        }
        self.world.make_durable()?;
        self.retained.room.request_compaction();
        let why = "the disk's free space lies inside the ledger, which the next start compacts";
        Err(SidecarError::DataDirectory {
            path: self.retained.room.directory().to_owned(),
            source: io::Error::new(ErrorKind::StorageFull, why),
        })
    }

    /// Returns whether there is more. Pages are used again only after a durable commit, and an idle
    /// service has no other.
    fn prune_entries(&mut self) -> Result<bool, SidecarError> {
        let ledger = &self.world.parts.ledger;
        // A volume can be expanded while it is in use.
        ledger.bound(self.retained.room.space().total);
        let pruned = ledger.prune_entries()?;
        if pruned.has_more || ledger.fetches_hashes() || !pruned.released.is_empty() {
            self.world.make_durable()?;
            self.release(&pruned.released);
        }
        Ok(pruned.has_more)
    }

    pub(super) fn on_horizon_command(
        &mut self,
        command: HorizonCommand,
    ) -> Result<(), SidecarError> {
        match command {
            HorizonCommand::Send(to, bytes) => {
                self.world.queue(Recipients::One(to), &Frame::State(bytes));
            }
            HorizonCommand::IsConnected(peer, tell) => {
                let _ = tell.send(self.world.parts.peers.is_connected(peer));
            }
            HorizonCommand::Rewrite(copy, done) => {
                self.world.make_durable()?;
                let _ = done.send(self.world.parts.ledger.finish_rewrite(*copy));
                // This fails if the new file may not be durable.
                self.world.parts.ledger.shorten_tail()?;
            }
            HorizonCommand::Renew(done) => self.maintenance.awaited_renewal = Some(done),
            HorizonCommand::Adopt(anchor, done) => {
                assert!(
                    self.core.is_suspended(),
                    "the ledger moves without the core"
                );
                if !self.is_superseded() {
                    self.world.make_durable()?;
                    let released = self.world.parts.ledger.adopt(*anchor)?;
                    self.release(&released);
                    let _ = done.send(());
                }
            }
        }
        Ok(())
    }

    /// Removes large bodies that the ledger has durably stopped naming.
    pub(super) fn release(&self, released: &[Digest]) {
        super::retention::warn_unless_removed(self.world.parts.blobs.release(released));
    }
}
