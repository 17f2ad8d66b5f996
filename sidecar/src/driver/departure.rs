//! When a stopping replica may leave.
//!
//! If all replicas stop at once, those without clients must keep voting until the other gateways
//! have answered what they accepted. So each stopping replica tells its peers whether it is still
//! draining. A replica that stops alone hears of no other, and leaves however busy the service is.
//!
//! The messages travel in `Frame::State` and play no part in agreement. A faulty peer can use them
//! only to delay a stop until [`STOP_LIMIT`].

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use byzantine_proof::ReplicaId;
use tokio::time::Instant;

/// From the stop signal until a replica leaves, whatever is unfinished.
const STOP_LIMIT: Duration = Duration::from_secs(18);

/// How long a replica waits to hear whether its peers were signaled too.
const SIGNAL_SKEW: Duration = Duration::from_millis(300);

/// How often an announcement is repeated, since a link may have lost it.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

/// How long an announcement counts, since its sender may have restarted.
const ANNOUNCEMENT_LIFETIME: Duration = Duration::from_secs(4);

/// How often a stopping replica checks whether it may leave.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// How far a stopping replica has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// Its gateway still has requests to answer.
    Draining,
    /// Its gateway has finished.
    Drained,
}

impl Progress {
    /// No state transfer message begins with the byte 255.
    const fn message(self) -> &'static [u8] {
        match self {
            Self::Draining => b"\xffdraining",
            Self::Drained => b"\xffdrained",
        }
    }
}

/// What a replica knows of its own stop and of those of its peers.
#[derive(Debug)]
pub(super) struct Departure {
    /// How many replicas the service can do without.
    spare: usize,
    signaled: Option<Instant>,
    announced: Option<(Progress, Instant)>,
    peers: BTreeMap<ReplicaId, (Progress, Instant)>,
}

impl Departure {
    /// For a service that tolerates `spare` missing replicas.
    pub(super) const fn new(spare: usize) -> Self {
        Self {
            spare,
            signaled: None,
            announced: None,
            peers: BTreeMap::new(),
        }
    }

    /// This replica was told to stop.
    pub(super) fn begin(&mut self, now: Instant) {
        self.signaled.get_or_insert(now);
    }

    /// When to check again without any input.
    pub(super) fn next_check(&self, now: Instant) -> Option<Instant> {
        self.signaled.map(|_| now + CHECK_INTERVAL)
    }

    /// The message for all peers, if one is due.
    pub(super) fn announce(&mut self, progress: Progress, now: Instant) -> Option<Bytes> {
        let current = |(last, at)| last == progress && now < at + REPEAT_INTERVAL;
        if self.announced.is_some_and(current) {
            return None;
        }
        self.announced = Some((progress, now));
        Some(Bytes::from_static(progress.message()))
    }

    /// Records a peer's announcement; false if the message is something else.
    pub(super) fn hear(&mut self, from: ReplicaId, message: &[u8], now: Instant) -> bool {
        let mut all = [Progress::Draining, Progress::Drained].into_iter();
        let heard = all.find(|progress| progress.message() == message);
        self.peers.extend(heard.map(|heard| (from, (heard, now))));
        heard.is_some()
    }

    /// Whether this replica should stay for the sake of its `connected` peers. `busy` says that it
    /// knows of requests that are not certified yet.
    pub(super) fn is_needed(
        &self,
        connected: impl Iterator<Item = ReplicaId>,
        busy: bool,
        now: Instant,
    ) -> bool {
        let progress: Vec<_> = connected.map(|peer| self.progress(peer, now)).collect();
        let draining = progress.contains(&Some(Progress::Draining));
        let some_keep_running = progress.contains(&None);
        let just_signaled = self.signaled.is_some_and(|at| now < at + SIGNAL_SKEW);
        // The gateways that keep running lose their quorum when these replicas have left.
        let ends_quorum = progress.iter().flatten().count() + 1 > self.spare;
        let needed = draining || (some_keep_running && (just_signaled || (busy && ends_quorum)));
        needed && !self.is_overdue(now)
    }

    /// Whether the time for a graceful stop is over.
    pub(super) fn is_overdue(&self, now: Instant) -> bool {
        self.signaled.is_some_and(|at| now >= at + STOP_LIMIT)
    }

    fn progress(&self, peer: ReplicaId, now: Instant) -> Option<Progress> {
        let (progress, at) = self.peers.get(&peer)?;
        (now < *at + ANNOUNCEMENT_LIFETIME).then_some(*progress)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transfer::Message;

    /// Replica 0 of four, signaled at the returned time.
    fn signaled() -> (Departure, Instant) {
        let (mut departure, now) = (Departure::new(1), Instant::now());
        departure.begin(now);
        (departure, now)
    }

    fn is_needed(departure: &Departure, busy: bool, now: Instant) -> bool {
        departure.is_needed((1..4).map(ReplicaId), busy, now)
    }

    fn hear(departure: &mut Departure, peer: u8, progress: Progress, now: Instant) {
        assert!(departure.hear(ReplicaId(peer), progress.message(), now));
    }

    #[test]
    fn a_replica_that_stops_alone_leaves_a_busy_service() {
        let (departure, now) = signaled();
        assert!(is_needed(&departure, false, now));
        assert!(!is_needed(&departure, true, now + SIGNAL_SKEW));
    }

    #[test]
    fn a_replica_stays_until_all_stopping_peers_are_drained() {
        let (mut departure, now) = signaled();
        hear(&mut departure, 1, Progress::Drained, now);
        hear(&mut departure, 2, Progress::Drained, now);
        hear(&mut departure, 3, Progress::Draining, now);
        assert!(is_needed(&departure, false, now + SIGNAL_SKEW));
        assert!(!departure.is_needed((1..3).map(ReplicaId), false, now));
        hear(&mut departure, 3, Progress::Drained, now);
        assert!(!is_needed(&departure, true, now));
    }

    #[test]
    fn replicas_that_take_the_quorum_away_finish_known_requests_first() {
        let (mut departure, now) = signaled();
        hear(&mut departure, 1, Progress::Drained, now);
        assert!(is_needed(&departure, true, now + SIGNAL_SKEW));
        assert!(!is_needed(&departure, false, now + SIGNAL_SKEW));
    }

    #[test]
    fn a_peer_delays_a_stop_for_a_limited_time() {
        let (mut departure, now) = signaled();
        hear(&mut departure, 1, Progress::Draining, now);
        assert!(!is_needed(&departure, true, now + ANNOUNCEMENT_LIFETIME));
        hear(&mut departure, 1, Progress::Draining, now + STOP_LIMIT);
        assert!(!is_needed(&departure, true, now + STOP_LIMIT));
    }

    #[test]
    fn announcements_are_repeated_and_differ_from_state_transfer() {
        let (mut departure, now) = signaled();
        for progress in [Progress::Draining, Progress::Drained] {
            let message = departure.announce(progress, now).unwrap();
            assert_eq!(Message::decode(&message), None);
            assert_eq!(departure.announce(progress, now), None);
        }
        let later = now + REPEAT_INTERVAL;
        assert!(departure.announce(Progress::Drained, later).is_some());
        assert!(!departure.hear(ReplicaId(1), &Message::AskSnapshots.encode(), now));
    }
}
