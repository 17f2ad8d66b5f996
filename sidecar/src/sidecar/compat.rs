//! The released functions that take the released [`Config`]. Each converts it to its successor.

use std::future::Future;

use tokio::sync::watch;

use crate::config::{Behavior, Config, ConfigError, Enrolment};
use crate::enrolment::Enroller;
use crate::error::SidecarError;
use crate::runtime::interposer::Interposer;
use crate::runtime::shutdown::Signals;
use crate::storage::replay_settings::ReplaySettings;
use crate::telemetry::status::{EnrolmentStatus, Fingerprint};

/// Runs a sidecar until SIGINT or SIGTERM, or until it cannot go on.
pub async fn run(config: Config, interposer: Box<dyn Interposer>) -> Result<(), SidecarError> {
    let signals = Signals::new()?;
    Box::pin(run_until(config, interposer, signals.first())).await
}

/// [`serve_until`](super::serve_until) for the released configuration.
pub async fn run_until(
    config: Config,
    interposer: Box<dyn Interposer>,
    stop: impl Future<Output = ()> + Send + 'static,
) -> Result<(), SidecarError> {
    super::serve_until(config.into(), interposer, stop).await
}

/// The fingerprint of a replica with this configuration. Changes nothing on disk.
///
/// # Errors
/// When the secret or the behavior version cannot be read.
pub fn fingerprint(config: &Config) -> Result<Fingerprint, SidecarError> {
    super::fingerprint::configured(&config.successor())
}

impl Behavior {
    /// [`Self::configured`] for the released configuration.
    ///
    /// # Errors
    /// [`SidecarError::BehaviorRecord`].
    pub fn of(config: &Config) -> Result<Self, SidecarError> {
        Self::configured(&config.successor())
    }
}

impl Enroller {
    /// [`Self::configured`] for the released configuration.
    pub fn new(
        config: &Config,
        settings: &Enrolment,
        progress: watch::Sender<EnrolmentStatus>,
    ) -> Result<Self, ConfigError> {
        Self::configured(&config.successor(), settings, progress)
    }
}

impl ReplaySettings {
    /// [`Self::configured`] for the released configuration.
    pub fn of(config: &Config) -> Result<Self, SidecarError> {
        Self::configured(&config.successor())
    }
}
