//! Frames on their way, and those that are lost.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_consensus::{Event, Frame, Give, Vote};

use super::replica_id;

/// One frame on one link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sent {
    pub from: usize,
    pub to: usize,
    pub frame: Frame,
}

type Loss = Box<dyn FnMut(&Sent) -> bool>;

#[derive(Default)]
pub struct Network {
    /// How long a frame takes at least.
    pub latency: Duration,
    /// How much longer it may take. Frames overtake each other then.
    pub jitter: Duration,
    /// How long a member keeps its proposals to itself.
    pub stalls: BTreeMap<usize, Duration>,
    /// All that replicas sent, lost or not.
    pub sent: Vec<Sent>,
    losses: Vec<Loss>,
    /// Sender, receiver and event, by the time and order of arrival.
    in_flight: BTreeMap<(Duration, u64), (usize, usize, Event)>,
    count: u64,
}

impl Sent {
    /// Whether it is a message of this kind, or gives such messages.
    pub fn is(&self, kind: &str) -> bool {
        let given = match self.frame {
            Frame::Give(Give::Prepared(_)) => "PROOF",
            Frame::Give(Give::Results(..)) => "RESULT",
            Frame::Give(Give::Entries(_)) => "ENTRIES",
            _ => "",
        };
        self.frame.kind() == kind || given == kind
    }
}

impl Network {
    /// Loses such frames until [`Self::heal`].
    pub fn lose(&mut self, loss: impl FnMut(&Sent) -> bool + 'static) {
        self.losses.push(Box::new(loss));
    }

    pub fn cut(&mut self, from: usize, to: usize) {
        self.lose(move |sent| (sent.from, sent.to) == (from, to));
    }

    pub fn isolate(&mut self, id: usize) {
        self.lose(move |sent| sent.from == id || sent.to == id);
    }

    pub fn withhold(&mut self, kind: &str, senders: &[usize]) {
        let (kind, senders) = (kind.to_owned(), senders.to_vec());
        self.lose(move |sent| sent.is(&kind) && senders.contains(&sent.from));
    }

    /// Lets a proposal reach these members only.
    pub(super) fn confine(&mut self, vote: Vote, to: &[usize]) {
        let to = to.to_vec();
        self.lose(move |sent| {
            matches!(sent.frame, Frame::PrePrepare(it, _) if it.body == vote)
                && !to.contains(&sent.to)
        });
    }

    pub fn heal(&mut self) {
        self.losses.clear();
    }

    pub(super) fn send(&mut self, now: Duration, sent: Sent) {
        if !self.losses.iter_mut().any(|loss| loss(&sent)) {
            let event = Event::Received {
                from: replica_id(sent.from),
                frame: sent.frame.clone(),
            };
            self.schedule(now + self.delay(&sent), sent.from, sent.to, event);
        }
        self.sent.push(sent);
    }

    /// Tells `peer` that `id` is gone: one delay for the link's end, two for the refused new one.
    pub(super) fn report_end(&mut self, now: Duration, id: usize, peer: usize) {
        let event = Event::Disconnected(replica_id(id));
        self.schedule(now + 3 * self.latency, id, peer, event);
    }

    /// Drops what is on its way to or from a member.
    pub(super) fn disconnect(&mut self, id: usize) {
        self.in_flight
            .retain(|_, (from, to, _)| *from != id && *to != id);
    }

    pub(super) fn due(&self) -> Option<Duration> {
        self.in_flight.keys().next().map(|(at, _)| *at)
    }

    pub(super) fn arrival(&mut self, now: Duration) -> Option<(usize, Event)> {
        let first = self
            .in_flight
            .first_entry()
            .filter(|first| first.key().0 <= now)?;
        let (_, to, event) = first.remove();
        Some((to, event))
    }

    fn delay(&self, sent: &Sent) -> Duration {
        let share = u32::try_from(self.count.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48).unwrap();
        let stall = self
            .stalls
            .get(&sent.from)
            .filter(|_| sent.is("PRE-PREPARE"));
        self.latency + self.jitter * share / (1 << 16) + stall.copied().unwrap_or_default()
    }

    pub(super) fn schedule(&mut self, at: Duration, from: usize, to: usize, event: Event) {
        self.count += 1;
        self.in_flight.insert((at, self.count), (from, to, event));
    }
}
