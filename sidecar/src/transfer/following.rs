//! Bringing the ledger to where the others still have bodies, from certificate to certificate.
//!
//! It begins when f+1 peers say that they have dropped what comes next here, so that no faulty
//! replica alone makes a replica do without bodies, and ends when they do not say so any more. The
//! core rests meanwhile: the ledger moves without it.

use std::time::{Duration, Instant};

use bytes::Bytes;
use byzantine_consensus::{Entries, Follower};
use byzantine_proof::ReplicaId;
use byzantine_recovery::is_pruned_by_peers;
use tokio::sync::oneshot;

use super::{Command, Ended, Message, TICK, Transfer};

/// After this long another peer is asked.
pub(super) const ASK_TIMEOUT: Duration = Duration::from_secs(3);

/// How far it has come.
pub(super) struct Following {
    follower: Follower,
    /// The peer that is asked, by its place among the others. It stays while it gives quickly.
    source: usize,
    asked: Instant,
}

impl Transfer {
    /// Begins, goes on, asks somebody else, or ends.
    pub(super) async fn check_following(&mut self) -> Result<(), Ended> {
        let needed = self.is_without_bodies();
        match (&self.following, needed) {
            (None, true) => self.begin_following().await,
            (Some(following), true) if following.asked.elapsed() > ASK_TIMEOUT => {
                self.ask_for_entries(1).await
            }
            (Some(_), false) => {
                self.following = None;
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
        });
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
        let Some(following) = self
            .following
            .as_mut()
            .filter(|it| self.others[it.source] == from)
        else {
            return Ok(());
        };
        let (next, slow) = (following.follower.next(), following.asked.elapsed() > TICK);
        match following
            .follower
            .follow(without_bodies(entries), &self.parts.members, |_| true)
        {
            Ok(Some(certified)) => {
                self.await_command(|done| Command::Append(Box::new(certified), done))
                    .await?;
            }
            Ok(None) if following.follower.next() == next => return Ok(()),
            Ok(None) => {}
            Err(rejection) => {
                tracing::warn!(%from, ?rejection, "fetched entries do not match their certificate");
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
