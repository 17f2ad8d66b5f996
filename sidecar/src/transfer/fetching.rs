//! Bringing a snapshot over: whom to believe, and chunk by chunk from all who offer it.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use byzantine_consensus::Sequence;
use byzantine_proof::{Digest, ReplicaId};
use byzantine_recovery::Downloader;

use super::{Ended, MAX_OFFERS, Message, Transfer};
use crate::runtime::tasks::beside;
use crate::storage::snapshots::{Manifest, Part};

/// Between two questions for offers.
const ASK_INTERVAL: Duration = Duration::from_secs(1);

/// While f+1 replicas may still come to offer the same, no single offer counts.
const GRACE: Duration = Duration::from_secs(10);

const UNVERIFIABLE: &str = "no offered snapshot can be verified: fewer than f+1 replicas have the \
    same one, and no certified response names its state (Byzantine-State). Copy the .snapshot and \
    .manifest files in snapshots/ from the ledger volume of a replica that you trust to this one, \
    and restart this replica.";

/// How far the fetching has come.
#[derive(Default)]
pub(super) struct Fetching {
    asked_for_offers: Option<Instant>,
    wanted_since: Option<Instant>,
    current: Option<Current>,
    /// Who sent wrong bytes; nobody asks it again.
    liars: BTreeSet<ReplicaId>,
    /// The last peer whose snapshot was fetched on its word alone.
    last_single: Option<ReplicaId>,
}

struct Current {
    snapshot: Digest,
    part: Part,
    sources: Vec<ReplicaId>,
    downloader: Downloader<ReplicaId, u32>,
    began: Instant,
    expected: Option<Digest>,
}

impl Transfer {
    /// Asks for offers and chunks while a snapshot is wanted.
    pub(super) async fn check_fetching(&mut self) -> Result<(), Ended> {
        self.drop_overtaken_lookahead();
        let Some(wanted) = self.parts.snapshots.wanted() else {
            self.fetching = Fetching {
                last_single: self.fetching.last_single,
                ..Fetching::default()
            };
            return Ok(());
        };
        if self.fetching.wanted_since.is_none() {
            // Their peers may have diverged since.
            self.offers.clear();
        }
        let since = *self.fetching.wanted_since.get_or_insert_with(Instant::now);
        let last = self.fetching.asked_for_offers;
        if last.is_none_or(|last| last.elapsed() > ASK_INTERVAL) {
            self.fetching.asked_for_offers = Some(Instant::now());
            self.ask_for_offers().await?;
        }
        self.choose(wanted, since).await?;
        self.ask_for_chunks().await
    }

    pub(super) fn on_offer(&mut self, from: ReplicaId, offered: Vec<Manifest>) {
        let sound = offered.into_iter().filter(Manifest::is_valid);
        self.offers.insert(from, sound.take(MAX_OFFERS).collect());
    }

    /// The newest snapshot that may be believed, where another one is being fetched or none.
    async fn choose(&mut self, wanted: Sequence, since: Instant) -> Result<(), Ended> {
        let agreed = self.agreed(wanted);
        if let Some(mut current) = self.fetching.current.take() {
            current.sources = self.sources(current.snapshot);
            // One that still comes in gives way only if a single peer vouches for it.
            let outranked = current.expected.is_some() && agreed.is_some();
            let is_stalled = current.downloader.is_stalled(&current.sources);
            if !is_stalled && !outranked {
                self.fetching.current = Some(current);
                return Ok(());
            }
            if is_stalled {
                // Those peers that still run will offer again.
                self.offers
                    .retain(|peer, _| !current.sources.contains(peer));
                return Ok(());
            }
        }
        if let Some(manifest) = agreed {
            self.begin(manifest, None);
            return Ok(());
        }
        let is_looking = self.look_ahead().await?;
        if since.elapsed() <= GRACE || self.has_agreed(wanted) {
            return Ok(());
        }
        if let Some((peer, manifest, state)) = self.provable(wanted).await? {
            self.fetching.last_single = Some(peer);
            self.begin(manifest, Some(state));
        } else if !is_looking && !self.useful(wanted).is_empty() {
            self.report_unverifiable();
        }
        Ok(())
    }

    /// If the app fails to load an agreed snapshot, that is no reason to try a faulty peer's.
    fn has_agreed(&self, wanted: Sequence) -> bool {
        let mut here = self.parts.snapshots.offered().into_iter();
        here.any(|it| it.sequence >= wanted && self.is_agreed(&it))
    }

    /// The reason why a snapshot that is here was not loaded says more, and stays.
    fn report_unverifiable(&self) {
        let snapshots = &self.parts.snapshots;
        if snapshots.report().trouble.is_none() {
            tracing::error!(why = UNVERIFIABLE, "cannot fetch a snapshot");
            snapshots.note_trouble(UNVERIFIABLE);
        }
    }

    fn begin(&mut self, manifest: Manifest, expected: Option<Digest>) {
        let (snapshot, sequence) = (manifest.digest(), manifest.sequence.0);
        let (bytes, sources) = (manifest.bytes, self.sources(snapshot));
        match self.parts.snapshots.part(manifest) {
            Ok(part) => {
                let missing = part.missing().len();
                tracing::info!(sequence, bytes, missing, ?sources, "fetching a snapshot");
                self.fetching.current = Some(Current {
                    snapshot,
                    part,
                    sources,
                    downloader: Downloader::default(),
                    began: Instant::now(),
                    expected,
                });
            }
            Err(error) => self.in_trouble(&error.to_string()),
        }
    }

    /// What f+1 replicas offer with equal bytes: one of them is correct, and its app is not known
    /// to have diverged, or it would not offer it.
    fn agreed(&self, wanted: Sequence) -> Option<Manifest> {
        let useful = self.useful(wanted).into_iter().map(|(_, it)| it);
        useful
            .filter(|it| self.is_agreed(it))
            .max_by_key(|it| it.sequence)
            .cloned()
    }

    fn is_agreed(&self, manifest: &Manifest) -> bool {
        let peers = self.offers.values().filter(|it| it.contains(manifest));
        peers.count() >= self.weak_quorum()
    }

    /// The offers that are recent enough. Another copy of one that is here would not help.
    fn useful(&self, wanted: Sequence) -> Vec<(ReplicaId, &Manifest)> {
        let here = self.parts.snapshots.offered();
        let offers = self.offers.iter();
        let offers = offers.flat_map(|(peer, all)| all.iter().map(|it| (*peer, it)));
        offers
            .filter(|(_, it)| it.sequence >= wanted && !here.contains(it))
            .collect()
    }

    /// What the app itself can show to be right: the certified leaf of the last call names the
    /// state that the app must name once it has taken the snapshot.
    async fn provable(
        &self,
        wanted: Sequence,
    ) -> Result<Option<(ReplicaId, Manifest, Digest)>, Ended> {
        let mut candidates = self.useful(wanted);
        // Peers take turns, or a faulty one could offer a new false snapshot for ever.
        candidates.sort_unstable_by_key(|(peer, manifest)| {
            let had_its_turn = Some(*peer) <= self.fetching.last_single;
            (had_its_turn, *peer, Reverse(manifest.sequence))
        });
        for (peer, manifest) in candidates {
            if let Some(state) = self.certified_state(manifest).await? {
                return Ok(Some((peer, manifest.clone(), state)));
            }
        }
        Ok(None)
    }

    fn sources(&self, snapshot: Digest) -> Vec<ReplicaId> {
        let offering = self.offers.iter().filter(|(peer, offered)| {
            !self.fetching.liars.contains(peer)
                && offered.iter().any(|manifest| manifest.digest() == snapshot)
        });
        offering.map(|(peer, _)| *peer).collect()
    }

    async fn ask_for_chunks(&mut self) -> Result<(), Ended> {
        let Some(current) = &mut self.fetching.current else {
            return Ok(());
        };
        let (snapshot, whole) = (current.snapshot, current.part.is_whole());
        let (missing, now) = (current.part.missing_lengths(), current.began.elapsed());
        for (peer, index) in current.downloader.requests(&current.sources, missing, now) {
            self.send(peer, Message::AskChunk { snapshot, index })
                .await?;
        }
        if whole {
            self.finish().await;
        }
        Ok(())
    }

    pub(super) async fn on_chunk(
        &mut self,
        from: ReplicaId,
        (snapshot, index): (Digest, u32),
        bytes: &[u8],
    ) -> Result<(), Ended> {
        let Some(current) = &mut self.fetching.current else {
            return Ok(());
        };
        if current.snapshot != snapshot
            || self.fetching.liars.contains(&from)
            || !current.part.lacks(index)
        {
            return Ok(());
        }
        match current.part.put(index, bytes) {
            Ok(true) => current.downloader.received(from, index),
            Ok(false) => {
                tracing::warn!(%from, index, "a snapshot chunk does not match its manifest");
                self.fetching.liars.insert(from);
                if let Some(current) = &mut self.fetching.current {
                    current.sources.retain(|source| *source != from);
                }
            }
            Err(error) => self.in_trouble(&error.to_string()),
        }
        self.ask_for_chunks().await
    }

    async fn finish(&mut self) {
        let Some(current) = self.fetching.current.take() else {
            return;
        };
        let sequence = current.part.manifest().sequence.0;
        let snapshots = self.parts.snapshots.clone();
        let taken = beside(move || snapshots.take_over(current.part, current.expected)).await;
        match taken {
            Ok(()) => {
                tracing::info!(sequence, "fetched a snapshot");
                // The executor asks again if it is of no use.
                self.parts.snapshots.satisfied();
            }
            Err(error) => self.in_trouble(&error.to_string()),
        }
    }

    fn in_trouble(&mut self, why: &str) {
        tracing::error!(why, "cannot fetch a snapshot");
        self.parts.snapshots.note_trouble(why);
        self.fetching.current = None;
    }
}
