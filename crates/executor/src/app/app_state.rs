//! What the executor knows about the state of the app.

use super::instance::Instance;

/// Which calls the app has executed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum AppState {
    /// Nothing is known.
    Unknown,
    /// This instance has executed the calls up to `applied`.
    Current { instance: Instance, applied: u64 },
    /// This instance may or may not have executed a call. If it has exited, the next one is fresh.
    Doubtful { instance: Instance },
    /// The state of this instance is wrong or cannot be known: only another one can be used.
    Invalid { instance: Instance },
}

impl AppState {
    /// The last call that the app is known to have executed.
    pub(crate) const fn applied(&self) -> Option<u64> {
        match self {
            Self::Current { applied, .. } => Some(*applied),
            _ => None,
        }
    }

    /// Records that `instance` has executed the calls up to `applied`.
    pub(crate) fn set_applied(&mut self, instance: Instance, applied: u64) {
        *self = Self::Current { instance, applied };
    }

    /// Counts the next call as executed although it is not sent.
    pub(crate) const fn skip(&mut self, ordinal: u64) {
        if let Self::Current { applied, .. } = self
            && *applied + 1 == ordinal
        {
            *applied = ordinal;
        }
    }
}
