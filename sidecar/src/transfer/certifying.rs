//! Finds out which of this replica's snapshots others have too, from the peers' offers, and for
//! which a certified leaf names the state.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::backoff::Backoff;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::Sequence;
use byzantine_recovery::Trust;
use byzantine_recovery::differences::Event;
use byzantine_store::snapshots::Manifest;
use tokio::time::Instant;

use super::{Ended, Transfer};

/// The pause between two requests for offers doubles: some apps' snapshots are never equal.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(15);

/// The last request for offers.
pub(super) struct Poll {
    /// The newest uncertified snapshot at that time.
    sequence: Sequence,
    sent: Instant,
    backoff: Backoff,
}

impl Transfer {
    pub(super) async fn check_certifying(&mut self) -> Result<(), Ended> {
        let mut open = None;
        for manifest in self.parts.snapshots.uncertified() {
            if self.offers.trust(&manifest) != Trust::Certified {
                open = open.or(Some(manifest.sequence));
                continue;
            }
            let snapshots = self.parts.snapshots.clone();
            if let Err(error) = run_blocking(move || snapshots.certify(&manifest)).await {
                tracing::warn!(%error, "cannot record that a snapshot is certified");
            }
        }
        for manifest in self.parts.snapshots.unverified() {
            if self.offers.trust(&manifest) != Trust::Accepted {
                self.verify(manifest).await;
            }
        }
        let Some(sequence) = open else { return Ok(()) };
        let mut backoff = match self.poll.as_ref().filter(|it| it.sequence == sequence) {
            Some(poll) if poll.sent.elapsed() < poll.backoff.pause() => return Ok(()),
            Some(poll) => poll.backoff,
            None => Backoff::new(FIRST_PAUSE, LONGEST_PAUSE),
        };
        backoff.fail();
        let sent = Instant::now();
        self.poll = Some(Poll {
            sequence,
            sent,
            backoff,
        });
        for manifest in self.parts.snapshots.unverified() {
            // An app that reported another state is outvoted. Before behavior version 8, that has
            // made its snapshots doubtful.
            let (differences, call) = (
                Arc::clone(self.parts.snapshots.differences()),
                manifest.ordinal,
            );
            if self.certified_state(&manifest).await?.is_some()
                && !differences.lock().is_outvoted_from(call)
            {
                differences.tell(Event::Certified(call));
                self.verify(manifest).await;
            }
        }
        self.ask_for_offers().await
    }

    async fn verify(&self, manifest: Manifest) {
        let snapshots = self.parts.snapshots.clone();
        if let Err(error) = run_blocking(move || snapshots.verify(&manifest)).await {
            tracing::warn!(%error, "cannot record that a snapshot is verified");
        }
    }
}
