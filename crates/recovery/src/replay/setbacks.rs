//! Counts the replays that fail without progress, whichever calls are blamed for that.

/// The most replays in a row that may fail without getting further. The search for a call after
/// which the app ends needs fewer.
const MAX_FAILED_REPLAYS: u8 = 24;

/// The replays since the app last served.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Setbacks {
    /// The last call that any of them has come to.
    furthest: u64,
    /// How many have failed since then.
    count: u8,
    has_failed: bool,
}

impl Setbacks {
    /// The app has failed, which one replay may learn in several ways.
    pub(super) const fn failed(&mut self) {
        self.has_failed = true;
    }

    /// The cause of the failures so far is known.
    pub(super) const fn explained(&mut self) {
        (self.count, self.has_failed) = (0, false);
    }

    /// A replay has come to this call. Returns whether it must give up; a later one begins anew.
    pub(super) fn gives_up_at(&mut self, call: u64) -> bool {
        self.count += u8::from(std::mem::take(&mut self.has_failed));
        let gives_up = call <= self.furthest && self.count >= MAX_FAILED_REPLAYS;
        if call > self.furthest || gives_up {
            (self.furthest, self.count) = (call, 0);
        }
        gives_up
    }
}
