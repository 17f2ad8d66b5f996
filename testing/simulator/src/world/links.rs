//! Links that come up and end, and when their replicas learn of it.

use byzantine_consensus::Event;

use super::{Happening, World, replica_id};
use crate::plan::MILLISECOND;

/// How long it takes to notice a peer that vanished: silence, and a reconnection that fails.
pub(super) const SILENCE: u64 = 600 * MILLISECOND;

/// What a replica was last told of its link to a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Link {
    Unknown,
    Down,
    /// To this place, and this process there.
    Up(usize, u32),
}

impl World {
    /// Links have changed, and each replica learns of it a round trip after `delay`.
    pub(super) fn links_change(&mut self, delay: u64) {
        for slot in 0..self.places.len() {
            let round_trip = self.network.delay() + self.network.delay();
            self.at(delay + round_trip, Happening::Links(slot));
        }
    }

    pub(super) fn notice_links(&mut self, slot: usize) {
        let own = self.places[slot].node.id;
        for member in (0..self.plan.options.members).filter(|it| replica_id(*it) != own) {
            let (peer, link) = (replica_id(member), self.link(slot, member));
            if std::mem::replace(&mut self.places[slot].links[member], link) != link {
                let event = match link {
                    Link::Up(..) => Event::Connected(peer),
                    _ => Event::Disconnected(peer),
                };
                self.trace.line(self.now, || format!("r{own} {event:?}"));
                self.input(slot, event);
            }
        }
    }

    fn link(&self, slot: usize, member: usize) -> Link {
        let up =
            |peer: &usize| self.places[*peer].node.is_up() && !self.network.is_cut(*peer, slot);
        let peer = self.route(slot, replica_id(member)).filter(up);
        peer.map_or(Link::Down, |peer| {
            Link::Up(peer, self.places[peer].node.instance)
        })
    }
}
