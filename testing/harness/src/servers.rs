//! Third-party servers, started as their own documentation shows and used by their own clients.
//!
//! Each has a directory in `testing/acceptance/apps` with its pinned packages and `client.py`, which plays
//! one round (see `testing/acceptance/apps/rounds.py`). The optional `project` and `setup.sh` make up the
//! directory in which the server starts.

mod catalog;
mod proxy;
mod restarts;
mod stages;
mod workspace;

pub use catalog::{SERVERS, Server};
pub use proxy::Proxy;
pub use restarts::{Restart, RestartReport};
pub use stages::{Outcome, ROUNDS, STAGES};
