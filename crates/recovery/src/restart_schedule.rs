//! Places the scheduled restart points of a `Directory` app: at the first idle moment after
//! `restartEvery` calls, or at the latest after `restartAtMost` calls.

use std::ops::Range;

use byzantine_consensus::{CallTimes, Sequence, UnixMillis};

/// Finds the next scheduled restart point from the committed order alone.
///
/// Committed batches may be passed in any order and repeatedly. Only a batch that directly follows
/// the known ones is used, so a missing batch can delay a point but never move it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RestartSchedule {
    every: u64,
    at_most: u64,
    origin: u64,
    /// The call that the first point follows, whatever the rule says; otherwise 0.
    first: u64,
    seen: Seen,
}

/// The place of a restart point.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RestartPlace {
    /// The last call before it.
    pub ordinal: u64,
    /// A sequence up to which all calls precede it.
    pub sequence: Sequence,
    /// The time at which the app stops and starts: that of a call, rounded down.
    pub time: UnixMillis,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Seen {
    Nothing,
    /// The point lies here, unless the next sequence has a call.
    Candidate(RestartPlace),
    Point(RestartPlace),
}

impl RestartPlace {
    /// The place after this call, in this sequence and at this agreed time.
    pub const fn new(ordinal: u64, sequence: Sequence, time: UnixMillis) -> Self {
        Self {
            ordinal,
            sequence,
            time,
        }
    }

    /// Rule 82: the place directly after a request, which is one of the calls of this sequence.
    pub fn after_request(
        ordinal: u64,
        (sequence, times, calls): (Sequence, CallTimes, &Range<u64>),
    ) -> Self {
        let is_last = ordinal + 1 == calls.end;
        Self {
            ordinal,
            sequence: if is_last {
                sequence
            } else {
                sequence.previous()
            },
            time: times.of(ordinal).millis(),
        }
    }
}

impl RestartSchedule {
    /// A point is due `every` calls after the call `origin`, and forced `at_most` calls after it.
    /// If `at_most` is absent or not above `every`, the point does not wait for an idle moment.
    pub fn new(every: u64, at_most: Option<u64>, origin: u64) -> Self {
        Self {
            every,
            at_most: at_most.unwrap_or(every).max(every),
            origin,
            first: 0,
            seen: Seen::Nothing,
        }
    }

    /// Counts from this call: that of a point, of a snapshot, or of a version's floor. From
    /// `u64::MAX` on there is no point.
    pub const fn count_from(&mut self, origin: u64) {
        self.origin = origin;
        self.seen = Seen::Nothing;
    }

    /// Rule 75: puts the first point exactly after this call. True if that changes its place.
    pub const fn begin_after(&mut self, call: u64) -> bool {
        let is_new = self.first != call;
        if is_new {
            self.first = call;
            self.seen = Seen::Nothing;
        }
        is_new
    }

    /// The call from which the schedule counts.
    pub const fn origin(&self) -> u64 {
        self.origin
    }

    /// The fewest calls between two points.
    pub const fn every(&self) -> u64 {
        self.every
    }

    /// Whether points do not wait for idle moments.
    pub const fn is_exact(&self) -> bool {
        self.every == self.at_most || self.origin < self.first
    }

    /// The call from which on the next point is due.
    pub const fn due(&self) -> u64 {
        self.after(self.every)
    }

    /// The next point, once it is known.
    pub const fn point(&self) -> Option<RestartPlace> {
        match self.seen {
            Seen::Point(place) => Some(place),
            _ => None,
        }
    }

    /// The last call that is known to precede the next point.
    pub const fn last_call(&self) -> u64 {
        match self.seen {
            Seen::Nothing => self.due(),
            Seen::Candidate(place) | Seen::Point(place) => place.ordinal,
        }
    }

    /// The first call whose batch [`Self::observe`] needs.
    pub(crate) const fn first_needed_call(&self) -> u64 {
        if self.is_exact() {
            self.due().saturating_add(1)
        } else {
            self.due()
        }
    }

    /// The sequence that [`Self::observe`] needs next, while a point is due but not yet placed.
    pub fn needed_sequence(&self) -> Option<Sequence> {
        match self.seen {
            Seen::Candidate(place) => Some(place.sequence.next()),
            _ => None,
        }
    }

    /// Whether this call, as the first of this sequence, would precede the next point.
    pub fn admits(&self, sequence: Sequence, ordinal: u64) -> bool {
        let continues = self.needed_sequence() == Some(sequence)
            && ordinal - 1 == self.last_call()
            && ordinal <= self.forced();
        ordinal <= self.last_call() || continues
    }

    /// Whether the end of this sequence, after so many calls, is known to precede the next point.
    pub fn covers(&self, sequence: Sequence, calls: u64) -> bool {
        let is_candidate = self.needed_sequence() == Some(sequence.next());
        calls < self.last_call() || (is_candidate && calls == self.last_call())
    }

    /// Rule 66: takes note of the calls of a committed sequence, or of some consecutive ones. For a
    /// sequence without any, the range is empty and starts at the number of the next call. Such a
    /// sequence is the idle moment for which a due point waits.
    pub fn observe(&mut self, sequence: Sequence, times: impl Into<CallTimes>, calls: &Range<u64>) {
        match self.seen {
            Seen::Nothing if calls.contains(&self.first_needed_call()) => {}
            Seen::Candidate(last) if calls.start == last.ordinal + 1 => {
                let has_gap = sequence > last.sequence.next();
                if has_gap || (calls.is_empty() && sequence > last.sequence) {
                    self.seen = Seen::Point(last);
                    return;
                }
            }
            _ => return,
        }
        if calls.is_empty() {
            return;
        }
        let (last, forced) = (calls.end - 1, self.forced());
        let times = times.into();
        let time = |call| times.of(call).millis();
        self.seen = if last > forced {
            Seen::Point(RestartPlace::new(
                forced,
                sequence.previous(),
                time(forced + 1),
            ))
        } else {
            Seen::Candidate(RestartPlace::new(last, sequence, time(last)))
        };
    }

    /// Rule 75: no point may precede the first one, because a single process ran the calls before it.
    pub(crate) const fn allows_point_after(&self, call: u64) -> bool {
        call > self.first
    }

    /// Rule 46: whether a pause after this call can be a later point than the one at the origin.
    pub(crate) const fn allows_pause_after(&self, call: u64) -> bool {
        call > self.origin && call >= self.first
    }

    /// Whether a pause after this call comes before the next point. A due point lies at the pause at
    /// the latest, which is an idle moment. A forced one would have to wait for the next call.
    pub(crate) const fn yields_to_pause_after(&self, call: u64) -> bool {
        call < self.due() || (call == self.due() && self.is_exact())
    }

    const fn forced(&self) -> u64 {
        self.after(self.at_most)
    }

    const fn after(&self, calls: u64) -> u64 {
        if self.origin < self.first {
            return self.first;
        }
        self.origin.saturating_add(calls)
    }
}
