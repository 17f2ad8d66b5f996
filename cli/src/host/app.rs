//! Runs an app on this machine, for `byz run`, `byz doctor`, `byz audit --replay` and `byz bench`.
//!
//! [`launch`] says how it is started.

pub(crate) mod command;
pub(crate) mod control;
pub(crate) mod descendants;
mod error;
pub(crate) mod guard;
mod identity;
pub(crate) mod instance;
pub(crate) mod interruption;
pub(crate) mod launch;
pub(crate) mod launcher;
pub(crate) mod listeners;
mod log_file;
pub(crate) mod machine_writes;
pub(crate) mod opt_outs;
pub(crate) mod options;
pub(crate) mod outbound;
pub(crate) mod output_pipe;
mod pid_namespace;
pub(crate) mod process;
mod process_group;
pub(crate) mod process_table;
pub(crate) mod read_paths;
pub(crate) mod reader;
pub(crate) mod refusals;
pub(crate) mod renewal;
pub(crate) mod reserved_port;
pub(crate) mod saving;
pub(crate) mod shared_files;
pub(crate) mod shared_port;
mod startup;
pub(crate) mod transcript;
pub(crate) mod upstream_ports;
mod wrappers;
mod write_log;

pub(crate) use error::AppError;
