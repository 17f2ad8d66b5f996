//! Step 3: restarts an instance and replays the requests.

use crate::commands::doctor::run::instance::Subject;
use crate::commands::doctor::run::rounds::{Pace, Series};
use crate::commands::doctor::run::settings::{ROUNDS, Settings};
use crate::error::CliError;
use crate::host::app::options::StateOption;
use crate::host::project::ProjectCopy;

pub(crate) async fn restart(
    settings: &Settings,
    copy: &ProjectCopy,
    pace: Pace,
) -> Result<Series, CliError> {
    let mut subject = Subject::start_for_replay(settings, copy).await?;
    let (mut series, later) = (Series::default(), usize::from(!settings.replays()));
    let mut sent = (series.extend(&mut subject, ROUNDS - later, pace, false)).await;
    if later > 0 && sent.is_ok() && series.is_complete() {
        subject = subject.restart().await?;
        sent = series.extend(&mut subject, later, pace, false).await;
    }
    if settings.state == StateOption::Directory {
        series.failed_stop = subject.terminate().await;
    } else {
        subject.stop().await;
    }
    sent.map(|()| series)
}
