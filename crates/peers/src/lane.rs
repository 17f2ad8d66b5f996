//! What waits to be written to one peer.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::config::limits::{LINK_BYTES, OFFERED_BYTES};
use byzantine_base::runtime::tasks::lock;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::writer::{JOINED_BYTES, Writer};

/// Frames that may wait for one peer.
const QUEUE_FRAMES: usize = 4096;

/// The sending side of a link, open while a connection stands.
#[derive(Default)]
pub(super) struct Lane {
    open: Mutex<Option<Open>>,
    /// Locked before `open`. A write that has failed leaves its error here, for the link's task.
    writer: Mutex<Option<io::Result<Writer>>>,
    link: Mutex<Option<u32>>,
    flushed: Notify,
    cuts: AtomicU64,
}

struct Open {
    frames: VecDeque<Queued>,
    bytes: usize,
    /// No frame here is longer. So many bytes do not count, so that any one frame fits.
    longest: usize,
}

/// A frame that waits.
struct Queued {
    frame: Bytes,
    /// When it may be written; now, unless a faulty replica delays on purpose.
    due: Option<Instant>,
}

impl Lane {
    /// Opens the lane for a new connection; what waited for an old one is gone.
    pub(super) fn open(&self, writer: Writer) {
        let mut place = lock(&self.writer);
        *place = Some(Ok(writer));
        *lock(&self.open) = Some(Open {
            frames: VecDeque::new(),
            bytes: 0,
            longest: 0,
        });
    }

    /// The N of `byzantine/N` in the latest handshake with the peer, even if that was refused.
    pub(super) fn link(&self) -> Option<u32> {
        *lock(&self.link)
    }

    /// Returns whether that has changed.
    pub(super) fn set_link(&self, link: u32) -> bool {
        lock(&self.link).replace(link) != Some(link)
    }

    pub(super) fn close(&self) {
        let mut writer = lock(&self.writer);
        *writer = None;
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

    /// Writes what waits, if that is little and the link takes it at once. Otherwise wakes the task
    /// in [`Lane::write_until_closed`].
    pub(super) fn flush(&self) {
        let waiting = lock(&self.open)
            .as_ref()
            .filter(|it| !it.frames.is_empty())
            .map(|it| it.bytes);
        let Some(bytes) = waiting else { return };
        if bytes > JOINED_BYTES || !self.write_now() {
            self.flushed.notify_one();
        }
    }

    /// Returns whether nothing is left. If something is, the task may have lost its waker.
    fn write_now(&self) -> bool {
        let Ok(mut place) = self.writer.try_lock() else {
            return false;
        };
        let Some(Ok(writer)) = place
            .as_mut()
            .filter(|it| it.as_ref().is_ok_and(Writer::is_empty))
        else {
            return false;
        };
        match writer.poll_write(&mut Context::from_waker(Waker::noop()), || self.pop()) {
            Poll::Ready(Ok(())) => self.next_due().is_none(),
            Poll::Ready(Err(error)) => {
                *place = Some(Err(error));
                false
            }
            Poll::Pending => false,
        }
    }

    /// Writes what [`Lane::flush`] has left, until the lane is cut or the link breaks.
    pub(super) async fn write_until_closed(&self) -> io::Result<()> {
        loop {
            let written = poll_fn(|context| {
                let mut place = lock(&self.writer);
                match place.as_mut() {
                    Some(Ok(writer)) => writer.poll_write(context, || self.pop()),
                    _ => Poll::Ready(place.take().transpose().map(drop)),
                }
            });
            let rested = async {
                written.await?;
                match self.next_due() {
                    Some(due) => sleep_until(due).await,
                    None => std::future::pending().await,
                }
                io::Result::Ok(())
            };
            tokio::select! {
                biased;
                result = rested => result?,
                () = self.flushed.notified() => {}
            }
            if !self.is_open() {
                return Ok(());
            }
        }
    }

    /// When the next frame may be written, if it is delayed.
    fn next_due(&self) -> Option<Instant> {
        lock(&self.open).as_ref()?.frames.front()?.due
    }

    /// The next frame, if it is due.
    fn pop(&self) -> Option<Bytes> {
        let mut lane = lock(&self.open);
        let open = lane.as_mut()?;
        let is_due = |it: &mut Queued| it.due.is_none_or(|due| due <= Instant::now());
        let Queued { frame, .. } = open.frames.pop_front_if(is_due)?;
        open.bytes -= frame.len();
        open.longest = open.longest.min(open.bytes);
        Some(frame)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, duplex, sink};

    use super::*;

    fn lane_with(lengths: &[usize]) -> Lane {
        let lane = Lane::default();
        lane.open(Writer::new(sink()));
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
        lane.write_until_closed().await.unwrap();
        assert_eq!(lane.cuts(), 1);
    }

    #[test]
    fn bytes_are_bounded_too_and_one_long_frame_fits_between_votes() {
        assert_eq!(lane_with(&[LINK_BYTES / 2 + 1; 3]).cuts(), 1);
        assert_eq!(lane_with(&[100, 2 * LINK_BYTES, 100]).cuts(), 0);
    }

    #[tokio::test]
    async fn a_short_frame_is_written_without_the_task_which_still_gets_an_error() {
        let (lane, (near, mut far)) = (Lane::default(), duplex(100));
        lane.open(Writer::new(near));
        lane.push(Bytes::from_static(b"x"), Duration::ZERO);
        lane.flush();
        assert_eq!(far.read_u32().await.unwrap(), 1);
        drop(far);
        lane.push(Bytes::from_static(b"y"), Duration::ZERO);
        lane.flush();
        assert!(lane.write_until_closed().await.is_err());
    }

    /// The link takes so little at a time that the flusher and the task keep taking turns.
    #[tokio::test(flavor = "multi_thread")]
    async fn frames_arrive_whole_and_in_order_whoever_writes_them() {
        let (lane, (near, mut far)) = (std::sync::Arc::new(Lane::default()), duplex(300));
        lane.open(Writer::new(near));
        let task = std::sync::Arc::clone(&lane);
        tokio::spawn(async move { task.write_until_closed().await });
        let lengths = [1, 0, 290, 7, 700, JOINED_BYTES + 1, 3];
        let frame = |number: u8| vec![number; lengths[usize::from(number) % lengths.len()]];
        for first in (0..250).step_by(5) {
            for number in first..first + 5 {
                let delay = Duration::from_millis(u64::from(number % 11 == 0));
                lane.push(frame(number).into(), delay);
                lane.flush();
            }
            for number in first..first + 5 {
                let mut read = vec![0; far.read_u32().await.unwrap() as usize];
                far.read_exact(&mut read).await.unwrap();
                assert_eq!(read, frame(number));
            }
        }
    }

    #[test]
    fn nothing_is_kept_for_a_link_that_is_down() {
        let lane = Lane::default();
        lane.push(Bytes::from_static(b"lost"), Duration::ZERO);
        lane.open(Writer::new(sink()));
        lane.push(Bytes::from_static(b"sent"), Duration::ZERO);
        assert_eq!(lane.pop().unwrap(), &b"sent"[..]);
        assert!(lane.pop().is_none() && lane.cuts() == 0);
    }
}
