//! Names the files in which a local snapshot differs, by fetching the listing of a peer's, and then
//! the chunks that may explain why. Before that, a [`Survey`] gets the listings of all peers.

use std::time::Duration;

use byzantine_base::telemetry::status::DirectoryDifference;
use byzantine_proof::{Digest, ReplicaId};
use byzantine_store::directory_snapshots::{DirectorySnapshots, Explanation, Summary};
use tokio::time::Instant;

use super::DirectoryMessage;
use super::reports::Reports;
use super::survey::Survey;

/// The time between the starts of two comparisons, and so the time that each may take.
const INTERVAL: Duration = Duration::from_secs(5);

/// How many differing paths are named.
const NAMED_PATHS: usize = 10;

/// How much longer than the local listing a peer's may be. It is held in memory.
const EXTRA_LISTING_BYTES: u64 = 4 << 20;

/// Runs one comparison at a time.
#[derive(Default)]
pub(super) struct Comparisons {
    current: Option<Comparison>,
    started: Option<Instant>,
    /// Rotates through the peers, so that a faulty one cannot hide the cause.
    attempts: usize,
    /// The local snapshot that was compared last.
    finished: Option<Digest>,
    survey: Survey,
}

struct Comparison {
    own: Summary,
    other: Summary,
    listing: Vec<u8>,
    received: usize,
    is_for_survey: bool,
    /// Present once the listings are known to differ.
    explanation: Option<Explanation>,
    difference: DirectoryDifference,
}

impl Comparisons {
    pub(super) fn tick(
        &mut self,
        store: &DirectorySnapshots,
        (reports, has_choices): (&Reports, bool),
        now: Instant,
    ) -> Option<(ReplicaId, DirectoryMessage)> {
        // The app's next call waits for a survey.
        let is_urgent = self.current.is_none() && store.retiming().open_at().is_some();
        if !is_urgent && self.started.is_some_and(|started| now < started + INTERVAL) {
            return None;
        }
        self.current = None;
        let mut uncertified = store.offers().into_iter().filter(|offer| !offer.certified);
        let (own, dissent) = uncertified.find_map(|offer| {
            let dissent = reports.dissent(&offer.summary);
            (!dissent.is_empty()).then_some((offer.summary, dissent))
        })?;
        if self.finished == Some(own.digest()) {
            return None;
        }
        self.attempts = self.attempts.wrapping_add(1);
        let is_for_survey = store.retiming().open_at() == Some(own.point);
        let (peer, other) = if is_for_survey {
            self.survey.next(store, reports, &own, (&dissent, now))?
        } else {
            dissent[self.attempts % dissent.len()]
        };
        self.started = Some(now);
        let mut difference = DirectoryDifference::default();
        (difference.ordinal, difference.peer) = (own.point.ordinal, peer.0);
        difference.from_certified = reports.holdings.is_certified(other.digest());
        difference.repaired_at_point = difference.from_certified && has_choices;
        if other.listing.bytes > own.listing.bytes + EXTRA_LISTING_BYTES {
            store.note_difference(difference);
            return None;
        }
        let comparison = Comparison {
            own,
            other: other.clone(),
            listing: Vec::new(),
            received: 0,
            is_for_survey,
            explanation: None,
            difference,
        };
        self.current.insert(comparison).request()
    }

    /// Takes a chunk if it is the one that is awaited, and returns the next request.
    pub(super) fn receive(
        &mut self,
        store: &DirectorySnapshots,
        from: ReplicaId,
        bytes: &[u8],
    ) -> Option<(ReplicaId, DirectoryMessage)> {
        let current = self
            .current
            .as_mut()
            .filter(|it| it.difference.peer == from.0)?;
        if current.awaited()? != Digest::of(bytes) {
            return None;
        }
        if let Some(explanation) = &mut current.explanation {
            explanation.receive(store, bytes);
            store.explain_difference(current.difference.ordinal, explanation.explained());
        } else {
            if (current.listing.len() + bytes.len()) as u64 > current.other.listing.bytes {
                return None;
            }
            current.listing.extend_from_slice(bytes);
            current.received += 1;
            let is_whole = current.awaited().is_none();
            if is_whole && current.is_for_survey {
                let times = store.other_times(&current.own, &current.listing);
                self.survey.record(from, times);
                self.started = None;
            } else if is_whole && current.compare_listings(store) {
                self.finished = Some(current.own.digest());
            }
        }
        let request = current.request();
        self.current.take_if(|_| request.is_none());
        request
    }
}

impl Comparison {
    /// Returns whether no other peer needs to be asked.
    fn compare_listings(&mut self, store: &DirectorySnapshots) -> bool {
        match store.differences(&self.own, &self.listing, NAMED_PATHS) {
            // They differ only in `-shm` files. Until one is certified, the next peer is asked too.
            Ok((_, 0, _)) if self.difference.from_certified => return true,
            Ok((_, 0, _)) => {
                if let Err(error) = store.offer_with_empty_indexes(&self.own) {
                    tracing::warn!(%error, "cannot store a snapshot without SQLite's indexes");
                }
            }
            Ok((files, count, explanation)) => {
                (self.difference.count, self.difference.files) = (count, files);
                self.difference.explained = explanation.explained().to_vec();
                // The peer may send nothing more.
                store.note_difference(self.difference.clone());
                self.explanation = Some(explanation);
                // Another peer may differ in more than times.
                return store.other_times(&self.own, &self.listing).is_none();
            }
            Err(error) => {
                tracing::debug!(from = self.difference.peer, %error, "cannot compare snapshots");
            }
        }
        false
    }

    fn awaited(&self) -> Option<Digest> {
        match &self.explanation {
            Some(explanation) => explanation.awaited(),
            None => self.other.listing.chunks.get(self.received).copied(),
        }
    }

    fn request(&self) -> Option<(ReplicaId, DirectoryMessage)> {
        let (snapshot, chunk) = (self.other.digest(), self.awaited()?);
        Some((
            ReplicaId(self.difference.peer),
            DirectoryMessage::AskChunk { snapshot, chunk },
        ))
    }
}
