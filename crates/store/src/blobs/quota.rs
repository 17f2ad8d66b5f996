//! Divides the free disk space among those who send large bodies.
//!
//! Large bodies leave a reserve free, so that small requests continue when they are refused. Above
//! the reserve, a sender may use as much as remains free for all others. A client's use includes the
//! bodies that were stored for it recently, because they stay on disk after their requests have run.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Blob;
use byzantine_proof::{Digest, ReplicaId};
use tokio::time::Instant;

use crate::disk_space::Space;

/// After this long, a stored body counts half against its client.
const HALF_LIFE: Duration = Duration::from_hours(24);

/// Addresses whose stored bodies are remembered; the smallest is forgotten first.
const ADDRESSES: usize = 4096;

/// Bodies that are remembered, so that repeating one costs nothing: it is stored once.
const DIGESTS: usize = 1024;

/// Who sends a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sender {
    /// A client of the gateway, known by IP address.
    Client(IpAddr),
    /// Another replica of the service.
    Peer(ReplicaId),
}

/// The body would exceed its sender's share of the disk, or use the reserve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NoSpace;

/// The shares of one disk.
pub struct Quota {
    measure: Box<dyn Fn() -> Space + Send + Sync>,
    state: Mutex<State>,
    has_refused: AtomicBool,
}

struct State {
    /// Reserved and not written yet, so that the disk still reports it as free.
    unwritten: u64,
    reserved: BTreeMap<Sender, u64>,
    stored: BTreeMap<IpAddr, u64>,
    recent: VecDeque<Digest>,
    halved: Instant,
}

/// Disk space for one body; it is released on drop.
pub struct Reservation {
    quota: Arc<Quota>,
    sender: Sender,
    bytes: u64,
    written: u64,
}

impl Quota {
    pub(super) fn new(measure: impl Fn() -> Space + Send + Sync + 'static) -> Arc<Self> {
        let state = Mutex::new(State {
            unwritten: 0,
            reserved: BTreeMap::new(),
            stored: BTreeMap::new(),
            recent: VecDeque::new(),
            halved: Instant::now(),
        });
        let measure = Box::new(measure);
        Arc::new(Self {
            measure,
            state,
            has_refused: AtomicBool::new(false),
        })
    }

    /// Sets `bytes` of disk space aside for a body from `sender`, if the quota allows that.
    pub fn reserve(self: &Arc<Self>, sender: Sender, bytes: u64) -> Result<Reservation, NoSpace> {
        let mut reservation = Reservation {
            quota: Arc::clone(self),
            sender,
            bytes: 0,
            written: 0,
        };
        reservation.grow(bytes).map(|()| reservation)
    }

    /// Counts a request or response body that the ledger keeps against its client.
    pub fn note_stored(&self, client: IpAddr, blob: &Blob) {
        let mut state = lock(&self.state);
        if state.recent.contains(&blob.digest) {
            return;
        }
        // The first body after a quiet time must not be halved at once.
        state.stored_for(client);
        state.recent.truncate(DIGESTS - 1);
        state.recent.push_front(blob.digest);
        *state.stored.entry(client).or_default() += blob.length;
        if state.stored.len() > ADDRESSES {
            let smallest = state.stored.iter().min_by_key(|(_, bytes)| **bytes);
            let smallest = smallest.map_or(client, |(address, _)| *address);
            state.stored.remove(&smallest);
        }
    }

    /// Whether a client may send any request. The size of a response is not known in advance, so
    /// the reserve is closed to a client whose stored bodies exceed what is left.
    pub fn admits(&self, client: IpAddr, space: impl FnOnce() -> Space) -> bool {
        let stored = lock(&self.state).stored_for(client);
        let admits = stored == 0 || {
            let space = space();
            space.free >= space.reserve() || stored <= space.free
        };
        if !admits {
            self.has_refused.store(true, Ordering::Relaxed);
        }
        admits
    }

    /// Whether a body or a client has been refused since the last call.
    pub fn take_refusal(&self) -> bool {
        self.has_refused.swap(false, Ordering::Relaxed)
    }
}

impl std::fmt::Debug for Quota {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Quota").finish_non_exhaustive()
    }
}

impl State {
    fn stored_for(&mut self, client: IpAddr) -> u64 {
        while self.halved.elapsed() >= HALF_LIFE {
            self.halved += HALF_LIFE;
            self.stored.values_mut().for_each(|bytes| *bytes /= 2);
            self.stored.retain(|_, bytes| *bytes > 0);
        }
        self.stored.get(&client).copied().unwrap_or(0)
    }
}

impl Reservation {
    /// Notes that `bytes` more are being written, and reserves them if they were not announced.
    pub fn consume(&mut self, bytes: usize) -> Result<(), NoSpace> {
        /// A body of unknown length reserves in steps of this size.
        const STEP: u64 = 1 << 20;
        let bytes = bytes as u64;
        if self.written + bytes > self.bytes {
            self.grow(bytes.max(STEP))?;
        }
        self.written += bytes;
        lock(&self.quota.state).unwritten -= bytes;
        Ok(())
    }

    fn grow(&mut self, bytes: u64) -> Result<(), NoSpace> {
        let space = (self.quota.measure)();
        let mut state = lock(&self.quota.state);
        let (floor, stored) = match self.sender {
            Sender::Client(address) => (space.reserve(), state.stored_for(address)),
            // Lower, so that a replica takes what a gateway with a similar disk has accepted.
            Sender::Peer(_) => (u64::midpoint(space.low(), space.reserve()), 0),
        };
        let left = space.free.checked_sub(floor + state.unwritten + bytes);
        let reserved = state.reserved.get(&self.sender).copied().unwrap_or(0);
        if left.is_none_or(|left| stored + reserved + bytes > left) {
            self.quota.has_refused.store(true, Ordering::Relaxed);
            return Err(NoSpace);
        }
        state.reserved.insert(self.sender, reserved + bytes);
        state.unwritten += bytes;
        self.bytes += bytes;
        Ok(())
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut state = lock(&self.quota.state);
        state.unwritten -= self.bytes - self.written;
        let others = state.reserved.remove(&self.sender).unwrap_or(0) - self.bytes;
        if others > 0 {
            state.reserved.insert(self.sender, others);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::sync::atomic::AtomicU64;

    use super::*;

    const GIB: u64 = 1 << 30;
    const GREEDY: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
    const OTHER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));

    fn space(free: u64) -> Space {
        let total = 32 * GIB;
        Space { total, free }
    }

    fn blob(number: u8) -> Blob {
        let (digest, length) = (Digest::of(&[number]), GIB);
        Blob { digest, length }
    }

    #[test]
    fn unfinished_uploads_of_one_sender_leave_half_to_others() {
        let quota = Quota::new(|| space(23 * GIB));
        for sender in [Sender::Client(GREEDY), Sender::Peer(ReplicaId(3))] {
            let held: Vec<_> = std::iter::from_fn(|| quota.reserve(sender, GIB).ok()).collect();
            assert_eq!(held.len(), 10);
            assert!(quota.reserve(Sender::Client(OTHER), GIB).is_ok());
        }
        assert_eq!(lock(&quota.state).unwritten, 0);
        assert!(lock(&quota.state).reserved.is_empty());
    }

    #[test]
    fn stored_bodies_count_against_their_client_and_fade() {
        let free = Arc::new(AtomicU64::new(23 * GIB));
        let measured = Arc::clone(&free);
        let quota = Quota::new(move || space(measured.load(Ordering::Relaxed)));
        let mut stored = 0;
        while quota.reserve(Sender::Client(GREEDY), GIB).is_ok() {
            stored += 1;
            free.fetch_sub(GIB, Ordering::Relaxed);
            quota.note_stored(GREEDY, &blob(stored));
        }
        assert_eq!(stored, 10);
        assert!(quota.reserve(Sender::Client(OTHER), GIB).is_ok());
        lock(&quota.state).halved -= HALF_LIFE;
        assert!(quota.reserve(Sender::Client(GREEDY), GIB).is_ok());
    }

    #[test]
    fn a_body_of_unknown_length_stops_above_the_reserve() {
        let quota = Quota::new(|| space(space(0).reserve() + (8 << 20)));
        let mut reservation = quota.reserve(Sender::Client(GREEDY), 0).unwrap();
        let chunks = std::iter::from_fn(|| reservation.consume(1 << 16).ok());
        assert!((1..=128).contains(&chunks.take(1000).count()));
    }

    #[test]
    fn each_kind_of_refusal_is_reported_once() {
        let quota = Quota::new(|| space(3 * GIB));
        assert!(quota.reserve(Sender::Client(OTHER), 1).is_ok() && !quota.take_refusal());
        for sender in [Sender::Client(GREEDY), Sender::Peer(ReplicaId(3))] {
            assert!(quota.reserve(sender, GIB).is_err());
            assert_eq!([quota.take_refusal(), quota.take_refusal()], [true, false]);
        }
        quota.note_stored(GREEDY, &blob(0));
        assert!(quota.admits(GREEDY, || space(GIB)) && !quota.take_refusal());
        assert!(!quota.admits(GREEDY, || space(GIB - 1)) && quota.take_refusal());
    }

    #[test]
    fn the_reserve_is_closed_to_whoever_filled_the_disk_with_responses() {
        let quota = Quota::new(|| space(GIB));
        for number in 0..5 {
            quota.note_stored(OTHER, &blob(0));
            quota.note_stored(GREEDY, &blob(number));
        }
        assert!(quota.admits(GREEDY, || space(3 * GIB)));
        assert!(!quota.admits(GREEDY, || space(GIB)));
        assert!(quota.admits(OTHER, || space(GIB)), "one body, five times");
    }
}
