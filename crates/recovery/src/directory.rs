//! Rules 81 to 86: the life of a `Directory` app at one member, without I/O.
//!
//! A [`Member`] is told [`Event`]s, and is asked for its next step with a [`View`] of its disk and of
//! its peers. Nothing in it is stored, so a new process begins with a new one.
//!
//! | Question | Method | File |
//! |---|---|---|
//! | May the app's files be replaced? | [`Member::before_replacing`] | `kept_files.rs` |
//! | Has the replay reproduced them? | [`Member::after_replaying`] | `kept_files.rs` |
//! | Is a restart point passed or skipped? | [`View::step_at`] | `skipping.rs` |
//! | What follows from the administrator's orders? | [`Member::duty`] | `adoption.rs` |
//! | What does the member say and submit? | [`Member::report`], [`Member::request`] | this one |
//! | Has a stop of the service had its last point? | [`Member::may_stop`] | `stopping.rs` |
//! | What is the administrator advised? | [`Member::remedy`] | `remedy.rs` |

mod adoption;
mod kept_files;
mod remedy;
mod skipping;
mod stopping;
mod view;

use adoption::Adoption;
pub use adoption::{Duty, Obstacle};
use byzantine_proof::Digest;
use kept_files::KeptFiles;
pub use kept_files::{CheckStep, CopyStep, Held, Permit};
pub use skipping::PointStep;
use stopping::Stopping;
pub use view::{Approval, Condition, Report, Seat, Statement, Stop, View};

use crate::point_votes::{LastPoint, PointVote, PointVoter};
use crate::restart_schedule::RestartPlace;

/// How the files of a replay compare with the kept ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Comparison {
    /// They have the same content.
    Equal,
    /// Only files other than `SQLite` databases differ.
    OtherFiles,
    /// Such a database differs.
    OtherDatabases,
}

/// What has happened at a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// So many milliseconds have passed.
    Elapsed(u64),
    /// The last restart point that the order has reached, and its last call for the app.
    Ordered(LastPoint, u64),
    /// This call has committed, whether or not the app gets it.
    Committed(u64),
    /// No process of the app is alive any more.
    Stopped,
    /// After [`CopyStep::Verify`]: the last call in the newest snapshot that can be restored.
    Verified(Option<u64>),
    /// After [`CopyStep::Keep`]: whether the copy is durable and verified.
    Copied(bool),
    /// The app starts on files whose last call is this one.
    Started(u64),
    /// After a [`CheckStep`] that compares: the result.
    Compared(Comparison),
    /// The app has stopped at this call, and gets no more.
    Halted(u64),
    /// The app's files give way to the snapshot of other members, and must be kept.
    Superseded,
    /// A halted app is rebuilt.
    Resumed,
    /// After [`Duty::Check`]: the first acknowledged write that the approved files lack.
    Checked(Option<u64>),
    /// Whether the app came up on the files with this digest.
    Tried(Digest, bool),
    /// After [`Duty::Promise`]: whether the promise is durable.
    Promised(bool),
    /// The log has the adoption of these files at this place.
    Adopted(Digest, RestartPlace),
    /// The sidecar's gateway has finished its requests after a stop signal.
    Drained,
    /// The sidecar waits no longer for a last restart point.
    Left,
}

/// One member's part in the life of a `Directory` app.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Member {
    is_crash_safe: bool,
    last_point: LastPoint,
    last_call: u64,
    committed: u64,
    /// The call at which the app has halted, and for how many milliseconds.
    halted: Option<(u64, u64)>,
    kept_files: KeptFiles,
    adoption: Adoption,
    stopping: Option<Stopping>,
}

impl Member {
    /// One whose app has not started. Unless `is_strict`, its administrator accepts a changed history.
    pub fn new(is_crash_safe: bool, is_strict: bool) -> Self {
        Self {
            is_crash_safe,
            kept_files: KeptFiles::new(is_strict),
            ..Self::default()
        }
    }

    /// Takes note of an event.
    pub fn observe(&mut self, mut event: Event) {
        match event {
            // Other files may be saved by a timer, and stale copies would veto a correct replay.
            Event::Compared(Comparison::OtherFiles) if !self.is_crash_safe => {
                event = Event::Compared(Comparison::Equal);
            }
            Event::Elapsed(time) => {
                if let Some((_, since)) = &mut self.halted {
                    *since = since.saturating_add(time).min(remedy::STALL_MS);
                }
            }
            Event::Ordered(point, call) => (self.last_point, self.last_call) = (point, call),
            Event::Committed(call) => self.committed = self.committed.max(call),
            Event::Halted(call) => self.halted = Some((call, 0)),
            Event::Resumed => self.halted = None,
            Event::Superseded => self.kept_files.demand_copy(),
            Event::Left => self.stopping = None,
            _ => {}
        }
        self.kept_files.observe(event);
        self.adoption.observe(event);
        if let Some(stopping) = &mut self.stopping {
            stopping.observe(event);
        }
    }

    /// The last restart point that the order has reached.
    pub const fn last_point(&self) -> LastPoint {
        self.last_point
    }

    /// The last call that is meant for the app.
    pub const fn last_call(&self) -> u64 {
        self.last_call
    }

    /// What it tells the other members.
    pub fn report(&self, view: &View) -> Report {
        let app = self.condition(view);
        let is_shown = app != Condition::Serving && self.kept_files.shows_copy();
        let vote = || self.vote(view).map(Statement::Vote);
        Report {
            app,
            newest: view.offered,
            stop: self.stopping.as_ref().map(Stopping::stage),
            skips: view.skips.clone(),
            statement: self.endorsement(view).and_then(Result::ok).or_else(vote),
            kept: view.kept.filter(|_| is_shown),
        }
    }

    /// The peers whose statements, with that of its own report, would make a restart point now.
    pub fn request(&self, view: &View, own: &Report) -> Option<Vec<u8>> {
        let seat = view.seat?;
        let all = view.peers.iter().map(|(id, it)| (*id, it));
        let all = all.chain([(seat.replica, own)]);
        let signed = all.filter_map(|(id, it)| Some((id, it.statement?)));
        if let Some(adoption @ Statement::Adoption { after, .. }) = own.statement {
            // A request that comes too late takes a call, and so outdates the next signatures too.
            if after < self.committed {
                return None;
            }
            let equal = signed.filter(|it| it.1 == adoption).map(|it| it.0);
            return Some(equal.collect()).filter(|it: &Vec<u8>| it.len() >= seat.quorum);
        }
        let votes = signed.filter_map(|(id, it)| Some((id, it.vote()?)));
        let (members, votes): (Vec<u8>, Vec<PointVote>) =
            votes.filter(|it| it.1.covering() <= self.last_call).unzip();
        let is_enough = view.can_request
            && own.app == Condition::Serving
            && self.last_call > self.last_point.ordinal()
            && (self.last_point).yields_to(&votes, seat.weak_quorum, view.time);
        is_enough.then_some(members)
    }

    fn condition(&self, view: &View) -> Condition {
        match view.app {
            Condition::Serving => Condition::Serving,
            Condition::Differs if self.halted.is_some() => Condition::Differs,
            _ if self.kept_files.is_waiting() => Condition::Waiting,
            _ => Condition::Starting,
        }
    }

    /// The call at which its replay has differed.
    pub fn differs_at(&self, view: &View) -> Option<u64> {
        let halted = self.halted.filter(|_| view.app == Condition::Differs);
        halted.map(|(call, _)| call)
    }

    /// Whether its files may go into a snapshot. That would make final what `replay: Report` has
    /// given up while there is a copy.
    fn is_settled(&self, view: &View) -> bool {
        view.app == Condition::Serving && (view.kept.is_none() || self.kept_files.is_settled())
    }

    fn vote(&self, view: &View) -> Option<PointVote> {
        if !view.can_request {
            return None;
        }
        // A vote for a later call would count again after each point until then.
        let asked = view.demanded.filter(|it| *it <= self.last_call);
        // Rule 86: a snapshot saves the others' files before their replays can differ too.
        let doubted = view.kept.filter(|_| self.kept_files.has_other_files());
        let doubted = doubted.map(|it| it.finished.min(self.last_call));
        let doubted = doubted.filter(|it| *it > self.last_point.ordinal());
        // Rule 89: a point that has not repaired the app calls for the next one.
        let opposed = view.opposed.map(|_| self.last_point.ordinal() + 1);
        let opposed = opposed.filter(|it| *it <= self.last_call && self.is_settled(view));
        let voter = PointVoter {
            last_point: self.last_point,
            last_call: self.last_call,
            demanded: asked.max(self.stopping.as_ref().and_then(Stopping::covering)),
            differs_at: self.differs_at(view).or(doubted).or(opposed),
            is_serving: self.is_settled(view),
            is_crash_safe: self.is_crash_safe,
        };
        let others = view.reports().filter_map(|it| it.statement?.vote());
        voter.vote(&others.collect::<Vec<_>>(), view.time)
    }
}
