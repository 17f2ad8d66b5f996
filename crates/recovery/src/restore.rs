//! What a failed restore means for the snapshot, and for the app's state.

use crate::Defect;

/// Why a snapshot was not restored. In the methods, a *candidate* is a single peer's snapshot,
/// which the app has yet to verify.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestoreFailure {
    /// The app got nothing.
    Unreadable,
    /// The app responded with an error status.
    Refused,
    /// The app accepted the snapshot, and then reported another state.
    Mismatch,
    /// The app may hold part of it, or have exited.
    Interrupted,
}

impl RestoreFailure {
    /// The defect with which the snapshot is kept, or `None` to delete it. Every replica's app may
    /// fail alike, so only a candidate is deleted.
    pub const fn defect(self, is_candidate: bool) -> Option<Defect> {
        match self {
            _ if is_candidate => None,
            Self::Unreadable => Some(Defect::Unreadable),
            Self::Refused | Self::Mismatch | Self::Interrupted => Some(Defect::NotLoaded),
        }
    }

    /// Whether the app may go on from the state that it had before. A faulty peer can craft a
    /// snapshot that the app refuses after loading part of it.
    pub const fn keeps_state(self, is_candidate: bool) -> bool {
        match self {
            Self::Unreadable => true,
            Self::Refused => !is_candidate,
            Self::Mismatch | Self::Interrupted => false,
        }
    }
}
