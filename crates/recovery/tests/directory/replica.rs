//! A correct member's disk and app, which perform one step of its [`Member`] at a time.

use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_proof::Digest;
use byzantine_recovery::directory::{
    Approval, CheckStep, Comparison, Condition, CopyStep, Duty, Event, Held, Member, Report, Seat,
    View,
};
use byzantine_recovery::{KeptCopy, LastPoint, RestartPlace};

/// Longer than any wait.
const LONG_MS: u64 = 1_000_000;

/// The writes in some files: bit i stands for call i + 1.
pub(crate) type Files = u8;

/// Only the faulty member makes such files.
pub(crate) const FORGED: Files = 0x80;

/// What a replay does with an acknowledged write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replay {
    Faithful,
    /// It gives another response.
    Differs,
    /// It gives the same response, and stores nothing. All apps crash at once here.
    Drops,
}

#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Scenario {
    /// Any other app saves only at SIGTERM.
    pub(crate) is_crash_safe: bool,
    pub(crate) replay: Replay,
    /// No copy can be made until the administrator frees space.
    pub(crate) is_disk_full: bool,
    pub(crate) writes: u8,
    /// The administrator may pause the service once, and choose any member's files.
    pub(crate) has_pause: bool,
    /// A quorum gives each response, so members may adopt their files by themselves.
    pub(crate) is_unaided: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Call {
    Write,
    Point,
    Adoption(Files),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum App {
    Stopped,
    /// With what it has in memory, and its last call.
    Replays(Files, u64),
    Serves(Files, u64),
    Halted(u64),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Replica {
    member: Member,
    app: App,
    staged: Option<Files>,
    files: Files,
    held: Held,
    /// The last call of the app that served, and whether it has saved since.
    served: (u64, bool),
    kept: Option<(Files, u64, bool)>,
    snapshot: Option<(Files, u64)>,
    pub(crate) is_disk_full: bool,
    pub(crate) approval: Option<Approval>,
    pub(crate) pause: Option<u64>,
}

pub(crate) fn digest(files: Files) -> Digest {
    Digest::from_bytes([files; 32])
}

pub(crate) fn files_of(digest: Digest) -> Files {
    digest.as_bytes()[0]
}

/// A snapshot's digest also covers its place.
pub(crate) fn snapshot_digest(files: Files, call: u64) -> Digest {
    let mut bytes = [files; 32];
    bytes[1] = !files ^ u8::try_from(call).unwrap();
    Digest::from_bytes(bytes)
}

/// The writes among the first calls.
pub(crate) fn writes(log: &[Call], calls: u64) -> Files {
    let all = (0..calls).zip(log).filter(|it| *it.1 == Call::Write);
    all.map(|(place, _)| 1 << place).sum()
}

impl Replica {
    /// One that serves an empty log.
    pub(crate) fn new(scenario: Scenario) -> Self {
        let mut replica = Self {
            member: Member::new(scenario.is_crash_safe, true),
            app: App::Stopped,
            staged: None,
            files: 0,
            held: Held::Unfinished,
            served: (0, false),
            kept: None,
            snapshot: None,
            is_disk_full: scenario.is_disk_full,
            approval: None,
            pause: None,
        };
        while !replica.serves() {
            replica = replica.step(scenario, &[], &[]);
        }
        replica
    }

    pub(crate) const fn serves(&self) -> bool {
        matches!(self.app, App::Serves(..))
    }

    /// The files of a serving app, and its last call.
    pub(crate) const fn state(&self) -> Option<(Files, u64)> {
        match self.app {
            App::Serves(memory, applied) => Some((memory, applied)),
            _ => None,
        }
    }

    /// The writes that it could still bring back without a replay.
    pub(crate) fn holdings(&self) -> Files {
        let served = (self.held != Held::Unfinished).then_some(self.files);
        let stored = [
            served,
            self.kept.map(|it| it.0),
            self.snapshot.map(|it| it.0),
        ];
        let all = stored.into_iter().chain([self.state().map(|it| it.0)]);
        all.flatten().fold(0, |all, it| all | it)
    }

    pub(crate) fn crashed(&self, scenario: Scenario) -> Self {
        Self {
            member: Member::new(scenario.is_crash_safe, true),
            app: App::Stopped,
            staged: None,
            ..self.clone()
        }
    }

    /// The serving app executes the last call of the log, which is a write.
    pub(crate) fn write(&mut self, scenario: Scenario, call: u64) {
        if let App::Serves(memory, applied) = self.app
            && applied + 1 == call
        {
            self.run(scenario, memory | 1 << applied, call);
            self.held = Held::Served(Some(call));
        }
    }

    pub(crate) fn view(&self, scenario: Scenario, log: &[Call], peers: &[Report]) -> View {
        let (mut view, end) = (View::default(), log.len() as u64);
        (view.seat, view.can_request) = (Some(Seat::new(0, 3, (2, 3))), true);
        view.peers = (1..).zip(peers.iter().cloned()).collect();
        view.app = match self.app {
            App::Serves(..) => Condition::Serving,
            App::Halted(_) => Condition::Differs,
            _ => Condition::Starting,
        };
        view.kept = self.kept.map(|(files, finished, has_saved)| {
            let mut copy = KeptCopy::new(0, digest(files), finished);
            copy.is_complete = writes(log, finished) == writes(log, end);
            copy.is_crash_safe = scenario.is_crash_safe;
            (copy.is_saved, copy.is_terminated) = (scenario.is_crash_safe || has_saved, has_saved);
            copy
        });
        view.offered = self
            .snapshot
            .map(|(files, at)| (at, snapshot_digest(files, at)));
        view.skips.restarted = self.snapshot.map_or(0, |it| it.1);
        let holders = peers.iter().filter(|it| it.newest == view.offered).count();
        view.certified = self.snapshot.map(|it| it.1).filter(|_| holders >= 2);
        let is_adopted = |at: &u64| matches!(log.last(), Some(Call::Adoption(_))) && *at == end;
        let adopted = self.snapshot.map(|it| it.1).filter(is_adopted);
        view.certified = view.certified.or(adopted.filter(|_| scenario.has_pause));
        view.pause = self.pause;
        if scenario.is_unaided {
            let offers = || peers.iter().filter_map(|report| report.newest);
            let agreed = offers().filter(|one| offers().filter(|other| other == one).count() >= 2);
            (view.needs_vouchers, view.agreed) = (true, agreed.map(|(call, _)| call).max());
        }
        (view.staged, view.approval) = (self.staged.map(digest), self.approval);
        view.is_approval_used = matches!(log.last(), Some(Call::Adoption(_)));
        view.tip = Some(RestartPlace::new(end, Sequence(0), UnixMillis(0)));
        view
    }

    pub(crate) const fn member(&self) -> &Member {
        &self.member
    }

    /// What it becomes by one step of its executor.
    pub(crate) fn step(&self, scenario: Scenario, log: &[Call], peers: &[Report]) -> Self {
        let (view, mut next) = (self.view(scenario, log, peers), self.clone());
        match self.app {
            App::Stopped => next.rebuild(&view),
            App::Halted(call) => next.wait(log, &view, call),
            App::Replays(memory, applied) | App::Serves(memory, applied) => {
                next.advance(scenario, (log, &view), memory, applied);
            }
        }
        let peers = if scenario.is_unaided { peers } else { &[] };
        next.do_duties(log, &next.view(scenario, log, peers));
        next
    }

    /// Its administrator asks for the files, beside two members whose replays differ.
    pub(crate) fn ask(&mut self, scenario: Scenario, log: &[Call]) {
        let differs = Report {
            app: Condition::Differs,
            ..Report::default()
        };
        let mut view = self.view(scenario, log, &[differs.clone(), differs]);
        for is_asked in [true, false] {
            view.is_asked_for_files = is_asked;
            self.do_duties(log, &view);
        }
    }

    /// False while the member does not allow the files to be replaced.
    fn secure(&mut self, view: &View) -> bool {
        let event = match self.member.before_replacing(self.held, view) {
            CopyStep::Replace(_) => return true,
            CopyStep::Verify => Event::Verified(self.snapshot.map(|it| it.1)),
            CopyStep::Keep if self.is_disk_full => Event::Copied(false),
            CopyStep::Keep => {
                self.kept = Some((self.files, self.served.0, self.served.1));
                Event::Copied(true)
            }
            CopyStep::Wait => Event::Elapsed(LONG_MS),
        };
        self.member.observe(event);
        false
    }

    /// A crash within the restore leaves what one directly after it leaves: unfinished files.
    fn rebuild(&mut self, view: &View) {
        if self.secure(view) {
            let (files, after) = self.snapshot.unwrap_or_default();
            (self.held, self.served) = (Held::Unfinished, (0, false));
            (self.files, self.app) = (files, App::Replays(files, after));
            self.member.observe(Event::Started(after));
        }
    }

    fn stop(&mut self) {
        self.app = App::Stopped;
        self.member.observe(Event::Resumed);
        self.member.observe(Event::Stopped);
    }

    fn halt(&mut self, call: u64) {
        self.app = App::Halted(call);
        self.member.observe(Event::Halted(call));
    }

    fn run(&mut self, scenario: Scenario, memory: Files, applied: u64) {
        if scenario.is_crash_safe {
            self.files = memory;
        }
        self.app = App::Replays(memory, applied);
        if self.held != Held::Unfinished {
            (self.app, self.served) = (App::Serves(memory, applied), (applied, false));
        }
    }

    fn advance(
        &mut self,
        scenario: Scenario,
        known: (&[Call], &View),
        memory: Files,
        applied: u64,
    ) {
        let (log, view) = known;
        let is_checking = self.member.compare_after(view.kept) == Some(applied)
            || self.member.report(view).app == Condition::Waiting;
        if is_checking {
            return self.check(view, applied);
        }
        let next = applied + 1;
        if self.takes_pause(log, applied) {
            assert_eq!(
                self.snapshot.map(|it| it.0),
                Some(memory),
                "it needs a replay to resume"
            );
            return self.offer(scenario, view, memory, next);
        }
        match (log.get(usize::try_from(applied).unwrap()), scenario.replay) {
            (Some(Call::Write), Replay::Differs) => self.halt(next),
            (Some(Call::Write), replay) => {
                let stored = u8::from(replay == Replay::Faithful) << applied;
                self.run(scenario, memory | stored, next);
                if self.serves() {
                    self.held = Held::Served(Some(next));
                }
            }
            (Some(Call::Point), _) => {
                self.files = memory;
                self.snapshot = Some((memory, next));
                self.run(scenario, memory, next);
            }
            (Some(Call::Adoption(files)), _) => {
                self.snapshot = Some((*files, next));
                self.stop();
            }
            (None, _) if self.serves() && self.member.take_offer() => {
                self.offer(scenario, view, memory, next);
            }
            (None, _) => {
                if self.held == Held::Unfinished {
                    self.held = Held::Served(Some(applied));
                    self.run(scenario, memory, applied);
                }
                if self
                    .member
                    .serve(self.kept.map(|it| it.1), view.certified, false)
                {
                    self.kept = None;
                }
            }
        }
    }

    /// The member knows the last call only for this decision, which keeps the states few.
    fn takes_pause(&mut self, log: &[Call], applied: u64) -> bool {
        let Some((_, snapshot)) = self.snapshot.filter(|_| self.serves()) else {
            return false;
        };
        let last = log.iter().rposition(|it| *it == Call::Write);
        let ordered = |call| Event::Ordered(LastPoint::default(), call);
        self.member
            .observe(ordered(last.map_or(0, |it| it as u64 + 1)));
        let is_due = self.member.take_pause(applied, snapshot);
        self.member.observe(ordered(0));
        is_due
    }

    /// Stops the app in order, and keeps its files.
    fn offer(&mut self, scenario: Scenario, view: &View, memory: Files, next: u64) {
        (self.files, self.served.1) = (memory, !scenario.is_crash_safe);
        self.member.observe(Event::Stopped);
        self.is_disk_full = false;
        while !self.secure(view) {}
        self.halt(next);
    }

    fn check(&mut self, view: &View, applied: u64) {
        let compared = Event::Compared(match self.kept {
            Some((files, ..)) if files == self.files => Comparison::Equal,
            _ => Comparison::OtherFiles,
        });
        match self.member.after_replaying(view) {
            CheckStep::Compare => self.member.observe(compared),
            CheckStep::StopAndCompare => {
                self.member.observe(compared);
                assert_eq!(self.member.after_replaying(view), CheckStep::Hold);
                self.halt(applied);
            }
            CheckStep::Wait => self.member.observe(Event::Elapsed(LONG_MS)),
            _ => {}
        }
    }

    /// A halted app follows an adoption, fetches a later snapshot, or is tried on approved files.
    fn wait(&mut self, log: &[Call], view: &View, call: u64) {
        let peers = || view.peers.iter().map(|it| &it.1);
        let is_trusted = |one: &(u64, Digest)| {
            peers().filter(|it| it.newest == Some(*one)).count() >= 2
                || self.member.approved() == Some(one.1)
        };
        let later = peers().filter_map(|it| it.newest).filter(|it| it.0 >= call);
        let later = later.filter(is_trusted).max_by_key(|it| it.0);
        let mut copies = peers().filter_map(|it| it.kept).chain(view.kept);
        let fetched = copies.find(|it| Some(it.digest) == self.member.approved());
        if let Some(Call::Adoption(files)) = log.last() {
            self.snapshot = Some((*files, log.len() as u64));
            self.stop();
        } else if let Some((at, name)) = later {
            self.snapshot = Some((files_of(name), at));
            self.stop();
        } else if self.member.may_resume(view) {
            self.stop();
        } else if let Some((name, _)) = self.member.trial() {
            self.member.observe(Event::Stopped);
            self.is_disk_full = false;
            while !self.secure(view) {}
            (self.held, self.served, self.files) = (Held::Unfinished, (0, false), 0);
            self.member.observe(Event::Tried(name, true));
        } else if let Some(copy) = fetched.filter(|_| self.staged.is_none()) {
            self.staged = Some(files_of(copy.digest));
        }
    }

    /// They follow each step at once.
    pub(crate) fn do_duties(&mut self, log: &[Call], view: &View) {
        while let Some(duty) = self.member.duty(view) {
            match duty {
                Duty::WithdrawApproval => self.approval = None,
                Duty::WithdrawRequest => {}
                Duty::Check(after) => {
                    let calls = (1..).zip(log);
                    let mut later = calls.filter(|it| it.0 > after && *it.1 == Call::Write);
                    self.member
                        .observe(Event::Checked(later.next().map(|it| it.0)));
                }
                Duty::Promise(_) => self.member.observe(Event::Promised(true)),
                Duty::Unstage => {
                    self.staged = None;
                    let mut view = view.clone();
                    (view.staged, view.approval) = (None, self.approval);
                    return self.do_duties(log, &view);
                }
            }
        }
    }

    /// Its member after a long time without a change.
    pub(crate) fn stalled(&self) -> Member {
        let mut member = self.member.clone();
        member.observe(Event::Elapsed(LONG_MS));
        member
    }
}
