//! The options that say where an app keeps its state, where it gets time and randomness, and how it
//! is called.

use byzantine_resource::{Application, Connections, Determinism, StateType};
use clap::ValueEnum;
use serde::Serialize;

/// `--state`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
pub enum StateOption {
    /// The app is stateless
    None,
    /// In memory: requests are replayed to a restarted app, and that replay is the only copy
    Memory,
    /// In files: a restarted app gets the last snapshot and the later requests
    Directory,
    /// On disk, together with the number of the last request
    Durable,
}

/// `--determinism`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
pub enum DeterminismOption {
    /// A preloaded library provides agreed values; the app gets one request at a time
    Provided,
    /// The app reads the headers Byzantine-Time and Byzantine-Seed, or needs neither
    Own,
}

/// `--connections`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
pub enum ConnectionsOption {
    /// Each call has a connection of its own
    PerCall,
    /// The calls of a batch share one; the app's server must enforce the framing of its responses
    Reuse,
}

impl StateOption {
    /// What an app of this type gets without `--determinism`.
    pub fn default_determinism(self) -> Determinism {
        let mut app = Application::new("local");
        app.state.kind = self.into();
        app.determinism()
    }
}

impl From<StateOption> for StateType {
    fn from(option: StateOption) -> Self {
        match option {
            StateOption::None => Self::None,
            StateOption::Memory => Self::Memory,
            StateOption::Directory => Self::Directory,
            StateOption::Durable => Self::Durable,
        }
    }
}

impl From<ConnectionsOption> for Connections {
    fn from(option: ConnectionsOption) -> Self {
        match option {
            ConnectionsOption::PerCall => Self::PerCall,
            ConnectionsOption::Reuse => Self::Reuse,
        }
    }
}

impl From<DeterminismOption> for Determinism {
    fn from(option: DeterminismOption) -> Self {
        match option {
            DeterminismOption::Provided => Self::Provided,
            DeterminismOption::Own => Self::Own,
        }
    }
}
