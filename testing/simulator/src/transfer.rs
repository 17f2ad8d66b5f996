//! One process's state transfer: what it hears from its peers and what it asks them. The production
//! [`Offers`], [`Downloader`], [`AnchorSearch`] and [`Follower`] decide.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use byzantine_consensus::{
    CheckpointCertificate, Digest, Entries, Follower, LedgerState, Membership, ReplicaId, Sequence,
};
use byzantine_recovery::{
    AnchorSearch, Disclosure, Downloader, Offers, Snapshot as _, Trust, WINDOW_BYTES,
};

use crate::plan::{MILLISECOND, SECOND};
use crate::snapshots::{Image, Store};

/// Each snapshot has so many chunks, and two of them fill a peer's window.
const CHUNKS: u32 = 5;
const CHUNK_BYTES: usize = WINDOW_BYTES / 2;

/// The pauses between two requests for offers.
const SEARCH_PAUSE: u64 = SECOND;
const FIRST_POLL_PAUSE: u64 = 200 * MILLISECOND;
const LONGEST_POLL_PAUSE: u64 = 15 * SECOND;

#[derive(Debug, Clone)]
pub enum Message {
    AskEntries(Sequence),
    /// The first sequence with bodies.
    Bodies(Sequence),
    Entries(Box<Entries>),
    /// The certificate of the horizon, in place of entries up to it.
    Anchor(Box<CheckpointCertificate>),
    AskOffers,
    Offers(Vec<Image>),
    AskChunk(Digest, u32),
    /// With whether its bytes match the manifest.
    Chunk(Digest, u32, bool),
}

pub type Outbox = Vec<(ReplicaId, Message)>;

/// A ledger that moves without the core.
#[derive(Debug)]
pub struct Following {
    pub follower: Follower,
    /// The peer that is asked, by its place among the others.
    pub source: usize,
    pub asked: u64,
    pub anchors: AnchorSearch,
    /// How many peers in a row have brought no progress.
    pub fruitless: usize,
    /// How many anchors it has adopted in a row while the correct peers had these horizons.
    pub futile: (usize, Option<Vec<Sequence>>),
}

impl Following {
    pub fn new(end: &LedgerState, now: u64) -> Self {
        Self {
            follower: Follower::new(end),
            source: 0,
            asked: now,
            anchors: AnchorSearch::default(),
            fruitless: 0,
            futile: (0, None),
        }
    }

    /// The source gave no entries.
    pub fn fail(&mut self, source: ReplicaId, now: u64) {
        self.fruitless += 1;
        self.anchors
            .note_failure(source, Duration::from_micros(now - self.asked));
    }
}

#[derive(Debug)]
pub struct Transfer {
    pub others: Vec<ReplicaId>,
    /// From where on each peer has bodies.
    pub bodies: BTreeMap<ReplicaId, Sequence>,
    pub disclosure: Disclosure,
    pub following: Option<Following>,
    pub offers: Offers<Image>,
    /// The newest uncertified snapshot at the last poll, the poll's time, and the pause after it.
    poll: Option<(Sequence, u64, u64)>,
    /// Since when a snapshot is wanted, and when offers are requested next.
    search: Option<(u64, u64)>,
    download: Option<Download>,
}

#[derive(Debug)]
struct Download {
    image: Image,
    is_candidate: bool,
    missing: BTreeSet<u32>,
    downloader: Downloader<ReplicaId, u32>,
}

impl Transfer {
    pub fn new(membership: &Membership, own: ReplicaId) -> Self {
        Self {
            others: membership.ids().filter(|it| *it != own).collect(),
            bodies: BTreeMap::new(),
            disclosure: Disclosure::default(),
            following: None,
            offers: Offers::new(membership, own),
            poll: None,
            search: None,
            download: None,
        }
    }

    /// The following, if entries from this peer are its source's. A peer that was polled and has
    /// entries is noted as a supplier.
    pub fn on_entries(&mut self, from: ReplicaId) -> Option<&mut Following> {
        let following = self.following.as_mut()?;
        if self.others[following.source] != from {
            following.anchors.record_entries(from);
            return None;
        }
        Some(following)
    }

    /// Follows on from an anchor. Returns how many it has adopted in a row while the correct peers
    /// had these `horizons`.
    pub fn begin_at(&mut self, anchor: &LedgerState, horizons: Option<Vec<Sequence>>) -> usize {
        let following = self.following.as_mut().expect("it follows");
        (following.follower, following.fruitless) = (Follower::new(anchor), 0);
        let (before, then) = std::mem::take(&mut following.futile);
        let count = if horizons == then { before } else { 0 } + usize::from(horizons.is_some());
        following.futile = (count, horizons);
        count
    }

    /// Since when a snapshot is wanted.
    pub fn wanted_since(&self) -> Option<u64> {
        self.search.map(|(since, _)| since)
    }

    /// Records what the offers show about own snapshots, and asks for offers while one is
    /// uncertified. `is_named` tells whether a certified leaf names the state at a snapshot.
    pub fn certify(
        &mut self,
        store: &mut Store,
        is_named: impl Fn(&Image) -> bool,
        now: u64,
        out: &mut Outbox,
    ) {
        let mut open = None;
        for image in store.catalog().uncertified() {
            let trust = self.offers.trust(&image);
            if trust == Trust::Certified {
                store.certify(&image);
                continue;
            }
            if trust == Trust::Verified || is_named(&image) {
                store.verify(&image);
            }
            open = open.or(Some(image.sequence()));
        }
        let Some(sequence) = open else { return };
        let pause = match self.poll.filter(|it| it.0 == sequence) {
            Some((_, sent, pause)) if now < sent + pause => return,
            Some((.., pause)) => LONGEST_POLL_PAUSE.min(2 * pause),
            None => FIRST_POLL_PAUSE,
        };
        self.poll = Some((sequence, now, pause));
        self.ask_for_offers(out);
    }

    /// Asks for offers and chunks while a snapshot is wanted.
    pub fn fetch(
        &mut self,
        store: &Store,
        is_named: impl Fn(&Image) -> bool,
        now: u64,
        out: &mut Outbox,
    ) {
        let Some(wanted) = store.wanted else {
            (self.search, self.download) = (None, None);
            return;
        };
        if self.search.is_none() {
            self.offers.begin_search();
        }
        let (since, due) = *self.search.get_or_insert((now, now));
        if due <= now {
            self.search = Some((since, now + SEARCH_PAUSE));
            self.ask_for_offers(out);
        }
        let here = store.catalog().offered();
        let agreed = self.offers.agreed(wanted, &here);
        self.download
            .take_if(|it| it.is_candidate && agreed.is_some());
        if let Some(download) = &self.download {
            let sources = self.offers.sources(download.image.digest());
            if download.downloader.is_stalled(&sources) {
                self.offers.forget(&sources);
                self.download = None;
            }
        } else if let Some(image) = agreed {
            self.download = Some(Download::new(image, false));
        } else {
            let candidates =
                self.offers
                    .candidates(wanted, &here, Duration::from_micros(now - since));
            if let Some((peer, image)) = candidates.into_iter().find(|(_, it)| is_named(it)) {
                self.offers.end_turn(peer);
                self.download = Some(Download::new(image, true));
            }
        }
        self.ask_for_chunks(now, out);
    }

    /// Takes a chunk. Returns the snapshot once it is whole, and whether it is a candidate.
    pub fn on_chunk(
        &mut self,
        from: ReplicaId,
        (snapshot, index, is_right): (Digest, u32, bool),
        now: u64,
        out: &mut Outbox,
    ) -> Option<(Image, bool)> {
        let download = self.download.as_mut()?;
        if download.image.digest() != snapshot || self.offers.is_excluded(from) {
            return None;
        }
        if !is_right {
            self.offers.exclude(from);
        } else if download.missing.remove(&index) {
            download.downloader.received(from, index);
        }
        self.ask_for_chunks(now, out);
        let whole = self.download.take_if(|it| it.missing.is_empty())?;
        self.search = None;
        Some((whole.image, whole.is_candidate))
    }

    fn ask_for_offers(&self, out: &mut Outbox) {
        out.extend(self.others.iter().map(|peer| (*peer, Message::AskOffers)));
    }

    fn ask_for_chunks(&mut self, now: u64, out: &mut Outbox) {
        let Some(download) = &mut self.download else {
            return;
        };
        let (snapshot, now) = (download.image.digest(), Duration::from_micros(now));
        let missing = download.missing.iter().map(|index| (*index, CHUNK_BYTES));
        let requests = download
            .downloader
            .requests(&self.offers.sources(snapshot), missing, now);
        let ask = |(peer, index)| (peer, Message::AskChunk(snapshot, index));
        out.extend(requests.into_iter().map(ask));
    }
}

impl Download {
    fn new(image: Image, is_candidate: bool) -> Self {
        Self {
            image,
            is_candidate,
            missing: (0..CHUNKS).collect(),
            downloader: Downloader::default(),
        }
    }
}
