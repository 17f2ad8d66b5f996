//! The option for `spec.app.agreedTiming`, which reaches the app as a variable.

use std::path::Path;

use byzantine_cli_base::files::paths::{NEXT_VERSION_FILE, SERVING_FILE};
use byzantine_determinism::AGREED_TIMING;
use byzantine_host::app::launch::Variables;
use byzantine_resource::{ByzantineService, Determinism, EnvironmentVariable};
use clap::Args;
use serde::Serialize;

use super::versions::Description;
use crate::error::CliError;

pub(crate) const FLAG: &str = "--agreed-timing";

const ON: &str = "1";

#[derive(Debug, Clone, Copy, Args, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct TimingOption {
    /// Hide each replica's speed from the app: a request waits until the app is idle, and durations
    /// that the app measures are equal; adds at least 5 ms to each request
    #[arg(long)]
    pub(crate) agreed_timing: bool,
}

impl TimingOption {
    /// The variable that the option stands for.
    pub(crate) fn variable() -> EnvironmentVariable {
        EnvironmentVariable {
            name: AGREED_TIMING.to_owned(),
            value: Some(ON.to_owned()),
            value_from: None,
        }
    }

    /// What the app gets if it has no manifest.
    pub(crate) fn variables(self) -> Variables {
        let variable = (AGREED_TIMING.to_owned(), ON.to_owned());
        Vec::from_iter(self.agreed_timing.then_some(variable))
    }

    pub(crate) fn check(self, determinism: Determinism) -> Result<(), CliError> {
        if self.agreed_timing && determinism == Determinism::Own {
            return Err(CliError::Usage {
                problem: format!("{FLAG}: the app has its own time and randomness"),
                next: "add --determinism provided, or remove the option",
            });
        }
        Ok(())
    }
}

/// Gives the app the variable that `agreedTiming` stands for, as the versions of the service in
/// `directory` have it.
pub(crate) fn add_variable(service: &mut ByzantineService, directory: &Path) {
    // An unreadable description is reported when the directory is claimed.
    let read = |file| Description::read(&directory.join(file)).ok().flatten();
    let stored = [NEXT_VERSION_FILE, SERVING_FILE].map(read);
    let uses = |env: &[EnvironmentVariable]| {
        let all = stored.iter().flatten();
        all.filter(|it| it.app.env == env).count()
    };
    service.spec.app.env = service.spec.app.environment(uses);
}
