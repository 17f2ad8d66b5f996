//! Rule 83: why the members agree on a skip over their links, and not in the log.
//!
//! The stops of all four members fail. Until the point is skipped no call behind it executes, so no
//! later sequence is certified and the window does not move.

use crate::search::Model;
use crate::{breaks, holds};

const MEMBERS: u8 = 4;
const QUORUM: u8 = 3;

const STALLS: &str = "the point is never skipped";

#[cfg_attr(test, test)]
pub(crate) fn small() {
    for window in [2, 32] {
        let votes = |are_ordered| SkipVotes {
            window,
            are_ordered,
        };
        holds(&votes(false));
        breaks(&votes(true), STALLS);
    }
}

/// The small searches are all there are.
pub(crate) fn large() {}

#[derive(Debug)]
struct SkipVotes {
    window: u8,
    /// Whether a vote is a request. Members then hold client requests once one of them has given up.
    are_ordered: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct State {
    /// The sequences that have started behind the point.
    started: u8,
    given_up: u8,
    /// The votes that count.
    votes: u8,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    OrderCall,
    GiveUp,
    /// The votes of all members arrive, in one batch if they are ordered.
    Vote,
}

impl Model for SkipVotes {
    type State = State;
    type Step = Step;

    fn start(&self) -> State {
        State::default()
    }

    fn steps(&self) -> Vec<Step> {
        vec![Step::OrderCall, Step::GiveUp, Step::Vote]
    }

    fn after(&self, mut state: State, step: Step) -> Option<State> {
        let has_room = state.started < self.window;
        let holds_calls = self.are_ordered && state.given_up > 0;
        match step {
            Step::OrderCall if has_room && !holds_calls => state.started += 1,
            Step::GiveUp if state.given_up < MEMBERS => state.given_up += 1,
            Step::Vote if state.given_up == MEMBERS && (has_room || !self.are_ordered) => {
                state.votes = MEMBERS;
            }
            _ => return None,
        }
        Some(state)
    }

    fn canonical(&self, state: State) -> State {
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let mut steps = self.steps().into_iter();
        let is_stuck = steps.all(|step| self.after(*state, step).is_none());
        (is_stuck && state.votes < QUORUM).then_some(STALLS)
    }
}
