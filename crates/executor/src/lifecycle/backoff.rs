//! Delays repeated rebuilds of an outvoted app. Without a delay, an app that keeps diverging would
//! replay its history continuously.

use std::time::Duration;

use byzantine_base::runtime::backoff::Backoff;
use tokio::time::Instant;

/// The pause before the second rebuild; the first has none.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

const LONGEST_PAUSE: Duration = Duration::from_mins(5);

/// Once the app has agreed with the other replicas for this long, the backoff is reset.
const FORGET_AFTER: Duration = Duration::from_mins(10);

/// The exponential backoff between the rebuilds of one replica's app.
#[derive(Debug)]
pub struct RebuildBackoff {
    backoff: Backoff,
    /// When the scheduled rebuild may begin.
    due: Option<Instant>,
    /// When the last rebuild ended. The duration of a replay does not count towards `FORGET_AFTER`.
    agrees_since: Option<Instant>,
}

impl Default for RebuildBackoff {
    fn default() -> Self {
        Self {
            backoff: Backoff::new(FIRST_PAUSE, LONGEST_PAUSE),
            due: None,
            agrees_since: None,
        }
    }
}

impl RebuildBackoff {
    /// Records that the app is up to date and in use, and cancels any scheduled rebuild.
    pub fn agrees(&mut self, now: Instant) {
        self.due = None;
        self.agrees_since = self.agrees_since.or(Some(now));
    }

    /// Cancels any scheduled rebuild, because one has begun for another reason.
    pub const fn cancel(&mut self) {
        self.due = None;
    }

    /// Schedules the rebuild of an outvoted app. Returns the pause before it, or `None` if a
    /// rebuild is already scheduled.
    pub fn schedule(&mut self, now: Instant) -> Option<Duration> {
        if self.due.is_some() {
            return None;
        }
        let since = self.agrees_since.take();
        if since.is_some_and(|since| now.duration_since(since) >= FORGET_AFTER) {
            self.backoff.reset();
        }
        let pause = self.backoff.pause();
        self.backoff.fail();
        self.due = Some(now + pause);
        Some(pause)
    }

    /// Returns true, once, when the scheduled rebuild is due.
    pub fn take_due(&mut self, now: Instant) -> bool {
        self.due.take_if(|due| *due <= now).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Diverges, and waits until the rebuild begins. Returns the pause in seconds.
    fn rebuild(backoff: &mut RebuildBackoff, now: &mut Instant) -> u64 {
        let pause = backoff.schedule(*now).unwrap();
        *now += pause;
        assert!(backoff.take_due(*now));
        pause.as_secs()
    }

    #[test]
    fn pauses_double_up_to_five_minutes() {
        let (mut backoff, mut now) = (RebuildBackoff::default(), Instant::now());
        for expected in [0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300, 300] {
            assert_eq!(rebuild(&mut backoff, &mut now), expected);
            backoff.agrees(now);
        }
    }

    #[test]
    fn asking_again_neither_hastens_nor_delays_a_rebuild() {
        let (mut backoff, mut now) = (RebuildBackoff::default(), Instant::now());
        rebuild(&mut backoff, &mut now);
        assert_eq!(backoff.schedule(now), Some(FIRST_PAUSE));
        assert_eq!(backoff.schedule(now + FIRST_PAUSE / 2), None);
        assert!(!backoff.take_due(now + FIRST_PAUSE / 2));
        assert!(backoff.take_due(now + FIRST_PAUSE));
        assert!(!backoff.take_due(now + FIRST_PAUSE));
    }

    #[test]
    fn a_repair_by_other_means_ends_the_wait() {
        let (mut backoff, now) = (RebuildBackoff::default(), Instant::now());
        backoff.schedule(now);
        backoff.agrees(now);
        assert!(!backoff.take_due(now + LONGEST_PAUSE));
    }

    #[test]
    fn a_long_agreement_resets_the_pause_and_a_long_replay_does_not() {
        let (mut backoff, mut now) = (RebuildBackoff::default(), Instant::now());
        rebuild(&mut backoff, &mut now);
        now += FORGET_AFTER;
        backoff.agrees(now);
        assert_eq!(rebuild(&mut backoff, &mut now), 1);
        backoff.agrees(now);
        now += FORGET_AFTER;
        backoff.agrees(now);
        assert_eq!(rebuild(&mut backoff, &mut now), 0);
        assert_eq!(rebuild(&mut backoff, &mut now), 1);
    }
}
