//! The flags with which an administrator names one sidecar, all those of `byz run`, or a service's pods.

use std::path::{Path, PathBuf};

#[cfg(target_os = "linux")]
use byzantine_config::Config;
#[cfg(target_os = "linux")]
use byzantine_sidecar::SidecarError;
use clap::Args;

#[cfg(target_os = "linux")]
use crate::error::CliError;
use crate::kubectl::Kubectl;
use crate::kubectl::resource::resource_name_or;

/// Which replicas a command is for, on Kubernetes or on this machine.
#[derive(Debug, Args)]
#[allow(clippy::doc_markdown, reason = "these are help texts")]
pub(crate) struct ServiceArguments {
    /// A ByzantineService on Kubernetes, to reach through kubectl
    #[arg(value_parser = resource_name_or("--data DIR or --config FILE"), conflicts_with_all = ["data", "config"])]
    pub(crate) name: Option<String>,
    #[command(flatten)]
    pub(crate) kubectl: Kubectl,
    #[command(flatten)]
    pub(crate) local: TargetArguments,
}

/// Which replicas a command is for.
#[derive(Debug, Args)]
pub(crate) struct TargetArguments {
    /// The configuration file of your own sidecar, on its machine
    #[arg(long, value_name = "FILE", conflicts_with = "data")]
    config: Option<PathBuf>,
    /// The replica's number, if that file does not set it
    #[arg(long, value_name = "I", requires = "config")]
    replica: Option<u8>,
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

impl TargetArguments {
    /// The configuration of the sidecar, if one is named.
    #[cfg(target_os = "linux")]
    pub(crate) fn sidecar(&self) -> Result<Option<Config>, CliError> {
        let load = |file| Config::load_for(file, self.replica).map_err(SidecarError::from);
        Ok(self.config.as_deref().map(load).transpose()?)
    }

    /// The data directory, if one is named.
    pub(crate) fn data(&self) -> Option<&Path> {
        self.data.as_deref()
    }
}
