//! A replica that says everything, correctly and late: just fast enough not to look dead.

use std::time::Duration;

use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::interposer::{Outbound, Outgoing};

/// How late.
const DELAY: Duration = Duration::from_millis(300);

/// Delays every frame.
pub(crate) struct Slow;

impl Interposer for Slow {
    fn outbound(&self, outbound: &Outbound<'_>) -> Vec<Outgoing> {
        let sent = outbound.honest().into_iter();
        let delayed = sent.map(|outgoing| Outgoing {
            delay: DELAY,
            ..outgoing
        });
        delayed.collect()
    }
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::Frame;

    use super::*;
    use crate::rewrite::scene;

    #[test]
    fn every_peer_gets_the_honest_frame_late() {
        let frame = Frame::Prepare(scene::vote());
        let sent = scene::sent(&Slow, &frame);
        assert_eq!(sent.len(), 3);
        assert!(sent.iter().all(|outgoing| outgoing.delay == DELAY));
        assert_eq!(sent[2].frame, frame.encode());
    }
}
