//! Checks that requests to unordered paths draw no random numbers and change no later response.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::commands::doctor::problem::{Finding, Kind};
use crate::commands::doctor::response::Outcome;
use crate::commands::doctor::run::instance::GRACE;
use crate::commands::doctor::run::settings::Settings;
use crate::commands::doctor::run::trial::{begin, finish, sequel};
use crate::error::CliError;
use crate::host::project::ProjectCopy;

/// How long a request to an unordered path is waited for. It may be a long poll.
const UNORDERED_WAIT: Duration = Duration::from_secs(1);

/// Sends the requests to unordered paths, which only one replica gets and no replay repeats.
pub(crate) async fn examine(
    settings: &Settings,
    copy: &ProjectCopy,
    expected: &[Outcome],
) -> Result<Vec<Finding>, CliError> {
    let (subject, mut found) = (begin(settings, copy).await?, Vec::<Finding>::new());
    // What the last ordered request still draws is not theirs.
    subject.watch().await;
    let unordered = settings.exchanges.iter();
    for exchange in unordered.filter(|it| settings.is_unordered(it)) {
        let before = subject.drawn();
        let response = timeout(UNORDERED_WAIT, subject.pass(exchange).await?).await;
        sleep(GRACE).await;
        drop(response);
        let finding = Finding::unordered_draw(exchange);
        if subject.drawn() != before && !found.iter().any(|it| it.is_alike(&finding)) {
            found.push(finding);
        }
    }
    let (outcomes, sequel) = (finish(subject).await?, sequel(settings));
    if found.is_empty() {
        let comparison = &settings.comparison;
        found = comparison.findings(Kind::UnorderedPath, &sequel, [expected, &outcomes]);
        found.retain(Finding::is_difference);
    }
    Ok(found)
}
