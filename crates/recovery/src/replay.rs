//! Decides which calls a replay sends, and what follows if the app fails or responds differently.
//!
//! A call that is not sent is *skipped*, for a [`Reason`]. A strict [`Planner`] never lets an app
//! serve without an acknowledged write, unless that write is void.

mod failed_series;
mod failed_writes;
mod setbacks;
mod skipped;
mod suspects;
mod terms;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::Position;
use failed_series::FailedSeries;
use failed_writes::FailedWrites;
use setbacks::Setbacks;
use skipped::SkippedCalls;
use suspects::Suspects;

pub use skipped::Skipped;
pub use terms::{Call, Certified, Difference, End, Event, Harm, Kind, Reason, Remedy, Step};

/// How often a call that the app does not survive is sent. Once may be an accident; each further
/// attempt costs every replica a restart of its app.
pub const MAX_ATTEMPTS: usize = 2;

/// How often a write with a certified response is replayed to an app that does not survive it.
const MAX_REPLAY_ATTEMPTS: usize = 3;

/// The most replayed writes with a certified 502 that are candidates for a trial.
pub const REMEMBERED_502_WRITES: usize = 4096;

/// The replays of one process to one app, whose starts `I` tells apart.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Planner<I> {
    is_strict: bool,
    /// A version that is not approved yet is always checked strictly, and gets no second try.
    is_new_version: bool,
    /// Whether the app's state outlives a restart.
    is_durable: bool,
    skipped: SkippedCalls,
    /// The last call that failed, and how many times in a row.
    failures: (u64, usize),
    /// The call whose connection the previous instance dropped last. It may have ended it.
    dropped: Option<u64>,
    /// The call that was given up since the last question for it.
    abandoned: Option<u64>,
    suspects: Suspects<I>,
    setbacks: Setbacks,
    /// Unused for a `Durable` app, which has `failed_series` instead.
    failed_writes: FailedWrites,
    failed_series: FailedSeries,
    trials: Trials,
    /// The last call whose replay differed in the running instance.
    last_difference: u64,
}

/// What the replays have met since the app was last up to date.
///
/// A write with a certified 502 may have run on some apps only. If the responses of the other apps
/// are certified afterwards, a replay that sends it differs. Their votes name that write, even if
/// they are too few to void it. A trial without it must repeat every later response, also to reads.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Trials {
    /// The newest such writes that were sent. Others are not tried, so that a `Durable` app gives up
    /// only data that a replay has written.
    sent: BTreeMap<u64, Position>,
    /// Whether the app's state has gone past the write of the trial without it.
    has_skipped: bool,
    /// The call whose differing response has ended the last replay.
    differed: Option<u64>,
    /// Whether nothing else is left to try.
    awaits_votes: bool,
    /// Whether a replay that guessed nothing has ended at a 5xx.
    has_met_error: bool,
}

impl<I: Clone + PartialEq> Planner<I> {
    /// A strict planner that continues from what an earlier process has stored.
    pub fn new(is_durable: bool, stored: Skipped) -> Self {
        Self {
            is_strict: true,
            is_new_version: false,
            is_durable,
            skipped: SkippedCalls::new(stored),
            failures: (0, 0),
            dropped: None,
            abandoned: None,
            suspects: Suspects::new(),
            setbacks: Setbacks::default(),
            failed_writes: FailedWrites::default(),
            failed_series: FailedSeries::default(),
            trials: Trials::default(),
            last_difference: 0,
        }
    }

    /// Whether a write that differs stops a replay, or is only reported.
    pub const fn set_strict(&mut self, is_strict: bool) {
        self.is_strict = is_strict;
    }

    /// Whether the app is a version that is not approved yet.
    pub const fn set_new_version(&mut self, is_new_version: bool) {
        self.is_new_version = is_new_version;
    }

    /// See [`Planner::set_new_version`].
    pub const fn is_new_version(&self) -> bool {
        self.is_new_version
    }

    /// Whether a write that differs stops a replay.
    pub const fn is_strict(&self) -> bool {
        self.is_strict || self.is_new_version
    }

    /// Whether the app must repeat the certified response to this call. A dropped connection is
    /// then a failure, and not its result.
    pub fn requires(&self, call: &Call) -> bool {
        self.is_strict() && call.kind == Kind::Write && call.has_response()
    }

    /// What to do with the next call of a replay. `may_be_voided` is asked only before a stop.
    pub fn next(&mut self, call: &Call, may_be_voided: impl FnOnce() -> bool) -> Step {
        let (ordinal, is_write) = (call.ordinal, call.kind == Kind::Write);
        if matches!(call.kind, Kind::Vote | Kind::Void) {
            self.skipped
                .add_void((call.kind == Kind::Void).then_some(ordinal));
            return Step::Skip(Reason::Agreed);
        }
        if self.setbacks.gives_up_at(ordinal) {
            // No call is shown to be the cause, so none is skipped or may be voided.
            let trial = self.trial_before(call);
            let remedy = trial.map_or(Remedy::Correction, Remedy::Repair);
            return Step::Stop(Harm::Untraced, remedy);
        }
        if self.requires(call) {
            self.skipped.remove(ordinal);
            if self.failures.0 == ordinal && self.failures.1 >= MAX_REPLAY_ATTEMPTS {
                self.failures = (0, 0);
                self.setbacks.explained();
                return self.harmed(call, Harm::NoResponse, may_be_voided());
            }
        }
        let (is_pending, mut step) = (call.certified == Certified::Pending, None);
        if self.suspects.convicts(ordinal) {
            self.setbacks.explained();
            // A response that is not certified yet may be on its way to the client.
            if is_write && (call.has_response() || is_pending) {
                match self.harmed(call, Harm::EndsAfterResponse, may_be_voided()) {
                    ending @ Step::Stop(..) => return ending,
                    skip => step = Some(skip),
                }
            }
            self.abandon(ordinal);
        }
        if self.skipped.stored().calls.contains(&ordinal) {
            self.skipped.witness(ordinal);
            if is_write && is_pending {
                self.skipped.await_confirmation(call);
            } else if is_write && call.has_response() && step.is_none() {
                return self.harmed(call, Harm::Earlier, false);
            }
            return step.unwrap_or(Step::Skip(Reason::Harmful));
        }
        if is_write && self.omits(call) {
            return Step::Skip(Reason::Failed);
        }
        if is_write && matches!(call.certified, Certified::Broken | Certified::Unknown) {
            if self.skipped.stored().trial == Some(ordinal) {
                self.trials.has_skipped = true;
                return Step::Skip(Reason::Trial);
            }
            self.trials.sent.insert(ordinal, call.position);
            if self.trials.sent.len() > REMEMBERED_502_WRITES {
                self.trials.sent.pop_first();
            }
        }
        Step::Send
    }

    fn omits(&mut self, call: &Call) -> bool {
        if self.is_durable {
            self.failed_series.skips(call.ordinal, call.certified)
        } else {
            self.failed_writes.skips(call.ordinal, call.certified)
        }
    }

    /// The app does not survive a write that a client may rely on. No void is offered during a
    /// trial, which may be the cause.
    fn harmed(&mut self, call: &Call, harm: Harm, may_be_voided: bool) -> Step {
        let is_plain = self.is_strict && !self.is_new_version && self.trial_before(call).is_none();
        if may_be_voided && is_plain {
            return Step::Stop(harm, Remedy::Void);
        }
        let skip = Step::Skip(Reason::Lost(harm));
        self.differed(call).map_or(skip, |it| Step::Stop(harm, it))
    }

    fn trial_before(&self, call: &Call) -> Option<u64> {
        self.skipped.stored().trial.filter(|it| *it < call.ordinal)
    }

    fn differed(&mut self, call: &Call) -> Option<Remedy> {
        self.last_difference = call.ordinal;
        let own = (self.is_strict() && call.kind == Kind::Write).then_some(call.ordinal);
        // All data that lacks the write of a trial is wrong, even if it lacks this call too.
        self.trial_before(call).or(own).map(Remedy::Repair)
    }

    /// A call has not got its certified response. Without a remedy, the replay goes on.
    pub fn judge(&mut self, call: &Call, difference: Difference) -> Option<Remedy> {
        let (ordinal, is_write) = (call.ordinal, call.kind == Kind::Write);
        if difference == Difference::Refused {
            return self.differed(call);
        }
        self.last_difference = ordinal;
        let is_revived = call.is_failed_write() && difference == Difference::Success;
        if call.is_failed_write()
            && self.collects_failed_writes()
            && (!is_revived || self.failed_writes.revive(ordinal, call.was_never_compared))
        {
            return None;
        }
        if difference == Difference::Excused || self.is_collecting() {
            return None;
        }
        if is_write {
            self.failed_writes.note_difference(false);
        }
        let is_guessing = self.failed_writes.depends_on(ordinal);
        let remedy = self.differed(call);
        let remedy = remedy.or(is_guessing.then_some(Remedy::Retry))?;
        if !self.is_new_version {
            self.failed_writes.note_difference(true);
            self.trials.differed = Some(ordinal);
            self.trials.has_met_error |= difference == Difference::Failure && !is_guessing;
            if is_revived && self.is_durable {
                self.failed_series.note_success(ordinal);
            }
        }
        Some(remedy)
    }

    /// Whether [`Planner::judge`] must also learn of a failed write that succeeds, and has no
    /// response to compare.
    pub const fn collects_failed_writes(&self) -> bool {
        !self.is_durable && !self.is_new_version
    }

    /// Whether the app has a write that had failed. The replay then only collects evidence for the
    /// next one, and its differences mean nothing.
    pub const fn is_collecting(&self) -> bool {
        self.failed_writes.has_revived()
    }

    /// Whether the app lacks a write that had failed, and has succeeded in an earlier replay.
    pub fn has_omitted(&self) -> bool {
        self.failed_writes.has_omitted()
    }

    /// A replay has sent its last call. Returns whether the app must be rebuilt with other failed
    /// writes, before it is used in any way.
    pub fn needs_another_replay(&mut self) -> bool {
        self.failed_writes.review()
    }

    /// The replay has given other data than the app had. Returns whether the app must be rebuilt with other
    /// failed writes.
    pub fn doubt_omissions(&mut self) -> bool {
        self.failed_writes.doubt()
    }

    /// After [`Planner::retry`] has failed: whether the cause may pass, since the app gave a 5xx.
    pub fn may_pass(&mut self) -> bool {
        std::mem::take(&mut self.trials.has_met_error) && !self.is_durable
    }

    /// A call has failed on a reused connection. That does not count against it, since the next
    /// replay sends it on a new one. Returns whether this replay goes on.
    pub fn tolerates_failure_on_reuse(&mut self, call: &Call) -> bool {
        let is_needed = call.has_response() || call.certified == Certified::Pending;
        if !is_needed {
            self.failed_writes.note_failure_on_reuse();
        }
        !is_needed
    }

    /// Records a response. `replayed` is its time, if it was part of a replay.
    pub fn responded(&mut self, instance: &I, call: u64, replayed: Option<Duration>) {
        self.suspects.responded(instance, call, replayed);
        if replayed.is_none() {
            self.setbacks = Setbacks::default();
        }
    }

    /// The instance that responded last, unless its end is known.
    pub fn last_instance(&self) -> Option<&I> {
        self.suspects.last()
    }

    /// How long the replay must pause after this call, and what it looks for. It is asked once.
    pub fn pause_after(&mut self, call: u64) -> Option<(Duration, End)> {
        self.suspects.pause_after(call)
    }

    /// The app has dropped this call's connection. Returns whether the previous instance ended after
    /// it did so. If this one does too, the next call would be blamed.
    pub fn expects_exit(&mut self, call: u64) -> bool {
        self.dropped.take_if(|it| *it == call).is_some()
    }

    /// Takes note of an event. `now` counts from any fixed moment.
    pub fn observe(&mut self, event: Event, now: Duration) {
        match event {
            Event::Rebuilding => {
                self.failed_writes.start_over();
                self.skipped.start_over();
                (self.last_difference, self.trials.has_skipped) = (0, false);
                self.observe(Event::Replaying, now);
            }
            Event::Replaying => (self.trials.differed, self.trials.awaits_votes) = (None, false),
            Event::UpToDate => {
                self.failed_writes.note_up_to_date();
                self.setbacks = Setbacks::default();
                let has_skipped = std::mem::take(&mut self.trials).has_skipped;
                if let Some(call) = self.skipped.stored().trial.filter(|_| has_skipped) {
                    self.skipped.add(call);
                    self.skipped.witness(call);
                }
                self.skipped.set_trial(None);
            }
            Event::Failed(call) => {
                self.setbacks.failed();
                let (last, count) = self.failures;
                self.failures = (call, if last == call { count + 1 } else { 1 });
                if self.failures.1 >= MAX_ATTEMPTS {
                    self.abandon(call);
                }
            }
            Event::Abandoned(call) => self.abandon(call),
            Event::Passed(call) => self.skipped.witness(call),
            Event::Stored(call) => self.skipped.remove(call),
            Event::Unacknowledged(call) => self.skipped.confirm(call),
            Event::Dropped(call) => self.dropped = Some(call),
            Event::Survived(pause) => self.suspects.survived(pause),
            Event::Ended(end) => {
                self.setbacks.failed();
                self.suspects.ended(end, now);
            }
            Event::Stopped => self.suspects.stopped(),
            Event::Unblocked => self.suspects.explained(),
            Event::Trial(call) => self.skipped.set_trial(Some(call)),
            Event::Diverged { kept } => {
                self.skipped.clear(kept);
                self.failed_writes = FailedWrites::default();
            }
        }
    }

    fn abandon(&mut self, call: u64) {
        self.abandoned = Some(call);
        self.skipped.add(call);
        self.suspects.explained();
    }

    /// The call that replays skip from now on, because the app does not survive it. It is told once.
    pub const fn take_abandoned(&mut self) -> Option<u64> {
        self.abandoned.take()
    }

    /// What must be stored before the last decision takes effect, if that has changed.
    pub fn take_unstored(&mut self) -> Option<&Skipped> {
        self.skipped.take_unstored()
    }

    /// A `Durable` app continues from its data. `last_failed` is the last write that failed on it,
    /// and `culprits` has what [`Planner::take_culprit`] has named.
    pub fn resume(&mut self, last_failed: u64, culprits: &BTreeSet<u64>) {
        self.failed_series = FailedSeries::new(last_failed, culprits);
    }

    /// After a stop: the failed write that a `Durable` app has just executed with success.
    pub fn take_culprit(&mut self) -> Option<u64> {
        self.failed_series.take_culprit()
    }

    /// After a stop for this reason: plans a rebuild that omits other failed writes. A restart takes no
    /// write out of a `Durable` app's data.
    ///
    /// # Errors
    /// The reason to report, if only the votes of other replicas can still help.
    pub fn retry(&mut self, reason: String) -> Result<(), String> {
        let planned = if self.is_durable {
            Err(reason)
        } else {
            self.failed_writes.retry(reason)
        };
        self.trials.awaits_votes |= planned.is_err();
        planned
    }

    /// The last call before the differing response at which the replica has stopped.
    pub fn last_equal_call(&self) -> Option<u64> {
        let differed = self.trials.differed.filter(|_| self.trials.awaits_votes);
        differed?.checked_sub(1)
    }

    /// The write for the next trial, newest first. After the last, replays send them all again.
    pub fn next_trial(&mut self, is_voted: impl Fn(Position) -> bool) -> Option<u64> {
        let (trials, failed) = (&mut self.trials, self.skipped.stored().trial);
        // A trial also fails if the app does not survive a later write.
        let differed = trials.differed.or(failed).filter(|_| trials.awaits_votes)?;
        // A guess among the failed writes may have ended the replay of other apps early.
        let stored = self.is_durable.then_some(differed);
        let end = failed.into_iter().chain(stored).min().unwrap_or(u64::MAX);
        let next = trials.sent.range(..end).rfind(|it| is_voted(*it.1));
        let next = next.map(|(call, _)| *call);
        if next.is_none() && failed.is_some() {
            (trials.differed, trials.awaits_votes, trials.has_skipped) = (None, false, false);
            self.skipped.set_trial(None);
        }
        next
    }

    /// The first skipped write that the others may still acknowledge, with the sequence of its batch.
    pub fn first_unconfirmed(&self) -> Option<(u64, u64)> {
        let first = self.skipped.stored().unconfirmed.first_key_value();
        first.map(|(call, batch)| (*call, *batch))
    }

    /// Whether the app's state is known to lack this call.
    pub fn has_skipped(&self, call: u64) -> bool {
        self.skipped.stored().calls.contains(&call)
            || self.skipped.lacks_void(call)
            || self.failed_writes.skipped().contains(&call)
            || (self.trials.has_skipped && self.skipped.stored().trial == Some(call))
    }

    /// The calls that are skipped because the app does not survive them, unless they are void.
    pub fn harmful(&self) -> impl DoubleEndedIterator<Item = u64> {
        let calls = self.skipped.stored().calls.iter().copied();
        calls.filter(|it| !self.skipped.lacks_void(*it))
    }

    /// The app's state lacks these void calls, or the state that had them is given up.
    pub fn note_void(&mut self, calls: impl IntoIterator<Item = u64>) {
        self.skipped.add_void(calls);
    }

    /// Rule 60: the skipped calls that are not void, and after which every response was certified.
    pub fn unmissed(&self) -> BTreeSet<u64> {
        let calls = self.skipped.witnessed().chain(self.failed_writes.skipped());
        let is_open = |it: &u64| *it > self.last_difference && !self.skipped.lacks_void(*it);
        calls.copied().filter(is_open).collect()
    }
}
