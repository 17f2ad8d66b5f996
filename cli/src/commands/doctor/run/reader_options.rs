//! The options `--readers` and `--read-only-path`.

use byzantine_config::{ConfigError, ReaderPaths};
use clap::Args;

use crate::error::CliError;

/// The options for `spec.app.readers` and its paths.
#[derive(Debug, Clone, Args)]
pub(crate) struct ReaderOptions {
    /// Check that the app works with reader processes, as in `byz run`, and recommend so many;
    /// implies --crash-safe
    #[arg(long = "readers", value_name = "N", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u8).range(..=16))]
    pub(crate) count: u8,
    /// With --readers: a path under which GET and HEAD run on readers, or after ! one under which
    /// they do not; may be repeated [default: /]
    #[arg(long = "read-only-path", value_name = "PATH")]
    pub(crate) read_only_paths: Vec<String>,
}

impl ReaderOptions {
    pub(crate) const fn is_asked(&self) -> bool {
        self.count > 0
    }

    pub(crate) fn paths(&self) -> ReaderPaths {
        ReaderPaths::new(self.read_only_paths.clone())
    }

    pub(crate) fn check(&self) -> Result<(), CliError> {
        let (given, why) = match (self.paths().check(), self.read_only_paths.first()) {
            (Err(ConfigError::Field { found, rule, .. }), _) => (found, rule),
            (_, Some(path)) if !self.is_asked() => {
                (path.clone(), "the doctor checks it only for readers")
            }
            _ => return Ok(()),
        };
        Err(CliError::Option {
            option: "--read-only-path",
            given,
            why: why.to_owned(),
            next: "give --readers with a path such as /notes, or with '!/logout' to exclude one"
                .to_owned(),
        })
    }
}
