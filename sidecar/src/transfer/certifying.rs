//! Finds out which of this replica's snapshots a quorum has, from the peers' offers.

use std::time::{Duration, Instant};

use byzantine_consensus::Sequence;

use super::{Ended, Transfer};
use crate::runtime::tasks::beside;

/// The pause between two requests for offers doubles: some apps' snapshots are never equal.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(15);

/// The last request for offers.
pub(super) struct Poll {
    /// The newest uncertified snapshot at that time.
    sequence: Sequence,
    sent: Instant,
    pause: Duration,
}

impl Transfer {
    pub(super) async fn check_certifying(&mut self) -> Result<(), Ended> {
        let membership = &self.parts.membership;
        let own = usize::from(membership.member(self.parts.replica).is_some());
        let mut open = None;
        for manifest in self.parts.snapshots.uncertified() {
            let peers = self.offers.values().filter(|it| it.contains(&manifest));
            if own + peers.count() < membership.order_quorum() {
                open = open.or(Some(manifest.sequence));
                continue;
            }
            let snapshots = self.parts.snapshots.clone();
            if let Err(error) = beside(move || snapshots.certify(&manifest)).await {
                tracing::warn!(%error, "cannot record that a snapshot is certified");
            }
        }
        let Some(sequence) = open else { return Ok(()) };
        let pause = match self.poll.as_ref().filter(|it| it.sequence == sequence) {
            Some(poll) if poll.sent.elapsed() < poll.pause => return Ok(()),
            Some(poll) => LONGEST_PAUSE.min(2 * poll.pause),
            None => FIRST_PAUSE,
        };
        let sent = Instant::now();
        self.poll = Some(Poll {
            sequence,
            sent,
            pause,
        });
        self.ask_for_offers().await
    }
}
