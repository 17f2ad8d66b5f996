//! The sidecar's configuration file: JSON or YAML, camelCase, unknown fields refused.
//!
//! `byz run` and the operator write it as a [`ConfigFile`], and `byzantine-sidecar --config FILE`
//! reads it. Defaults are those of the resource, so that an absent field means the
//! same everywhere.

mod app;
mod check;
mod command;
mod config;
mod duration_text;
mod enrolment;
mod error;
mod file;
mod ledger;
mod library;
mod operation;
mod outbound;
mod read_only;
mod read_paths;
mod readers;
mod seal;
mod sections;
mod state_directory;
mod tentative;
mod warnings;
mod yaml_limits;

pub use app::{
    APP_VOLUME_VARIABLE, App, AppState, Connections, Determinism, ReplayCheck, StateKind,
};
pub use command::{Command, CommandError, CommandResult};
pub use config::{Config, Listen, UNNUMBERED};
pub use enrolment::Enrolment;
pub use error::ConfigError;
pub use file::{ConfigFile, Spelling};
pub use ledger::{History, Ledger};
pub use library::{library_of, next_library};
pub use operation::Operation;
pub use outbound::{Outbound, Upstream};
pub use read_paths::ReadPaths;
pub use readers::{Reader, ReaderPaths, Readers};
pub use seal::{Seal, SecretName};
pub use sections::{
    Consensus, Http, Log, LogFormat, MAX_BODY_LIMIT, ProofTransport, Proofs, Storage,
};
pub use state_directory::{StateDirectory, StateRoot};
pub use warnings::UNORDERED_PATHS_WARNING;
pub use yaml_limits::yaml_excess;

/// Only for tests: names the behavior version with which `byz run` creates a service, and beyond which
/// a sidecar adopts none by itself.
pub const TEST_BEHAVIOR_VARIABLE: &str = "BYZANTINE_TEST_BEHAVIOR";
