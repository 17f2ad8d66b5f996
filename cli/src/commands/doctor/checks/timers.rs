//! Step 4: tries the app's timers. Agreed ones meet a step of the clock, and others an idle period.

use std::path::PathBuf;
use std::time::Duration;

use byzantine_determinism::timers::Trouble;
use byzantine_host::project::ProjectCopy;

use super::logs::is_log;
use crate::commands::doctor::problem::{Kind, Problem};
use crate::commands::doctor::response::Outcome;
use crate::commands::doctor::run::instance::Instance;
use crate::commands::doctor::run::settings::Settings;
use crate::commands::doctor::run::trial::{begin, finish, sequel};
use crate::error::CliError;

/// Far enough for the daily jobs of most apps.
const STEP: Duration = Duration::from_hours(24);

/// The effects of an idle period.
pub(crate) struct IdlePeriod {
    pub(crate) changes: Vec<Problem>,
    /// The files other than logs that the app wrote meanwhile.
    pub(crate) written: Vec<PathBuf>,
    /// What an agreed timer has done wrong.
    pub(crate) trouble: Option<Trouble>,
}

/// Leaves an instance idle between two rounds. `expected` are the outcomes of a trial without an
/// interruption.
pub(crate) async fn examine(
    settings: &Settings,
    copy: &ProjectCopy,
    expected: &[Outcome],
) -> Result<IdlePeriod, CliError> {
    let mut instance = begin(settings, copy).await?;
    if instance.agenda().is_agreed() {
        return examine_agreed(settings, copy, instance).await;
    }
    let mut written = instance.idle().await;
    written.retain(|path| !is_log(copy, path));
    let (outcomes, sequel) = (finish(instance).await?, sequel(settings));
    let comparison = &settings.comparison;
    let changes = comparison.problems(Kind::Timer, &sequel, [expected, &outcomes]);
    Ok(IdlePeriod {
        changes,
        written,
        trouble: None,
    })
}

/// Lets the timers of a day fire in two instances, which must then respond alike.
async fn examine_agreed(
    settings: &Settings,
    copy: &ProjectCopy,
    first: Instance<'_>,
) -> Result<IdlePeriod, CliError> {
    let (mut changes, written) = (Vec::new(), Vec::new());
    let (ours, trouble) = after_step(first).await?;
    if trouble.is_none() {
        let (theirs, _) = after_step(begin(settings, copy).await?).await?;
        let comparison = &settings.comparison;
        changes = comparison.problems(Kind::AgreedTimer, &sequel(settings), [&ours, &theirs]);
    }
    Ok(IdlePeriod {
        changes,
        written,
        trouble,
    })
}

async fn after_step(
    mut instance: Instance<'_>,
) -> Result<(Vec<Outcome>, Option<Trouble>), CliError> {
    instance.step(STEP).await;
    if let Some(trouble) = instance.agenda().trouble() {
        instance.kill().await;
        return Ok((Vec::new(), Some(trouble)));
    }
    Ok((finish(instance).await?, None))
}
