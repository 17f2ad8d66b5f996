//! Errors in the configuration file.

use std::path::PathBuf;

/// The largest configuration file in bytes.
pub(crate) const MAX_CONFIG_BYTES: u64 = 1024 * 1024;

/// Why a configuration cannot be used; each message says what to change.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("cannot read the configuration {}: {source}; name a readable file with --config",
        path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// What the system said.
        source: std::io::Error,
    },
    /// The file is too large to be a configuration.
    #[error("the configuration {} has {bytes} bytes, more than {MAX_CONFIG_BYTES}; \
        is it the right file?", path.display())]
    TooLarge {
        /// The file.
        path: PathBuf,
        /// Its size.
        bytes: u64,
    },
    /// The text is not a configuration.
    #[error("the configuration {} is not valid: {source}; correct the field named here",
        path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// What the parser said, with line and column.
        source: serde_yaml::Error,
    },
    /// A field's value is outside what makes sense.
    #[error("invalid configuration value {field}: {found}; {rule}")]
    Field {
        /// The field, for instance `consensus.requestTimeout`.
        field: &'static str,
        /// Its value.
        found: String,
        /// What must hold.
        rule: &'static str,
    },
}

pub(crate) fn refused(
    field: &'static str,
    found: &impl std::fmt::Display,
    rule: &'static str,
) -> ConfigError {
    let found = found.to_string();
    ConfigError::Field { field, found, rule }
}
