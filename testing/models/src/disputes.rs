//! One log, and no dispute lasts (rules 13 to 23), with power cuts and certificates that few know.
//!
//! There are three correct replicas and a liar. Order is given: any batch to which two correct
//! replicas agree may be the next, which covers every primary and every view change. The apps differ
//! so that the liar's RESULT decides who settles and who promises. At any point the liar may fall
//! silent and the power stay on; then the correct replicas must certify everything by themselves.

use crate::search::Model;
use crate::{breaks, holds};

/// Sequences count from 1. A set of them is a byte, with a bit for each.
const PLACES: usize = 7;

const FORK: &str = "certificates contradict each other";
const STUCK: &str = "a sequence is never certified";

#[cfg_attr(test, test)]
pub(crate) fn small() {
    let model = |window, batches, without| Disputes {
        window,
        batches,
        without,
    };
    holds(&model(2, 2, None));
    for clause in [
        Clause::KeepPromise,
        Clause::SyncPromise,
        Clause::NoPromiseAfterAttest,
    ] {
        breaks(&model(2, 2, Some(clause)), FORK);
    }
    for clause in [Clause::LastPlace, Clause::SyncForLastPlace] {
        breaks(&model(2, 2, Some(clause)), STUCK);
    }
}

pub(crate) fn large() {
    let model = |window, batches, without| Disputes {
        window,
        batches,
        without,
    };
    for clause in [Clause::SettleAll, Clause::SyncForResolve] {
        breaks(&model(3, 3, Some(clause)), STUCK);
    }
    holds(&model(3, 3, None));
    holds(&model(2, 3, None));
    breaks(&model(3, 3, Some(Clause::FirstStands)), FORK);
}

#[derive(Debug)]
struct Disputes {
    window: u8,
    /// How many the liar may have ordered. Correct primaries add RESOLVEs beyond these.
    batches: u8,
    without: Option<Clause>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// A replica that promised does not settle by RESULTs.
    KeepPromise,
    /// A PROMISE is on disk before it leaves.
    SyncPromise,
    /// A replica does not promise what it cosigned.
    NoPromiseAfterAttest,
    /// What the first RESOLVE decides stands.
    FirstStands,
    /// Only a RESOLVE takes the window's last place.
    LastPlace,
    /// A RESOLVE leaves nothing open.
    SettleAll,
    /// A vote for what is the last place on disk waits until the newer certificate is synced.
    SyncForLastPlace,
    /// So does a vote for a RESOLVE that leaves out what is certified.
    SyncForResolve,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
enum Batch {
    #[default]
    Empty,
    Requests,
    /// PROMISEs decide the `overturned` otherwise than RESULTs would.
    Resolve {
        settles: u8,
        overturned: u8,
    },
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Knowledge {
    ran: u8,
    certified: u8,
    /// The sequences settled by RESULTs.
    settled: u8,
    promised: u8,
    /// It cosigns nothing up to here any more.
    attested: u8,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Replica {
    memory: Knowledge,
    disk: Knowledge,
    /// The PROMISEs that it ever sent.
    promises: u8,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct State {
    replicas: [Replica; 3],
    /// The logs that were cosigned at each sequence, each as the set of its overturned sequences.
    attests: [[Option<u8>; 3]; PLACES],
    order: [Batch; PLACES],
    last: u8,
}

/// Numbers are a replica and a sequence.
#[derive(Debug, Clone, Copy)]
enum Step {
    OrderWithout(usize, Batch),
    /// A correct primary orders a RESOLVE, and all correct replicas agree.
    Resolve,
    Run(usize),
    Settle(usize, u8),
    Promise(usize, u8),
    Certify(usize, u8),
    /// Loses all that is not synced. The steps that a milder one would keep can be taken again.
    PowerCut(usize),
}

impl Model for Disputes {
    type State = State;
    type Step = Step;

    fn start(&self) -> State {
        State::default()
    }

    fn steps(&self) -> Vec<Step> {
        let mut batches = vec![Batch::Empty, Batch::Requests];
        for settles in subsets(up_to(self.batches - 1)) {
            batches.extend(subsets(settles).map(|overturned| Batch::Resolve {
                settles,
                overturned,
            }));
        }
        let mut steps = vec![Step::Resolve];
        for who in 0..3 {
            steps.extend(batches.iter().map(|batch| Step::OrderWithout(who, *batch)));
            steps.extend([Step::Run(who), Step::PowerCut(who)]);
            for at in 1..=self.batches + 1 {
                steps.extend([Step::Settle, Step::Promise, Step::Certify].map(|it| it(who, at)));
            }
        }
        steps
    }

    fn after(&self, mut state: State, step: Step) -> Option<State> {
        let all = state.replicas;
        match step {
            Step::OrderWithout(..) if state.last >= self.batches => return None,
            Step::OrderWithout(who, batch) => state = self.order(state, batch, Some(who))?,
            Step::Resolve => state = self.order(state, state.wanted()?, None)?,
            Step::Run(who) => state.replicas[who] = self.run(&state, all[who])?,
            Step::Settle(who, at) => state.replicas[who] = self.settle(&state, all[who], at)?,
            Step::Promise(who, at) => state.replicas[who] = self.promise(&state, all[who], at)?,
            Step::Certify(who, at) => state.replicas[who] = state.certify(all[who], at)?,
            Step::PowerCut(who) => state.replicas[who].memory = all[who].disk,
        }
        (0..3).for_each(|who| self.attest(&mut state, who));
        Some(state)
    }

    fn canonical(&self, mut state: State) -> State {
        state.replicas.sort_unstable();
        state
            .attests
            .iter_mut()
            .for_each(|logs| logs.sort_unstable());
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let logs = || (1..=state.last).filter_map(|at| Some((at, state.cosigned(at, 2)?)));
        let (_, longest) = logs().next_back().unwrap_or_default();
        if logs().any(|(at, log)| longest & up_to(at) != log) {
            return Some(FORK);
        }
        let done = state
            .replicas
            .iter()
            .all(|it| it.memory.certified == state.last);
        (!done && !self.goes_on(state)).then_some(STUCK)
    }
}

impl Disputes {
    /// Whether correct replicas can take a step without the liar. No such step can be undone or
    /// repeated, so if there is always one, every fair schedule certifies everything.
    fn goes_on(&self, state: &State) -> bool {
        let can = |step| self.after(*state, step).is_some();
        let known = state.replicas.map(|it| it.memory);
        let advances = |who, at| {
            let certified =
                known.iter().any(|it| it.certified == at) || state.cosigned(at, 3).is_some();
            certified && can(Step::Certify(who, at))
                || known.iter().any(|it| it.settled & bit(at) != 0) && can(Step::Settle(who, at))
                || known.iter().all(|it| it.ran >= at) && can(Step::Promise(who, at))
        };
        (0..3).any(|who| can(Step::Run(who)) || (1..=state.last).any(|at| advances(who, at)))
            || can(Step::Resolve)
    }

    /// Nothing is synced for the COMMITs: a later view may demand the batch after any power cut.
    fn order(&self, mut state: State, batch: Batch, absent: Option<usize>) -> Option<State> {
        let sync = self.has(match batch {
            Batch::Resolve { .. } => Clause::SyncForResolve,
            _ => Clause::SyncForLastPlace,
        });
        for who in (0..3).filter(|who| absent != Some(*who)) {
            let Replica { memory, disk, .. } = state.replicas[who];
            self.agrees(&state, memory, batch).then_some(())?;
            if sync
                && !self.agrees(
                    &state,
                    Knowledge {
                        certified: disk.certified,
                        ..memory
                    },
                    batch,
                )
            {
                state.replicas[who].sync();
            }
        }
        state.last += 1;
        state.order[usize::from(state.last)] = batch;
        Some(state)
    }

    fn agrees(&self, state: &State, known: Knowledge, batch: Batch) -> bool {
        let places = (known.certified + self.window).saturating_sub(state.last);
        let Batch::Resolve {
            settles,
            overturned,
        } = batch
        else {
            return places > u8::from(self.has(Clause::LastPlace));
        };
        places > 0
            && known.ran == state.last
            && settles & !state.requests() == 0
            && overturned & !state.promised_twice() == 0
            && (state.unpassed(known) & !settles == 0 || !self.has(Clause::SettleAll))
    }

    /// Only a batch with answers has a RESULT, and so a sync.
    fn run(&self, state: &State, mut replica: Replica) -> Option<Replica> {
        replica.memory.ran += 1;
        let Knowledge { ran, certified, .. } = replica.memory;
        if state.requests() & bit(ran) != 0 {
            replica.sync();
        }
        (ran <= state.last.min(certified + self.window)).then_some(replica)
    }

    fn settle(&self, state: &State, mut replica: Replica, at: u8) -> Option<Replica> {
        let known = replica.memory;
        let barred = if self.has(Clause::KeepPromise) {
            known.promised
        } else {
            0
        };
        replica.memory.settled |= bit(at);
        (state.open(known) & !known.settled & !barred & bit(at) != 0).then_some(replica)
    }

    fn promise(&self, state: &State, mut replica: Replica, at: u8) -> Option<Replica> {
        let known = replica.memory;
        let barred = if self.has(Clause::NoPromiseAfterAttest) {
            known.settled | up_to(known.attested)
        } else {
            0
        };
        replica.memory.promised |= bit(at);
        replica.promises |= bit(at);
        if self.has(Clause::SyncPromise) {
            replica.sync();
        }
        (state.open(known) & !known.promised & !barred & bit(at) != 0).then_some(replica)
    }

    /// Cosigns each sequence that has become settled, in the same turn.
    fn attest(&self, state: &mut State, who: usize) {
        let known = state.replicas[who].memory;
        let unsettled = state.open(known) & !known.settled;
        for at in (known.attested + 1..=known.ran).take_while(|at| unsettled & up_to(*at) == 0) {
            state.attests[usize::from(at)][who] = Some(self.log(state, known) & up_to(at));
            state.replicas[who].memory.attested = at;
            state.replicas[who].sync();
        }
    }

    /// The overturned sequences, by the certificate and then by the RESOLVEs that have run.
    fn log(&self, state: &State, known: Knowledge) -> u8 {
        let mut log = state.cosigned(known.certified, 2).unwrap_or_default();
        let mut decided = up_to(known.certified);
        for (settles, overturned) in state.resolves(known.ran) {
            let new = settles & !decided;
            log = log & !new | overturned & new;
            decided |= if self.has(Clause::FirstStands) {
                new
            } else {
                0
            };
        }
        log
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}

impl State {
    /// The RESOLVE that correct replicas want, and have evidence for.
    fn wanted(&self) -> Option<Batch> {
        let [one, two, three] = self.replicas.map(|it| it.memory);
        let settles = self.unpassed(one) | self.unpassed(two) | self.unpassed(three);
        let overturned = settles & !(one.settled | two.settled | three.settled);
        let promised = settles & (one.promised | two.promised | three.promised) != 0;
        let evident = overturned & !(one.promised & two.promised & three.promised) == 0;
        (promised && evident).then_some(Batch::Resolve {
            settles,
            overturned,
        })
    }

    /// A replica learns of a certificate, which the liar can complete from two ATTESTs.
    fn certify(&self, mut replica: Replica, at: u8) -> Option<Replica> {
        let known = &mut replica.memory;
        self.cosigned(at, 2).filter(|_| at > known.certified)?;
        (known.certified, known.ran) = (at, known.ran.max(at));
        known.attested = known.attested.max(at);
        known.settled &= !up_to(at);
        known.promised &= !up_to(at);
        Some(replica)
    }

    /// The log up to a sequence that at least so many correct replicas cosigned.
    fn cosigned(&self, at: u8, least: usize) -> Option<u8> {
        let logs = || self.attests[usize::from(at)].into_iter().flatten();
        logs().find(|log| logs().filter(|other| other == log).count() >= least)
    }

    /// Sequences with answers that have run, and are neither certified nor settled by a RESOLVE.
    fn open(&self, known: Knowledge) -> u8 {
        self.requests() & up_to(known.ran) & !up_to(known.certified) & !self.resolved(known.ran)
    }

    /// Those of them that no RESOLVE follows. What one left out has a certificate somewhere.
    fn unpassed(&self, known: Knowledge) -> u8 {
        let resolves = |at: &u8| matches!(self.order[usize::from(*at)], Batch::Resolve { .. });
        self.open(known) & !up_to((1..=known.ran).rfind(resolves).unwrap_or_default())
    }

    fn promised_twice(&self) -> u8 {
        let [one, two, three] = self.replicas.map(|it| it.promises);
        one & two | one & three | two & three
    }

    fn requests(&self) -> u8 {
        let has_answers = |at: &u8| self.order[usize::from(*at)] == Batch::Requests;
        (1..=self.last).filter(has_answers).map(bit).sum()
    }

    fn resolved(&self, last: u8) -> u8 {
        self.resolves(last)
            .fold(0, |all, (settles, _)| all | settles)
    }

    fn resolves(&self, last: u8) -> impl Iterator<Item = (u8, u8)> {
        self.order[..=usize::from(last)]
            .iter()
            .filter_map(|batch| match *batch {
                Batch::Resolve {
                    settles,
                    overturned,
                } => Some((settles, overturned)),
                _ => None,
            })
    }
}

impl Replica {
    fn sync(&mut self) {
        self.disk = self.memory;
    }
}

fn bit(sequence: u8) -> u8 {
    1 << (sequence - 1)
}

fn up_to(sequence: u8) -> u8 {
    (1 << sequence) - 1
}

fn subsets(set: u8) -> impl Iterator<Item = u8> {
    (0..=set).filter(move |subset| subset & !set == 0)
}
