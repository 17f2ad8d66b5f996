//! Which stored bodies are corrupt or missing, and so are to be fetched from peers.
//!
//! A corrupt file counts as absent, and stays in place until a verified copy replaces it. The error
//! may pass, and if every replica has the same damage, the file is all that is left of the body.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Blob;
use byzantine_proof::Digest;
use tokio::time::Instant;

/// Bodies that are fetched at a time. Whoever needs another one reports it again.
const WANTED: usize = 256;

/// How often a body is asked for after its last report: twice from each of the most peers.
const ROUNDS: usize = 64;

const ROUND_INTERVAL: Duration = Duration::from_secs(1);

/// The damage of one store.
#[derive(Debug, Default)]
pub struct Damage {
    state: Mutex<State>,
    /// Spares a store without damage the lock.
    reported: AtomicBool,
}

#[derive(Debug, Default)]
struct State {
    /// At most one for each file.
    corrupt: BTreeSet<Blob>,
    /// With the rounds that are left.
    wanted: BTreeMap<Blob, usize>,
    round: usize,
    asked: Option<Instant>,
}

impl Damage {
    /// The file has the right length, and is unreadable or has another digest.
    pub(super) fn note_corrupt(&self, blob: Blob) {
        lock(&self.state).corrupt.insert(blob);
        self.want(blob);
    }

    pub(super) fn want(&self, blob: Blob) {
        self.reported.store(true, Ordering::Release);
        let wanted = &mut lock(&self.state).wanted;
        if wanted.insert(blob, ROUNDS).is_none() {
            let digest = blob.digest;
            tracing::warn!(%digest, "a large body is corrupt or missing, and is fetched from the other replicas; check the disk");
        }
        if wanted.len() > WANTED {
            let oldest = wanted.iter().min_by_key(|(_, rounds)| **rounds);
            let oldest = oldest.map_or(blob, |(oldest, _)| *oldest);
            wanted.remove(&oldest);
        }
    }

    pub(super) fn is_corrupt(&self, blob: &Blob) -> bool {
        self.reported.load(Ordering::Acquire) && lock(&self.state).corrupt.contains(blob)
    }

    /// Forgets a body that is intact again or not needed; returns whether it was damaged.
    pub(super) fn clear(&self, digest: &Digest) -> bool {
        if !self.reported.load(Ordering::Acquire) {
            return false;
        }
        let mut state = lock(&self.state);
        let before = state.corrupt.len() + state.wanted.len();
        state.corrupt.retain(|blob| blob.digest != *digest);
        state.wanted.retain(|blob, _| blob.digest != *digest);
        state.corrupt.len() + state.wanted.len() < before
    }

    pub fn all(&self) -> BTreeSet<Blob> {
        let state = lock(&self.state);
        state.wanted.keys().chain(&state.corrupt).copied().collect()
    }

    /// The number of a round that is due, and what to ask for in it.
    pub fn next_round(&self) -> Option<(usize, Vec<Blob>)> {
        if !self.reported.load(Ordering::Acquire) {
            return None;
        }
        let mut state = lock(&self.state);
        if state.asked.is_some_and(|it| it.elapsed() < ROUND_INTERVAL) {
            return None;
        }
        (state.asked, state.round) = (Some(Instant::now()), state.round + 1);
        state.wanted.retain(|_, rounds| *rounds > 0);
        state.wanted.values_mut().for_each(|rounds| *rounds -= 1);
        Some((state.round, state.wanted.keys().copied().collect()))
    }
}
