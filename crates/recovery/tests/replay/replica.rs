//! A replica in miniature: a planner, its stored markers, a log and an app. `cases.txt` explains the
//! letters and words. The app's state is the set of calls that it has executed correctly.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use byzantine_recovery::Position;
use byzantine_recovery::replay::{
    Call, Certified, Difference, End, Event, Kind, Planner, Reason, Remedy, Skipped, Step,
};

pub(crate) struct Setup {
    pub(crate) is_durable: bool,
    pub(crate) is_strict: bool,
    pub(crate) is_new_version: bool,
    /// What the disk makes of the markers.
    pub(crate) stores: fn(Skipped) -> Skipped,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Input {
    Equal,
    Differs,
    Fails,
    Crash,
    StoresAndCrashes,
    Hang,
    ExitsAfter,
    Reused,
    Restart,
    Resume,
    Acknowledged,
    Lost,
    Outvoted,
    Void(u64),
    Voted(u64),
}

impl Input {
    pub(crate) fn named(word: &str) -> Self {
        match word.split_once('=') {
            Some(("void", call)) => Self::Void(call.parse().unwrap()),
            Some(("voted", call)) => Self::Voted(call.parse().unwrap()),
            _ => match word {
                "ok" => Self::Equal,
                "differs" => Self::Differs,
                "fails" => Self::Fails,
                "crash" => Self::Crash,
                "stores" => Self::StoresAndCrashes,
                "hang" => Self::Hang,
                "exits" => Self::ExitsAfter,
                "reused" => Self::Reused,
                "restart" => Self::Restart,
                "resume" => Self::Resume,
                "acknowledged" => Self::Acknowledged,
                "lost" => Self::Lost,
                "outvoted" => Self::Outvoted,
                _ => panic!("no such input: {word}"),
            },
        }
    }
}

/// What a replica does.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Act {
    Sends(u64),
    Skips(u64, Reason),
    Reports,
    Stops(Remedy),
    Rebuilds,
    Serves,
}

impl fmt::Display for Act {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sends(call) => write!(formatter, "{call}"),
            Self::Skips(call, reason) => write!(formatter, "{call}:{reason:?}"),
            Self::Reports => write!(formatter, "reports"),
            Self::Stops(remedy) => write!(formatter, "{remedy:?}"),
            Self::Rebuilds => write!(formatter, "/"),
            Self::Serves => write!(formatter, "serves"),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Phase {
    /// The planner has yet to be asked for the next call.
    Planning,
    /// The next call is on its way, and was planned under this letter.
    Sending(u8),
    Serving,
    /// With the call whose voiding would help.
    Halted(Option<u64>),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Replica {
    planner: Planner<()>,
    phase: Phase,
    log: Vec<u8>,
    /// Sets of calls have a bit for each.
    void: u32,
    voted: u32,
    applied: u64,
    executed: u32,
    /// The last call that a `Durable` app has stored. It stores no read and no 5xx.
    stored: u64,
    skipped: Skipped,
    mismatch: Option<u64>,
    culprits: BTreeSet<u64>,
}

type Trace = Vec<Act>;

const fn has(set: u32, call: u64) -> bool {
    set >> call & 1 == 1
}

const fn is_write(letter: u8) -> bool {
    !matches!(letter, b'r' | b'q' | b'v')
}

fn call(ordinal: u64, letter: u8, is_void: bool) -> Call {
    let kind = match letter {
        _ if is_void => Kind::Void,
        b'v' => Kind::Vote,
        _ if is_write(letter) => Kind::Write,
        _ => Kind::Read,
    };
    let certified = match letter {
        b'w' | b'r' => Certified::Success,
        b'x' => Certified::Failure,
        b'-' => Certified::Broken,
        b'?' => Certified::Unknown,
        b'p' | b'q' => Certified::Pending,
        _ => Certified::Other,
    };
    Call::new(ordinal, Position::new(ordinal, 0), kind, certified)
}

fn planner(setup: &Setup, stored: Skipped) -> Planner<()> {
    let mut planner = Planner::new(setup.is_durable, stored);
    planner.set_strict(setup.is_strict);
    planner.set_new_version(setup.is_new_version);
    planner
}

impl Replica {
    pub(crate) fn start(setup: &Setup, log: &str, trace: &mut Trace) -> Self {
        let mut replica = Self {
            planner: planner(setup, Skipped::default()),
            phase: Phase::Planning,
            log: log.into(),
            void: 0,
            voted: 0,
            applied: 0,
            executed: 0,
            stored: 0,
            skipped: Skipped::default(),
            mismatch: None,
            culprits: BTreeSet::new(),
        };
        replica.rebuild(setup, &mut Trace::new());
        replica.advance(setup, trace);
        replica
    }

    pub(crate) fn sending(&self) -> Option<u64> {
        matches!(self.phase, Phase::Sending(_)).then_some(self.applied + 1)
    }

    /// An acknowledged write that is not void, and that the app serves without.
    pub(crate) fn missing_write(&self) -> Option<u64> {
        let lacks = |it: &u64| self.letter(*it) == b'w' && !has(self.executed | self.void, *it);
        let missing = (1..=self.last()).find(lacks);
        missing.filter(|_| self.phase == Phase::Serving)
    }

    /// All that can happen next.
    pub(crate) fn inputs(&self) -> Vec<Input> {
        let mut inputs = vec![Input::Restart];
        if self.log.iter().any(|it| b"pq".contains(it)) {
            inputs.extend([Input::Acknowledged, Input::Lost]);
        }
        if let Phase::Sending(letter) = self.phase {
            inputs.extend([Input::Equal, Input::Crash, Input::Hang, Input::Reused]);
            inputs.extend([Input::StoresAndCrashes, Input::ExitsAfter]);
            if b"wrx".contains(&letter) {
                inputs.extend([Input::Differs, Input::Fails]);
            } else if letter == b'-' && self.planner.collects_failed_writes() {
                inputs.push(Input::Differs);
            }
            return inputs;
        }
        if self.phase == Phase::Serving {
            inputs.extend([Input::Resume, Input::Outvoted]);
        }
        for call in (1..=self.last()).filter(|it| !has(self.void, *it)) {
            inputs.push(Input::Void(call));
            if b"?-".contains(&self.letter(call)) && !has(self.voted, call) {
                inputs.push(Input::Voted(call));
            }
        }
        inputs
    }

    pub(crate) fn take(&mut self, setup: &Setup, input: Input, trace: &mut Trace) {
        match input {
            Input::Restart => {
                self.planner = planner(setup, self.skipped.clone());
                self.rebuild(setup, trace);
            }
            Input::Resume if setup.is_durable => return self.take(setup, Input::Restart, trace),
            Input::Resume => self.planner = planner(setup, self.skipped.clone()),
            Input::Acknowledged | Input::Lost => self.certify(input == Input::Acknowledged),
            Input::Outvoted => {
                for _ in 0..self.last() {
                    self.certify(true);
                }
                self.discard(setup, self.last(), trace);
            }
            Input::Void(call) => self.make_void(setup, call, trace),
            Input::Voted(call) => self.voted |= 1 << call,
            reply => self.reply(setup, reply, trace),
        }
        self.advance(setup, trace);
    }

    fn last(&self) -> u64 {
        self.log.len() as u64
    }

    fn letter(&self, call: u64) -> u8 {
        self.log[usize::try_from(call - 1).unwrap()]
    }

    /// All happens at one moment, so that each exit counts against the replay.
    fn observe(&mut self, event: Event) {
        self.planner.observe(event, Duration::ZERO);
    }

    fn certify(&mut self, is_acknowledged: bool) {
        if let Some(letter) = self.log.iter_mut().find(|it| b"pq".contains(it)) {
            *letter = match *letter {
                b'q' => b'r',
                _ if is_acknowledged => b'w',
                _ => b'?',
            };
        }
    }

    /// Goes on until the next input is needed.
    fn advance(&mut self, setup: &Setup, trace: &mut Trace) {
        loop {
            let phase = self.phase;
            match phase {
                Phase::Planning if self.applied < self.last() => self.plan(setup, trace),
                Phase::Planning if self.planner.needs_another_replay() => {
                    self.observe(Event::Stopped);
                    self.rebuild(setup, trace);
                }
                Phase::Planning | Phase::Serving if self.review(setup, trace) => {}
                Phase::Planning => {
                    self.observe(Event::UpToDate);
                    self.phase = Phase::Serving;
                    trace.push(Act::Serves);
                }
                Phase::Halted(_) if self.begins_trial(setup, trace) => {}
                _ => break,
            }
        }
        self.planner.take_abandoned();
        if let Some(skipped) = self.planner.take_unstored() {
            self.skipped = (setup.stores)(skipped.clone());
        }
    }

    fn plan(&mut self, setup: &Setup, trace: &mut Trace) {
        let ordinal = self.applied + 1;
        let letter = self.letter(ordinal);
        let call = call(ordinal, letter, has(self.void, ordinal));
        match self.planner.next(&call, || true) {
            Step::Send => {
                self.phase = Phase::Sending(letter);
                trace.push(Act::Sends(ordinal));
            }
            Step::Skip(reason) => {
                trace.push(Act::Skips(ordinal, reason));
                self.pass();
            }
            Step::Stop(_, remedy) => self.stop(setup, remedy, trace),
        }
    }

    /// The app has got past the next call, and any pause after it.
    fn pass(&mut self) {
        (self.applied, self.phase) = (self.applied + 1, Phase::Planning);
        if let Some((pause, _)) = self.planner.pause_after(self.applied) {
            self.observe(Event::Survived(pause));
        }
    }

    fn reply(&mut self, setup: &Setup, reply: Input, trace: &mut Trace) {
        let Phase::Sending(letter) = self.phase else {
            panic!("no call is on its way");
        };
        let ordinal = self.applied + 1;
        let call = call(ordinal, letter, false);
        let is_correct =
            [Input::Equal, Input::ExitsAfter, Input::StoresAndCrashes].contains(&reply);
        if is_write(letter) && ((is_correct && letter != b'x') || reply == Input::Differs) {
            self.stored = ordinal;
            self.executed |= u32::from(is_correct) << ordinal;
        }
        match reply {
            Input::Reused if self.planner.tolerates_failure_on_reuse(&call) => return self.pass(),
            Input::Reused => self.observe(Event::Stopped),
            Input::Crash | Input::StoresAndCrashes => {
                self.observe(Event::Failed(ordinal));
                self.observe(Event::Ended(End::Exit));
            }
            Input::Hang => {
                self.observe(Event::Abandoned(ordinal));
                self.observe(Event::Failed(ordinal));
                self.observe(Event::Ended(End::Hang));
            }
            Input::ExitsAfter => {
                self.planner.responded(&(), ordinal, Some(Duration::ZERO));
                self.planner.pause_after(ordinal);
                self.observe(Event::Ended(End::Exit));
            }
            _ => return self.responded(setup, &call, reply, trace),
        }
        self.rebuild(setup, trace);
    }

    fn responded(&mut self, setup: &Setup, call: &Call, reply: Input, trace: &mut Trace) {
        let now = Some(Duration::ZERO);
        self.planner.responded(&(), self.applied + 1, now);
        let difference = match reply {
            Input::Differs => Difference::Success,
            Input::Fails => Difference::Failure,
            _ => return self.pass(),
        };
        if let Some(remedy) = self.planner.judge(call, difference) {
            return self.stop(setup, remedy, trace);
        }
        if !self.planner.is_collecting() {
            trace.push(Act::Reports);
        }
        self.pass();
    }

    fn stop(&mut self, setup: &Setup, remedy: Remedy, trace: &mut Trace) {
        trace.push(Act::Stops(remedy));
        self.observe(Event::Stopped);
        if let (Remedy::Repair(first), true) = (remedy, setup.is_durable) {
            self.mismatch = Some(first);
        }
        if let Some(culprit) = self.planner.take_culprit() {
            self.culprits.insert(culprit);
            self.remove_data_from(culprit);
            self.rebuild(setup, trace);
        } else if self.planner.retry(String::new()).is_ok() {
            self.rebuild(setup, trace);
        } else {
            self.phase = Phase::Halted((remedy == Remedy::Void).then_some(self.applied + 1));
        }
    }

    fn begins_trial(&mut self, setup: &Setup, trace: &mut Trace) -> bool {
        let voted = self.voted | self.void;
        let Some(call) = self.planner.next_trial(|it| has(voted, it.sequence())) else {
            return false;
        };
        self.remove_data_from(call);
        self.observe(Event::Trial(call));
        self.observe(Event::Rebuilding);
        self.rebuild(setup, trace);
        true
    }

    /// Returns whether the state is given up for lacking a write that is acknowledged by now.
    fn review(&mut self, setup: &Setup, trace: &mut Trace) -> bool {
        while let Some((call, _)) = self.planner.first_unconfirmed() {
            match self.letter(call) {
                b'p' => break,
                b'w' => {
                    self.discard(setup, call, trace);
                    return true;
                }
                _ => self.observe(Event::Unacknowledged(call)),
            }
        }
        false
    }

    fn make_void(&mut self, setup: &Setup, call: u64, trace: &mut Trace) {
        self.void |= 1 << call;
        if self.phase == Phase::Halted(Some(call)) {
            self.observe(Event::Unblocked);
            return self.rebuild(setup, trace);
        }
        let applied = (self.phase == Phase::Serving).then_some(self.applied);
        if applied.or(self.planner.last_equal_call()) >= Some(call) {
            if is_write(self.letter(call)) && !self.planner.has_skipped(call) {
                self.discard(setup, call, trace);
            }
            self.planner.note_void([call]);
        }
    }

    fn discard(&mut self, setup: &Setup, first: u64, trace: &mut Trace) {
        let kept = if setup.is_durable { first - 1 } else { 0 };
        self.observe(Event::Diverged { kept });
        self.observe(Event::Stopped);
        self.remove_data_from(first);
        self.rebuild(setup, trace);
    }

    /// A `Durable` app's data is marked as diverged instead, and removed if it has this call.
    fn remove_data_from(&mut self, first: u64) {
        self.mismatch = None;
        if self.stored >= first {
            (self.stored, self.executed) = (0, 0);
        }
    }

    /// The app starts again.
    fn rebuild(&mut self, setup: &Setup, trace: &mut Trace) {
        trace.push(Act::Rebuilds);
        if setup.is_durable {
            self.observe(Event::Stored(self.stored));
            let is_strict = self.planner.is_strict();
            self.mismatch = self.mismatch.filter(|it| is_strict && *it <= self.stored);
            if self.mismatch.is_some() {
                self.phase = Phase::Halted(None);
                return;
            }
            self.planner.resume(0, &self.culprits);
        } else {
            (self.stored, self.executed) = (0, 0);
            self.observe(Event::Rebuilding);
        }
        self.observe(Event::Replaying);
        (self.applied, self.phase) = (self.stored, Phase::Planning);
    }
}
