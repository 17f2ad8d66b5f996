//! Recommends a state type if the user gave no `--state`.
//!
//! `Memory` is right for every app that passes the replay. `Directory` loses any state that is not
//! in the app's files, so it is chosen only if a restart point lost nothing.

use byzantine_host::app::options::StateOption;
use clap::ValueEnum as _;

use super::restart_point::PointEffects;
use super::two_instances::Pair;
use crate::commands::doctor::run::settings::Settings;

/// A state type, and the reason for it.
pub(crate) struct StateChoice {
    pub(crate) state: StateOption,
    pub(crate) reason: &'static str,
}

impl StateChoice {
    pub(crate) fn new(
        settings: &Settings,
        pair: &Pair,
        restart_point: Option<&PointEffects>,
    ) -> Self {
        let mut outcomes = settings.exchanges.iter().zip(pair.outcomes()[0]);
        let has_write =
            outcomes.any(|(exchange, outcome)| !settings.is_read(exchange) && outcome.is_success());
        let memory = |reason| (StateOption::Memory, reason);
        let (state, reason) = match restart_point {
            _ if settings.is_state_given => (settings.state, settings.state_source),
            _ if pair.storage.is_empty() => memory("the app wrote no files, or only logs"),
            None => memory("no restart point could be tried"),
            Some(effects) if effects.failed_stop.is_some() => memory(
                "the app has files, but --state directory needs it to exit cleanly on SIGTERM",
            ),
            Some(effects) if !effects.losses.is_empty() => {
                memory("the app has files, but does not survive a restart point")
            }
            Some(_) if !has_write => memory(
                "the app has files, but no write succeeded; add one to check --state directory",
            ),
            Some(_) => (
                StateOption::Directory,
                "the app has files, and these requests survive a restart point",
            ),
        };
        Self { state, reason }
    }

    /// The value of `--state`.
    pub(crate) fn name(&self) -> String {
        let value = self.state.to_possible_value().expect("none is skipped");
        value.get_name().to_owned()
    }
}
