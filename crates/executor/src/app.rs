//! Talks to the app: connections, calls, probes, and which start of it answers.

mod buffer;
pub(super) mod caller;
pub(super) mod client;
mod closing;
pub(super) mod command;
pub(super) mod control;
pub(super) mod failure;
pub(super) mod health;
pub(super) mod idleness;
pub(super) mod instance;
pub(super) mod listening;
pub(super) mod main_process;
pub(super) mod outcalls;
pub(super) mod outgoing;
pub(super) mod output_marks;
pub(super) mod pass;
pub(super) mod plain;
mod plain_connection;
pub(super) mod probe;
mod protocol;
mod response_body;
pub(super) mod reuse;
pub(super) mod snapshot_io;
pub(super) mod stamp;
mod stream;
pub(super) mod supervisor;
mod unread_body;
