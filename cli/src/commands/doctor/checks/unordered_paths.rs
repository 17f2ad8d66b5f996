//! Checks that requests to unordered paths draw no random numbers and change no later response.

use std::time::Duration;

use byzantine_host::project::ProjectCopy;
use tokio::time::{sleep, timeout};

use crate::commands::doctor::problem::{Kind, Problem};
use crate::commands::doctor::response::Outcome;
use crate::commands::doctor::run::instance::GRACE;
use crate::commands::doctor::run::settings::Settings;
use crate::commands::doctor::run::trial::{begin, finish, sequel};
use crate::error::CliError;

/// How long a request to an unordered path is waited for. It may be a long poll.
const UNORDERED_WAIT: Duration = Duration::from_secs(1);

/// Sends the requests to unordered paths, which only one replica gets and no replay repeats.
pub(crate) async fn examine(
    settings: &Settings,
    copy: &ProjectCopy,
    expected: &[Outcome],
) -> Result<Vec<Problem>, CliError> {
    let (instance, mut found) = (begin(settings, copy).await?, Vec::<Problem>::new());
    // Waits first, so that random numbers that the last ordered request still draws are not blamed
    // on an unordered one.
    instance.watch().await;
    let unordered = settings.exchanges.iter();
    for exchange in unordered.filter(|it| settings.is_unordered(it)) {
        let before = instance.drawn();
        let response = timeout(UNORDERED_WAIT, instance.pass(exchange).await?).await;
        sleep(GRACE).await;
        drop(response);
        let problem = Problem::unordered_draw(exchange);
        if instance.drawn() != before && !found.iter().any(|it| it.is_alike(&problem)) {
            found.push(problem);
        }
    }
    let (outcomes, sequel) = (finish(instance).await?, sequel(settings));
    if found.is_empty() {
        let comparison = &settings.comparison;
        found = comparison.problems(Kind::UnorderedPath, &sequel, [expected, &outcomes]);
        found.retain(Problem::is_difference);
    }
    Ok(found)
}
