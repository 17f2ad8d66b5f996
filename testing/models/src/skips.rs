//! Rule 83: no response is certified from an app that restarted at a point which is then skipped, or
//! the other way round.
//!
//! Four members reach one restart point, and one call waits behind it. Its response depends on the
//! *lineage*. Each member decides with the production [`Skips`], and may act on anything that another
//! one has ever said.

use byzantine_recovery::{SkipReport, Skips};

use crate::search::Model;
use crate::{breaks, holds, report};

const MEMBERS: usize = 4;
const WEAK_QUORUM: usize = 2;
const QUORUM: usize = 3;
const POINT: u64 = 1;

/// The bits of a report.
const SUPPORTS: u8 = 1;
const SKIPPED: u8 = 2;
const RESTARTED: u8 = 4;

const GIVEN_UP: &str = "a certified response comes from a lineage that is given up";
const STALLS: &str = "the running members never serve again";

#[cfg_attr(test, test)]
pub(crate) fn small() {
    use Stop::{Any, Down, Fails, Faulty, Flaky, Succeeds};
    holds(&Splits::live([Any; MEMBERS]));
    for (clause, stops) in [
        (Clause::Quorum, [Succeeds, Succeeds, Fails, Fails]),
        (Clause::NoLateSupport, [Succeeds, Succeeds, Fails, Fails]),
        (Clause::Hold, [Succeeds, Flaky, Fails, Fails]),
        (Clause::DurableSupport, [Succeeds, Flaky, Fails, Fails]),
        (Clause::FollowSkipsOnly, [Succeeds, Flaky, Flaky, Fails]),
    ] {
        let without = Some(clause);
        breaks(
            &Splits {
                without,
                ..Splits::of(stops)
            },
            GIVEN_UP,
        );
    }
    // The three running members, whether they may stall, and whether a faulty fourth can do harm.
    for ([one, two, three], stalls, is_open) in [
        ([Succeeds, Succeeds, Succeeds], false, false),
        ([Succeeds, Succeeds, Flaky], false, false),
        ([Succeeds, Succeeds, Fails], false, false),
        ([Succeeds, Flaky, Flaky], false, true),
        ([Succeeds, Flaky, Fails], false, true),
        ([Succeeds, Fails, Fails], true, true),
        ([Flaky, Flaky, Flaky], true, true),
        ([Flaky, Flaky, Fails], true, true),
        ([Flaky, Fails, Fails], false, true),
        ([Fails, Fails, Fails], false, false),
    ] {
        let stalled = report(&Splits::live([one, two, three, Down]));
        assert_eq!(stalled, stalls.then_some(STALLS));
        let harm = report(&Splits::of([one, two, three, Faulty]));
        assert_eq!(harm, is_open.then_some(GIVEN_UP));
    }
}

/// The small searches are all there are.
pub(crate) fn large() {}

#[derive(Debug)]
struct Splits {
    stops: [Stop; MEMBERS],
    must_serve: bool,
    without: Option<Clause>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// A skip needs q supporters. Without it, n−q+1 overrule the members that have restarted.
    Quorum,
    /// A member that has restarted at once never supports the skip, even if it seems to be alone.
    NoLateSupport,
    /// A supporter whose later stop succeeds answers nothing until q members have a snapshot.
    Hold,
    /// A new process knows that an earlier one has supported the skip.
    DurableSupport,
    /// A member with a snapshot skips only once f+1 others have.
    FollowSkipsOnly,
}

/// What becomes of a member's attempts to stop its app.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Stop {
    Succeeds,
    /// It gives up once, and a later attempt succeeds.
    Flaky,
    Fails,
    /// Any of these three.
    Any,
    /// The member says nothing.
    Down,
    /// The member says everything, and gives any response.
    Faulty,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Lineage {
    Restarted,
    Skipped,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Member {
    stop: Stop,
    report: u8,
    /// A bit for each report that it has ever had.
    said: u8,
    /// The lineage in which it executes calls.
    runs: Option<Lineage>,
    /// Its RESULT, which never changes.
    answered: Option<Lineage>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct State {
    members: [Member; MEMBERS],
    certified: Option<Lineage>,
    /// By lineage: whether a correct member has left it.
    given_up: [bool; 2],
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Of(usize, Act),
    Certify(Lineage),
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Act {
    Restart,
    GiveUp,
    /// Takes the snapshot that f+1 have.
    Fetch,
    Join,
    /// Goes on from its snapshot, although it has supported the skip.
    Resume,
    Skip,
    /// Takes the certified snapshot, although it has skipped.
    Return,
    Crash,
    Answer,
}

/// What a member knows of the others.
#[derive(Clone, Copy, PartialEq)]
enum Heard {
    Anything,
    Latest,
}

impl Model for Splits {
    type State = State;
    type Step = Step;

    fn start(&self) -> State {
        let member = |stop| Member {
            stop,
            report: 0,
            said: if stop == Stop::Faulty { u8::MAX } else { 1 },
            runs: None,
            answered: None,
        };
        State {
            members: self.stops.map(member),
            certified: None,
            given_up: [false; 2],
        }
    }

    fn steps(&self) -> Vec<Step> {
        use Act::{Answer, Crash, Fetch, GiveUp, Join, Restart, Resume, Return, Skip};
        let acts = [
            Restart, GiveUp, Fetch, Join, Resume, Skip, Return, Crash, Answer,
        ];
        let own = (0..MEMBERS).flat_map(|who| acts.map(|act| Step::Of(who, act)));
        let shared = [Lineage::Restarted, Lineage::Skipped].map(Step::Certify);
        own.chain(shared).collect()
    }

    fn after(&self, state: State, step: Step) -> Option<State> {
        match step {
            Step::Of(who, act) => self.act(state, who, act, Heard::Anything),
            Step::Certify(lineage) => state.certify(lineage),
        }
    }

    fn canonical(&self, mut state: State) -> State {
        state.members.sort_unstable();
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let is_given_up = |it: Lineage| state.given_up[it as usize];
        if state.certified.is_some_and(is_given_up) {
            return Some(GIVEN_UP);
        }
        (self.must_serve && !state.serves() && self.is_stuck(state)).then_some(STALLS)
    }
}

impl Splits {
    const fn of(stops: [Stop; MEMBERS]) -> Self {
        Self {
            stops,
            must_serve: false,
            without: None,
        }
    }

    const fn live(stops: [Stop; MEMBERS]) -> Self {
        Self {
            must_serve: true,
            ..Self::of(stops)
        }
    }

    fn act(&self, mut state: State, who: usize, act: Act, heard: Heard) -> Option<State> {
        let old = Some(state.members[who]).filter(|it| it.is_running())?;
        let follows = |rule: &dyn Fn(&Skips<'_>) -> bool| self.hears(&state, who, heard, rule);
        let (report, runs) = match (act, old.report) {
            (Act::Restart, 0) if old.may_restart() => (RESTARTED, Some(Lineage::Restarted)),
            (Act::GiveUp, 0) if old.stop != Stop::Succeeds => (SUPPORTS, None),
            (Act::Crash, SUPPORTS) if !self.has(Clause::DurableSupport) => (0, None),
            (Act::Restart, SUPPORTS) if old.stop != Stop::Fails => self.after_support(),
            (Act::Fetch, SUPPORTS) if state.holders(who, heard) >= WEAK_QUORUM => {
                self.after_support()
            }
            (Act::Join, RESTARTED)
                if !self.has(Clause::NoLateSupport) && state.seems_alone(who) =>
            {
                (SUPPORTS | RESTARTED, old.runs)
            }
            (Act::Resume, _) if old.is_held() && follows(&|it| it.is_refused(POINT)) => {
                (old.report, Some(Lineage::Restarted))
            }
            (Act::Skip, _) if old.report != SKIPPED && follows(&|it| self.skips(old, it)) => {
                (SKIPPED, Some(Lineage::Skipped))
            }
            (Act::Return, SKIPPED) if state.holders(who, heard) >= QUORUM => {
                (RESTARTED, Some(Lineage::Restarted))
            }
            (Act::Answer, _) => {
                state.members[who].answered = old.answered.or(old.runs);
                return Some(state);
            }
            _ => return None,
        };
        if let Some(left) = old.runs.filter(|it| runs.is_some_and(|new| new != *it)) {
            state.given_up[left as usize] = true;
        }
        let member = &mut state.members[who];
        (member.report, member.runs) = (report, runs);
        member.said |= 1 << report;
        Some(state)
    }

    fn after_support(&self) -> (u8, Option<Lineage>) {
        if self.has(Clause::Hold) {
            (SUPPORTS | RESTARTED, None)
        } else {
            (RESTARTED, Some(Lineage::Restarted))
        }
    }

    fn skips(&self, member: Member, others: &Skips<'_>) -> bool {
        if member.report & RESTARTED != 0 && self.has(Clause::FollowSkipsOnly) {
            return others.is_skipped(POINT);
        }
        others.is_agreed(POINT, (member.report & SUPPORTS != 0).then_some(POINT))
    }

    /// Whether a rule applies to any reports that a member may have from the three others.
    fn hears(
        &self,
        state: &State,
        who: usize,
        heard: Heard,
        rule: &dyn Fn(&Skips<'_>) -> bool,
    ) -> bool {
        let quorum = if self.has(Clause::Quorum) {
            QUORUM
        } else {
            MEMBERS - QUORUM + 1
        };
        let of = |step: usize| state.members[(who + step) % MEMBERS].reports(heard);
        let [first, second, third] =
            [1, 2, 3].map(|it| of(it).map(skip_report).collect::<Vec<_>>());
        let applies = |all: [&SkipReport; 3]| rule(&Skips::new(all, (WEAK_QUORUM, quorum)));
        let with_third = |one, two| third.iter().any(|three| applies([one, two, three]));
        (first.iter()).any(|one| second.iter().any(|two| with_third(one, two)))
    }

    /// Whether nothing must happen any more, although all have heard the latest of each other.
    fn is_stuck(&self, state: &State) -> bool {
        self.steps().into_iter().all(|step| {
            let Step::Of(who, act) = step else {
                return true;
            };
            let member = state.members[who];
            let may_fail = act == Act::Restart && member.stop == Stop::Any && member.report != 0;
            let after = self.act(*state, who, act, Heard::Latest);
            may_fail || after.is_none_or(|it| it == *state)
        })
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}

impl State {
    /// Rule 19: n−f members have answered, and f+1 of them in this lineage.
    fn certify(mut self, lineage: Lineage) -> Option<Self> {
        let count = |counts: &dyn Fn(&Member) -> bool| {
            let all = self.members.iter();
            all.filter(|it| it.stop == Stop::Faulty || counts(it))
                .count()
        };
        let is_decided = count(&|it| it.answered.is_some()) >= QUORUM
            && count(&|it| it.answered == Some(lineage)) >= WEAK_QUORUM;
        self.certified = self.certified.or(is_decided.then_some(lineage));
        is_decided.then_some(self)
    }

    fn holders(&self, who: usize, heard: Heard) -> usize {
        let others = (1..MEMBERS).map(|step| self.members[(who + step) % MEMBERS]);
        let holds = |it: &Member| it.reports(heard).any(|it| it & RESTARTED != 0);
        others.filter(holds).count()
    }

    /// Whether f+1 others support the skip. It may not have heard of the third one's snapshot.
    fn seems_alone(&self, who: usize) -> bool {
        let others = (1..MEMBERS).map(|step| self.members[(who + step) % MEMBERS]);
        others.filter(|it| it.report == SUPPORTS).count() >= WEAK_QUORUM
    }

    fn serves(&self) -> bool {
        let mut running = self.members.iter().filter(|it| it.is_running());
        let first = running.next().and_then(|it| it.runs);
        first.is_some() && running.all(|it| it.runs == first)
    }
}

impl Member {
    const fn is_running(self) -> bool {
        !matches!(self.stop, Stop::Down | Stop::Faulty)
    }

    const fn is_held(self) -> bool {
        self.report == SUPPORTS | RESTARTED && self.runs.is_none()
    }

    const fn may_restart(self) -> bool {
        match self.stop {
            Stop::Flaky => self.said >> SUPPORTS & 1 == 1,
            Stop::Fails => false,
            _ => true,
        }
    }

    fn reports(self, heard: Heard) -> impl Iterator<Item = u8> {
        let said = match heard {
            Heard::Anything => self.said,
            Heard::Latest => 1 << self.report,
        };
        (0..8).filter(move |it| said >> it & 1 == 1)
    }
}

fn skip_report(bits: u8) -> SkipReport {
    SkipReport {
        supports: (bits & SUPPORTS != 0).then_some(POINT),
        skipped: Vec::from_iter((bits & SKIPPED != 0).then_some((POINT, POINT))),
        restarted: if bits & RESTARTED == 0 { 0 } else { POINT },
    }
}
