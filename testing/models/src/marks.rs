//! Rules 87 and 88: certified responses never contradict each other, and only a request whose
//! responses differ gets a 502.
//!
//! Each batch has two reads. The first shows a stored bit, which may differ between the apps, and the
//! second is *innocent*: equal everywhere. The liars act together, and tell each replica what they
//! like. RESULTs arrive in any order, and the primary picks any n−f or more PROMISEs.

use crate::search::Model;
use crate::{breaks, holds};

/// The most correct replicas.
const PLACES: usize = 6;

const CONTRADICTION: &str = "responses of two states, or of a liar, are certified";
const INNOCENT: &str = "an innocent request gets a 502";
const STALL: &str = "a silent member is waited for long a second time";

const FOUR: Marks = Marks {
    n: 4,
    f: 1,
    liars: 1,
    muted: 0,
    differs: true,
    lag: Lag::None,
    promise: INNOCENT,
    without: None,
};

#[cfg_attr(test, test)]
pub(crate) fn small() {
    let beside_muted = Marks {
        liars: 0,
        muted: 1,
        lag: Lag::Short,
        ..FOUR
    };
    let [safe, equal, coin] = worlds(4, 1);
    let silent = Marks {
        promise: STALL,
        ..FOUR
    };
    for (model, clauses) in [
        (safe, &[Clause::Quorum, Clause::TwoMarks][..]),
        (equal, &[Clause::LongWait]),
        (coin, &[Clause::Marks, Clause::WholeBatch]),
        (beside_muted, &[Clause::Marks, Clause::LostIsNoLeaf]),
        (silent, &[Clause::ShortWait]),
    ] {
        holds(&model);
        for clause in clauses {
            let without = Some(*clause);
            breaks(&Marks { without, ..model }, model.promise);
        }
    }
    // The price of rule 87.
    for (model, lag) in [(equal, Lag::Long), (coin, Lag::Short)] {
        breaks(&Marks { lag, ..model }, INNOCENT);
    }
}

pub(crate) fn large() {
    for (n, f) in [(1, 0), (2, 0), (3, 0), (5, 1), (6, 1), (7, 2)] {
        worlds(n, f).iter().for_each(holds);
    }
}

/// Beside f liars: any lag; equal apps and a slow one; apps that differ.
fn worlds(n: usize, f: usize) -> [Marks; 3] {
    let world = |differs, lag, promise| Marks {
        n,
        f,
        liars: f,
        differs,
        lag,
        promise,
        ..FOUR
    };
    [
        world(true, Lag::Long, CONTRADICTION),
        world(false, Lag::Short, INNOCENT),
        world(true, Lag::None, INNOCENT),
    ]
}

#[derive(Debug, Clone, Copy)]
struct Marks {
    n: usize,
    f: usize,
    liars: usize,
    /// How many correct replicas lose every answer.
    muted: usize,
    /// Whether the stored bit may differ.
    differs: bool,
    lag: Lag,
    /// What is checked.
    promise: &'static str,
    without: Option<Clause>,
}

/// The longest wait that a correct replica's app may miss.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Lag {
    None,
    Short,
    Long,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// f+1 PROMISEs without marks decide nothing.
    Quorum,
    /// One mark decides nothing.
    TwoMarks,
    /// A PROMISE marks what q RESULTs contain, and f+1 marks decide.
    Marks,
    /// One hopeless response does not end the wait for the others.
    WholeBatch,
    /// The wait is long unless more than f members are unreliable.
    LongWait,
    /// It is short if they are.
    ShortWait,
    /// A lost answer does not shorten it.
    LostIsNoLeaf,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Leaf {
    #[default]
    Zero,
    One,
    Junk,
    Lost,
}

const LEAVES: [Leaf; 3] = [Leaf::Zero, Leaf::One, Leaf::Junk];

/// The leaves of both reads. That of the innocent one is `Zero`.
type Vote = [Leaf; 2];
/// For both reads a leaf, and whether it is marked.
type Promise = [(Leaf, bool); 2];

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Replica {
    stored: Leaf,
    promise: Option<Promise>,
    /// Whether a promiser had its RESULT. Only apps are slow, so all get it within the short wait.
    has_run: bool,
    /// Whether the liars have missed one of its long waits.
    has_waited: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct State {
    replicas: [Replica; PLACES],
    has_begun: bool,
    shown: Option<Leaf>,
    broken: Option<&'static str>,
}

/// Some correct replicas, with a bit for each, and so many liars that say this.
#[derive(Debug, Clone, Copy)]
struct Senders(u8, usize, Vote);

#[derive(Debug, Clone, Copy)]
enum Step {
    /// A write makes this replica's bit differ.
    Flip(usize),
    Promise(usize, Senders),
    Settle(Senders),
    Resolve(Senders),
}

impl Model for Marks {
    type State = State;
    type Step = Step;

    fn start(&self) -> State {
        let mut state = State::default();
        for replica in &mut state.replicas[..self.muted] {
            replica.stored = Leaf::Lost;
        }
        state
    }

    fn steps(&self) -> Vec<Step> {
        let mut lies = vec![(0, [Leaf::Junk; 2])];
        for (liars, leaf) in (1..=self.liars).flat_map(|count| LEAVES.map(|it| (count, it))) {
            lies.extend([Leaf::Zero, Leaf::Junk].map(|innocent| (liars, [leaf, innocent])));
        }
        let mut steps: Vec<_> = (0..self.correct()).map(Step::Flip).collect();
        for set in 0..1_u8 << self.correct() {
            let members = || (0..self.correct()).filter(|who| set & (1 << who) != 0);
            for &(liars, lie) in &lies {
                let senders = Senders(set, liars, lie);
                steps.push(Step::Settle(senders));
                if members().count() + liars >= self.n - self.f {
                    steps.push(Step::Resolve(senders));
                    steps.extend(members().map(|who| Step::Promise(who, senders)));
                }
            }
        }
        steps
    }

    fn after(&self, mut state: State, step: Step) -> Option<State> {
        match step {
            Step::Flip(who) => {
                let is_free = !state.has_begun && state.replicas[who].stored == Leaf::Zero;
                (self.differs && is_free).then_some(())?;
                state.replicas[who].stored = Leaf::One;
                return Some(state);
            }
            Step::Promise(who, from) => self.promise(&mut state, who, from)?,
            Step::Settle(from) => {
                let votes = self.votes(&state, from);
                let [first, second] = [0, 1].map(|at| self.agreed(&votes, at));
                self.certify(&mut state, [Some(first?), Some(second?)]);
            }
            Step::Resolve(Senders(set, liars, lie)) => {
                let promises = self.among(&state, set).map(|it| it.promise);
                let mut promises: Vec<_> = promises.collect::<Option<_>>()?;
                promises.extend(vec![lie.map(|it| (it, true)); liars]);
                self.certify(&mut state, [0, 1].map(|at| self.decide(&promises, at)));
            }
        }
        state.has_begun = true;
        Some(state)
    }

    fn canonical(&self, mut state: State) -> State {
        state.replicas[..self.correct()].sort_unstable();
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        state.broken
    }
}

impl Marks {
    /// Rule 88: a replica that has these RESULTs promises, if its wait can end without further ones.
    fn promise(&self, state: &mut State, who: usize, from: Senders) -> Option<()> {
        let own = Some(state.replicas[who]).filter(|it| it.promise.is_none())?;
        let votes = self.votes(state, from);
        let agreed = [0, 1].map(|at| self.agreed(&votes, at));
        agreed.contains(&None).then_some(())?;
        let most = |at| LEAVES.map(|it| count(&votes, at, it)).into_iter().max();
        let is_hopeless =
            |at| most(at) < Some((self.quorum() + votes.len()).saturating_sub(self.n));
        let open = || (0..2).filter(|at| agreed[*at].is_none() && !is_hopeless(*at));
        let is_decided =
            open().next().is_none() || (!self.has(Clause::WholeBatch) && (0..2).any(is_hopeless));
        let leaves = |at| {
            LEAVES
                .iter()
                .filter(|it| count(&votes, at, **it) > 0)
                .count()
        };
        let is_split = open().all(|at| leaves(at) > 1);

        // Only if apps differ can more than f members be unreliable.
        let promised = state.replicas.iter().filter_map(|it| it.promise).count();
        let may_be_short = (self.differs && (is_split || !self.has(Clause::LostIsNoLeaf)))
            || promised + self.liars > self.f
            || !self.has(Clause::LongWait);
        let has_all = votes.len() - from.1 == self.correct();
        let is_late = self.lag == Lag::Long || (self.lag == Lag::Short && may_be_short);
        let lacks_sent = self.among(state, !from.0).any(|it| it.has_run);
        (is_decided || has_all || (is_late && !lacks_sent)).then_some(())?;

        if self.promise == STALL && !is_decided && is_split && from.1 == 0 {
            let others = votes.iter().filter(|it| it[0] != own.stored).count();
            let unreliable = others + self.liars * usize::from(own.has_waited);
            if unreliable <= self.f || !self.has(Clause::ShortWait) {
                self.check(state, STALL, !own.has_waited);
                state.replicas[who].has_waited = true;
            }
        }
        let marked = |at: usize| agreed[at].filter(|_| self.has(Clause::Marks));
        let leaf = |at: usize| marked(at).map_or((own.vote()[at], false), |it| (it, true));
        state.replicas[who].promise = Some([0, 1].map(leaf));
        for (other, replica) in state.replicas.iter_mut().enumerate() {
            replica.has_run |= from.0 & (1 << other) != 0 && self.lag == Lag::Short;
        }
        Some(())
    }

    /// Rule 87. `None` is a certified 502.
    fn decide(&self, promises: &[Promise], at: usize) -> Option<Leaf> {
        let marks = if self.has(Clause::TwoMarks) {
            self.f + 1
        } else {
            1
        };
        LEAVES.into_iter().find(|leaf| {
            let naming = || promises.iter().filter(|it| it[at].0 == *leaf);
            let marking = naming().filter(|it| it[at].1 || !self.has(Clause::Quorum));
            naming().count() >= self.quorum()
                || (self.has(Clause::Marks) && marking.count() >= marks)
        })
    }

    /// Ends the batch. The next one reads the same bit.
    fn certify(&self, state: &mut State, [first, innocent]: [Option<Leaf>; 2]) {
        let is_new = first.zip(state.shown).is_some_and(|(a, b)| a != b);
        let is_junk = [first, innocent].contains(&Some(Leaf::Junk));
        self.check(state, CONTRADICTION, !is_new && !is_junk);
        let is_served = innocent.is_some() && (self.differs || first.is_some());
        self.check(state, INNOCENT, is_served);
        state.shown = first.or(state.shown);
        for replica in &mut state.replicas {
            (replica.promise, replica.has_run) = (None, false);
        }
    }

    fn check(&self, state: &mut State, promise: &'static str, is_kept: bool) {
        if promise == self.promise && !is_kept {
            state.broken = Some(promise);
        }
    }

    fn votes(&self, state: &State, Senders(set, liars, lie): Senders) -> Vec<Vote> {
        let correct = self.among(state, set).map(Replica::vote);
        correct.chain(vec![lie; liars]).collect()
    }

    fn among(&self, state: &State, set: u8) -> impl Iterator<Item = Replica> {
        let members = (0..self.correct()).filter(move |who| set & (1 << who) != 0);
        members.map(|who| state.replicas[who])
    }

    fn agreed(&self, votes: &[Vote], at: usize) -> Option<Leaf> {
        let has_quorum = |leaf: &Leaf| count(votes, at, *leaf) >= self.quorum();
        LEAVES.into_iter().find(has_quorum)
    }

    const fn correct(&self) -> usize {
        self.n - self.liars
    }

    const fn quorum(&self) -> usize {
        (self.n + self.f + 1).div_ceil(2)
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}

impl Replica {
    fn vote(self) -> Vote {
        match self.stored {
            Leaf::Lost => [Leaf::Lost; 2],
            stored => [stored, Leaf::Zero],
        }
    }
}

fn count(votes: &[Vote], at: usize, leaf: Leaf) -> usize {
    votes.iter().filter(|it| it[at] == leaf).count()
}
