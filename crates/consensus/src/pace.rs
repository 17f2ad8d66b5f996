//! How fast a primary proposes, and when it is too slow to stay. (Clement et al., *Making Byzantine
//! Fault Tolerant Systems Tolerate Byzantine Faults*, NSDI '09)
//!
//! The yardsticks are what the primary cannot stretch: earlier views, and how long agreement takes
//! among the others.
//!
//! - A backup measures only requests that it gave to the primary itself, or a faulty gateway could
//!   have each primary replaced by withholding requests. An idle backup forwards the newest one,
//!   because a slow primary is about to propose the oldest.
//! - Requests with large bodies are not measured, nor is time spent waiting for the window or the
//!   app.
//! - The baseline includes the time from PREPARE to commit, which is two message delays between the
//!   same machines. Without it, a round trip above 50 ms would replace the first primary, and any
//!   slowdown of the network the current one.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::limits::{
    FEW_DELAYS, MEASURED_REQUESTS, RECENT_DELAYS, SLOWNESS, SLOWNESS_DECAY, SLOWNESS_DOUBLINGS,
    SLOWNESS_FLOOR,
};
use crate::role::Role;
use crate::{Context, KnownRequest, ReplicaId, RequestId, Sequence, Stopwatch};

#[derive(Debug, Default)]
pub(crate) struct Pace {
    /// Runs while a correct primary would propose.
    owed: Stopwatch,
    /// What it read when this replica gave the primary a request.
    given: BTreeMap<RequestId, Duration>,
    delays: Recent,
    /// The uncertified sequences whose proposals came on the primary's own link.
    heard: Vec<Sequence>,
    /// A bit for each of the last 16 batches: whether it committed before that.
    unheard: u16,
    /// From the own vote until the batch committed.
    agreements: Recent,
    /// The median delay of each of the last n views that were measured.
    views: VecDeque<Duration>,
    doublings: u32,
    doubled_at: Duration,
}

impl Pace {
    /// Starts to measure a request, unless it has a long body, which takes its time on the way, or
    /// waits for outcalls.
    pub(crate) fn give(&mut self, cx: &Context, request: &KnownRequest) -> bool {
        let measured = !cx.is_primary()
            && request.blob.is_none()
            && self.given.len() < MEASURED_REQUESTS
            && Role::of(cx, request) == Role::Ordinary;
        if measured {
            let now = self.owed.read(cx.now());
            self.given.entry(request.id).or_insert(now);
        }
        measured
    }

    /// Rule 26: notes the delays of given requests that wait no more.
    pub(crate) fn measure(&mut self, cx: &Context, owes: bool, waits: impl Fn(&RequestId) -> bool) {
        let now = self.owed.read(cx.now());
        for (_, given) in self.given.extract_if(.., |id, _| !waits(id)) {
            self.delays.note(now.saturating_sub(given));
        }
        self.owed.set_running(owes, cx.now());
    }

    /// Whether to pass on a request: none is being measured, and one that `came` long ago waits.
    pub(crate) fn wants_sample(&self, cx: &Context, came: Duration) -> bool {
        self.given.is_empty() && cx.has_come(came + self.limit(cx))
    }

    pub(crate) fn on_proposal(&mut self, cx: &Context, from: ReplicaId, sequence: Sequence) {
        if from == cx.primary() {
            self.heard
                .retain(|at| *at > cx.certified && *at != sequence);
            self.heard.push(sequence);
        }
    }

    pub(crate) fn committed(&mut self, cx: &Context, sequence: Sequence, voted: Option<Duration>) {
        if let Some(voted) = voted {
            let heard = cx.is_primary() || self.heard.contains(&sequence);
            self.unheard = self.unheard << 1 | u16::from(!heard);
            self.agreements.note(cx.now().saturating_sub(voted));
        }
    }

    /// How long agreement usually takes.
    pub(crate) const fn agreement(&self) -> Duration {
        self.agreements.median
    }

    pub(crate) fn leave_view(&mut self, cx: &Context) {
        self.views.extend(std::mem::take(&mut self.delays).usual());
        if self.views.len() > cx.members.n {
            self.views.pop_front();
        }
        (self.given, self.heard, self.unheard) = Default::default();
    }

    /// Rule 26: whether the primary is slow: by its delays, once the network was measured too; or
    /// because two rounds among the others mostly take less time than its own link.
    pub(crate) fn is_slow(&self, cx: &Context) -> bool {
        let delay = self.agreements.usual().and(self.delays.usual());
        delay.is_some_and(|it| it > self.limit(cx))
            || (self.unheard.count_ones() > 8 && self.doublings(cx) < SLOWNESS_DOUBLINGS)
    }

    /// Doubles the limit, so that primaries which are all slow alike are kept in the end.
    pub(crate) fn suspected(&mut self, cx: &Context) {
        self.doublings = (self.doublings(cx) + 1).min(SLOWNESS_DOUBLINGS);
        self.doubled_at = cx.now();
    }

    /// Agreement counts only up to a bound, since a primary can stretch it by withholding bodies.
    fn limit(&self, cx: &Context) -> Duration {
        let best = self.views.iter().min().copied().unwrap_or_default();
        let yardstick = best.max(self.agreement().min(cx.short_timeout() / 2));
        SLOWNESS_FLOOR.max(yardstick * SLOWNESS) * (1 << self.doublings(cx))
    }

    fn doublings(&self, cx: &Context) -> u32 {
        let since = cx.now().saturating_sub(self.doubled_at);
        let undone = u32::try_from(since.as_secs() / SLOWNESS_DECAY.as_secs());
        self.doublings.saturating_sub(undone.unwrap_or(u32::MAX))
    }
}

/// The newest measurements, and their median.
#[derive(Debug, Default)]
struct Recent {
    values: [Duration; RECENT_DELAYS],
    noted: usize,
    median: Duration,
}

impl Recent {
    fn note(&mut self, value: Duration) {
        self.values[self.noted % RECENT_DELAYS] = value;
        self.noted += 1;
        let (mut values, count) = (self.values, self.noted.min(RECENT_DELAYS));
        self.median = *values[..count].select_nth_unstable((count - 1) / 2).1;
    }

    /// The median, once there are enough measurements to judge by.
    fn usual(&self) -> Option<Duration> {
        (self.noted >= FEW_DELAYS).then_some(self.median)
    }
}
