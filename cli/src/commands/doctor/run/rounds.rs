//! Sends the rounds of requests to one instance, and records the outcomes.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use super::added_requests;
use super::instance::{Activity, Instance};
use super::settings::ROUNDS;
use crate::commands::doctor::response::Outcome;
use crate::error::CliError;

/// A request that always takes this long is reported.
pub(crate) const SLOW: Duration = Duration::from_secs(2);

/// How the requests are spaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    /// As in a replay, or under load.
    BackToBack,
    /// With a pause after each response, during which the app is watched.
    Paused,
    /// Back to back, and without the added requests. It ends once a request has been slow twice.
    Survey,
}

/// What one instance did with [`ROUNDS`] rounds of all requests.
#[derive(Debug, Default)]
pub(crate) struct Rounds {
    /// The outcomes in the order sent. There are fewer if the instance hung or exited.
    pub(crate) outcomes: Vec<Outcome>,
    /// How long each outcome took.
    durations: Vec<Duration>,
    /// The outcomes of the [added requests](added_requests), which follow the rounds.
    pub(crate) added: Vec<Outcome>,
    /// The work that the app did after a response, with the index of the request.
    pub(crate) late: BTreeSet<(usize, Activity)>,
    /// Whether the health check never passed at the start.
    pub(crate) is_unready: bool,
    /// Whether the start took several health checks.
    pub(crate) has_needed_checks: bool,
    /// How the instance failed to stop cleanly after the rounds, if it did.
    pub(crate) failed_stop: Option<String>,
}

impl Rounds {
    /// Sends all rounds and the added requests. With `probed`, the app's health is checked between
    /// requests.
    pub(crate) async fn run(
        instance: &mut Instance<'_>,
        pace: Pace,
        probed: bool,
    ) -> Result<Self, CliError> {
        let mut rounds = Self::default();
        rounds.extend(instance, ROUNDS, pace, probed).await?;
        Ok(rounds)
    }

    /// Sends `round_count` more rounds. After the last of all rounds, also sends the added
    /// requests.
    pub(crate) async fn extend(
        &mut self,
        instance: &mut Instance<'_>,
        round_count: usize,
        pace: Pace,
        probed: bool,
    ) -> Result<(), CliError> {
        let settings = instance.settings();
        let (exchanges, count) = (settings.exchanges.iter(), settings.exchanges.len());
        self.is_unready |= !instance.has_been_healthy();
        self.has_needed_checks |= instance.has_needed_checks();
        for (index, exchange) in exchanges.enumerate().cycle().take(round_count * count) {
            let sent = Instant::now();
            let outcome = instance.send(exchange).await?;
            let is_watched = pace == Pace::Paused && !outcome.is_omitted();
            self.durations.push(sent.elapsed());
            self.outcomes.push(outcome);
            let slow = self.durations_of(index, count).filter(|it| *it >= SLOW);
            let has_shown_enough = slow.count() > 1 && pace == Pace::Survey;
            if !self.is_complete() || has_shown_enough {
                return Ok(());
            }
            if is_watched {
                let late = instance.watch().await.into_iter();
                self.late.extend(late.map(|activity| (index, activity)));
            }
            if probed {
                instance.probe().await;
            }
        }
        if pace != Pace::Survey && self.outcomes.len() == ROUNDS * count {
            self.added = added_requests::send(instance).await?;
        }
        Ok(())
    }

    pub(crate) fn is_complete(&self) -> bool {
        let last = self.added.last().or(self.outcomes.last());
        !last.is_some_and(Outcome::is_final)
    }

    /// The outcomes of one of `count` requests, round by round.
    pub(crate) fn of(&self, index: usize, count: usize) -> impl Iterator<Item = &Outcome> {
        self.outcomes.iter().skip(index).step_by(count)
    }

    /// The durations of the complete responses to one of `count` requests.
    pub(crate) fn durations_of(
        &self,
        index: usize,
        count: usize,
    ) -> impl Iterator<Item = Duration> {
        let rounds = self.durations.iter().skip(index).step_by(count);
        let answered = rounds.zip(self.of(index, count));
        answered.filter_map(|(duration, outcome)| outcome.response().map(|_| *duration))
    }
}
