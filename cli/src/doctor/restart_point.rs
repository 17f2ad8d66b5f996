//! Finds what an app loses at a restart point.
//!
//! The app starts there with new random numbers, so some responses change although nothing is lost.
//! A second trial with yet other numbers shows which: what is lost is missing in both.

use byzantine_sidecar::message::response::AppBody;

use super::call::Outcome;
use super::finding::{Finding, Kind};
use super::settings::Settings;
use super::trial::{self, Restarted};
use crate::error::CliError;
use crate::project::ProjectCopy;

/// The effects of a restart point.
#[derive(Default)]
pub(super) struct Effects {
    /// If so, nothing else is known.
    pub(super) has_unclean_stop: bool,
    /// At most one for each request.
    pub(super) losses: Vec<Finding>,
    /// The requests whose responses only follow the time or the random numbers of the start.
    pub(super) redrawn: Vec<String>,
    /// The sequel of the first trial.
    outcomes: Vec<Outcome>,
}

impl Effects {
    /// Whether these outcomes of the sequel are those after a clean stop.
    pub(super) fn is_repeated_by(&self, settings: &Settings, outcomes: &[Outcome]) -> bool {
        let (sequel, both) = (trial::sequel(settings), [&self.outcomes[..], outcomes]);
        outcomes.len() == sequel.len()
            && settings.comparison.findings(KIND, &sequel, both).is_empty()
    }
}

/// `expected` are the outcomes of a trial without an interruption, and `first_round` begins with those
/// of a new instance.
pub(super) async fn examine(
    settings: &Settings,
    copy: &ProjectCopy,
    expected: &[Outcome],
    first_round: &[Outcome],
) -> Result<Effects, CliError> {
    let (sequel, mut trials) = (trial::sequel(settings), Vec::new());
    for variant in 0..2 {
        let outcomes = match trial::with_restart_point(settings, copy, variant).await? {
            Restarted::Served(outcomes) => outcomes,
            Restarted::UncleanStop => {
                return Ok(Effects {
                    has_unclean_stop: true,
                    ..Effects::default()
                });
            }
            Restarted::FailedStart(why) => {
                return Ok(Effects {
                    losses: vec![Finding::failed_start(&sequel[0], &why)],
                    ..Effects::default()
                });
            }
        };
        let both = [expected, &outcomes];
        let changes = settings.comparison.findings(KIND, &sequel, both);
        if variant == 0 && changes.is_empty() {
            return Ok(Effects {
                outcomes,
                ..Effects::default()
            });
        }
        trials.push(outcomes);
    }
    let mut effects = effects(settings, expected, [&trials[0], &trials[1]]);
    effects.outcomes = trials.swap_remove(0);
    if effects.losses.is_empty() {
        let lost = lost_login(settings, copy, &effects.redrawn, first_round).await?;
        effects.losses.extend(lost);
    }
    Ok(effects)
}

/// Tries a point directly after the first of the `redrawn` requests, which may be a login. A later
/// point can miss its loss: an app may refuse a repeated write before it checks the token.
async fn lost_login(
    settings: &Settings,
    copy: &ProjectCopy,
    redrawn: &[String],
    first_round: &[Outcome],
) -> Result<Option<Finding>, CliError> {
    let exchanges = &settings.exchanges;
    let login = exchanges
        .iter()
        .position(|it| redrawn.contains(&it.to_string()));
    let Some(count) = login.map(|it| it + 1).filter(|it| *it < exchanges.len()) else {
        return Ok(None);
    };
    let outcomes = trial::with_point_after(settings, copy, count).await?;
    let changes = settings
        .comparison
        .findings(KIND, exchanges, [first_round, &outcomes]);
    Ok(changes.into_iter().find(Finding::is_refusal))
}

const KIND: Kind = Kind::RestartPoint;

fn effects(settings: &Settings, expected: &[Outcome], [first, second]: [&[Outcome]; 2]) -> Effects {
    let (sequel, comparison) = (trial::sequel(settings), &settings.comparison);
    let drawn = comparison.findings(KIND, &sequel, [first, second]);
    let mut effects = Effects::default();
    for (index, exchange) in sequel.iter().enumerate() {
        let [Some(expected), Some(found)] = [expected, first].map(|all| all.get(index)) else {
            break;
        };
        // Other random values leave the number of words as it is, unlike a missing entry.
        let has_other_shape =
            words(expected) != words(found) && second.get(index).map(words) == Some(words(found));
        let changes = comparison.compare(KIND, exchange, [expected, found]);
        let is_lost = |change: &&Finding| {
            has_other_shape || change.is_status() || !drawn.iter().any(|it| it.is_alike(change))
        };
        let request = exchange.to_string();
        match changes.iter().find(is_lost) {
            _ if effects.losses.iter().any(|it| it.request == request) => {}
            Some(loss) => effects.losses.push(loss.clone()),
            None if changes.is_empty() || effects.redrawn.contains(&request) => {}
            None => effects.redrawn.push(request),
        }
    }
    effects
}

/// The number of names, numbers and tokens in a response's content.
fn words(outcome: &Outcome) -> usize {
    let Some(AppBody::Whole(body)) = outcome.response().map(|response| &response.body) else {
        return 0;
    };
    let text = std::str::from_utf8(body).unwrap_or_default();
    let words = text.split(|it: char| it.is_whitespace() || "\",<>[]{}".contains(it));
    words.filter(|word| !word.is_empty()).count()
}
