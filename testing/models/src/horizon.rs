//! A ledger that begins above a *horizon* judges every request as the whole ledger does (rule 11).
//!
//! One correct member prunes its entries. A replica that joins adopts the certificate of a sequence,
//! its *anchor*, and follows from there. The log holds retries of one request. A unit of time is the
//! grace of rule 11, ten minutes.

use crate::search::Model;
use crate::{breaks, holds};

const ENTRIES: usize = 4;
const LAST_TIME: u8 = 6;
const GRACE: u8 = 1;

/// The retention of the first configuration, and of its successor.
const RETENTIONS: [u8; 2] = [3, 1];

/// The latest expiry that a key can have at time 0.
const LATEST_EXPIRY: u8 = RETENTIONS[0] + GRACE;

const PRUNED_KEY: &str = "the member that pruned judges a request differently";
const MISSED_KEY: &str = "the replica that joined judges a request differently";
const ENDLESS_WAIT: &str = "the replica that joined has the whole log, and may not judge";

#[cfg_attr(test, test)]
pub(crate) fn small() {
    let model = |without| Horizon {
        expiry: Some(LATEST_EXPIRY),
        without,
    };
    holds(&model(None));
    breaks(&model(Some(Clause::AgreedTime)), PRUNED_KEY);
    breaks(&model(Some(Clause::LimitAnchor)), ENDLESS_WAIT);
    for clause in [
        Clause::Wait,
        Clause::StoreWait,
        Clause::EarlierConfigurations,
        Clause::BothGraces,
    ] {
        breaks(&model(Some(clause)), MISSED_KEY);
    }
}

pub(crate) fn large() {
    for expiry in (0..=LAST_TIME).map(Some).chain([None]) {
        holds(&Horizon {
            expiry,
            without: None,
        });
    }
}

#[derive(Debug)]
struct Horizon {
    /// That of the request's key, if it has one.
    expiry: Option<u8>,
    without: Option<Clause>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// Entries are pruned by the ledger's agreed time, and not by a clock that may jump.
    AgreedTime,
    /// An anchor is no higher than the horizon of some correct member.
    LimitAnchor,
    /// After an anchor, no batch is judged until all leaves up to it must have expired.
    Wait,
    /// That also holds after a restart.
    StoreWait,
    /// The expiry counts the retention of every configuration up to the anchor.
    EarlierConfigurations,
    /// It counts the grace twice: for accepting a key, and for remembering it.
    BothGraces,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Entry {
    time: u8,
    /// The configuration that orders the next sequence.
    next_configuration: u8,
    /// Until when its leaf is remembered, if it has one.
    until: Option<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Joiner {
    anchor: usize,
    /// The last sequence that it has.
    sequence: usize,
    remembers_wait: bool,
}

/// Entry 0 stands for the empty log.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct State {
    log: [Entry; ENTRIES + 1],
    sequence: usize,
    horizon: usize,
    joiner: Option<Joiner>,
}

/// The numbers are times for batches, and sequences otherwise.
#[derive(Debug, Clone, Copy)]
enum Step {
    OrderRequest(u8),
    OrderOther(u8),
    Reconfigure,
    Prune(usize),
    Adopt(usize),
    Follow,
    Restart,
}

impl Model for Horizon {
    type State = State;
    type Step = Step;

    fn start(&self) -> State {
        State::default()
    }

    fn steps(&self) -> Vec<Step> {
        let batches = (0..=LAST_TIME).flat_map(|it| [Step::OrderRequest(it), Step::OrderOther(it)]);
        let cuts = (1..=ENTRIES).flat_map(|it| [Step::Prune(it), Step::Adopt(it)]);
        let others = [Step::Reconfigure, Step::Follow, Step::Restart];
        batches.chain(cuts).chain(others).collect()
    }

    fn after(&self, mut state: State, step: Step) -> Option<State> {
        let last = state.log[state.sequence];
        let at = |time, until| Entry {
            time,
            until,
            ..last
        };
        match step {
            Step::OrderRequest(time) => {
                state.append(at(time, self.judge(&state.log[..=state.sequence], time)))?;
            }
            Step::OrderOther(time) => state.append(at(time, None))?,
            Step::Reconfigure if last.next_configuration > 0 => return None,
            Step::Reconfigure => state.append(Entry {
                next_configuration: 1,
                until: None,
                ..last
            })?,
            Step::Prune(horizon) => {
                state.horizon = self.may_prune(&state, horizon).then_some(horizon)?;
            }
            Step::Adopt(anchor) => state.joiner = Some(self.adopt(&state, anchor)?),
            Step::Follow => {
                let head = state.sequence;
                state
                    .joiner
                    .as_mut()
                    .filter(|it| it.sequence < head)?
                    .sequence += 1;
            }
            Step::Restart => state.joiner.as_mut()?.remembers_wait &= self.has(Clause::StoreWait),
        }
        Some(state)
    }

    fn canonical(&self, state: State) -> State {
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        if self.misjudges(state, state.horizon, state.sequence) {
            return Some(PRUNED_KEY);
        }
        let joiner = state.joiner?;
        let expiry = self.expiry_of(&state.log[..=joiner.anchor]);
        if joiner.remembers_wait && state.log[joiner.sequence].time <= expiry {
            // The agreed time of an idle service stands still.
            return (joiner.sequence == state.sequence).then_some(ENDLESS_WAIT);
        }
        let misjudges = self.misjudges(state, joiner.anchor, joiner.sequence);
        misjudges.then_some(MISSED_KEY)
    }
}

impl Horizon {
    /// Rule 11: until when the request's leaf is remembered, if it gets one after these entries.
    fn judge(&self, entries: &[Entry], time: u8) -> Option<u8> {
        let configuration = entries.last()?.next_configuration;
        let furthest = time + RETENTIONS[usize::from(configuration)] + GRACE;
        match self.expiry {
            Some(expiry) if expiry + GRACE < time || expiry > furthest => None,
            _ if entries.iter().any(|it| it.until >= Some(time)) => None,
            Some(expiry) if expiry < time => Some(time + GRACE),
            Some(expiry) => Some(expiry + GRACE),
            None => Some(furthest),
        }
    }

    /// Whether a ledger without the leaves up to `cut` can judge the batch after `sequence` wrongly.
    fn misjudges(&self, state: &State, cut: usize, sequence: usize) -> bool {
        let mut part = state.log;
        part[..=cut].iter_mut().for_each(|it| it.until = None);
        let differs = |time| {
            self.judge(&part[..=sequence], time) != self.judge(&state.log[..=sequence], time)
        };
        (state.log[sequence].time..=LAST_TIME).any(differs)
    }

    /// The latest time at which a leaf of these entries can be remembered. It needs only their last
    /// time and the configurations, which a replica that joins has.
    fn expiry_of(&self, entries: &[Entry]) -> u8 {
        let graces = if self.has(Clause::BothGraces) { 2 } else { 1 };
        let expiry = |time: u8, configuration: u8| {
            time + RETENTIONS[usize::from(configuration)] + graces * GRACE
        };
        let last = entries[entries.len() - 1];
        let ended = entries.iter().find(|it| it.next_configuration > 0);
        let ended = ended.filter(|_| self.has(Clause::EarlierConfigurations));
        let earlier = ended.map_or(0, |it| expiry(it.time, 0));
        earlier.max(expiry(last.time, last.next_configuration))
    }

    fn may_prune(&self, state: &State, horizon: usize) -> bool {
        let pruned = &state.log[..=horizon];
        let now = if self.has(Clause::AgreedTime) {
            state.log[state.sequence].time
        } else {
            u8::MAX
        };
        (state.horizon + 1..=state.sequence).contains(&horizon)
            && now > self.expiry_of(pruned)
            && pruned.iter().all(|it| it.until < Some(now))
    }

    /// A faulty member offers any certificate, and claims any horizon.
    fn adopt(&self, state: &State, anchor: usize) -> Option<Joiner> {
        let highest = if self.has(Clause::LimitAnchor) {
            state.horizon
        } else {
            state.sequence
        };
        let is_needed = state.joiner.map_or(0, |it| it.sequence) < state.horizon.min(anchor);
        (is_needed && anchor <= highest).then_some(Joiner {
            anchor,
            sequence: anchor,
            remembers_wait: self.has(Clause::Wait),
        })
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}

impl State {
    fn append(&mut self, entry: Entry) -> Option<()> {
        let is_later = entry.time >= self.log[self.sequence].time;
        self.sequence += 1;
        *self.log.get_mut(self.sequence).filter(|_| is_later)? = entry;
        Some(())
    }
}
