//! Checks whether agreed timing ends the differences between two instances.

use byzantine_host::project::ProjectCopy;

use super::two_instances::differs;
use crate::commands::doctor::run::instance::Instance;
use crate::commands::doctor::run::rounds::{Pace, Rounds};
use crate::commands::doctor::run::settings::Settings;

/// Returns true if two instances with agreed timing respond alike, although only one gets pauses.
pub(crate) async fn helps(settings: &Settings, copies: &[ProjectCopy; 2]) -> bool {
    let mut timed = settings.clone();
    timed.timing.agreed_timing = true;
    let run = async |number: usize, pace| {
        let started = Instance::start(&timed, timed.determinism, number, &copies[number]);
        let mut instance = started.await.ok()?;
        let rounds = Rounds::run(&mut instance, pace, number > 0).await;
        instance.stop().await;
        rounds.ok().filter(Rounds::is_complete)
    };
    let helps = async {
        let (first, second) = (run(0, Pace::Paused).await?, run(1, Pace::BackToBack).await?);
        Some(!differs(&timed, [&first, &second]))
    };
    helps.await.unwrap_or(false)
}
