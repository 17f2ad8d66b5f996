//! Step 4: finds timers, by leaving an instance idle.

use std::path::PathBuf;

use super::logs::is_log;
use crate::commands::doctor::problem::{Finding, Kind};
use crate::commands::doctor::response::Outcome;
use crate::commands::doctor::run::settings::Settings;
use crate::commands::doctor::run::trial::{begin, finish, sequel};
use crate::error::CliError;
use crate::host::project::ProjectCopy;

/// The effects of an idle period.
pub(crate) struct Idled {
    pub(crate) changes: Vec<Finding>,
    /// The files other than logs that the app wrote meanwhile.
    pub(crate) written: Vec<PathBuf>,
}

/// `expected` are the outcomes of a trial without an interruption.
pub(crate) async fn examine(
    settings: &Settings,
    copy: &ProjectCopy,
    expected: &[Outcome],
) -> Result<Idled, CliError> {
    let mut subject = begin(settings, copy).await?;
    let mut written = subject.idle().await;
    written.retain(|path| !is_log(copy, path));
    let (outcomes, sequel) = (finish(subject).await?, sequel(settings));
    let comparison = &settings.comparison;
    let changes = comparison.findings(Kind::Timer, &sequel, [expected, &outcomes]);
    Ok(Idled { changes, written })
}
