//! Checks whether agreed timing ends the differences between two instances.

use super::two_instances::differs;
use crate::commands::doctor::run::instance::Subject;
use crate::commands::doctor::run::rounds::{Pace, Series};
use crate::commands::doctor::run::settings::Settings;
use crate::host::project::ProjectCopy;

/// Returns true if two instances with agreed timing respond alike, although only one gets pauses.
pub(crate) async fn helps(settings: &Settings, copies: &[ProjectCopy; 2]) -> bool {
    let mut timed = settings.clone();
    timed.timing.agreed_timing = true;
    let run = async |number: usize, pace| {
        let started = Subject::start(&timed, timed.determinism, number, &copies[number]);
        let mut subject = started.await.ok()?;
        let series = Series::run(&mut subject, pace, number > 0).await;
        subject.stop().await;
        series.ok().filter(Series::is_complete)
    };
    let helps = async {
        let (first, second) = (run(0, Pace::Paused).await?, run(1, Pace::BackToBack).await?);
        Some(!differs(&timed, [&first, &second]))
    };
    helps.await.unwrap_or(false)
}
