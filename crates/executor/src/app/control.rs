//! The messages on the control socket, between the sidecar and the supervisor of a `Directory` app.

use std::time::Duration;

/// Tells the supervisor to start the app.
pub const START_APP: u8 = b'S';

/// Tells the supervisor to send the app SIGTERM, and SIGKILL if it does not exit. The grace period
/// precedes it in decimal milliseconds, which the launchers of earlier releases ignore.
pub const TERMINATE_APP: u8 = b'T';

/// Tells the supervisor to run the command in the files beside the socket, in place of the app.
pub const RUN_COMMAND: u8 = b'R';

/// The reply when all processes of that command are gone. Its exit code follows, in decimal.
pub const COMMAND_ENDED: u8 = b'Q';

/// Asks the supervisor of a reader for the locks that its processes hold on read-only mounts. For each
/// descriptor with one, the reply has the path and the text of `/proc/PID/fdinfo`. A zero byte ends each
/// of these, and one more ends the reply. A supervisor that cannot tell kills the reader.
pub const REPORT_LOCKS: u8 = b'L';

/// Tells it to stop all of those processes before it reads on, or else to kill them.
pub const PAUSE_READER: u8 = b'P';

/// Tells it to let them continue.
pub const RESUME_READER: u8 = b'C';

/// The supervisor's reply when the app has shut down. It is not sent if something else killed the
/// app meanwhile, because the files may then lack what the app had acknowledged.
pub const APP_TERMINATED: u8 = b'D';

/// The reply when a process of the app ended otherwise than with status 0 or 143, or by SIGTERM.
/// Its exit code follows in the same write, in decimal and as a shell tells it. The launchers of
/// earlier releases omit it, and their sidecars ignore it.
pub const APP_FAILED: u8 = b'F';

/// The reply when the app was killed at the end of the grace period.
pub const APP_OVERDUE: u8 = b'K';

/// What the launcher sends unasked when all processes of the app have ended in order.
pub(super) const APP_ENDED: u8 = b'E';

/// What it sends unasked when the app has ended otherwise, after a signal to stop the container.
pub(super) const APP_SIGNALED: u8 = b'X';

pub(super) const LONGEST_REPLY: usize = "F255".len();

/// How an app ended after SIGTERM.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    Orderly,
    /// With the exit code, if the supervisor has named it.
    Failed(Option<u8>),
    Overdue,
}

impl Ending {
    pub(super) fn of(reply: &[u8]) -> Option<Self> {
        match reply.split_first()? {
            (&APP_TERMINATED, _) => Some(Self::Orderly),
            (&APP_FAILED, code) => Some(Self::Failed(String::from_utf8_lossy(code).parse().ok())),
            (&APP_OVERDUE, _) => Some(Self::Overdue),
            _ => None,
        }
    }
}

pub(super) fn termination(grace: Duration) -> String {
    format!("{}{}", grace.as_millis(), char::from(TERMINATE_APP))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_may_name_the_exit_code() {
        for (reply, ending) in [
            ("D", Some(Ending::Orderly)),
            ("K", Some(Ending::Overdue)),
            ("F", Some(Ending::Failed(None))),
            ("F134", Some(Ending::Failed(Some(134)))),
            ("F999", Some(Ending::Failed(None))),
            ("E", None),
            ("X", None),
            ("", None),
            ("1", None),
        ] {
            assert_eq!(Ending::of(reply.as_bytes()), ending, "{reply}");
        }
    }
}
