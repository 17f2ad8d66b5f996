//! Step 4: tries the app's timers. Agreed ones meet a step of the clock, and others an idle period.

use std::path::PathBuf;
use std::time::Duration;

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
#[derive(Default)]
pub(crate) struct IdlePeriod {
    pub(crate) changes: Vec<Problem>,
    /// The files other than logs that the app wrote meanwhile.
    pub(crate) written: Vec<PathBuf>,
    /// Whether the work of an agreed timer has outlasted the timeout.
    pub(crate) has_overrun: bool,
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
        has_overrun: false,
    })
}

/// Lets the timers of a day fire in two instances, which must then respond alike.
async fn examine_agreed(
    settings: &Settings,
    copy: &ProjectCopy,
    first: Instance<'_>,
) -> Result<IdlePeriod, CliError> {
    let (ours, has_overrun) = after_step(first).await?;
    if has_overrun {
        return Ok(IdlePeriod {
            has_overrun,
            ..IdlePeriod::default()
        });
    }
    let (theirs, has_overrun) = after_step(begin(settings, copy).await?).await?;
    let comparison = &settings.comparison;
    let changes = comparison.problems(Kind::AgreedTimer, &sequel(settings), [&ours, &theirs]);
    Ok(IdlePeriod {
        changes,
        written: Vec::new(),
        has_overrun,
    })
}

async fn after_step(mut instance: Instance<'_>) -> Result<(Vec<Outcome>, bool), CliError> {
    instance.step(STEP).await;
    let has_overrun = instance.agenda().has_overrun();
    if has_overrun {
        instance.kill().await;
        return Ok((Vec::new(), true));
    }
    Ok((finish(instance).await?, false))
}
