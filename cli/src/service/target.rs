//! The flags with which an administrator names one sidecar, all those of `byz run`, or a service's pods.

mod replicas;

use std::path::{Path, PathBuf};
use std::time::Duration;

#[cfg(target_os = "linux")]
use byzantine_base::error::SidecarError;
#[cfg(target_os = "linux")]
use byzantine_config::Config;
pub(crate) use byzantine_recovery::Order;
use clap::Args;
pub(crate) use replicas::Replicas;

use crate::error::CliError;
use crate::kubernetes::kubectl::Kubectl;
use crate::kubernetes::kubectl::resource::resource_name_or;

/// Which replicas a command is for, on Kubernetes or on this machine.
#[derive(Debug, Args)]
pub(crate) struct ServiceArguments {
    /// The name of a service on Kubernetes
    #[arg(value_parser = resource_name_or("--data DIR or --config FILE"), conflicts_with_all = ["data", "config"])]
    pub(crate) name: Option<String>,
    #[command(flatten)]
    pub(crate) kubectl: Kubectl,
    #[command(flatten)]
    pub(crate) local: TargetArguments,
}

/// A service whose orchestrator speaks for all replicas: the operator, or `byz run`.
#[derive(Debug, Args)]
pub(crate) struct WholeService {
    /// The name of a service on Kubernetes
    #[arg(value_parser = resource_name_or("--data DIR"), conflicts_with = "data")]
    pub(crate) name: Option<String>,
    #[command(flatten)]
    pub(crate) kubectl: Kubectl,
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Under `byz run`: the longest pause [default: that of the run]
    #[arg(long, value_name = "TIME", conflicts_with = "name", value_parser = pause)]
    pub(crate) max_pause: Option<Duration>,
}

fn pause(text: &str) -> Result<Duration, &'static str> {
    let range = Duration::from_secs(1)..=Duration::from_hours(24);
    let time = humantime::parse_duration(text)
        .ok()
        .filter(|it| range.contains(it));
    time.ok_or("write a time from 1s to 24h, such as 10m")
}

impl WholeService {
    pub(crate) async fn replicas(&self) -> Result<Replicas, CliError> {
        let local = TargetArguments {
            config: None,
            replica: None,
            data: self.data.clone(),
        };
        let (name, kubectl) = (self.name.clone(), self.kubectl.clone());
        Replicas::find(&ServiceArguments {
            name,
            kubectl,
            local,
        })
        .await
    }
}

/// Which replicas a command is for.
#[derive(Debug, Args)]
pub(crate) struct TargetArguments {
    /// The configuration file of your own sidecar, on its machine
    #[arg(long, value_name = "FILE", conflicts_with = "data")]
    pub(crate) config: Option<PathBuf>,
    /// The replica's number, if that file does not set it
    #[arg(long, value_name = "I", requires = "config", conflicts_with = "data")]
    pub(crate) replica: Option<u8>,
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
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

    /// The arguments that name one sidecar.
    fn sidecar_words(&self) -> impl Iterator<Item = String> {
        let file = self.config.as_ref().map(|it| it.display().to_string());
        let replica = self.replica.map(|it| it.to_string());
        let given = |(flag, value): (&str, Option<String>)| Some([flag.to_owned(), value?]);
        let options = [("--config", file), ("--replica", replica)];
        options.into_iter().filter_map(given).flatten()
    }
}

/// The arguments that name a service of `byz run` in an advised command, each after a space.
pub(crate) fn data_words(directory: &Path) -> String {
    spaced(["--data".to_owned(), directory.display().to_string()])
}

/// The arguments that name a service on Kubernetes in an advised command, each after a space.
pub(crate) fn pod_words(name: &str, kubectl: &Kubectl) -> String {
    format!(" {name} {}", kubectl.options())
        .trim_end()
        .to_owned()
}

/// Words of an advised command, each quoted for a shell and after a space.
pub(crate) fn spaced(words: impl IntoIterator<Item = String>) -> String {
    let words = words.into_iter();
    words.map(|it| [" ", &shell_word(&it)].concat()).collect()
}

fn shell_word(word: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-_./:@".contains(it);
    if word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}
