//! Finds the next restart point of any kind: one that the members request, the pause of a switch, one
//! after a recovery, or one that [`RestartSchedule`] places by the number of calls.
//!
//! The executor learns the order from the batches that it runs, and otherwise from the ledger. An
//! idle point has the time of the call before it, because the next one may not exist yet.
//!
//! The rule is not in the log, so these checks keep replicas from differing in it unnoticed:
//!
//! | Check | Covers |
//! |---|---|
//! | The default of `restartAtMost` is the file `restart-at-most` beside the secret. Only the creation of a service writes it, and each new replica pins it beside its keys. | Existing services, replacements, backups, and remote members, who copy the whole Secret |
//! | It is written only from behavior version 3 on, and `restartAtMost` is an unknown setting to earlier sidecars | Earlier releases, which refuse to start |
//! | The part `state` of the fingerprint covers the rule that counts | Remote members |
//! | A sidecar refuses another rule than its app version has run with | An edited configuration |
//! | A replica warns in its status if f+1 peers have a snapshot between its own last two points | Everything else, after the first point |
//!
//! The log does not record skipped points either: each replica does, and a new one learns them from
//! the others. In the replay of a point behind which a write was acknowledged, an app that has
//! stopped cleanly before is tried without a limit, since a skip would change the history.

use std::ops::Range;

use byzantine_consensus::{CallTimes, Sequence};
use byzantine_proof::Digest;

use crate::point_votes::{LastPoint, PointVote};
use crate::restart_schedule::{RestartPlace, RestartSchedule};

/// What an ordered call is, as far as restart points are concerned. Signatures are checked already.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PointRequest {
    /// It has the form of a member's request, and asks for no point.
    Nothing,
    /// The votes of distinct members, and f+1 in their configuration.
    Votes(Vec<PointVote>, usize),
    /// A quorum continues from the kept files with this digest.
    Adoption(Digest),
}

/// Why there is a restart point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PointCause {
    /// The number of calls.
    Schedule,
    /// The votes of f+1 members.
    Votes,
    /// The kept files with this digest take the place of the app's.
    Adoption(Digest),
    /// The service has paused for a switch.
    Pause,
    /// The next call is the first after a recovery. If this is the call of the previous point, there is
    /// no new one: the app only starts there again.
    Recovery,
}

/// Finds the next restart point from the committed order alone. Any call may
/// request a point, so the results cover only the calls that were observed without a gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PointFinder {
    schedule: RestartSchedule,
    last_point: LastPoint,
    seen: u64,
    last_app_call: u64,
    requested: Option<(RestartPlace, PointCause)>,
    /// The first pause that follows a call after the previous point.
    pause: Option<RestartPlace>,
    /// The last sequence that the next recovery has kept or carried.
    recovered: Option<Sequence>,
}

impl PointFinder {
    /// A finder that has observed no call after the schedule's origin.
    pub const fn new(schedule: RestartSchedule) -> Self {
        let origin = schedule.origin();
        Self {
            schedule,
            last_point: LastPoint::new(origin, 0),
            seen: origin,
            last_app_call: origin,
            requested: None,
            pause: None,
            recovered: None,
        }
    }

    /// Rule 46: adds the pauses of the log, in their order. They must include each one that precedes
    /// an observed call, and must be given again after [`Self::count_from`].
    #[must_use]
    pub fn with_pauses(self, pauses: impl IntoIterator<Item = RestartPlace>) -> Self {
        let is_next = |pause: &RestartPlace| self.schedule.allows_pause_after(pause.ordinal);
        let pause = pauses.into_iter().find(is_next);
        Self { pause, ..self }
    }

    /// Whether a pause lies ahead. It is a point unless another one follows the same call.
    pub const fn has_pause(&self) -> bool {
        self.pause.is_some()
    }

    /// Counts from this point.
    pub const fn count_from(&mut self, point: LastPoint) {
        self.schedule.count_from(point.ordinal());
        *self = Self {
            last_point: point,
            ..Self::new(self.schedule)
        };
    }

    /// Rule 75: puts the first point exactly after this call. True if that changes its place.
    pub const fn begin_after(&mut self, call: u64) -> bool {
        let is_new = self.schedule.begin_after(call);
        if is_new {
            self.start_over();
        }
        is_new
    }

    /// Rule 107: puts a point before the first call after this sequence. Call it before each
    /// [`Self::observe`].
    pub const fn renew_after(&mut self, sequence: Option<Sequence>) {
        self.recovered = sequence;
    }

    /// Forgets the observed calls, and counts from the previous point again.
    pub const fn start_over(&mut self) {
        self.count_from(self.last_point);
    }

    /// The scheduled points.
    pub const fn schedule(&self) -> &RestartSchedule {
        &self.schedule
    }

    /// The previous point, or the requested point or pause after it once that is certain.
    pub fn last_point(&self) -> LastPoint {
        let next = self.certain_pause().or_else(|| self.certain_request());
        next.map_or(self.last_point, |(it, _)| {
            LastPoint::new(it.ordinal, it.time.0)
        })
    }

    /// The last observed call that is meant for the app.
    pub const fn last_app_call(&self) -> u64 {
        self.last_app_call
    }

    /// The call whose batch [`Self::observe`] needs next, unless a requested point has been found.
    pub fn needed_call(&self) -> Option<u64> {
        self.requested
            .is_none()
            .then(|| self.seen.saturating_add(1))
    }

    /// The next point, once it is known. Of two after the same call, the requested one counts, and
    /// a pause replaces only a forced one, such as that of a recovery.
    pub fn point(&self) -> Option<(RestartPlace, PointCause)> {
        let scheduled = self.schedule.point().filter(|it| it.ordinal <= self.seen);
        self.certain_pause()
            .or_else(|| self.certain_request())
            .or_else(|| Some((scheduled?, PointCause::Schedule)))
    }

    /// The last call that is known to precede the next point.
    pub fn last_call(&self) -> u64 {
        let last = self.schedule.last_call().min(self.seen);
        self.pause.map_or(last, |pause| last.min(pause.ordinal))
    }

    /// Whether no requested point and no pause lies at or before this call.
    pub fn is_clear_through(&self, call: u64) -> bool {
        self.pause.is_none_or(|pause| call < pause.ordinal)
            && (call < self.seen || (call == self.seen && self.requested.is_none()))
    }

    /// Takes note of a committed sequence whose requests are not at hand; see [`RestartSchedule::observe`].
    pub fn observe_calls(
        &mut self,
        sequence: Sequence,
        times: impl Into<CallTimes>,
        calls: &Range<u64>,
    ) {
        self.schedule.observe(sequence, times, calls);
    }

    /// Rule 82: takes note of all calls of a committed sequence. `request` is `None` for a call that
    /// is meant for the app.
    pub fn observe(
        &mut self,
        (sequence, times, calls): (Sequence, impl Into<CallTimes>, Range<u64>),
        mut request: impl FnMut(u64) -> Option<PointRequest>,
    ) {
        let times = times.into();
        self.observe_calls(sequence, times, &calls);
        while let Some(ordinal) = self.needed_call().filter(|it| calls.contains(it)) {
            if self.follows_recovery(sequence, ordinal) {
                let (last, time) = (ordinal - 1, times.of(ordinal).millis());
                let place = RestartPlace::new(last, sequence.previous(), time);
                self.requested = Some((place, PointCause::Recovery));
                return;
            }
            self.seen = ordinal;
            let place = RestartPlace::after_request(ordinal, (sequence, times, &calls));
            let cause = match request(ordinal) {
                None => {
                    self.last_app_call = ordinal;
                    continue;
                }
                Some(_) if !self.schedule.allows_point_after(ordinal) => continue,
                Some(PointRequest::Adoption(digest)) => PointCause::Adoption(digest),
                Some(PointRequest::Votes(mut votes, weak_quorum))
                    if self.last_app_call > self.last_point.ordinal() =>
                {
                    // A vote for a later call stays open after this point, so counting it here
                    // would let one vote cause any number of points.
                    votes.retain(|it| it.covering() <= ordinal);
                    if !self.last_point.yields_to(&votes, weak_quorum, place.time.0) {
                        continue;
                    }
                    PointCause::Votes
                }
                Some(_) => continue,
            };
            self.requested = Some((place, cause));
        }
    }

    /// Continues at this call, because the history has none between the last observed call and it.
    pub fn skip_to(&mut self, call: u64) {
        if self.requested.is_none() {
            self.seen = self.seen.max(call.saturating_sub(1));
        }
    }

    /// The pause, once no other point can precede it.
    fn certain_pause(&self) -> Option<(RestartPlace, PointCause)> {
        let pause = self.pause?;
        // The point of a recovery is placed only by the next call, so a pause has come before it.
        let is_later = |(place, cause): (RestartPlace, PointCause)| {
            place.ordinal > pause.ordinal
                || (place.ordinal == pause.ordinal && cause == PointCause::Recovery)
        };
        let is_first = pause.ordinal <= self.seen
            && self.schedule.yields_to_pause_after(pause.ordinal)
            && self.requested.is_none_or(is_later);
        is_first.then_some((pause, PointCause::Pause))
    }

    /// Rule 107: whether a recovery puts a point before this call. It puts none before the first call,
    /// and none beside a scheduled point, which replicas may have passed while they were idle.
    fn follows_recovery(&self, sequence: Sequence, call: u64) -> bool {
        self.recovered.is_some_and(|last| last < sequence)
            && call > 1
            && self.schedule.allows_point_after(call)
            && (self.schedule.point()).is_none_or(|point| point.ordinal >= call)
    }

    /// The requested point, once no scheduled point can precede it. An earlier point would change
    /// whether the request's votes count.
    fn certain_request(&self) -> Option<(RestartPlace, PointCause)> {
        self.requested
            .filter(|(it, _)| it.ordinal <= self.schedule.last_call())
    }
}
