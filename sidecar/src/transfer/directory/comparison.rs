//! Names the files in which a local snapshot differs, by fetching the listing of a peer's, and then
//! the chunks that may explain why. If only `SQLite`'s indexes or times differ, it offers a snapshot on
//! which the replicas can agree.

use std::time::{Duration, Instant};

use byzantine_proof::{Digest, ReplicaId};

use super::DirectoryMessage;
use super::reports::Reports;
use super::survey::Survey;
use crate::storage::directory_snapshots::{DirectorySnapshots, Explanation, OtherTimes, Summary};
use crate::telemetry::status::DirectoryDifference;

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
    /// Present where replicas agree on times.
    survey: Option<Survey>,
}

struct Comparison {
    own: Summary,
    other: Summary,
    listing: Vec<u8>,
    received: usize,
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
        if self.started.is_some_and(|started| now < started + INTERVAL) {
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
        (self.started, self.attempts) = (Some(now), self.attempts.wrapping_add(1));
        let (peer, other) = if has_choices {
            let survey = self.survey.get_or_insert_default();
            survey.turn_to(own.digest());
            let next = dissent.iter().find(|it| survey.asks(it.0)).copied();
            if next.is_none() && end_round(survey, store, reports, &own) {
                self.finished = Some(own.digest());
            }
            next?
        } else {
            dissent[self.attempts % dissent.len()]
        };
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
            if current.awaited().is_none() && current.conclude(self.survey.as_mut(), store) {
                self.finished = Some(current.own.digest());
            }
        }
        let request = current.request();
        if request.is_none() {
            self.current = None;
            // The next peer of a round is asked at once.
            self.started.take_if(|_| self.survey.is_some());
        }
        request
    }
}

/// Offers the snapshot with common times if a quorum has the same content. Returns whether no further
/// round is needed.
fn end_round(
    survey: &mut Survey,
    store: &DirectorySnapshots,
    reports: &Reports,
    own: &Summary,
) -> bool {
    let (others, equal) = (survey.end_round(), OtherTimes::default());
    let holders = reports.holders(own.digest()).map(|_| &equal);
    let peers: Vec<&OtherTimes> = others.iter().chain(holders).collect();
    if !others.is_empty()
        && peers.len() + 1 >= reports.quorum
        && let Err(error) = store.offer_with_common_times(own, &peers, reports.weak_quorum)
    {
        tracing::warn!(%error, "cannot store a snapshot with common modification times");
    }
    survey.has_reported && (others.is_empty() || survey.is_exhausted())
}

impl Comparison {
    /// Takes the whole listing. Returns whether no other peer needs to be asked.
    fn conclude(&mut self, survey: Option<&mut Survey>, store: &DirectorySnapshots) -> bool {
        let Some(survey) = survey else {
            return self.compare_listings(store);
        };
        let is_certified = self.difference.from_certified;
        match store.other_times(&self.own, &self.listing) {
            Some(_) if is_certified && store.offers().iter().any(|it| it.summary == self.other) => {
                return true;
            }
            Some(times) => {
                survey.record(ReplicaId(self.difference.peer), times);
                if survey.is_quiet() {
                    return false;
                }
            }
            None if is_certified => return self.compare_listings(store),
            None => {}
        }
        survey.has_reported = survey.has_reported || self.compare_listings(store);
        false
    }

    /// Returns whether the difference is known.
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
                return true;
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
