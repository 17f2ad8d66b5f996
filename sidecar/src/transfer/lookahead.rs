//! Finds the certified state at sequences that the ledger has not reached.
//!
//! A replica that waits for a snapshot executes nothing, so its ledger stays where the others'
//! bodies begin. Their snapshots may be far beyond that. The entries in between are fetched without
//! bodies, checked against their certificates and dropped: the ledger gets them later, with bodies.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::{Entries, Follower, Sequence, Settled};
use byzantine_proof::{Digest, ReplicaId, ResponseLeaf};
use byzantine_store::snapshots::Manifest;
use tokio::time::Instant;

use super::following::ASK_TIMEOUT;
use super::{Ended, Message, TICK, Transfer};

/// So many sequences are remembered although no peer offers their snapshot; one may do so soon.
const RECENT: u64 = 4096;

/// The last call up to a sequence.
#[derive(Clone, Copy)]
struct LastCall {
    ordinal: u64,
    /// What its leaf names.
    state: Option<Digest>,
}

/// One pass from the end of the ledger towards the offered snapshots.
pub(super) struct Lookahead {
    follower: Follower,
    /// The last certified sequence that was read.
    reached: Sequence,
    last: LastCall,
    known: BTreeMap<Sequence, LastCall>,
    /// The peer that is asked, by its place among the others.
    source: usize,
    asked: Option<Instant>,
    /// How many peers in a row have given nothing.
    silent: usize,
}

impl Lookahead {
    fn record(&mut self, sequences: Vec<Settled>, offered: &BTreeSet<Sequence>) {
        for settled in sequences {
            if settled.ordinal != self.last.ordinal {
                let mut answers = settled.answers.iter();
                let called = answers.find(|it| it.call == Some(settled.ordinal));
                self.last = LastCall {
                    ordinal: settled.ordinal,
                    state: called.and_then(|it| state_in(&it.answer.leaf)),
                };
            }
            self.reached = settled.sequence;
            self.known.insert(settled.sequence, self.last);
        }
        let is_recent = |sequence: Sequence| sequence.0.abs_diff(self.reached.0) < RECENT;
        self.known
            .retain(|sequence, _| is_recent(*sequence) || offered.contains(sequence));
    }
}

impl Transfer {
    /// The state that the certified leaf of a snapshot's last call names, as far as it is known.
    pub(super) async fn certified_state(
        &self,
        manifest: &Manifest,
    ) -> Result<Option<Digest>, Ended> {
        let ahead = self.lookahead.as_ref();
        match ahead.and_then(|it| it.known.get(&manifest.sequence)) {
            Some(last) => Ok(last.state.filter(|_| last.ordinal == manifest.ordinal)),
            None => self.state_at(manifest.sequence, manifest.ordinal).await,
        }
    }

    /// The certified state according to the ledger, if `ordinal` is the last call up to `sequence`.
    async fn state_at(&self, sequence: Sequence, ordinal: u64) -> Result<Option<Digest>, Ended> {
        let ledger = self.parts.ledger.clone();
        let leaf = run_blocking(move || ledger.leaf_of_call(ordinal, sequence)).await?;
        Ok(leaf.and_then(|leaf| state_in(leaf.as_bytes())))
    }

    /// Begins, goes on, or asks another peer. Returns whether more states may become known.
    pub(super) async fn look_ahead(&mut self) -> Result<bool, Ended> {
        if self.following.is_some() {
            return Ok(true);
        }
        let (offered, peers) = (self.offered_beyond_ledger(), self.others.len());
        let Some(ahead) = &mut self.lookahead else {
            if !offered.is_empty() {
                self.begin_lookahead().await?;
            }
            return Ok(!offered.is_empty());
        };
        let is_done = offered.last().is_none_or(|last| *last <= ahead.reached);
        let is_over = is_done || ahead.silent >= peers;
        let mut passed = offered.range(..=ahead.reached);
        // Only then, or a faulty peer could keep every pass from getting anywhere.
        if is_over && passed.any(|it| !ahead.known.contains_key(it)) {
            self.begin_lookahead().await?;
            return Ok(true);
        }
        match ahead.asked {
            _ if is_done => {}
            None => self.ask_ahead(0).await?,
            Some(asked) if asked.elapsed() > ASK_TIMEOUT => {
                ahead.silent += 1;
                self.ask_ahead(1).await?;
            }
            Some(_) => {}
        }
        Ok(!is_over)
    }

    /// It outlasts single attempts to restore, which a faulty peer's snapshots can make fail.
    pub(super) fn drop_overtaken_lookahead(&mut self) {
        let end = self.parts.ledger.sequence();
        self.lookahead.take_if(|it| it.reached < end);
    }

    async fn begin_lookahead(&mut self) -> Result<(), Ended> {
        let end = self.parts.ledger.tip();
        let last = LastCall {
            ordinal: end.ordinal,
            state: self.state_at(end.sequence, end.ordinal).await?,
        };
        let earlier = self.lookahead.take();
        self.lookahead = Some(Lookahead {
            follower: Follower::new(&end),
            reached: end.sequence,
            last,
            known: earlier.map_or_default(|it| it.known),
            source: 0,
            asked: None,
            silent: 0,
        });
        self.ask_ahead(0).await
    }

    /// Asks the peer that comes `step` places after the last one.
    async fn ask_ahead(&mut self, step: usize) -> Result<(), Ended> {
        let Some(ahead) = &mut self.lookahead else {
            return Ok(());
        };
        ahead.source = (ahead.source + step) % self.others.len();
        ahead.asked = Some(Instant::now());
        let (peer, next) = (self.others[ahead.source], ahead.follower.next());
        self.send(peer, Message::AskEntries(next)).await
    }

    /// Takes the leaves that were asked for, if they give a certificate's root. After any others,
    /// the request times out.
    pub(super) async fn on_entries_ahead(
        &mut self,
        from: ReplicaId,
        entries: Entries,
    ) -> Result<(), Ended> {
        let offered = self.offered_beyond_ledger();
        let ahead = self.lookahead.as_mut();
        let Some(ahead) = ahead.filter(|it| self.others[it.source] == from) else {
            return Ok(());
        };
        let Some(asked) = ahead.asked else {
            return Ok(());
        };
        let next = ahead.follower.next();
        match ahead
            .follower
            .follow(entries, &self.parts.members, |_| true)
        {
            Ok(Some(certified)) => ahead.record(certified.sequences, &offered),
            Ok(None) if ahead.follower.next() != next => {}
            Ok(None) => return Ok(()),
            Err(rejection) => {
                tracing::debug!(%from, ?rejection, "cannot verify entries beyond the ledger");
                return Ok(());
            }
        }
        (ahead.asked, ahead.silent) = (None, 0);
        if self.parts.snapshots.wanted().is_some() && offered.last() > Some(&ahead.reached) {
            self.ask_ahead(usize::from(asked.elapsed() > TICK)).await?;
        }
        Ok(())
    }

    fn offered_beyond_ledger(&self) -> BTreeSet<Sequence> {
        let end = self.parts.ledger.sequence();
        self.offers.sequences().filter(|it| *it > end).collect()
    }
}

fn state_in(leaf: &[u8]) -> Option<Digest> {
    ResponseLeaf::parse(str::from_utf8(leaf).ok()?).ok()?.state
}
