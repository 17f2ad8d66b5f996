//! Bringing a snapshot over: whom to believe, and chunk by chunk from all who offer it.

use std::time::Duration;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::Sequence;
use byzantine_proof::{Digest, ReplicaId};
use byzantine_recovery::Downloader;
use byzantine_store::snapshots::{Manifest, Part};
use tokio::time::Instant;

use super::{Ended, MAX_OFFERS, Message, Transfer};

/// Between two questions for offers.
const ASK_INTERVAL: Duration = Duration::from_secs(1);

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
            self.fetching = Fetching::default();
            return Ok(());
        };
        if self.fetching.wanted_since.is_none() {
            self.offers.begin_search();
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
        self.offers.record(from, sound.take(MAX_OFFERS).collect());
    }

    /// The newest snapshot that may be believed, where another one is being fetched or none.
    async fn choose(&mut self, wanted: Sequence, since: Instant) -> Result<(), Ended> {
        let here = self.parts.snapshots.offered();
        let floor = self.parts.snapshots.needed_floor();
        let floor = floor.filter(|it| *it >= wanted);
        let agreed = floor.and_then(|it| self.offers.agreed_at(it, &here));
        let agreed = agreed.or_else(|| self.offers.agreed(wanted, &here));
        if let Some(mut current) = self.fetching.current.take() {
            current.sources = self.offers.sources(current.snapshot);
            // One that still comes in gives way only if a single peer vouches for it.
            let outranked = current.expected.is_some() && agreed.is_some();
            let is_stalled = current.downloader.is_stalled(&current.sources);
            if !is_stalled && !outranked {
                self.fetching.current = Some(current);
                return Ok(());
            }
            if is_stalled {
                self.offers.forget(&current.sources);
                return Ok(());
            }
        }
        if let Some(manifest) = agreed {
            self.begin(manifest, None);
            return Ok(());
        }
        let is_looking = self.look_ahead().await?;
        let candidates = self.offers.candidates(wanted, &here, since.elapsed());
        for (peer, manifest) in &candidates {
            // The app must name this state once it has taken the snapshot.
            if let Some(state) = self.certified_state(manifest).await? {
                self.offers.end_turn(*peer);
                self.begin(manifest.clone(), Some(state));
                return Ok(());
            }
        }
        if !is_looking && !candidates.is_empty() {
            self.report_unverifiable();
        }
        Ok(())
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
        let (bytes, sources) = (manifest.bytes, self.offers.sources(snapshot));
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
        snapshot: Digest,
        index: u32,
        bytes: &[u8],
    ) -> Result<(), Ended> {
        let Some(current) = &mut self.fetching.current else {
            return Ok(());
        };
        if current.snapshot != snapshot
            || self.offers.is_excluded(from)
            || !current.part.lacks(index)
        {
            return Ok(());
        }
        match current.part.put(index, bytes) {
            Ok(true) => current.downloader.received(from, index),
            Ok(false) => {
                tracing::warn!(%from, index, "a snapshot chunk does not match its manifest");
                self.offers.exclude(from);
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
        let taken = run_blocking(move || snapshots.take_over(current.part, current.expected)).await;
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
