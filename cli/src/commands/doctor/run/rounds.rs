//! The requests that every instance gets, and what it did with them.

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

/// How a series of requests is spaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    /// As in a replay, or under load.
    BackToBack,
    /// With a pause after each response, during which the app is watched.
    Paused,
    /// Back to back, until a request has been slow twice, and without the added traffic.
    Survey,
}

/// What one instance did with [`ROUNDS`] rounds of all requests.
#[derive(Debug, Default)]
pub(crate) struct Rounds {
    /// In the order sent; shorter if the instance got stuck or ended.
    pub(crate) outcomes: Vec<Outcome>,
    /// How long each outcome took.
    durations: Vec<Duration>,
    /// The outcomes of the [traffic] that follows the rounds.
    pub(crate) added: Vec<Outcome>,
    /// With the index of the request that it followed.
    pub(crate) late: BTreeSet<(usize, Activity)>,
    /// Whether the health check never passed at the start.
    pub(crate) is_unready: bool,
    /// How the instance then failed to stop as at a restart point.
    pub(crate) failed_stop: Option<String>,
}

impl Rounds {
    /// Sends all rounds and the added traffic. With `probed`, the app's health is checked between
    /// the requests.
    pub(crate) async fn run(
        instance: &mut Instance<'_>,
        pace: Pace,
        probed: bool,
    ) -> Result<Self, CliError> {
        let mut rounds = Self::default();
        rounds.extend(instance, ROUNDS, pace, probed).await?;
        Ok(rounds)
    }

    /// Adds so many `round_count` of all requests, and after the last of all the added traffic.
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

    /// How long its complete responses took.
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
