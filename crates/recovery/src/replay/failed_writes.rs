//! Decides which failed writes the replay of a `Memory` or `Directory` app omits.
//!
//! A write with a certified 5xx may have failed for a passing reason, such as a full disk. If it
//! succeeds in a replay, it is *revived*, and the app has a payment that its client has sent again.
//! Such a replay only collects evidence: it goes on to its end, and the next one omits all revived
//! writes together. With each go the failed writes directly after it, because a client's repetitions
//! may fail on the duplicate.
//!
//! A handler can also fail after its effect. So omitted writes are put back if a response that was
//! equal with them differs without them, and as the last resort after a write has differed. A replay
//! comes in parts, such as the ledger and the journal. If a later part differs, they are collected again.
//!
//! A write with any other 502 has usually run. It is omitted only as a *guess*, after a write has
//! differed, and only as long as every later response is the certified one.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::ops::RangeBounds;

use super::Certified;

/// How often the revived writes among the same calls are collected. Each time costs a replay.
const MAX_ROUNDS: u8 = 4;

/// The most writes before a difference that are guessed to be its cause. Each costs a replay.
const MAX_GUESSES: usize = 4;

/// The most series of failed writes that are omitted.
const MAX_SERIES: usize = 65_536;

/// The most skipped writes of one replay that are proposed for voiding, and the most differences that
/// are remembered.
const MAX_LISTED: usize = 4096;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct FailedWrites {
    /// Each series of failed writes that has had a revived one, by that call.
    series: BTreeMap<u64, Fate>,
    /// The last replay that has collected writes.
    with_them: Responses,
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
    /// The app had stored it before it failed.
    Needed,
    /// It is sent, to see whether that gives the data that the app had.
    Tried,
    /// That has not helped, so it is omitted for good.
    Useless,
}

/// What the running instance has met.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Instance {
    responses: Responses,
    /// That of the series which the last write belongs to.
    fate: Option<Fate>,
    has_revived: bool,
    /// The first failed writes that it was not sent.
    skipped: BTreeSet<u64>,
    /// The last write with another 502 that it was sent.
    last_unknown: Option<u64>,
    /// Whether it may lack a write because its connection was closing.
    may_lack_write: bool,
    /// Whether it has stopped at a response that differs.
    has_differed: bool,
    /// Whether it has been up to date, so that its omissions are final.
    has_served: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Responses {
    /// The calls whose responses have differed, each with whether it is a write.
    differing: BTreeMap<u64, bool>,
    /// The others were equal up to this call.
    last: u64,
}

impl Responses {
    /// The calls that differ here, and are known to be equal in `other`, the latest first.
    fn worse_than<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (u64, bool)> + 'a {
        let known = self.differing.range(..=other.last).rev();
        let worse = known.filter(|(call, _)| !other.differing.contains_key(call));
        worse.map(|(call, is_write)| (*call, *is_write))
    }
}

impl FailedWrites {
    /// A new instance is being rebuilt.
    pub(super) fn start_over(&mut self) {
        let ended = take(&mut self.running);
        if ended.has_revived {
            self.change(Fate::Revived, Fate::Omitted, ..);
            self.with_them = ended.responses;
        }
    }

    /// Whether the replay skips its next write.
    pub(super) fn skips(&mut self, call: u64, certified: Certified) -> bool {
        let (running, is_unknown) = (&mut self.running, certified == Certified::Unknown);
        let fate = self.series.get(&call).copied().or(running.fate);
        running.fate = fate.filter(|_| certified.has_failed() || is_unknown);
        let skips = (certified.has_failed() && matches!(fate, Some(Fate::Omitted | Fate::Useless)))
            || self.guesses.contains(&call);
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
    pub(super) fn revive(&mut self, call: u64) -> bool {
        if self.running.fate.is_some() {
            return true;
        }
        if !self.running.has_revived {
            if call > self.with_them.last {
                self.rounds = 0;
            }
            if self.rounds == MAX_ROUNDS || self.series.len() >= MAX_SERIES {
                return false;
            }
            (self.rounds, self.running.has_revived) = (self.rounds + 1, true);
        }
        if self.series.len() < MAX_SERIES {
            self.series.insert(call, Fate::Revived);
        }
        self.running.fate = Some(Fate::Revived);
        true
    }

    /// Whether the running instance has a revived write, and so must never serve.
    pub(super) const fn has_revived(&self) -> bool {
        self.running.has_revived
    }

    pub(super) fn note_response(&mut self, call: u64) {
        let responses = &mut self.running.responses;
        if responses.differing.len() < MAX_LISTED {
            responses.last = call;
        }
    }

    pub(super) fn note_difference(&mut self, call: u64, is_write: bool) {
        let differing = &mut self.running.responses.differing;
        if differing.len() < MAX_LISTED {
            differing.insert(call, is_write);
        }
    }

    /// The replay ends at the last difference.
    pub(super) const fn note_stop(&mut self) {
        self.running.has_differed = true;
    }

    pub(super) fn note_up_to_date(&mut self) {
        self.change(Fate::Tried, Fate::Needed, ..);
        self.running.has_served = true;
    }

    /// A call with a certified 502 has failed on a reused connection, which no later replay uses.
    pub(super) const fn note_failure_on_reuse(&mut self) {
        self.running.may_lack_write = true;
    }

    /// Whether a guess depends on the response to this call, even if it is a read.
    pub(super) fn depends_on(&self, call: u64) -> bool {
        self.guesses.first().is_some_and(|first| *first < call)
    }

    /// Whether another replay must follow, because it will omit other writes.
    ///
    /// The latest evidence decides, and a write counts for more than a read. Omitting a write is right
    /// if that has made a later write equal.
    pub(super) fn review(&mut self) -> bool {
        let (now, before) = (&self.running.responses, &self.with_them);
        if self.running.skipped.is_empty() || self.running.has_served {
            return self.has_revived();
        }
        let is_unexplained = now.differing.range(before.last + 1..).next().is_some();
        let harmed = now.worse_than(before).next().filter(|(call, is_write)| {
            *is_write || before.worse_than(now).all(|(cured, _)| cured < *call)
        });
        let confirmed = before.worse_than(now).find(|(_, is_write)| *is_write);
        let first = confirmed.map_or(0, |(call, _)| call);
        let doubted = harmed.map(|(call, _)| first.min(call)..call);
        let has_put_back = doubted.is_some_and(|calls| self.put_back(calls));
        has_put_back || self.has_revived() || (is_unexplained && self.collect_again())
    }

    /// Forgets the omitted writes. Returns whether there were any.
    fn collect_again(&mut self) -> bool {
        let (known, is_allowed) = (self.series.len(), self.rounds < MAX_ROUNDS);
        self.series
            .retain(|_, fate| *fate != Fate::Omitted || !is_allowed);
        self.series.len() < known
    }

    /// The app has other data than before. Returns whether the next replay will differ from this one:
    /// first it tries the omitted writes, and then it omits them again.
    pub(super) fn doubt(&mut self) -> bool {
        self.change(Fate::Tried, Fate::Useless, ..)
            || (!self.running.skipped.is_empty() && self.change(Fate::Omitted, Fate::Tried, ..))
    }

    /// Sends the omitted writes among these calls from now on. Returns whether there are any.
    fn put_back(&mut self, calls: impl RangeBounds<u64>) -> bool {
        self.change(Fate::Omitted, Fate::Needed, calls)
    }

    fn change(&mut self, from: Fate, to: Fate, calls: impl RangeBounds<u64>) -> bool {
        let fates = self.series.range_mut(calls).map(|(_, fate)| fate);
        let changed = fates.filter(|fate| **fate == from).map(|fate| *fate = to);
        changed.count() > 0
    }

    /// After a replay has stopped for this reason: plans another one.
    ///
    /// # Errors
    /// The reason to report, if nothing is left to try. All writes are then sent again.
    pub(super) fn retry(&mut self, reason: String) -> Result<(), String> {
        let has_differed = take(&mut self.running.has_differed);
        if self.change(Fate::Tried, Fate::Useless, ..) {
            return Ok(());
        }
        let is_guessing = !self.guesses.is_empty();
        if (!is_guessing && self.review()) || (has_differed && self.running.may_lack_write) {
            return Ok(());
        }
        if has_differed && !self.running.skipped.is_empty() && self.put_back(..) {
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
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Replays `history`, and returns the skipped writes. `x` has failed and fails again, `!` has failed
    /// and succeeds, and `?` has another 502. The response to the write `W` or the read `R` differs.
    fn replay(writes: &mut FailedWrites, history: &str) -> Vec<u64> {
        writes.start_over();
        for (call, sign) in (1..).zip(history.chars()) {
            let certified = match sign {
                'x' | '!' => Certified::Failure,
                '?' => Certified::Unknown,
                _ => Certified::Success,
            };
            if sign == 'R' || !writes.skips(call, certified) {
                writes.note_response(call);
                match sign {
                    '!' => assert!(writes.revive(call), "{history}"),
                    'W' | 'R' => writes.note_difference(call, sign == 'W'),
                    _ => {}
                }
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
    fn writes_are_put_back_if_the_latest_evidence_needs_them() {
        for (with_them, without, omitted) in [
            ("!..", "!R.", &[][..]),
            ("!R.", "!R.", &[1]),
            ("!.R", "!R.", &[1]),
            ("!R.", "!.R", &[]),
            ("!W.", "!.R", &[1]),
            ("!W.!.", "!..!W", &[1]),
            ("!..!", "!R.!", &[4]),
        ] {
            let mut writes = FailedWrites::default();
            replay(&mut writes, with_them);
            let first = replay(&mut writes, without);
            assert_eq!(writes.review(), first != omitted, "{with_them} {without}");
            assert_eq!(replay(&mut writes, with_them), omitted, "{with_them}");
            assert!(!writes.has_revived());
        }
    }

    #[test]
    fn a_difference_in_a_later_part_of_the_replay_is_tried_with_the_omitted_writes() {
        for (with_them, omitted) in [("!..", &[][..]), ("!.R", &[1])] {
            let mut writes = FailedWrites::default();
            for history in ["!.", "!.R", with_them] {
                replay(&mut writes, history);
                assert!(writes.review(), "{history}");
            }
            replay(&mut writes, "!.R");
            assert_eq!(writes.review(), omitted.is_empty());
            assert_eq!(replay(&mut writes, with_them), omitted);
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
        assert!(!writes.revive(9) && writes.revive(11));
    }

    #[test]
    fn guesses_that_do_not_help_are_withdrawn() {
        let mut writes = FailedWrites::default();
        for guesses in 0..=MAX_GUESSES {
            assert_eq!(replay(&mut writes, "??????xW").len(), guesses);
            writes.note_stop();
            let last = (guesses == MAX_GUESSES).then(|| "0".to_owned());
            assert_eq!(writes.retry(guesses.to_string()).err(), last);
        }
        assert!(replay(&mut writes, "??????xW").is_empty());
    }
}
