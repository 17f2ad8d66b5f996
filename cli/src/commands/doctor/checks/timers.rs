//! Step 4: finds timers, by leaving an instance idle.

use std::path::PathBuf;

use byzantine_host::project::ProjectCopy;

use super::logs::is_log;
use crate::commands::doctor::problem::{Kind, Problem};
use crate::commands::doctor::response::Outcome;
use crate::commands::doctor::run::settings::Settings;
use crate::commands::doctor::run::trial::{begin, finish, sequel};
use crate::error::CliError;

/// The effects of an idle period.
pub(crate) struct IdlePeriod {
    pub(crate) changes: Vec<Problem>,
    /// The files other than logs that the app wrote meanwhile.
    pub(crate) written: Vec<PathBuf>,
}

/// Leaves an instance idle between two rounds. `expected` are the outcomes of a trial without an
/// interruption.
pub(crate) async fn examine(
    settings: &Settings,
    copy: &ProjectCopy,
    expected: &[Outcome],
) -> Result<IdlePeriod, CliError> {
    let mut instance = begin(settings, copy).await?;
    let mut written = instance.idle().await;
    written.retain(|path| !is_log(copy, path));
    let (outcomes, sequel) = (finish(instance).await?, sequel(settings));
    let comparison = &settings.comparison;
    let changes = comparison.problems(Kind::Timer, &sequel, [expected, &outcomes]);
    Ok(IdlePeriod { changes, written })
}
