//! Runs an app on this machine, for `byz run`, `byz doctor`, `byz audit --replay` and `byz bench`.
//!
//! [`launch`] says how it is started.

pub mod command;
pub mod control;
pub(crate) mod descendants;
mod error;
pub mod guard;
mod identity;
pub mod instance;
pub mod interruption;
pub mod launch;
pub mod launcher;
pub mod listeners;
mod log_file;
pub mod machine_writes;
pub mod opt_outs;
pub mod options;
pub mod outbound;
pub mod output_pipe;
mod pid_namespace;
pub mod process;
mod process_group;
pub mod process_table;
pub mod read_paths;
pub mod reader;
pub mod refusals;
pub mod renewal;
pub mod reserved_port;
pub mod saving;
pub mod shared_files;
pub mod shared_port;
mod startup;
pub mod transcript;
pub mod upstream_ports;
mod wrappers;
mod write_log;

pub use error::AppError;
