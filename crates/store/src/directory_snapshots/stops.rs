//! What the store knows about failed stops of the app, and what follows for its snapshots.

use std::sync::MutexGuard;
use std::sync::atomic::Ordering;

use byzantine_base::runtime::tasks::lock;
use byzantine_proof::Digest;

use super::{DirectorySnapshots, Shutdown, SkippedPoints};

/// What the files in the roots descend from.
#[derive(Debug, Clone, Copy, Default)]
pub(super) enum Origin {
    #[default]
    Clean,
    /// Files that may lack writes, with their snapshot if it could be stored.
    Unclean(Option<Digest>),
}

impl DirectorySnapshots {
    /// How the app stopped the last time that was not repeated, if that is known.
    pub fn last_shutdown(&self) -> Option<Shutdown> {
        lock(&self.last_shutdown).get()
    }

    /// Whether a stop is unlikely to cost a replay: the app is crash-safe, or its last stop was clean.
    pub fn stops_safely(&self) -> bool {
        self.settings.crash_safe || self.last_shutdown() == Some(Shutdown::Clean)
    }

    /// Records how the app last stopped, so that a restarted sidecar still knows. Blocks.
    pub fn note_shutdown(&self, shutdown: Shutdown) {
        lock(&self.last_shutdown).set(shutdown);
    }

    /// Whether the app started from an unclean snapshot that no quorum has confirmed since. What
    /// that one lacks, all later files lack too.
    pub fn has_unclean_origin(&self) -> bool {
        let Origin::Unclean(digest) = *lock(&self.origin) else {
            return false;
        };
        !digest.is_some_and(|digest| lock(&self.catalog).is_clean(digest))
    }

    /// Locks the record of the restart points that this replica has skipped.
    pub fn skipped_points(&self) -> MutexGuard<'_, SkippedPoints> {
        lock(&self.skipped_points)
    }

    /// The restart point at which the app has failed to stop too often.
    pub fn gave_up_at(&self) -> Option<u64> {
        *lock(&self.gave_up).get()
    }

    /// Rule 83: the others rely on this once they have heard it, so it is durable before.
    pub fn set_gave_up_at(&self, point: Option<u64>) {
        if let Err(error) = lock(&self.gave_up).set(point) {
            tracing::warn!(%error, "cannot record a failed stop");
        }
        self.point_state.news.send_replace(());
    }

    /// This replica cannot take its next snapshot. Until it does, it fetches the later ones that
    /// the others certify.
    pub fn note_missed(&self) {
        self.has_missed.store(true, Ordering::Relaxed);
    }

    /// Whether this replica needs the other replicas' snapshots in place of its own.
    pub fn has_missed(&self) -> bool {
        self.has_missed.load(Ordering::Relaxed)
    }
}
