//! Decides which failed writes the replay of a `Memory` or `Directory` app omits.
//!
//! A write with a certified 5xx may have failed for a passing reason, such as a full disk. If it
//! succeeds in a replay, it is *revived*, and the app has a payment that its client has sent again.
//! Such a replay only collects them: it goes on to its end, and the next one omits them all. With each
//! go the failed writes directly after it, because a client's repetitions may fail on the duplicate.
//!
//! A handler can also fail after its effect. No response shows that, because later ones differ just as
//! well if it had only drawn a random number. So omitted writes are *tried* only on other grounds: if the
//! app's files differ without them, or if the administrator accepts a changed history.
//!
//! A write with any other 502 has usually run. It is omitted only as a *guess*, after a write has
//! differed, and only as long as every later response is the certified one.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use super::Certified;

/// How often the revived writes among the same calls are collected. Each time costs a replay.
const MAX_ROUNDS: u8 = 4;

/// The most writes before a difference that are guessed to be its cause. Each costs a replay.
const MAX_GUESSES: usize = 4;

/// The most series of failed writes that are omitted.
const MAX_SERIES: usize = 65_536;

/// The most skipped writes of one replay that are proposed for voiding.
const MAX_LISTED: usize = 4096;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct FailedWrites {
    /// Each series of failed writes that has had a revived one, by that call.
    series: BTreeMap<u64, Fate>,
    /// Those that an earlier release may have revived, so that later writes can depend on them.
    earlier: BTreeSet<u64>,
    /// The last call of the last replay that has collected writes.
    collected: u64,
    /// How many replays have done so since the first of them that came to new calls.
    rounds: u8,
    guesses: BTreeSet<u64>,
    /// The difference of the replay that guessed nothing.
    original: Option<String>,
    running: Instance,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Fate {
    Revived,
    Omitted,
    /// It is sent, to see whether that removes a difference.
    Tried,
    /// It has done so.
    Needed,
    /// It has not, and is omitted for good.
    Useless,
}

/// What the running instance has met.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Instance {
    last_call: u64,
    /// That of the series which the last write belongs to.
    fate: Option<Fate>,
    has_revived: bool,
    /// The first failed writes that it was not sent.
    skipped: BTreeSet<u64>,
    /// The last write with another 502 that it was sent.
    last_unknown: Option<u64>,
    /// Whether it may lack a write because its connection was closing.
    may_lack_write: bool,
    /// Present once a response has differed that matters: whether that has ended the replay.
    difference: Option<bool>,
}

impl FailedWrites {
    /// A new instance is being rebuilt.
    pub(super) fn start_over(&mut self) {
        let ended = take(&mut self.running);
        if ended.has_revived {
            self.change(Fate::Revived, Fate::Omitted);
            self.collected = ended.last_call;
        }
    }

    /// Whether the replay skips its next write.
    pub(super) fn skips(&mut self, call: u64, certified: Certified) -> bool {
        let (running, is_unknown) = (&mut self.running, certified == Certified::Unknown);
        let fate = self.series.get(&call).copied().or(running.fate);
        running.fate = fate.filter(|_| certified.has_failed() || is_unknown);
        running.last_call = call;
        let is_omitted = matches!(fate, Some(Fate::Omitted | Fate::Useless));
        let skips = (certified.has_failed() && is_omitted) || self.guesses.contains(&call);
        if skips && running.skipped.len() < MAX_LISTED {
            running.skipped.insert(call);
        } else if !skips && is_unknown {
            running.last_unknown = Some(call);
        }
        skips
    }

    pub(super) const fn skipped(&self) -> &BTreeSet<u64> {
        &self.running.skipped
    }

    /// A failed write has succeeded. Returns false if no further replay may omit it.
    pub(super) fn revive(&mut self, call: u64, is_of_earlier_release: bool) -> bool {
        if self.running.fate.is_some() {
            return true;
        }
        let is_full = self.series.len() >= MAX_SERIES;
        if !self.running.has_revived {
            if call > self.collected {
                self.rounds = 0;
            }
            if self.rounds == MAX_ROUNDS || is_full {
                return false;
            }
            (self.rounds, self.running.has_revived) = (self.rounds + 1, true);
        }
        if !is_full {
            self.series.insert(call, Fate::Revived);
            self.earlier.extend(is_of_earlier_release.then_some(call));
        }
        self.running.fate = Some(Fate::Revived);
        true
    }

    /// Whether the running instance has a revived write, and so must never serve.
    pub(super) const fn has_revived(&self) -> bool {
        self.running.has_revived
    }

    /// A response has differed: that to a write, or one that `stops` the replay.
    pub(super) const fn note_difference(&mut self, stops: bool) {
        self.running.difference = Some(stops);
    }

    /// A call with a certified 502 has failed on a reused connection, which no later replay uses.
    pub(super) const fn note_failure_on_reuse(&mut self) {
        self.running.may_lack_write = true;
    }

    pub(super) fn note_up_to_date(&mut self) {
        self.change(Fate::Tried, Fate::Needed);
    }

    /// Whether a guess depends on the response to this call, even if it is a read.
    pub(super) fn depends_on(&self, call: u64) -> bool {
        self.guesses.first().is_some_and(|first| *first < call)
    }

    /// Whether the running instance lacks a revived write.
    pub(super) fn has_omitted(&self) -> bool {
        let skipped = &self.running.skipped;
        skipped.iter().any(|call| self.series.contains_key(call))
    }

    /// At the end of a replay: whether another must follow, because it will omit other writes.
    pub(super) fn review(&mut self) -> bool {
        self.has_revived() || (self.running.difference.take().is_some() && self.doubt())
    }

    /// The app's state is not the one that it had. Returns whether the next replay will differ from this
    /// one: first it tries the omitted writes, and then it omits them again.
    pub(super) fn doubt(&mut self) -> bool {
        self.change(Fate::Tried, Fate::Useless)
            || (self.has_omitted() && self.change(Fate::Omitted, Fate::Tried))
    }

    fn change(&mut self, from: Fate, to: Fate) -> bool {
        let fates = self.series.values_mut().filter(|fate| **fate == from);
        fates.map(|fate| *fate = to).count() > 0
    }

    /// After a replay has stopped for this reason: plans another one.
    ///
    /// # Errors
    /// The reason to report, if nothing is left to try. All writes are then sent again.
    pub(super) fn retry(&mut self, reason: String) -> Result<(), String> {
        let has_differed = self.running.difference.take() == Some(true);
        if self.has_revived()
            || self.change(Fate::Tried, Fate::Useless)
            || (has_differed && (self.running.may_lack_write || self.send_earlier()))
        {
            return Ok(());
        }
        let original = self.original.take().filter(|_| has_differed);
        let original = original.unwrap_or(reason);
        let may_guess = has_differed && self.guesses.len() < MAX_GUESSES;
        let Some(guess) = self.running.last_unknown.filter(|_| may_guess) else {
            *self = Self::default();
            return Err(original);
        };
        self.guesses.insert(guess);
        self.original = Some(original);
        Ok(())
    }

    /// Sends the writes that an earlier release may have revived. Returns whether any was omitted.
    fn send_earlier(&mut self) -> bool {
        let earlier = take(&mut self.earlier);
        let is_omitted = !earlier.is_disjoint(&self.running.skipped);
        self.series
            .extend(earlier.into_iter().map(|call| (call, Fate::Needed)));
        is_omitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Replays `history`, and returns the skipped writes. `x` has failed and fails again, `!` has failed
    /// and succeeds, `o` does so in the log of an earlier release, and `?` has another 502.
    fn replay(writes: &mut FailedWrites, history: &str) -> Vec<u64> {
        writes.start_over();
        for (call, sign) in (1..).zip(history.chars()) {
            let certified = match sign {
                'x' | '!' | 'o' => Certified::Broken,
                '?' => Certified::Unknown,
                _ => Certified::Success,
            };
            if !writes.skips(call, certified) && "!o".contains(sign) {
                assert!(writes.revive(call, sign == 'o'), "{history}");
            }
        }
        writes.skipped().iter().copied().collect()
    }

    #[test]
    fn one_more_replay_omits_every_series_from_its_revived_write_on() {
        let (mut writes, history) = (FailedWrites::default(), "x.x!x?x.!.x");
        assert!(replay(&mut writes, history).is_empty() && writes.review());
        assert_eq!(replay(&mut writes, history), [4, 5, 7, 9]);
        assert!(!writes.review());
    }

    #[test]
    fn a_write_that_differs_puts_back_only_what_an_earlier_release_may_have_sent() {
        let (mut writes, history) = (FailedWrites::default(), "o.!.");
        replay(&mut writes, history);
        for (omitted, outcome) in [(&[1, 3][..], Ok(())), (&[3], Err(String::new()))] {
            assert_eq!(replay(&mut writes, history), omitted);
            writes.note_difference(true);
            assert_eq!(writes.retry(String::new()), outcome);
        }
    }

    #[test]
    fn writes_that_do_not_explain_other_data_are_omitted_again() {
        for does_write_differ in [false, true] {
            let mut writes = FailedWrites::default();
            replay(&mut writes, "!.");
            assert!(replay(&mut writes, "!.") == [1] && writes.doubt());
            assert!(replay(&mut writes, "!.").is_empty());
            if does_write_differ {
                writes.retry(String::new()).unwrap();
            } else {
                assert!(writes.doubt());
            }
            assert!(replay(&mut writes, "!.") == [1] && !writes.doubt());
        }
    }

    #[test]
    fn only_writes_among_new_calls_get_more_than_four_rounds() {
        let mut writes = FailedWrites::default();
        for round in 1..=usize::from(MAX_ROUNDS) {
            replay(&mut writes, &format!("{:.<10}", "!.".repeat(round)));
        }
        writes.start_over();
        assert!(!writes.revive(9, false) && writes.revive(11, false));
    }

    #[test]
    fn guesses_that_do_not_help_are_withdrawn() {
        let mut writes = FailedWrites::default();
        for guesses in 0..=MAX_GUESSES {
            assert_eq!(replay(&mut writes, "??????x.").len(), guesses);
            writes.note_difference(true);
            let last = (guesses == MAX_GUESSES).then(|| "0".to_owned());
            assert_eq!(writes.retry(guesses.to_string()).err(), last);
        }
        assert!(replay(&mut writes, "??????x.").is_empty());
    }
}
