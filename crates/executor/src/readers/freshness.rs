//! Decides when a reader is replaced, so that its responses can be compared with an older one's.
//!
//! That shows a cache which writes do not reach, if one of the compared reads happens to use it.

use std::time::Duration;

use tokio::time::Instant;

/// The reads before the first check. Each check multiplies them by four, up to [`LONGEST_GAP`].
const FIRST_GAP: usize = 50;
const LONGEST_GAP: usize = 3200;

/// The reads that one check compares.
const COMPARED: usize = 8;

/// Calls wait for a reader's start, so a check begins only when none has come for so long.
const QUIET: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Freshness {
    checks: u32,
    /// Since the last check, or the start of all readers.
    reads: usize,
    last_read: Option<Instant>,
    /// Whether a write has followed one of those reads. Nothing can be stale otherwise.
    has_write: bool,
    /// How many reads the running check still compares.
    left: usize,
}

impl Freshness {
    pub(super) const fn note_reads(&mut self, count: usize, now: Instant) {
        self.reads += count;
        self.last_read = Some(now);
    }

    pub(super) const fn note_write(&mut self) {
        self.has_write = self.reads > 0;
    }

    /// All readers are new.
    pub(super) const fn forget(&mut self) {
        (self.reads, self.has_write, self.left) = (0, false, 0);
    }

    /// Whether a reader is to be replaced now.
    pub(super) fn begins_check(&mut self, now: Instant) -> bool {
        let gap = FIRST_GAP.saturating_mul(4_usize.saturating_pow(self.checks));
        let is_due = self.has_write
            && self.reads >= gap.min(LONGEST_GAP)
            && self.last_read.is_some_and(|it| now >= it + QUIET);
        if is_due {
            self.forget();
            (self.checks, self.left) = (self.checks.saturating_add(1), COMPARED);
        }
        is_due
    }

    /// Whether the next read is compared.
    pub(super) const fn compares(&mut self) -> bool {
        let is_running = self.left > 0;
        self.left = self.left.saturating_sub(1);
        is_running
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_needs_reads_a_later_write_and_a_quiet_moment() {
        let (mut freshness, now) = (Freshness::default(), Instant::now());
        freshness.note_write();
        freshness.note_reads(FIRST_GAP, now);
        assert!(!freshness.begins_check(now + QUIET) && !freshness.compares());
        freshness.note_write();
        assert!(!freshness.begins_check(now));
        assert!(freshness.begins_check(now + QUIET));
        let compared = (0..2 * COMPARED).filter(|_| freshness.compares());
        assert_eq!(compared.count(), COMPARED);
    }

    #[test]
    fn checks_become_rarer_up_to_a_limit() {
        let (mut freshness, now) = (Freshness::default(), Instant::now());
        let mut gap = || {
            (1..=LONGEST_GAP).find(|_| {
                freshness.note_reads(1, now);
                freshness.note_write();
                freshness.begins_check(now + QUIET)
            })
        };
        let gaps = [(); 5].map(|()| gap().unwrap());
        assert_eq!(gaps, [50, 200, 800, 3200, 3200]);
    }
}
