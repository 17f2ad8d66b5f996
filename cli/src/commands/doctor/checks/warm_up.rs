//! The problem `warm-up`: recognizes an app that listens before it can serve.
//!
//! A replica would send requests during the warm-up, and no replay would get the same errors. An
//! error that a request ends, such as that of a sealed store, is the same in every run and is no
//! warm-up.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::outcalls;
use crate::commands::doctor::response::Outcome;
use crate::commands::doctor::run::instance::Instance;
use crate::commands::doctor::run::rounds::Rounds;
use crate::error::CliError;

/// How long, and how often, a request is repeated if its error has lasted through all rounds.
const LIMIT: Duration = Duration::from_secs(10);
const INTERVAL: Duration = Duration::from_millis(250);

/// The index of a request that got an error too early, and that error.
pub(crate) type WarmUp = (usize, u16);

/// Returns the status if a server, or a proxy in front of it, gives it while starting.
fn early_status(status: Option<u16>) -> Option<u16> {
    status.filter(|it| matches!(it, 502 | 503))
}

/// Compares the statuses of two runs of `count` requests.
pub(crate) fn between(count: usize, runs: [&[Option<u16>]; 2]) -> Option<WarmUp> {
    let [first, second] = runs;
    [[first, second], [second, first]]
        .into_iter()
        .find_map(|[early, other]| {
            let differs = |place: &usize| early[*place] != other[*place] && other[*place].is_some();
            let place = (0..early.len().min(other.len())).find(differs)?;
            let mut so_far = early[..place].iter().skip(place % count).step_by(count);
            let has_never_served = so_far.all(|it| early_status(*it).is_some());
            let status = early_status(early[place]).filter(|_| has_never_served)?;
            Some((place % count, status))
        })
}

/// If the first request got only 502 or 503, repeats it to see whether those errors end by
/// themselves.
pub(crate) async fn outlast(
    instance: &mut Instance<'_>,
    rounds: &Rounds,
) -> Result<Option<WarmUp>, CliError> {
    let exchanges = &instance.settings().exchanges;
    let rounds = rounds.of(0, exchanges.len());
    let errors: Option<Vec<_>> = rounds.map(|it| early_status(it.status())).collect();
    // If the request makes an outcall, the doctor's 504 explains its error, and more writes would
    // change the instance's files.
    let (callers, first) = (
        outcalls::callers(instance.settings()),
        exchanges[0].to_string(),
    );
    let errors = errors.filter(|_| callers.iter().all(|it| it.request != first));
    let Some(&[status, ..]) = errors.as_deref() else {
        return Ok(None);
    };
    let deadline = Instant::now() + LIMIT;
    while Instant::now() < deadline {
        match instance.send(&exchanges[0]).await?.status() {
            None => break,
            now if early_status(now).is_none() => return Ok(Some((0, status))),
            Some(_) => sleep(INTERVAL).await,
        }
    }
    Ok(None)
}

pub(crate) fn statuses(rounds: &Rounds) -> Vec<Option<u16>> {
    rounds.outcomes.iter().map(Outcome::status).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_error_that_lasts_from_the_start_and_ends_by_itself_counts() {
        let found = |runs: [[u16; 4]; 2]| {
            let [first, second] = runs.map(|run| run.map(Some));
            between(2, [&first, &second])
        };
        assert_eq!(found([[503, 503, 200, 200], [503; 4]]), Some((0, 503)));
        assert_eq!(found([[200, 502, 200, 200], [200; 4]]), Some((1, 502)));
        assert_eq!(found([[503, 200, 200, 200]; 2]), None);
        assert_eq!(found([[200, 200, 503, 200], [200; 4]]), None);
        assert_eq!(found([[403, 503, 200, 200], [200; 4]]), None);
    }
}
