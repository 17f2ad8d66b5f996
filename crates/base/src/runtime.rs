//! Process-level building blocks: tasks, signals, listeners and resource limits.

pub mod app_timers;
pub mod backoff;
pub mod connection_limit;
pub mod gate;
pub mod interposer;
pub mod listeners;
pub mod process;
pub mod progress;
pub mod resolver;
pub mod shutdown;
pub mod tasks;
pub mod unix_socket;
pub mod worker;
