//! Fetches the hashes below an adopted anchor, so that consistency proofs reach as far back here as
//! at the other replicas. Otherwise they would be lost once every member has been replaced.

use std::collections::BTreeMap;
use std::sync::Arc;

use byzantine_base::config::limits::FETCHED_HASHES;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_proof::ReplicaId;
use byzantine_store::ledger::OldHashes;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::following::ASK_TIMEOUT;
use super::horizon::HorizonMessage;
use super::{Ended, HorizonCommand, TICK, Transfer};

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

impl HashFetching {
    /// Whom to ask, or `None` when every peer has given nothing and at most `f` of them were silent.
    /// The peer that is `absent` counts as silent without being asked.
    fn next_peer(
        &mut self,
        others: &[ReplicaId],
        f: usize,
        absent: Option<ReplicaId>,
    ) -> Option<ReplicaId> {
        let unasked = usize::from(absent.is_some_and(|it| !self.tried.contains_key(&it)));
        let silent = unasked + self.tried.values().filter(|it| !**it).count();
        if self.tried.len() + unasked == others.len() && silent <= f {
            return None;
        }
        self.source += usize::from(Some(others[self.source % others.len()]) == absent);
        self.source %= others.len();
        Some(others[self.source])
    }
}

impl Transfer {
    /// Names the number that this replica has or is to take. If a peer has it, this guest replaces
    /// that peer.
    pub(crate) fn set_number(&mut self, number: ReplicaId) {
        self.predecessor = self.others.contains(&number).then_some(number);
    }

    /// Asks a peer, or ends: when the hashes fill their share, or no peer has more.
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
        let (absent, f) = (self.absent_predecessor().await?, self.parts.membership.f());
        let peer = self.hashes.next_peer(&self.others, f, absent);
        let Some((end, peer)) = ledger.wanted_hashes().zip(peer) else {
            let size = ledger.oldest_provable_size();
            tracing::info!(
                size,
                "fetched the hashes for consistency proofs from this size on"
            );
            return Ok(run_blocking(move || ledger.stop_fetching_hashes()).await?);
        };
        self.hashes.asked = Some((end, Instant::now()));
        self.tell(peer, &HorizonMessage::AskHashes(end)).await
    }

    /// The member that this guest replaces, if it has no link. It is usually gone for good, so a
    /// question to it would only delay each replacement by the timeout.
    async fn absent_predecessor(&self) -> Result<Option<ReplicaId>, Ended> {
        let Some(member) = self.predecessor else {
            return Ok(None);
        };
        let (tell, told) = oneshot::channel();
        self.command_horizon(HorizonCommand::IsConnected(member, tell))
            .await?;
        Ok((told.await == Ok(false)).then_some(member))
    }

    /// The source stays while it gives whole pieces quickly, and reads the next piece while this one
    /// is checked.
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
        let next = given.as_ref().map(|it| it.first).filter(|_| stays);
        if let Some(next) = next {
            self.tell(from, &HorizonMessage::AskHashes(next)).await?;
        }
        let ledger = Arc::clone(&self.parts.ledger);
        let take = move || given.map_or(Ok(false), |it| ledger.take_hashes(&it));
        let is_taken = run_blocking(take).await?;
        self.hashes.source += usize::from(!(is_taken && stays));
        if is_taken {
            self.hashes.tried.clear();
            let awaited = next.filter(|_| self.parts.ledger.wanted_hashes() == next);
            self.hashes.asked = awaited.map(|it| (it, Instant::now()));
            return self.check_hashes().await;
        }
        // Pruning may have moved this ledger's first hash since the question.
        let is_current = self.parts.ledger.wanted_hashes() == Some(end);
        // A repeated refusal waits for the tick, so that the questions cannot spin.
        if is_current && self.hashes.tried.insert(from, true) != Some(true) {
            return self.check_hashes().await;
        }
        Ok(())
    }

    pub(super) async fn give_hashes(&self, to: ReplicaId, end: u64) -> Result<(), Ended> {
        let ledger = Arc::clone(&self.parts.ledger);
        let hashes = run_blocking(move || ledger.old_hashes(end)).await?;
        self.tell(to, &HorizonMessage::Hashes(end, hashes)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The peers that are asked until the fetching ends, eight at most. None has any hashes.
    fn asked(absent: Option<u8>, silent: &[u8]) -> Vec<u8> {
        let (others, mut fetching) = ([0, 1, 2, 3].map(ReplicaId), HashFetching::default());
        let ask = || {
            let peer = fetching.next_peer(&others, 1, absent.map(ReplicaId))?;
            fetching.tried.insert(peer, !silent.contains(&peer.0));
            fetching.source += 1;
            Some(peer.0)
        };
        std::iter::from_fn(ask).take(8).collect()
    }

    #[test]
    fn an_absent_member_is_not_asked_and_counts_as_silent() {
        assert_eq!(asked(None, &[3]), [0, 1, 2, 3]);
        assert_eq!(asked(Some(3), &[]), [0, 1, 2]);
        assert_eq!(asked(Some(0), &[]), [1, 2, 3]);
        assert_eq!(asked(Some(3), &[1]), [0, 1, 2, 0, 1, 2, 0, 1]);
    }

    #[test]
    fn a_member_whose_link_returns_is_asked() {
        let (others, mut fetching) = ([0, 1, 2, 3].map(ReplicaId), HashFetching::default());
        for expected in &others[..3] {
            let peer = fetching.next_peer(&others, 1, Some(ReplicaId(3)));
            assert_eq!(peer, Some(*expected));
            fetching.tried.insert(*expected, true);
            fetching.source += 1;
        }
        assert_eq!(fetching.next_peer(&others, 1, None), Some(ReplicaId(3)));
    }
}
