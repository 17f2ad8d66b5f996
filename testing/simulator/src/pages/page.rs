//! Pages that differ between correct replicas, and the values that they store.

use std::collections::BTreeMap;

use byzantine_consensus::{Answer, Digest};

use crate::random::Random;

/// The bank's response to each of them. What a page shows is added to it.
pub const PAGE: &str = "page";

/// The value of a write that has failed.
const FAILED: u64 = 0;

/// No page shows a value as large as this.
const VALUES: u64 = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Page {
    /// These show a coin, and store nothing.
    CoinRead,
    CoinWrite,
    /// These store a coin.
    StoreAndShow,
    StoreSilently,
    /// On some replicas it stores nothing, and says so.
    FailOnce,
    /// These show a stored value: the last one, or one so many stores before it.
    ShowByRead(u8),
    ShowByWrite(u8),
}

/// What a response shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shown {
    /// The call that has stored it; 0 for a coin that is not stored.
    pub cell: u64,
    pub value: u64,
}

/// An app's stored values, by the call that has stored each. None is ever overwritten.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Data(BTreeMap<u64, u64>);

/// How the apps of a run differ.
#[derive(Debug, Clone, Copy)]
pub struct Coin {
    /// How often it shows another side than its first.
    pub per_mille: u32,
    pub sides: u64,
}

impl Page {
    const NAMES: [(Self, &'static str, &'static str); 11] = [
        (Self::CoinRead, "GET", "coin"),
        (Self::CoinWrite, "POST", "toss"),
        (Self::StoreAndShow, "POST", "store"),
        (Self::StoreSilently, "POST", "hide"),
        (Self::FailOnce, "POST", "flaky"),
        (Self::ShowByRead(0), "GET", "last"),
        (Self::ShowByRead(1), "GET", "second"),
        (Self::ShowByRead(2), "GET", "third"),
        (Self::ShowByWrite(0), "POST", "use-last"),
        (Self::ShowByWrite(1), "POST", "use-second"),
        (Self::ShowByWrite(2), "POST", "use-third"),
    ];

    pub fn parse(name: &str) -> Option<Self> {
        Self::NAMES.iter().find(|it| it.2 == name).map(|it| it.0)
    }

    /// Method and name.
    pub fn line(self) -> (&'static str, &'static str) {
        let found = Self::NAMES.iter().find(|it| it.0 == self);
        found.map_or(("GET", "unknown"), |it| (it.1, it.2))
    }

    pub const fn stores(self) -> bool {
        matches!(
            self,
            Self::StoreAndShow | Self::StoreSilently | Self::FailOnce
        )
    }
}

impl Shown {
    /// What a certified response of an app shows.
    pub fn of(answer: &Answer) -> Option<Self> {
        let text = str::from_utf8(&answer.content).ok()?.strip_prefix(PAGE)?;
        let number = text.strip_prefix(" at ")?.parse::<u64>().ok()?;
        Some(Self {
            cell: number / VALUES,
            value: number % VALUES,
        })
    }

    pub fn content(self) -> String {
        format!("{PAGE} at {}", self.cell * VALUES + self.value)
    }

    pub const fn is_failure(self) -> bool {
        self.value == FAILED
    }
}

impl Coin {
    pub fn toss(self, random: &mut Random) -> u64 {
        let other = random.between(2, self.sides);
        if random.chance(self.per_mille) {
            other
        } else {
            1
        }
    }
}

impl Data {
    /// Executes a page as this call. `toss` is the side that the coin shows.
    pub fn execute(&mut self, page: Page, ordinal: u64, toss: u64) -> Option<Shown> {
        let (cell, value) = match page {
            Page::CoinRead | Page::CoinWrite => (0, toss),
            Page::StoreAndShow | Page::StoreSilently => (ordinal, toss),
            Page::FailOnce => (ordinal, if toss == 1 { toss } else { FAILED }),
            Page::ShowByRead(age) | Page::ShowByWrite(age) => {
                let found = self.0.iter().nth_back(age.into());
                found
                    .or(self.0.first_key_value())
                    .map(|it| (*it.0, *it.1))?
            }
        };
        if page.stores() {
            self.0.insert(cell, value);
        }
        (page != Page::StoreSilently).then_some(Shown { cell, value })
    }

    /// What it held before a call.
    #[must_use]
    pub fn before(&self, call: u64) -> Self {
        Self(self.0.range(..call).map(|it| (*it.0, *it.1)).collect())
    }

    /// Whether it has another value than this one.
    pub fn contradicts(&self, shown: Shown) -> bool {
        self.0.get(&shown.cell).is_some_and(|it| *it != shown.value)
    }

    pub fn has(&self, shown: Shown) -> bool {
        self.0.get(&shown.cell) == Some(&shown.value)
    }

    /// Names it as the snapshot after a call.
    pub fn digest(&self, call: u64) -> Digest {
        let numbers = self.0.iter().flat_map(|(cell, value)| [*cell, *value]);
        let bytes = numbers.chain([call]).flat_map(u64::to_le_bytes);
        Digest::of(&bytes.collect::<Vec<_>>())
    }
}
