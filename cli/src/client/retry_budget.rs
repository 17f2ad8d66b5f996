//! How long a call goes on: three rounds, or longer while the service is paused for an app switch.

use std::time::{Duration, Instant};

use http::Uri;

use super::Failure;

/// How often all gateways are tried before giving up.
const ROUNDS: usize = 3;

/// The longest wait for a request that may have run before the pause: half of the shortest time
/// for which a service remembers a key. A later retry could run it again.
const KEY_SAFE_WAIT: Duration = Duration::from_secs(30);

pub(super) struct RetryBudget {
    started: Instant,
    max_pause: Duration,
    rounds: usize,
    /// A gateway has reported the pause.
    reported: bool,
    /// More gateways than may be faulty, or all, have reported it in one round.
    paused: bool,
}

impl RetryBudget {
    pub(super) fn new(max_pause: Duration) -> Self {
        Self {
            started: Instant::now(),
            max_pause,
            rounds: 0,
            reported: false,
            paused: false,
        }
    }

    /// Whether another round follows this failed one, in which each gateway was tried.
    pub(super) fn allows_another(&mut self, round: &[(Uri, Failure)], faults: usize) -> bool {
        for (_, failure) in round {
            let may_have_run = failure.copied || !(failure.paused || failure.unsent);
            if may_have_run && !self.reported {
                self.max_pause = self.max_pause.min(KEY_SAFE_WAIT);
            }
            self.reported |= failure.paused;
        }
        let agreed = |test: fn(&Failure) -> bool| {
            let count = round.iter().filter(|(_, it)| test(it)).count();
            count > faults || count == round.len()
        };
        self.paused |= agreed(|it| it.paused);
        // The gateways restart during a switch, so they may also be unreachable.
        if self.paused && !agreed(Failure::may_be_ours) && self.started.elapsed() < self.max_pause {
            return true;
        }
        self.rounds += 1;
        self.rounds < ROUNDS
    }

    /// How long the call waits in all, if the service is paused.
    pub(super) fn wait(&self) -> Option<Duration> {
        self.paused.then_some(self.max_pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(150);

    /// One letter for each gateway: paused, down, timed out, or not verified.
    fn round(letters: &str) -> Vec<(Uri, Failure)> {
        let failure = |letter| Failure {
            paused: letter == 'p',
            unsent: letter == 'd',
            unverified: letter == 'u',
            ..Failure::default()
        };
        let entry = |letter| (Uri::default(), failure(letter));
        letters.chars().map(entry).collect()
    }

    /// How many of these rounds are followed by another, and the wait.
    fn run(max_pause: Duration, rounds: &str) -> (usize, Option<Duration>) {
        let mut budget = RetryBudget::new(max_pause);
        let rounds = rounds.split(' ');
        let allowed = rounds.take_while(|it| budget.allows_another(&round(it), 1));
        (allowed.count(), budget.wait())
    }

    #[test]
    fn only_an_agreed_pause_is_waited_for() {
        assert_eq!(run(LONG, "pddd pddd pddd pddd"), (2, None));
        assert_eq!(run(LONG, "dppu dddu dddd ptdd"), (4, Some(LONG)));
        assert_eq!(run(LONG, "p d d d"), (4, Some(LONG)));
        assert_eq!(run(LONG, "pppp uuud uuud uuud uuud").0, 3);
        assert_eq!(run(Duration::ZERO, "pppp pppp pppp pppp").0, 2);
    }

    #[test]
    fn a_request_that_may_have_run_is_not_repeated_after_its_key_may_have_expired() {
        assert_eq!(run(LONG, "tppp").1, Some(KEY_SAFE_WAIT));
        assert_eq!(run(LONG, "ptpp").1, Some(LONG));
    }
}
