//! What waits to be written to one peer.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::releases::Release;
use crate::config::limits::{LINK_BYTES, OFFERED_BYTES};
use crate::runtime::tasks::lock;

/// Frames that may wait for one peer.
const QUEUE_FRAMES: usize = 4096;

/// The sending side of a link, open while a connection stands.
#[derive(Default)]
pub(super) struct Lane {
    open: Mutex<Option<Open>>,
    last_release: Mutex<Option<Release>>,
    flushed: Notify,
    cuts: AtomicU64,
}

#[derive(Default)]
struct Open {
    frames: VecDeque<Queued>,
    bytes: usize,
    /// No frame here is longer. So many bytes do not count, so that any one frame fits.
    longest: usize,
    release: Release,
}

/// A frame that waits.
pub(super) struct Queued {
    pub(super) frame: Bytes,
    /// When it may be written; now, unless a faulty replica delays on purpose.
    pub(super) due: Option<Instant>,
}

impl Lane {
    /// Opens the lane for a new connection; what waited for an old one is gone.
    pub(super) fn open(&self, release: Release) {
        *lock(&self.last_release) = Some(release);
        *lock(&self.open) = Some(Open {
            release,
            ..Open::default()
        });
    }

    /// The peer's release, while the lane is open.
    pub(super) fn release(&self) -> Option<Release> {
        lock(&self.open).as_ref().map(|it| it.release)
    }

    /// The release on its latest connection, if it had one.
    pub(super) fn last_release(&self) -> Option<Release> {
        *lock(&self.last_release)
    }

    pub(super) fn close(&self) {
        *lock(&self.open) = None;
    }

    pub(super) fn is_open(&self) -> bool {
        lock(&self.open).is_some()
    }

    /// How often it was closed for lack of room.
    pub(super) fn cuts(&self) -> u64 {
        self.cuts.load(Ordering::Relaxed)
    }

    /// Queues a frame. When there is no room the lane is closed: to drop single frames would
    /// hide that the peer does not keep up, and it asks for what it lacks.
    pub(super) fn push(&self, frame: Bytes, delay: Duration) {
        let mut lane = lock(&self.open);
        let Some(open) = lane.as_mut() else { return };
        open.bytes += frame.len();
        open.longest = open.longest.max(frame.len());
        let due = (!delay.is_zero()).then(|| Instant::now() + delay);
        open.frames.push_back(Queued { frame, due });
        if open.bytes > LINK_BYTES + open.longest || open.frames.len() > QUEUE_FRAMES {
            *lane = None;
            self.cuts.fetch_add(1, Ordering::Relaxed);
            self.flushed.notify_one();
        }
    }

    /// Whether a long body leaves room for votes.
    pub(super) fn has_room(&self) -> bool {
        lock(&self.open)
            .as_ref()
            .is_some_and(|open| open.bytes < OFFERED_BYTES)
    }

    /// Wakes the writer, if anything waits.
    pub(super) fn flush(&self) {
        if lock(&self.open)
            .as_ref()
            .is_some_and(|open| !open.frames.is_empty())
        {
            self.flushed.notify_one();
        }
    }

    /// Waits until there is something to write; `false` once the lane is closed.
    pub(super) async fn flushed(&self) -> bool {
        self.flushed.notified().await;
        self.is_open()
    }

    /// The next frame.
    pub(super) fn pop(&self) -> Option<Queued> {
        let mut lane = lock(&self.open);
        let open = lane.as_mut()?;
        let queued = open.frames.pop_front()?;
        open.bytes -= queued.frame.len();
        open.longest = open.longest.min(open.bytes);
        Some(queued)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lane_with(lengths: &[usize]) -> Lane {
        let lane = Lane::default();
        lane.open(Release::Voiding);
        for length in lengths {
            lane.push(vec![0; *length].into(), Duration::ZERO);
        }
        lane
    }

    #[tokio::test]
    async fn a_peer_that_does_not_read_is_cut_and_counted() {
        let lane = lane_with(&vec![1; QUEUE_FRAMES]);
        assert!(lane.is_open());
        lane.push(Bytes::from_static(b"x"), Duration::ZERO);
        assert!(!lane.flushed().await);
        assert_eq!(lane.cuts(), 1);
    }

    #[test]
    fn bytes_are_bounded_too_and_one_long_frame_fits_between_votes() {
        assert_eq!(lane_with(&[LINK_BYTES / 2 + 1; 3]).cuts(), 1);
        assert_eq!(lane_with(&[100, 2 * LINK_BYTES, 100]).cuts(), 0);
    }

    #[test]
    fn nothing_is_kept_for_a_link_that_is_down() {
        let lane = Lane::default();
        lane.push(Bytes::from_static(b"lost"), Duration::ZERO);
        lane.open(Release::Voiding);
        lane.push(Bytes::from_static(b"sent"), Duration::ZERO);
        assert_eq!(lane.pop().unwrap().frame, &b"sent"[..]);
        assert!(lane.pop().is_none() && lane.cuts() == 0);
    }
}
