//! Makes pruning wait for a backup, and marks where the bodies of a restored ledger begin.

use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard};

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Sequence;

use super::Ledger;
use crate::disk_space::DiskMonitor;

/// How far a backup has come.
pub(super) struct Held {
    copied: Sequence,
    disk: Arc<DiskMonitor>,
}

/// Keeps the bodies and entries that a backup has yet to copy, until it is dropped.
pub struct Hold<'a>(&'a Ledger);

impl Ledger {
    /// Waits for a step of pruning that has begun, and holds back all later ones. The hold does not
    /// count while `disk` is short of space, so a slow reader loses its backup and harms no client.
    pub fn hold(&self, disk: Arc<DiskMonitor>) -> Hold<'_> {
        let copied = Sequence(0);
        *lock(&self.held) = Some(Held { copied, disk });
        Hold(self)
    }

    /// The last sequence that neither a backup nor a purge's copy needs, while the guard lasts.
    pub(super) fn unheld(&self) -> (MutexGuard<'_, Option<Held>>, Sequence) {
        let guard = lock(&self.held);
        if self.is_rewriting.load(Ordering::Acquire) {
            return (guard, Sequence(0));
        }
        let last = backed_up(guard.as_ref());
        (guard, last)
    }
}

/// The last sequence that no backup needs.
pub(super) fn backed_up(held: Option<&Held>) -> Sequence {
    let held = held.filter(|it| !it.disk.nears_low());
    held.map_or(Sequence(u64::MAX), |it| it.copied)
}

impl Hold<'_> {
    /// Lets pruning go as far as this sequence.
    pub fn release(&self, copied: Sequence) {
        if let Some(held) = lock(&self.0.held).as_mut() {
            held.copied = copied;
        }
    }
}

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        *lock(&self.0.held) = None;
    }
}
