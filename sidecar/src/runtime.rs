//! Process-level building blocks: tasks, signals, listeners and resource limits.

pub(crate) mod backoff;
pub(crate) mod connection_limit;
pub(crate) mod gate;
pub mod interposer;
pub(crate) mod listeners;
pub(crate) mod process;
pub(crate) mod progress;
pub(crate) mod resolver;
pub mod shutdown;
pub(crate) mod tasks;
pub mod unix_socket;
pub(crate) mod worker;
