//! Breadth-first search of all states of a model. States are kept whole, not as hashes, so none is
//! missed, and the first counterexample is a shortest one.

use std::collections::HashMap;
use std::fmt::Debug;
use std::hash::{BuildHasherDefault, Hash, Hasher};
use std::iter::successors;

/// Rules, and what they promise.
pub(crate) trait Model: Debug {
    type State: Copy + Eq + Hash;
    type Step: Copy + Debug;

    fn start(&self) -> Self::State;

    /// Every step there is.
    fn steps(&self) -> Vec<Self::Step>;

    /// The state after a step, if the rules allow the step.
    fn after(&self, state: Self::State, step: Self::Step) -> Option<Self::State>;

    /// One state for all that differ only in the names of replicas.
    fn canonical(&self, state: Self::State) -> Self::State;

    /// The promise that a state breaks.
    fn broken(&self, state: &Self::State) -> Option<&'static str>;
}

/// What a search came to.
pub(crate) struct Outcome {
    pub(crate) states: usize,
    pub(crate) broken: Option<&'static str>,
    /// The steps that break the promise.
    pub(crate) schedule: Vec<String>,
}

pub(crate) fn search<M: Model>(model: &M) -> Outcome {
    let steps = model.steps();
    let mut queue = vec![model.start()];
    let mut origins = HashMap::with_hasher(BuildHasherDefault::<Mixer>::new());
    origins.insert(model.canonical(queue[0]), None);
    let mut next = 0;
    while let Some(&state) = queue.get(next).filter(|it| model.broken(it).is_none()) {
        for &step in &steps {
            if let Some(after) = model.after(state, step).filter(|after| *after != state) {
                origins.entry(model.canonical(after)).or_insert_with(|| {
                    queue.push(after);
                    Some((next, step))
                });
            }
        }
        next += 1;
    }
    let origin = |index: usize| origins[&model.canonical(*queue.get(index)?)];
    let back: Vec<_> = successors(origin(next), |(before, _)| origin(*before)).collect();
    Outcome {
        states: queue.len(),
        broken: queue.get(next).and_then(|state| model.broken(state)),
        schedule: back
            .iter()
            .rev()
            .map(|(_, step)| format!("{step:?}"))
            .collect(),
    }
}

/// A quick hash. With the standard one, a search spends most of its time hashing.
#[derive(Default)]
struct Mixer(u64);

impl Hasher for Mixer {
    fn write(&mut self, bytes: &[u8]) {
        let word = bytes
            .iter()
            .rfold(0, |word: u64, byte| word.rotate_left(8) ^ u64::from(*byte));
        self.0 = (self.0 ^ word)
            .wrapping_mul(0x9e37_79b9_7f4a_7c15)
            .rotate_left(26);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
