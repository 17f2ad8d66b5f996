//! Rule 85 without an administrator: members that approve their own copies lose no acknowledged write.
//!
//! The apps of three correct members execute or fail each write, and end in any way. The faulty member
//! votes for every response, and reports and signs every copy.

use super::{CORRECT, ENOUGH, LOST};
use crate::search::Model;
use crate::{breaks, holds};

const LACKING: &str = "a correct member signs a copy that lacks an acknowledged write";
const RIVALS: &str = "correct members sign different copies";

pub(super) fn small() {
    hold(2);
    for (clause, is_crash_safe, has_records, promise) in [
        (Clause::CleanStop, false, false, LOST),
        (Clause::SameBoot, true, false, LOST),
        (Clause::OwnCopy, true, false, LOST),
        (Clause::QuorumResponses, true, false, LOST),
        (Clause::FailedWrites, true, true, LACKING),
        (Clause::QuorumReports, true, true, RIVALS),
    ] {
        let model = OwnCopies {
            writes: 1,
            is_crash_safe,
            has_records,
            without: Some(clause),
        };
        breaks(&model, promise);
    }
}

pub(super) fn hold(writes: u8) {
    for is_crash_safe in [false, true] {
        for has_records in [false, true] {
            holds(&OwnCopies {
                writes,
                is_crash_safe,
                has_records,
                without: None,
            });
        }
    }
}

#[derive(Debug)]
struct OwnCopies {
    writes: u8,
    is_crash_safe: bool,
    /// Whether the records of failed writes exist. Without them, a signature alone promises nothing.
    has_records: bool,
    without: Option<Clause>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// An app that is not declared crash-safe must have stopped cleanly.
    CleanStop,
    /// The machine of one that is must not have restarted.
    SameBoot,
    /// A member signs only the copy that it has kept itself.
    OwnCopy,
    /// A certified response is that of q members, not of f+1.
    QuorumResponses,
    /// A copy is known to lack the acknowledged writes that its app has failed.
    FailedWrites,
    /// q members report the copy, not f+1.
    QuorumReports,
}

/// A set of writes, with one bit for each.
type Writes = u8;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum End {
    Clean,
    Killed,
    Reboot,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Member {
    files: Writes,
    /// Whether it knows of an acknowledged write that they lack.
    is_incomplete: bool,
    end: Option<End>,
    signed: Option<Writes>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct State {
    members: [Member; CORRECT],
    written: u8,
    acknowledged: Writes,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    /// `failing` has one bit for each member.
    Write {
        failing: u8,
    },
    End {
        who: usize,
        end: End,
        saved: Writes,
    },
    Sign {
        who: usize,
        copy: Writes,
    },
}

impl Model for OwnCopies {
    type State = State;
    type Step = Step;

    fn start(&self) -> State {
        State::default()
    }

    fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::from_iter((0..1 << CORRECT).map(|failing| Step::Write { failing }));
        for who in 0..CORRECT {
            for saved in 0..1 << self.writes {
                let ends = [End::Clean, End::Killed, End::Reboot];
                steps.extend(ends.map(|end| Step::End { who, end, saved }));
                steps.push(Step::Sign { who, copy: saved });
            }
        }
        steps
    }

    fn after(&self, mut state: State, step: Step) -> Option<State> {
        match step {
            Step::Write { failing } if state.written < self.writes => {
                self.write(&mut state, failing);
            }
            Step::End { who, end, saved } if state.members[who].end.is_none() => {
                let member = &mut state.members[who];
                if end == End::Reboot || (end == End::Killed && !self.is_crash_safe) {
                    member.files &= saved;
                }
                member.end = Some(end);
            }
            Step::Sign { who, copy } if self.approves(&state, state.members[who], copy) => {
                state.members[who].signed = Some(copy);
            }
            _ => return None,
        }
        Some(state)
    }

    fn canonical(&self, mut state: State) -> State {
        state.members.sort_unstable();
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let signed = || state.members.iter().filter_map(|it| it.signed);
        let lacking = signed().filter(|copy| state.acknowledged & !copy != 0);
        if signed().min() != signed().max() {
            return Some(RIVALS);
        }
        match lacking.count() {
            0 => None,
            ENOUGH.. => Some(LOST),
            _ => self.has_records.then_some(LACKING),
        }
    }
}

impl OwnCopies {
    /// The call also outdates all signatures, and shows in the ledger of a member whose app has ended.
    fn write(&self, state: &mut State, failing: u8) {
        let write = 1 << state.written;
        for (who, member) in state.members.iter_mut().enumerate() {
            member.signed = None;
            if member.end.is_none() && failing & (1 << who) == 0 {
                member.files |= write;
            }
        }
        let voters = state.members.iter().filter(|it| it.files & write != 0);
        if voters.count() >= self.needed(Clause::QuorumResponses) {
            state.acknowledged |= write;
            let is_recorded = self.has_records && self.has(Clause::FailedWrites);
            for member in state.members.iter_mut().filter(|it| it.files & write == 0) {
                member.is_incomplete |= is_recorded || member.end.is_some();
            }
        }
        state.written += 1;
    }

    fn approves(&self, state: &State, own: Member, copy: Writes) -> bool {
        let is_saved = match own.end {
            None => false,
            Some(End::Clean) => true,
            Some(End::Killed) => self.is_crash_safe || !self.has(Clause::CleanStop),
            Some(End::Reboot) => self.is_crash_safe && !self.has(Clause::SameBoot),
        };
        let reports = |it: &&Member| it.end.is_some() && it.files == copy && !it.is_incomplete;
        is_saved
            && !own.is_incomplete
            && (own.files == copy || !self.has(Clause::OwnCopy))
            && state.members.iter().filter(reports).count() >= self.needed(Clause::QuorumReports)
    }

    /// How many correct members make q with the faulty one, or f+1 without the clause.
    fn needed(&self, clause: Clause) -> usize {
        if self.has(clause) { ENOUGH } else { 1 }
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}
