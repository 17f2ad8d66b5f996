//! The value of a condition, without its type and timestamps.

use super::Reason;

/// A condition's status, reason and message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Verdict<R = Reason> {
    pub(super) status: &'static str,
    pub(super) reason: R,
    pub(super) message: String,
}

impl<R> Verdict<R> {
    pub(super) fn yes(reason: R, message: impl Into<String>) -> Self {
        Self::new("True", reason, message)
    }

    pub(super) fn no(reason: R, message: impl Into<String>) -> Self {
        Self::new("False", reason, message)
    }

    pub(super) fn unknown(reason: R, message: impl Into<String>) -> Self {
        Self::new("Unknown", reason, message)
    }

    pub(super) fn is_true(&self) -> bool {
        self.status == "True"
    }

    fn new(status: &'static str, reason: R, message: impl Into<String>) -> Self {
        let message = message.into();
        Self {
            status,
            reason,
            message,
        }
    }
}
