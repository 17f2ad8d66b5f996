//! Step 5: finds what an app loses at a restart point.
//!
//! After a restart point the app has new random numbers, and lacks those that it had drawn in
//! advance. So some responses change although nothing is lost. Further trials with other random
//! numbers tell the two apart: lost state is missing in all of them. A [counter](super::counters)
//! that starts again is not a loss either.

use std::collections::BTreeSet;

use byzantine_host::project::ProjectCopy;
use http::header::LOCATION;

use super::counters::Counters;
use crate::commands::doctor::problem::{Kind, Problem};
use crate::commands::doctor::response::{Outcome, Response};
use crate::commands::doctor::run::instance::Variant;
use crate::commands::doctor::run::settings::Settings;
use crate::commands::doctor::run::trial::{self, Restarted};
use crate::error::CliError;
use crate::local::exchange::Exchange;

const KIND: Kind = Kind::RestartPoint;

/// A header field is taken for a credential if its name contains one of these words.
const CREDENTIALS: [&str; 4] = ["auth", "cookie", "session", "token"];

/// The most restart points that are tried within the first round.
const MAX_LOGINS: usize = 4;

/// The effects of a restart point.
#[derive(Default)]
pub(crate) struct PointEffects {
    /// How the stop failed, if it did. The other fields are then empty.
    pub(crate) failed_stop: Option<String>,
    /// The lost state, with at most one problem for each request.
    pub(crate) losses: Vec<Problem>,
    /// The requests whose responses changed only because of the new start time or random numbers.
    pub(crate) redrawn: Vec<String>,
    /// The counters and times that start again; at most one for each request.
    pub(crate) restarted: Vec<Problem>,
    /// The outcomes of the first trial's sequel.
    outcomes: Vec<Outcome>,
}

impl PointEffects {
    pub(crate) const fn has_passed(&self) -> bool {
        self.failed_stop.is_none() && self.losses.is_empty()
    }

    fn add_restarted(&mut self, change: Problem) {
        if self.restarted.iter().all(|it| it.request != change.request) {
            self.restarted.push(change);
        }
    }

    /// Returns true if these outcomes of the sequel equal those after a clean stop.
    pub(crate) fn is_repeated_by(&self, settings: &Settings, outcomes: &[Outcome]) -> bool {
        outcomes.len() == self.outcomes.len()
            && changes(settings, KIND, [&self.outcomes, outcomes]).is_empty()
    }
}

/// Tries restart points. `expected` are the outcomes of a trial without an interruption, and
/// `first_round` begins with the outcomes of a new instance.
pub(crate) async fn examine(
    settings: &Settings,
    copy: &ProjectCopy,
    expected: &[Outcome],
    first_round: &[Outcome],
) -> Result<PointEffects, CliError> {
    let (mut effects, mut trials) = (PointEffects::default(), Vec::new());
    let mut counters = Counters::default();
    for variant in [Variant::Usual, Variant::OtherStart, Variant::OtherRequests] {
        match trial::with_restart_point(settings, copy, variant).await? {
            Restarted::Served(outcomes) => trials.push(outcomes),
            failure => return Ok(failed(settings, failure)),
        }
        effects = judge(settings, expected, &trials, &counters);
        if effects.losses.is_empty() {
            break;
        }
    }
    if !effects.losses.iter().all(Problem::is_status)
        && let Some((aged, repeated)) = trial::with_aging(settings, copy).await?
    {
        let [usual, aged] = [&trials[0], &aged].map(|it| changes(settings, KIND, [expected, it]));
        counters = Counters::new(&usual, &aged, &repeated);
        effects = judge(settings, expected, &trials, &counters);
    }
    effects.outcomes = trials.swap_remove(0);
    if effects.losses.is_empty() && !(effects.redrawn.is_empty() && effects.restarted.is_empty()) {
        // What has changed must still be the same on every replica.
        let again = match trial::with_restart_point(settings, copy, Variant::Usual).await? {
            Restarted::Served(again) => again,
            failure => return Ok(failed(settings, failure)),
        };
        effects.losses = changes(settings, Kind::Difference, [&effects.outcomes, &again]);
        for loss in &mut effects.losses {
            loss.kind = KIND;
            loss.remark("both were started at a restart point");
        }
    }
    within_first_round(settings, copy, [expected, first_round], &counters, effects).await
}

/// Tries restart points within the first round and adds to `effects`, until a loss is found.
async fn within_first_round(
    settings: &Settings,
    copy: &ProjectCopy,
    [expected, first_round]: [&[Outcome]; 2],
    counters: &Counters,
    mut effects: PointEffects,
) -> Result<PointEffects, CliError> {
    let logins = after_logins(&settings.exchanges, &effects.redrawn);
    let unseen = before_last_success(settings, first_round, expected);
    for count in logins
        .iter()
        .copied()
        .chain(unseen.filter(|it| !logins.contains(it)))
    {
        if !effects.losses.is_empty() {
            break;
        }
        let rest = match trial::with_point_after(settings, copy, count, Variant::Usual).await? {
            Restarted::Served(rest) => rest,
            failure => return Ok(failed(settings, failure)),
        };
        let loss_in =
            |rest: &[Outcome]| first_loss(settings, counters, count, [&first_round[count..], rest]);
        let mut lost = loss_in(&rest);
        // A counter may look like a loss, or hide a later one.
        let is_unclear = (lost.as_ref()).map_or(counters.need_aging(), |it| !it.is_status());
        if is_unclear
            && let Restarted::Served(aged) =
                trial::with_point_after(settings, copy, count, Variant::Aged).await?
        {
            let restored = std::mem::replace(&mut lost, loss_in(&aged));
            if let Some(change) = restored.filter(|_| lost.is_none()) {
                effects.add_restarted(change);
            }
        }
        if let Some(lost) = lost.as_mut().filter(|_| logins.contains(&count)) {
            lost.blame_lost_login();
        }
        effects.losses.extend(lost);
    }
    Ok(effects)
}

fn failed(settings: &Settings, failure: Restarted) -> PointEffects {
    let mut effects = PointEffects::default();
    match failure {
        Restarted::Served(_) => {}
        Restarted::FailedStop(how) => effects.failed_stop = Some(how),
        Restarted::FailedStart(why) => {
            let first = &trial::sequel(settings)[0];
            effects.losses.push(Problem::failed_start(first, &why));
        }
    }
    effects
}

fn changes(settings: &Settings, kind: Kind, both: [&[Outcome]; 2]) -> Vec<Problem> {
    let mut found = (settings.comparison).problems(kind, &trial::sequel(settings), both);
    found.retain(|it| it.kind != Kind::EventStream);
    found
}

/// The numbers of requests after which a client may just have logged in: its next request has new
/// credentials, or the last response was the first of the `redrawn` ones.
///
/// A point at the end of a round can miss the loss of a login. The client may have logged out by then,
/// and an app may refuse a repeated write before it checks the token.
fn after_logins(exchanges: &[Exchange], redrawn: &[String]) -> Vec<usize> {
    let is_redrawn = |it: &Exchange| redrawn.contains(&it.to_string());
    let mut counts = BTreeSet::from_iter(exchanges.iter().position(is_redrawn).map(|it| it + 1));
    let mut seen = BTreeSet::new();
    for (index, exchange) in exchanges.iter().enumerate() {
        let fields = exchange.recorded.iter().flat_map(|it| &it.fields);
        for (name, value) in fields {
            let is_credential = CREDENTIALS.iter().any(|it| name.as_str().contains(it));
            if is_credential && seen.insert(value) {
                counts.insert(index);
            }
        }
    }
    counts.retain(|count| (1..exchanges.len()).contains(count));
    counts.into_iter().take(MAX_LOGINS).collect()
}

/// Returns the number of requests before the last one that succeeds only in the first round,
/// preferring a read. Once a session has expired, the `sequel` gets only refusals, which cannot
/// show lost data.
fn before_last_success(
    settings: &Settings,
    first_round: &[Outcome],
    sequel: &[Outcome],
) -> Option<usize> {
    let count = settings.exchanges.len();
    let next_round = &sequel[sequel.len().checked_sub(count)?..];
    let all = first_round.iter().zip(next_round).enumerate().skip(1);
    let unseen =
        all.filter(|(_, (first, next))| first.is_success() && first.status() != next.status());
    let indexes = unseen.map(|(index, _)| index);
    indexes.max_by_key(|index| settings.is_read(&settings.exchanges[*index]))
}

/// Compares the rest of the first round without and with a restart point after `count` requests.
/// Only the first changed response is judged: if it merely has new identifiers, later requests may
/// still carry the recorded ones.
fn first_loss(
    settings: &Settings,
    counters: &Counters,
    count: usize,
    [usual, rest]: [&[Outcome]; 2],
) -> Option<Problem> {
    let mut all = settings.exchanges[count..]
        .iter()
        .zip(usual.iter().zip(rest));
    let (change, [before, after]) = all.find_map(|(exchange, (before, after))| {
        let changes = settings.comparison.compare(KIND, exchange, [before, after]);
        let mut changes = changes.into_iter().filter(|it| !counters.is_in_header(it));
        let change = changes.find(|it| it.is_difference() || before.label() != after.label())?;
        Some((change, [before, after]))
    })?;
    let location = |it: &Outcome| Some(it.response()?.headers.get(LOCATION)?.len());
    let is_lost = before.label() != after.label()
        || has_lost_words(&words(before), &words(after))
        || location(before) != location(after);
    is_lost.then_some(change)
}

/// Whether a word is missing, or a number has changed that is too short to be random or a time.
fn has_lost_words(before: &[String], after: &[String]) -> bool {
    let is_count = |word: &str| word.len() <= 5 && word.parse::<i32>().is_ok();
    let mut pairs = before.iter().zip(after);
    before.len() != after.len()
        || pairs.any(|(old, new)| old != new && is_count(old) && is_count(new))
}

/// Compares the first of the `trials` with the `expected` outcomes. A change counts as a loss
/// unless the `counters` explain it, or a later trial with other random numbers does.
fn judge(
    settings: &Settings,
    expected: &[Outcome],
    trials: &[Vec<Outcome>],
    counters: &Counters,
) -> PointEffects {
    let (sequel, comparison) = (trial::sequel(settings), &settings.comparison);
    let second = trials.get(1).map_or(&[][..], Vec::as_slice);
    let drawn = changes(settings, KIND, [&trials[0], second]);
    let mut effects = PointEffects::default();
    for (index, (exchange, expected)) in sequel.iter().zip(expected).enumerate() {
        let [Some(found), second, third] = [0, 1, 2].map(|it| trials.get(it)?.get(index)) else {
            break;
        };
        let [before, after] = [expected, found].map(words);
        // Other random values leave the number of words as it is, unlike a missing entry.
        let has_other_shape =
            before.len() != after.len() && second.map(|it| words(it).len()) == Some(after.len());
        let follows_start = |change: &Problem| drawn.iter().any(|it| it.is_alike(change));
        // Other random numbers in a request also change what that request draws, such as a nonce
        // beside a lost value. So every changed word must vary with them.
        let follows_requests = |change: &Problem| {
            third.is_some_and(|third| {
                let moved = comparison.compare(KIND, exchange, [found, third]);
                moved.iter().any(|it| it.is_alike(change))
                    && only_random_words_differ([&before, &after, &words(third)])
            })
        };
        let is_lost = |change: &&Problem| {
            has_other_shape
                || change.is_status()
                || !follows_start(change) && !follows_requests(change)
        };
        let mut changes = comparison.compare(KIND, exchange, [expected, found]);
        changes.retain(|it| it.kind != Kind::EventStream);
        let request = exchange.to_string();
        for change in changes.extract_if(.., |it| counters.explain(it)) {
            effects.add_restarted(change);
        }
        match changes.iter().find(is_lost) {
            _ if effects.losses.iter().any(|it| it.request == request) => {}
            Some(loss) => effects.losses.push(loss.clone()),
            None if changes.is_empty() || effects.redrawn.contains(&request) => {}
            None => effects.redrawn.push(request),
        }
    }
    effects
}

/// Returns true if each word that the restart point has changed changes again with other random
/// numbers.
fn only_random_words_differ([before, after, other]: [&[String]; 3]) -> bool {
    let mut all = before.iter().zip(after).zip(other);
    [after.len(), other.len()] == [before.len(); 2]
        && all.all(|((before, after), other)| before == after || after != other)
}

/// The names, numbers and tokens in a response's content.
fn words(outcome: &Outcome) -> Vec<String> {
    let text = outcome.response().map_or_default(Response::text);
    let words = text.split(|it: char| it.is_whitespace() || "\",<>[]{}=&;".contains(it));
    words.filter(|it| !it.is_empty()).map(Into::into).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_word_or_another_count_is_a_loss_but_another_token_is_not() {
        let split = |text: &str| text.split(' ').map(String::from).collect::<Vec<_>>();
        let is_lost = |after| has_lost_words(&split("a1 balance 50"), &split(after));
        assert!(is_lost("a1 balance") && is_lost("a1 balance 0") && !is_lost("b2 balance 50"));
    }

    #[test]
    fn a_new_identifier_does_not_hide_a_lost_value_beside_it() {
        let is_harmless = |texts: [&str; 3]| {
            let split = |text: &str| text.split(' ').map(String::from).collect::<Vec<_>>();
            let [before, after, other] = texts.map(split);
            only_random_words_differ([&before, &after, &other])
        };
        assert!(is_harmless(["a1 count 5", "b2 count 5", "c3 count 5"]));
        assert!(!is_harmless(["a1 count 5", "b2 count 0", "c3 count 0"]));
        assert!(!is_harmless(["a1 a2", "b2", "c3"]));
    }
}
