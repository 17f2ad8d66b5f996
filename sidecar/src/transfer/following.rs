//! Bringing the ledger to where the others still have bodies, from certificate to certificate.
//!
//! It begins when f+1 peers say that they have dropped what comes next here, so that no faulty
//! replica alone makes a replica do without bodies, and ends when they do not say so any more. The
//! core rests meanwhile: the ledger moves without it. Where f+1 peers have pruned the entries too, the
//! ledger continues at an anchor.

use std::time::Duration;

use bytes::Bytes;
use byzantine_consensus::{CheckpointCertificate, Entries, Follower, LedgerState};
use byzantine_proof::ReplicaId;
use byzantine_recovery::{AnchorSearch, is_pruned_by_peers};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::{Command, Ended, HorizonCommand, Message, TICK, Transfer};

/// After this long another peer is asked.
pub(super) const ASK_TIMEOUT: Duration = Duration::from_secs(3);

/// Each peer is asked so often for entries that end at a purge's floor, before any others are taken.
const FLOOR_ROUNDS: usize = 3;

/// How far it has come.
pub(super) struct Following {
    follower: Follower,
    /// The peer that is asked, by its place among the others. It stays while it gives quickly.
    source: usize,
    asked: Instant,
    /// How many peers in a row have given no entries.
    fruitless: usize,
    anchors: AnchorSearch,
    began: Instant,
}

impl Following {
    fn note_failure(&mut self, source: ReplicaId) {
        self.fruitless += 1;
        self.anchors.note_failure(source, self.asked.elapsed());
    }
}

impl Transfer {
    /// Begins, goes on, asks somebody else, or ends.
    pub(super) async fn check_following(&mut self) -> Result<(), Ended> {
        let needed = self.is_without_bodies();
        match (&mut self.following, needed) {
            (None, true) => self.begin_following().await,
            (Some(following), true) if following.asked.elapsed() > ASK_TIMEOUT => {
                following.note_failure(self.others[following.source]);
                self.ask_for_entries(1).await
            }
            (Some(_), false) => {
                self.following = None;
                self.parts.ledger.set_stranded(false);
                let sequence = self.parts.ledger.sequence().0;
                tracing::info!(
                    sequence,
                    "state transfer is complete; this replica has rejoined"
                );
                self.command(Command::Resume).await
            }
            _ => Ok(()),
        }
    }

    /// Whether f+1 peers have dropped the bodies of what comes next here.
    fn is_without_bodies(&self) -> bool {
        let next = self.parts.ledger.sequence().next();
        is_pruned_by_peers(next, self.bodies.values().copied(), &self.parts.membership)
    }

    /// Rule 95: whether entries lead past a purge's floor although the later bodies are kept. The
    /// floor may be the only snapshot, and is of no use without them.
    fn passes_floor(&self, entries: &Entries) -> bool {
        let (ledger, bodies) = (&self.parts.ledger, self.bodies.values().copied());
        ledger.purge_floor().is_some_and(|floor| {
            ledger.sequence() < floor
                && floor < entries.checkpoint.sequence()
                && !is_pruned_by_peers(floor.next(), bodies, &self.parts.membership)
        })
    }

    async fn begin_following(&mut self) -> Result<(), Ended> {
        self.await_command(Command::Suspend).await?;
        let end = self.parts.ledger.tip();
        tracing::info!(
            sequence = end.sequence.0,
            "the other replicas have pruned the next entries; fetching them without bodies"
        );
        self.following = Some(Following {
            follower: Follower::new(&end),
            source: 0,
            asked: Instant::now(),
            fruitless: 0,
            anchors: AnchorSearch::default(),
            began: Instant::now(),
        });
        self.ask_for_entries(0).await
    }

    /// Rule 64: notes a peer's horizon. If the source has pruned the next entries, all peers are
    /// asked for them.
    pub(super) async fn on_anchor(
        &mut self,
        from: ReplicaId,
        checkpoint: CheckpointCertificate,
    ) -> Result<(), Ended> {
        let Some(following) = &mut self.following else {
            return Ok(());
        };
        let next = following.follower.next();
        let is_refusal = self.others[following.source] == from && checkpoint.sequence() >= next;
        if !following.anchors.accept(from) && !is_refusal {
            return Ok(());
        }
        let Some(horizon) = LedgerState::proved(checkpoint, &self.parts.members) else {
            tracing::warn!(%from, "an anchor is not certified");
            return Ok(());
        };
        following.anchors.record(from, horizon);
        if is_refusal {
            following.note_failure(from);
            let now = following.began.elapsed();
            for peer in following.anchors.poll(from, &self.others, now) {
                self.send(peer, Message::AskEntries(next)).await?;
            }
        }
        self.review_anchors(is_refusal).await
    }

    /// Adopts an anchor once f+1 peers have shown one.
    async fn review_anchors(&mut self, is_refused: bool) -> Result<(), Ended> {
        let (Some(following), ledger) = (&self.following, &self.parts.ledger) else {
            return Ok(());
        };
        let has_asked_all = following.fruitless >= self.others.len();
        // A ledger that keeps its history gives up none that it has, and none that a peer supplies.
        let is_whole = ledger.sequence().0 > 0 && ledger.horizon().0 == 0;
        let may_adopt = ledger.is_bounded() || (has_asked_all && !is_whole);
        match following
            .anchors
            .choose(ledger.sequence(), &self.parts.membership)
        {
            Some(anchor) if may_adopt => self.adopt(anchor.clone()).await,
            // The next peer is asked when the question times out.
            chosen if has_asked_all => {
                ledger.set_stranded(chosen.is_some());
                Ok(())
            }
            _ if is_refused => self.ask_supplier().await,
            _ => Ok(()),
        }
    }

    async fn adopt(&mut self, anchor: LedgerState) -> Result<(), Ended> {
        tracing::info!(
            sequence = anchor.sequence.0,
            "the other replicas have pruned the next entries; continuing at their horizon"
        );
        if let Some(following) = &mut self.following {
            following.follower = Follower::new(&anchor);
            following.fruitless = 0;
        }
        let (tell, done) = oneshot::channel();
        self.command_horizon(HorizonCommand::Adopt(Box::new(anchor), tell))
            .await?;
        done.await.map_err(|_| Ended::Driver)?;
        self.ask_supplier().await
    }

    /// Asks a peer that is known to have the next entries, or else the next one.
    async fn ask_supplier(&mut self) -> Result<(), Ended> {
        if let Some(following) = &mut self.following {
            let supplier = following.anchors.supplier(self.parts.ledger.sequence());
            let place = self.others.iter().position(|it| Some(*it) == supplier);
            following.source = place.unwrap_or(following.source + 1);
        }
        self.ask_for_entries(0).await
    }

    /// Asks the peer that comes `step` places after the last one.
    async fn ask_for_entries(&mut self, step: usize) -> Result<(), Ended> {
        let Some(following) = &mut self.following else {
            return Ok(());
        };
        following.source = (following.source + step) % self.others.len();
        following.asked = Instant::now();
        let (peer, next) = (self.others[following.source], following.follower.next());
        self.send(peer, Message::AskEntries(next)).await
    }

    /// Rule 32: takes the leaves that were asked for, if they give a certificate's root.
    pub(super) async fn on_entries(
        &mut self,
        from: ReplicaId,
        entries: Entries,
    ) -> Result<(), Ended> {
        let passes_floor = self.passes_floor(&entries);
        let Some(following) = &mut self.following else {
            return Ok(());
        };
        if self.others[following.source] != from {
            following.anchors.record_entries(from);
            return Ok(());
        }
        if passes_floor && following.fruitless < FLOOR_ROUNDS * self.others.len() {
            following.note_failure(from);
            return self.ask_for_entries(1).await;
        }
        let (next, slow) = (following.follower.next(), following.asked.elapsed() > TICK);
        match following
            .follower
            .follow(without_bodies(entries), &self.parts.members, |_| true)
        {
            Ok(Some(certified)) => {
                following.fruitless = 0;
                self.parts.ledger.set_stranded(false);
                self.await_command(|done| Command::Append(Box::new(certified), done))
                    .await?;
            }
            Ok(None) if following.follower.next() == next => return Ok(()),
            Ok(None) => {}
            Err(rejection) => {
                tracing::warn!(%from, ?rejection, "fetched entries do not match their certificate");
                following.note_failure(from);
                return self.ask_for_entries(1).await;
            }
        }
        self.check_following().await?;
        self.ask_for_entries(usize::from(slow)).await
    }

    async fn await_command(
        &self,
        command: impl FnOnce(oneshot::Sender<()>) -> Command,
    ) -> Result<(), Ended> {
        let (tell, done) = oneshot::channel();
        self.command(command(tell)).await?;
        done.await.map_err(|_| Ended::Driver)
    }
}

/// Drops all bodies. A follower checks none, so those of a faulty replica must not reach the ledger.
fn without_bodies(mut given: Entries) -> Entries {
    for entry in &mut given.entries {
        entry.requests.clear();
        for answer in &mut entry.answers {
            (answer.fields, answer.content) = (Bytes::new(), Bytes::new());
        }
    }
    given
}
