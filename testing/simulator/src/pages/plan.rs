//! What a seed means for an app with pages that differ.

use clap::ValueEnum;

use super::{Coin, Page};
use crate::fault::{Fault, Faults};
use crate::random::Random;

/// What these runs lack, because the bank or the files of other runs implement it.
const EXCLUDED: [Fault; 9] = [
    Fault::Snapshots,
    Fault::OddApp,
    Fault::Split,
    Fault::Directory,
    Fault::IdlePoints,
    Fault::Voids,
    Fault::FalseVotes,
    Fault::Reads,
    Fault::Rollback,
];

/// A run with no other faults is *calm*: every frame arrives in time, and no process ends.
const CALM: Faults = Faults::NONE
    .with(Fault::Context)
    .with(Fault::Signatures)
    .with(Fault::Tentative)
    .with(Fault::Liar)
    .with(Fault::Reorder)
    .with(Fault::Duplicate)
    .with(Fault::Retry)
    .with(Fault::KeyReuse)
    .with(Fault::Skew);

const CALM_PER_MILLE: u32 = 400;

/// The app's state type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum State {
    None,
    Memory,
    Directory,
}

#[derive(Debug, Clone)]
pub struct PagePlan {
    pub state: State,
    /// Those that clients ask for. Without any, the app is deterministic.
    pub pages: Vec<Page>,
    pub requests_per_mille: u32,
    pub coin: Coin,
    /// How many reads a replica skips, as one with readers does when it lags. Its replays skip all.
    pub skips_per_mille: u32,
    /// How often apps crash, apart from the crashes of their machines.
    pub crashes: usize,
    /// The member whose app is sometimes slower than the short wait.
    pub slow: Option<usize>,
}

impl State {
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Memory => "memory",
            Self::Directory => "directory",
        }
    }
}

impl PagePlan {
    pub fn draw(seed: u64, state: State, members: usize) -> Self {
        let mut random = Random::new(seed, "page plan");
        let slow = random.place(members);
        Self {
            state,
            pages: pages(state, &mut random),
            requests_per_mille: random.pick(&[150, 300, 600]),
            coin: Coin {
                per_mille: random.pick(&[200, 350, 500]),
                sides: random.pick(&[2, 2, 3]),
            },
            skips_per_mille: random.pick(&[0, 0, 100, 300]),
            crashes: random.pick(&[0, 0, 1, 3]),
            slow: random.chance(300).then_some(slow),
        }
    }

    /// Those of the drawn faults that such a run has.
    pub fn faults(seed: u64, drawn: Faults, forced: Faults) -> Faults {
        let is_calm = Random::new(seed, "calm").chance(CALM_PER_MILLE);
        let kept = if is_calm { drawn.and(CALM) } else { drawn };
        let all = forced.iter().fold(kept, Faults::with);
        let excluded = EXCLUDED.into_iter().chain(Fault::OF_SNAPSHOTS);
        excluded.fold(all, Faults::without)
    }

    pub fn is_calm(faults: Faults) -> bool {
        faults.and(CALM) == faults
    }

    pub fn has_equal_data(&self) -> bool {
        !self.pages.iter().any(|it| it.stores())
    }

    /// The page that a client asks for next, unless its request is an innocent one.
    pub fn next(&self, random: &mut Random) -> Option<Page> {
        let is_page = !self.pages.is_empty() && random.chance(self.requests_per_mille);
        is_page.then(|| random.pick(&self.pages))
    }
}

fn pages(state: State, random: &mut Random) -> Vec<Page> {
    use Page::{CoinRead, CoinWrite, FailOnce, ShowByRead, ShowByWrite};
    let kind = random.below(10);
    let mut some = |all: &[Page], least: u64| {
        let count = random.between(least, all.len() as u64);
        let places = random.distinct(usize::try_from(count).unwrap_or(1), all.len());
        places.into_iter().map(|it| all[it]).collect::<Vec<_>>()
    };
    if kind == 0 {
        return Vec::new();
    }
    if kind < 4 || state == State::None {
        return some(&[CoinRead, CoinWrite], 1);
    }
    [
        some(&[CoinRead, CoinWrite], 0),
        some(&[Page::StoreAndShow, Page::StoreSilently, FailOnce], 1),
        some(&[ShowByWrite(0), ShowByWrite(1), ShowByWrite(2)], 0),
        [0, 0, 0, 1, 2].map(ShowByRead).to_vec(),
    ]
    .concat()
}
