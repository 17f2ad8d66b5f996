//! Step 3: restarts an instance on reset files, and sends it the same requests again.
//!
//! An app that is never replayed is instead restarted before the last round, and keeps its files.

use byzantine_host::app::options::StateOption;
use byzantine_host::project::ProjectCopy;

use crate::commands::doctor::run::instance::Instance;
use crate::commands::doctor::run::rounds::{Pace, Rounds};
use crate::commands::doctor::run::settings::{ROUNDS, Settings};
use crate::error::CliError;

pub(crate) async fn restart(
    settings: &Settings,
    copy: &ProjectCopy,
    pace: Pace,
) -> Result<Rounds, CliError> {
    let mut instance = Instance::start_for_replay(settings, copy).await?;
    let (mut rounds, later) = (Rounds::default(), usize::from(!settings.replays()));
    let mut sent = (rounds.extend(&mut instance, ROUNDS - later, pace, false)).await;
    if later > 0 && sent.is_ok() && rounds.is_complete() {
        instance = instance.restart().await?;
        sent = rounds.extend(&mut instance, later, pace, false).await;
    }
    if settings.state == StateOption::Directory {
        rounds.failed_stop = instance.terminate().await;
    } else {
        instance.stop().await;
    }
    sent.map(|()| rounds)
}
