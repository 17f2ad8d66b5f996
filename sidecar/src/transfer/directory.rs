//! Certifies and fetches the snapshots of a `Directory` app, and finds out why they differ.
//!
//! Each replica tells the others which snapshots it has. The messages are authenticated by their
//! links and never forwarded, so they need no signatures. All methods block on the disk.
//!
//! A replica whose replay differs, or needs pruned bodies, fetches the newest certified snapshot:
//! first the listing, then the chunks that it lacks, from all peers that have it. Chunks become
//! durable in groups of 128, so a restarted transfer continues where it stopped. A peer keeps the
//! snapshot until a minute after the last request for it.
//!
//! | Fault | Response |
//! |---|---|
//! | A chunk does not match its digest | The peer is not asked again during this transfer |
//! | A peer does not respond within 5 seconds, or withdraws its offer | For 30 seconds it is asked only if the others have failed too, and later after those with fewer failures. |
//! | A listing has an absolute path, `..`, a path below a link, a duplicate, a setuid bit or an unknown root | The snapshot is refused, however many replicas offer it |
//! | No snapshot is certified | After 10 seconds, the replica accepts one for which f+1 peers vouch |

mod comparison;
mod fetch;
mod reports;
mod survey;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_proof::{Digest, Membership, ReplicaId};
use byzantine_recovery::RestartPlace;
use byzantine_store::directory_snapshots::{DirectorySnapshots, Offer, Summary};
use byzantine_store::snapshots::{SnapshotError, Snapshots};
use comparison::Comparisons;
use fetch::{Fetch, Purpose};
use reports::Reports;
use tokio::time::Instant;

/// How often an unchanged report is repeated, since a link may have lost it.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// How long a replica that cannot go on without a snapshot waits for a certified one.
const CERTIFICATE_WAIT: Duration = Duration::from_secs(10);

/// The pause after a failed download.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// How many snapshots with invalid listings are remembered.
const MAX_REFUSED: usize = 16;

/// The messages about directory snapshots.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum DirectoryMessage {
    /// The snapshots that the sender has, the newest first.
    Report(Vec<Offer>),
    /// Asks for a chunk of a listing or of a file.
    AskChunk {
        /// The snapshot that the sender is fetching.
        snapshot: Digest,
        /// The digest of the chunk.
        chunk: Digest,
    },
    /// The response to `AskChunk`.
    Chunk {
        /// The digest that was asked for.
        chunk: Digest,
        /// The content.
        bytes: Bytes,
    },
}

/// Messages to send.
pub(super) type Outbox = Vec<(ReplicaId, DirectoryMessage)>;

/// One replica's side of the exchange.
pub(super) struct Exchange {
    snapshots: Arc<Snapshots>,
    store: Arc<DirectorySnapshots>,
    replica: ReplicaId,
    others: Vec<ReplicaId>,
    reports: Reports,
    reported: Option<(Vec<Offer>, Instant)>,
    comparisons: Comparisons,
    fetch: Option<Fetch>,
    wanted_since: Option<Instant>,
    failed: Option<Instant>,
    /// Peers that sent wrong content. They are not asked again until a download is complete.
    faulty: BTreeSet<ReplicaId>,
    refused: VecDeque<Digest>,
}

impl Exchange {
    /// `None` unless the app is a `Directory` app.
    pub(super) fn new(
        snapshots: &Arc<Snapshots>,
        membership: &Membership,
        replica: ReplicaId,
    ) -> Option<Self> {
        Some(Self {
            store: Arc::clone(snapshots.directories()?),
            snapshots: Arc::clone(snapshots),
            replica,
            others: membership.ids().filter(|id| *id != replica).collect(),
            reports: Reports::new(
                membership.n(),
                membership.order_quorum(),
                membership.weak_quorum(),
            ),
            reported: None,
            comparisons: Comparisons::default(),
            fetch: None,
            wanted_since: None,
            failed: None,
            faulty: BTreeSet::new(),
            refused: VecDeque::new(),
        })
    }

    pub(super) fn tick(&mut self, now: Instant) -> Outbox {
        self.reports.expire(now);
        self.review();
        self.compare_points();
        let mut outbox = self.report(now);
        // Members may be waiting for the report at a restart point.
        let is_urgent = !outbox.is_empty() && self.snapshots.differences().is_active();
        let wanted = self.snapshots.wanted().is_some();
        self.wanted_since = wanted.then(|| self.wanted_since.unwrap_or(now));
        if let Err(error) = self.choose_download(now) {
            self.download_failed(&error, now);
        }
        outbox.extend(self.continue_download(now));
        if self.fetch.is_none() && !wanted {
            let reports = (&self.reports, self.snapshots.differences().is_active());
            outbox.extend(self.comparisons.tick(&self.store, reports, now));
            if self.store.has_garbage()
                && !is_urgent
                && let Err(error) = self.store.collect_garbage()
            {
                tracing::warn!(%error, "cannot remove unused snapshot content");
            }
        }
        outbox
    }

    pub(super) fn receive(
        &mut self,
        from: ReplicaId,
        message: DirectoryMessage,
        now: Instant,
    ) -> Outbox {
        match message {
            DirectoryMessage::Report(offers) => {
                self.reports.insert(from, offers, now);
                self.review();
                Vec::new()
            }
            DirectoryMessage::AskChunk { snapshot, chunk } => {
                let bytes = self.store.serve(from, snapshot, &chunk).map(Bytes::from);
                Vec::from_iter(bytes.map(|bytes| (from, DirectoryMessage::Chunk { chunk, bytes })))
            }
            DirectoryMessage::Chunk { chunk, bytes } => {
                let mut outbox =
                    Vec::from_iter(self.comparisons.receive(&self.store, from, &bytes));
                match self
                    .fetch
                    .as_mut()
                    .map(|it| it.receive(from, chunk, &bytes))
                {
                    None | Some(Ok(true)) => {}
                    Some(Ok(false)) => {
                        tracing::warn!(%from, "a snapshot chunk does not match its digest");
                        self.faulty.insert(from);
                    }
                    Some(Err(error)) => self.download_failed(&error, now),
                }
                outbox.extend(self.continue_download(now));
                outbox
            }
        }
    }

    /// The report for a guest, which gets one for each of its own.
    pub(super) fn report_to(&self, guest: ReplicaId) -> Outbox {
        vec![(guest, DirectoryMessage::Report(self.store.clean_offers()))]
    }

    /// Counts the holders of each snapshot, and records what follows from their number.
    pub(super) fn review(&mut self) {
        let differences = Arc::clone(self.snapshots.differences());
        let count = |this: &mut Self| {
            let mut vouched = differences.vouchers();
            vouched.insert(this.replica, this.store.vouched());
            let own = (this.replica, &this.store.clean_offers()[..]);
            this.reports.count(own, &vouched);
        };
        count(self);
        self.certify();
        if !differences.is_active() {
            return;
        }
        let vouched = differences.lock().vouched();
        if let Some(Err(error)) = vouched.map(|it| self.store.vouch(it)) {
            self.snapshots.note_trouble(&error.to_string());
        }
        count(self);
        self.store.set_prunable(self.reports.holdings.prunable());
        differences.set_holdings(self.reports.holdings.clone());
    }

    fn certify(&self) {
        let clean = self.store.clean_offers();
        for offer in self.store.offers().into_iter().filter(|it| !it.certified) {
            let (is_clean, summary) = (clean.contains(&offer), offer.summary);
            if !self.reports.holdings.is_certified(summary.digest()) {
                continue;
            }
            let ordinal = summary.point.ordinal;
            let certified = if is_clean {
                self.store.certify(summary)
            } else {
                self.store.certify_by_peers(summary)
            };
            match certified {
                Ok(()) => tracing::debug!(ordinal, "a snapshot is certified"),
                Err(error) => self.snapshots.note_trouble(&error.to_string()),
            }
        }
    }

    fn compare_points(&self) {
        let taken = self.reports.summaries();
        let taken = taken.filter(|(digest, _)| self.reports.has_correct_holder(*digest));
        self.store
            .compare_points(taken.map(|(_, it)| it.point.ordinal));
    }

    fn report(&mut self, now: Instant) -> Outbox {
        let offers = self.store.clean_offers();
        let newest = |offers: &[Offer]| offers.first().map(|it| it.summary.point.ordinal);
        match &self.reported {
            Some((last, at)) if *last == offers && now < *at + REPORT_INTERVAL => {
                return Vec::new();
            }
            Some((last, _)) if newest(last) < newest(&offers) => self.snapshots.note_added(),
            _ => {}
        }
        let message = DirectoryMessage::Report(offers.clone());
        self.reported = Some((offers, now));
        self.others
            .iter()
            .map(|peer| (*peer, message.clone()))
            .collect()
    }

    /// Begins a download, unless one is running that is still needed and still served.
    fn choose_download(&mut self, now: Instant) -> Result<(), SnapshotError> {
        let chosen = self.snapshots.differences().chosen();
        if let Some(fetch) = &self.fetch {
            let needed = match fetch.purpose() {
                Purpose::Recovery => self.wanted_since.is_some(),
                Purpose::Choice => chosen == Some(fetch.snapshot()),
                Purpose::Reserve => chosen.is_none(),
            };
            if needed && !self.sources(fetch.snapshot()).is_empty() {
                return Ok(());
            }
        }
        self.fetch.take().map_or(Ok(()), Fetch::abandon)?;
        let paused = self.failed.is_some_and(|at| now < at + RETRY_PAUSE);
        let offer = self.approved_copy().or_else(|| self.candidate(chosen, now));
        let Some(offer) = offer.filter(|_| !paused) else {
            return Ok(());
        };
        let (snapshot, point) = (offer.summary.digest(), offer.summary.point);
        let (sequence, bytes, sources) = (
            point.sequence.0,
            offer.summary.bytes,
            self.sources(snapshot),
        );
        tracing::info!(sequence, bytes, ?sources, "fetching a snapshot");
        let purpose = match self.wanted_since {
            _ if chosen == Some(snapshot) => Purpose::Choice,
            Some(_) => Purpose::Recovery,
            None => Purpose::Reserve,
        };
        let begun = Fetch::begin(Arc::clone(&self.store), offer, purpose, now);
        self.fetch = Some(begun.inspect_err(|error| self.refuse_if_invalid(snapshot, error))?);
        Ok(())
    }

    /// Rule 85: the kept files that the administrator has approved, until they are here.
    fn approved_copy(&self) -> Option<Offer> {
        let approved = self.store.point_state().member().approved()?;
        let is_it = |it: &Summary| it.digest() == approved;
        if self.store.staged().as_ref().is_some_and(is_it) || self.refused.contains(&approved) {
            return None;
        }
        let peers = self.store.point_state().peers.borrow().clone();
        let others = peers.all().filter_map(|(_, it)| Some(it.kept.clone()?.0));
        let copies = self.store.kept().into_iter().chain(others);
        let summary = copies.map(|it| it.summary).find(is_it)?;
        let certified = false;
        Some(Offer { summary, certified })
    }

    /// Whether the administrator, or an adoption in the log, vouches for a snapshot.
    fn is_vouched_for(&self, digest: Digest, summary: &Summary) -> bool {
        let member = self.store.point_state().member();
        let is_adopted = |(copy, place): (_, RestartPlace)| {
            place == summary.point.into() && summary.as_copy().digest() == copy
        };
        member.approved() == Some(digest) || member.adopted().is_some_and(is_adopted)
    }

    /// The newest snapshot that the executor needs, or that was certified in place of a local or
    /// missed one. The latter lets a replica whose directory differs, or whose app fails to stop,
    /// prune and recover like the others. Under rule 91, only the `chosen` one replaces a local one.
    fn candidate(&self, chosen: Option<Digest>, now: Instant) -> Option<Offer> {
        let own = self.store.offers();
        let (wanted, holdings) = (self.snapshots.wanted(), &self.reports.holdings);
        let needs_vouchers = self.snapshots.differences().is_active();
        let newest_own = own.first().map_or(0, |it| it.summary.point.ordinal);
        let overdue = self
            .wanted_since
            .is_some_and(|since| now >= since + CERTIFICATE_WAIT);
        let candidates = self.reports.summaries().filter_map(|(digest, summary)| {
            let point = summary.point;
            let useful = match wanted {
                _ if chosen.is_some() => chosen == Some(digest),
                Some(wanted) => point.sequence >= wanted && point.ordinal >= newest_own,
                None if point.ordinal > newest_own => self.store.has_missed(),
                None if needs_vouchers => false,
                None => own
                    .iter()
                    .any(|it| !it.certified && it.summary.point == point),
            };
            let certified = holdings.is_certified(digest);
            // A faulty replica can complete a quorum for one peer alone.
            let is_agreed = holdings.is_agreed(digest)
                || (!needs_vouchers && self.reports.has_correct_holder(digest));
            let trusted = certified
                || (is_agreed && (overdue || chosen.is_some()))
                || self.is_vouched_for(digest, summary);
            let available = !self.refused.contains(&digest) && !self.sources(digest).is_empty();
            let is_new = own.iter().all(|it| it.summary != *summary);
            (useful && trusted && available && is_new).then(|| Offer {
                summary: summary.clone(),
                certified,
            })
        });
        candidates.max_by_key(|offer| (offer.certified, offer.summary.point.ordinal))
    }

    fn continue_download(&mut self, now: Instant) -> Outbox {
        let Some(mut fetch) = self.fetch.take() else {
            return Vec::new();
        };
        if !fetch.is_complete() {
            let outbox = fetch.ask(&self.sources(fetch.snapshot()), now);
            self.fetch = Some(fetch);
            return outbox;
        }
        tracing::info!(snapshot = ?fetch.snapshot(), "fetched a snapshot");
        self.faulty.clear();
        if fetch.purpose() == Purpose::Choice
            && self
                .snapshots
                .differences()
                .is_passed_over(fetch.snapshot())
        {
            self.store.discard(fetch.snapshot());
        }
        // The executor asks again if it is of no use.
        self.snapshots.satisfied();
        self.snapshots.note_added();
        Vec::new()
    }

    fn download_failed(&mut self, error: &SnapshotError, now: Instant) {
        tracing::error!(why = %error, "cannot fetch a snapshot");
        self.snapshots.note_trouble(&error.to_string());
        self.failed = Some(now);
        if let Some(fetch) = self.fetch.take() {
            self.refuse_if_invalid(fetch.snapshot(), error);
        }
    }

    fn refuse_if_invalid(&mut self, snapshot: Digest, error: &SnapshotError) {
        if matches!(
            error,
            SnapshotError::Listing { .. } | SnapshotError::UnknownRoot { .. }
        ) {
            self.refused.push_front(snapshot);
            self.refused.truncate(MAX_REFUSED);
        }
    }

    fn sources(&self, snapshot: Digest) -> Vec<ReplicaId> {
        let holders = self.reports.holders(snapshot).map(|(peer, _)| peer);
        let peers = self.store.point_state().peers.borrow();
        let keepers = peers.all().filter_map(|(peer, report)| {
            (report.kept.as_ref()?.0.summary.digest() == snapshot).then_some(peer)
        });
        let all = holders.chain(keepers);
        all.filter(|peer| !self.faulty.contains(peer)).collect()
    }
}
