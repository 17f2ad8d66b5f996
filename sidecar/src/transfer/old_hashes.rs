//! Fetches the hashes below an adopted anchor, so that consistency proofs reach as far back here as
//! at the other replicas. Otherwise they would be lost once every member has been replaced.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use byzantine_proof::ReplicaId;

use super::following::ASK_TIMEOUT;
use super::horizon::HorizonMessage;
use super::{Ended, TICK, Transfer};
use crate::config::limits::FETCHED_HASHES;
use crate::runtime::tasks::beside;
use crate::storage::ledger::OldHashes;

/// How far the fetching has come.
#[derive(Default)]
pub(super) struct HashFetching {
    /// The peer that is asked, by its place among the others.
    source: usize,
    /// The leaf below which it was asked, and when.
    asked: Option<(u64, Instant)>,
    /// The peers that have given nothing since the last piece, and whether each has responded.
    tried: BTreeMap<ReplicaId, bool>,
}

impl Transfer {
    /// Asks a peer, or ends: when the hashes fill their share, or every peer has given nothing and
    /// at most f of them were silent.
    pub(super) async fn check_hashes(&mut self) -> Result<(), Ended> {
        let (ledger, fetching) = (Arc::clone(&self.parts.ledger), &mut self.hashes);
        if !ledger.fetches_hashes() || self.following.is_some() {
            *fetching = HashFetching::default();
            return Ok(());
        }
        match fetching.asked {
            Some((_, at)) if at.elapsed() <= ASK_TIMEOUT => return Ok(()),
            Some(_) => {
                let silent = self.others[fetching.source];
                fetching.tried.entry(silent).or_insert(false);
                fetching.source += 1;
            }
            None => {}
        }
        let silent = fetching.tried.values().filter(|it| !**it).count();
        let is_exhausted =
            fetching.tried.len() == self.others.len() && silent <= self.parts.membership.f();
        let Some(end) = ledger.wanted_hashes().filter(|_| !is_exhausted) else {
            let size = ledger.oldest_provable_size();
            tracing::info!(
                size,
                "fetched the hashes for consistency proofs from this size on"
            );
            return Ok(beside(move || ledger.stop_fetching_hashes()).await?);
        };
        fetching.source %= self.others.len();
        fetching.asked = Some((end, Instant::now()));
        let peer = self.others[fetching.source];
        self.tell(peer, &HorizonMessage::AskHashes(end)).await
    }

    /// The source stays while it gives whole pieces quickly.
    pub(super) async fn on_hashes(
        &mut self,
        from: ReplicaId,
        end: u64,
        given: Option<OldHashes>,
    ) -> Result<(), Ended> {
        let is_source = self.others.get(self.hashes.source) == Some(&from);
        let Some((_, asked)) = self.hashes.asked.take_if(|it| is_source && it.0 == end) else {
            return Ok(());
        };
        let count = given.as_ref().map_or(0, |it| it.leaves.len() as u64);
        let stays = asked.elapsed() <= TICK && count > FETCHED_HASHES / 2;
        let ledger = Arc::clone(&self.parts.ledger);
        let take = move || given.map_or(Ok(false), |it| ledger.take_hashes(&it));
        let is_taken = beside(take).await?;
        self.hashes.source += usize::from(!(is_taken && stays));
        if is_taken {
            self.hashes.tried.clear();
            return self.check_hashes().await;
        }
        // Pruning may have moved this ledger's first hash since the question.
        if self.parts.ledger.wanted_hashes() == Some(end) {
            self.hashes.tried.insert(from, true);
        }
        Ok(())
    }

    pub(super) async fn give_hashes(&self, to: ReplicaId, end: u64) -> Result<(), Ended> {
        let ledger = Arc::clone(&self.parts.ledger);
        let hashes = beside(move || ledger.old_hashes(end)).await?;
        self.tell(to, &HorizonMessage::Hashes(end, hashes)).await
    }
}
