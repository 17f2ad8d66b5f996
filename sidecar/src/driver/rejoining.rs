//! When a restarted replica counts as back.
//!
//! Each side sends on the link that it dialed, so a replica can reach peers that cannot reach it yet,
//! for example while they still have its old address. It is of no use to a quorum until they do. A
//! disruption budget counts only readiness, so the replica stays unready until then. After that,
//! lost links do not make it unready, since clients would have nowhere else to go.

use std::time::Duration;

use tokio::time::Instant;

/// How long a replica that is linked to a quorum waits for the other running peers to dial it. A
/// faulty peer may never do so.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(5);

/// The links between this replica and one peer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Links {
    /// This replica's link to the peer is up.
    pub(super) outbound: bool,
    /// The peer has dialed this process.
    pub(super) inbound: bool,
}

/// A restarted replica that its peers have not reached yet.
#[derive(Debug, Default)]
pub(super) struct Rejoining {
    quorum_since: Option<Instant>,
}

impl Rejoining {
    /// Whether it is back. `quorum` includes this replica.
    pub(super) fn is_done(&mut self, peers: &[Links], quorum: usize, now: Instant) -> bool {
        let linked = peers.iter().filter(|it| it.outbound && it.inbound).count();
        if linked + 1 < quorum {
            self.quorum_since = None;
            return false;
        }
        let since = *self.quorum_since.get_or_insert(now);
        peers.iter().all(|it| it.outbound == it.inbound) || now >= since + STRAGGLER_TIMEOUT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn links(outbound: bool, inbound: bool) -> Links {
        Links { outbound, inbound }
    }

    const BOTH: Links = links(true, true);
    const ONE_WAY: Links = links(true, false);
    const DOWN: Links = links(false, false);

    #[test]
    fn links_in_one_direction_are_never_enough() {
        let (mut rejoining, now) = (Rejoining::default(), Instant::now());
        for at in [now, now + STRAGGLER_TIMEOUT * 10] {
            assert!(!rejoining.is_done(&[BOTH, ONE_WAY, ONE_WAY], 3, at));
        }
    }

    #[test]
    fn a_peer_that_is_down_is_not_waited_for() {
        assert!(Rejoining::default().is_done(&[BOTH, BOTH, DOWN], 3, Instant::now()));
    }

    #[test]
    fn a_running_peer_that_does_not_dial_is_waited_for_briefly() {
        let (mut rejoining, now) = (Rejoining::default(), Instant::now());
        assert!(!rejoining.is_done(&[BOTH, BOTH, ONE_WAY], 3, now));
        assert!(rejoining.is_done(&[BOTH, BOTH, ONE_WAY], 3, now + STRAGGLER_TIMEOUT));
    }
}
