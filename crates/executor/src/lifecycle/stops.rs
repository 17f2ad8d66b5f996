//! Decides from the way that an app has stopped whether its files can be used for a snapshot.
//!
//! An app may save its state only on SIGTERM, so after a failed stop its files may lack writes that
//! it acknowledged. But some apps never stop cleanly, and must keep serving. Up to behavior version
//! 2 such an app continues from those files; from version 3 on it is not restarted.

use std::time::Duration;

use byzantine_base::config::{Behavior, StateDirectory};
use byzantine_behavior::Feature;
use byzantine_store::directory_snapshots::Shutdown;
use nix::sys::signal::Signal;

use crate::app::supervisor::Ending;

/// After this many failed stops in a row, an app that is not known to stop cleanly is assumed to be
/// unable to.
const FAILED_ATTEMPTS: u32 = 4;

/// The limit of failures in a row for an app that does not exit, where each attempt takes the whole
/// grace period.
const OVERDUE_ATTEMPTS: u32 = 2;

/// The pause before another attempt grows by a second each time, up to this many.
const LONGEST_PAUSE_SECONDS: u32 = 5;

const SKIPPED: &str = "The app is rebuilt by replay and continues without a restart, so no \
                       snapshot is taken and history is not pruned";

const DECLARE: &str = "if its files are complete at every moment, declare that with --crash-safe \
                       or spec.app.state.crashSafe";

/// The stops of one replica's app.
pub(super) struct Stops {
    grace: Duration,
    crash_safe: bool,
    /// Whether the files of a failed stop are not used at a restart point either.
    is_strict: bool,
    /// The number of consecutive failed stops that were retried.
    failures: u32,
}

/// Why an app is stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    /// A restart point that each replica decides to skip or not by itself.
    RestartPoint,
    /// A restart point that is skipped only if the members agree (rule 83).
    AgreedPoint,
    /// Like `AgreedPoint`, for a point that members have requested. Nothing depends on it, so a
    /// failed stop is not retried.
    RequestedPoint,
    /// An `AgreedPoint` or a `RequestedPoint` after which a write was acknowledged. A skip could
    /// now change the history.
    PastPoint,
    /// The app's files go to another version. A replay cannot repair them afterwards, and the
    /// switch is allowed to fail.
    Handover,
    /// The app has migrated another version's files, and has served no call.
    Migration,
}

impl Occasion {
    const fn failed_attempts(self) -> u32 {
        match self {
            Self::Handover | Self::Migration => u32::MAX,
            _ => FAILED_ATTEMPTS,
        }
    }
}

/// What follows a stop.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Take a snapshot.
    Clean,
    /// Take a snapshot, but mark it as unclean, so that the history is not pruned.
    Unclean { warning: String },
    /// Restore the files, replay, and pass this restart point without a restart.
    Skip { warning: String },
    /// Restore the files, replay, and stop the app again.
    Retry { warning: String, pause: Duration },
}

impl Stops {
    pub(super) fn new(config: &StateDirectory, behavior: Behavior) -> Self {
        Self {
            grace: config.stop_grace,
            crash_safe: config.crash_safe,
            is_strict: behavior.has(Feature::CleanStops),
            failures: 0,
        }
    }

    pub(super) const fn grace(&self) -> Duration {
        self.grace
    }

    pub(super) const fn is_strict(&self) -> bool {
        self.is_strict
    }

    pub(super) const fn is_crash_safe(&self) -> bool {
        self.crash_safe
    }

    /// The warning for a restart point that is skipped because an earlier stop failed.
    pub(super) fn skipped_warning(&self) -> String {
        if self.crash_safe {
            return "a restart point that was skipped before the app was declared crash-safe is \
                    skipped again, so history is not pruned yet. The next new restart point takes \
                    a snapshot"
                .to_owned();
        }
        format!(
            "the app did not stop cleanly at a restart point. {SKIPPED}. Make it exit with status \
             0 on SIGTERM, and change --stop-grace or spec.app.state.stopGrace to \
             have it stopped again; {DECLARE}"
        )
    }

    /// The warning for a clean stop of an app that started from an unclean snapshot.
    pub(super) fn descent_warning() -> String {
        "the app's files descend from a stop that was not clean, so they may lack acknowledged \
         writes, and history is not pruned. Check the app's data. To accept it, set --crash-safe \
         or spec.app.state.crashSafe until the next restart point"
            .to_owned()
    }

    /// Decides what follows a stop. `last` is the result of the last stop that was not retried.
    pub(super) fn judge(
        &mut self,
        ending: Ending,
        occasion: Occasion,
        last: Option<Shutdown>,
    ) -> Verdict {
        let failures = std::mem::take(&mut self.failures).saturating_add(1);
        let (what, remedy, attempts) = match ending {
            Ending::Failed(code) if !self.crash_safe => (
                format!("{} after SIGTERM", failure(code)),
                "Check its log and its free space, and make it exit with status 0",
                occasion.failed_attempts(),
            ),
            Ending::Overdue if !self.crash_safe => (
                format!(
                    "did not exit within {} of SIGTERM and was killed",
                    humantime::format_duration(self.grace)
                ),
                "Make it exit on SIGTERM, or give it longer with --stop-grace or \
                 spec.app.state.stopGrace",
                OVERDUE_ATTEMPTS,
            ),
            _ => return Verdict::Clean,
        };
        let cause = format!("the app {what}, so its files may lack acknowledged writes");
        let is_typical = last.map_or(failures >= attempts, |last| last == Shutdown::Unclean);
        let skips = match occasion {
            Occasion::RestartPoint => is_typical && self.is_strict,
            Occasion::AgreedPoint => is_typical || failures >= attempts,
            Occasion::RequestedPoint => true,
            Occasion::PastPoint => is_typical,
            Occasion::Handover | Occasion::Migration => false,
        };
        if skips {
            let warning = format!("{cause}. {SKIPPED}. {remedy}; {DECLARE}");
            return Verdict::Skip { warning };
        }
        if is_typical && !self.is_strict && occasion == Occasion::RestartPoint {
            let effect = "History is not pruned while it stops like this";
            let warning = format!("{cause}. {effect}. {remedy}; {DECLARE}");
            return Verdict::Unclean { warning };
        }
        self.failures = failures;
        let effect = "They are rebuilt by replay, and the stop is tried again";
        Verdict::Retry {
            warning: format!("{cause}. {effect}. {remedy}; {DECLARE}"),
            pause: Duration::from_secs(failures.min(LONGEST_PAUSE_SECONDS).into()),
        }
    }
}

/// Describes how the app ended. As in a shell, a code above 128 stands for a signal.
fn failure(code: Option<u8>) -> String {
    match code.map(|it| (it, Signal::try_from(i32::from(it) - 128))) {
        Some((_, Ok(signal))) => format!("was killed by {signal}"),
        Some((code, Err(_))) => format!("exited with code {code}"),
        None => "did not stop cleanly".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAILED: Ending = Ending::Failed(Some(1));

    #[test]
    fn a_failure_is_named_by_its_code_or_signal() {
        assert_eq!(failure(Some(3)), "exited with code 3");
        assert_eq!(failure(Some(128)), "exited with code 128");
        assert_eq!(failure(Some(134)), "was killed by SIGABRT");
        assert_eq!(failure(Some(255)), "exited with code 255");
    }

    /// The number of the first attempt, of 100, whose files are used, and whether they are clean.
    fn used(crash_safe: bool, ending: Ending, last: Option<Shutdown>) -> Option<(u32, bool)> {
        let mut stops = Stops {
            grace: Duration::from_secs(1),
            crash_safe,
            is_strict: false,
            failures: 0,
        };
        (1..=100).find_map(
            |attempt| match stops.judge(ending, Occasion::RestartPoint, last) {
                Verdict::Retry { .. } => None,
                verdict => Some((attempt, verdict == Verdict::Clean)),
            },
        )
    }

    #[test]
    fn a_failed_save_is_never_handed_over() {
        let mut stops = Stops {
            grace: Duration::from_secs(1),
            crash_safe: false,
            is_strict: false,
            failures: 0,
        };
        for occasion in [Occasion::Handover, Occasion::Migration] {
            for last in [None, Some(Shutdown::Unclean)] {
                let mut verdicts = (0..100).map(|_| stops.judge(FAILED, occasion, last));
                assert!(verdicts.all(|it| matches!(it, Verdict::Retry { .. })));
            }
        }
    }

    #[test]
    fn with_agreed_skips_attempts_are_limited_unless_the_history_has_passed_the_point() {
        for is_strict in [false, true] {
            let given_up_at = |occasion| {
                let mut stops = Stops {
                    grace: Duration::from_secs(1),
                    crash_safe: false,
                    is_strict,
                    failures: 0,
                };
                let last = Some(Shutdown::Clean);
                (1..=100).find(|_| match stops.judge(FAILED, occasion, last) {
                    Verdict::Retry { .. } => false,
                    Verdict::Skip { .. } => true,
                    verdict => panic!("the files are used: {verdict:?}"),
                })
            };
            assert_eq!(given_up_at(Occasion::AgreedPoint), Some(4));
            assert_eq!(given_up_at(Occasion::RequestedPoint), Some(1));
            assert_eq!(given_up_at(Occasion::PastPoint), None);
        }
    }

    #[test]
    fn an_app_that_is_declared_crash_safe_is_not_advised_to_declare_it() {
        for crash_safe in [false, true] {
            let stops = Stops {
                grace: Duration::from_secs(1),
                crash_safe,
                is_strict: true,
                failures: 0,
            };
            assert_eq!(stops.skipped_warning().contains(DECLARE), !crash_safe);
        }
    }

    #[test]
    fn a_new_service_never_uses_the_files_of_a_failed_stop() {
        let lasts = [None, Some(Shutdown::Clean), Some(Shutdown::Unclean)];
        for (ending, attempts) in [(FAILED, 4), (Ending::Overdue, 2)] {
            let skipped_at = |occasion, last| {
                let mut stops = Stops {
                    grace: Duration::from_secs(1),
                    crash_safe: false,
                    is_strict: true,
                    failures: 0,
                };
                (1..=100).find(|_| match stops.judge(ending, occasion, last) {
                    Verdict::Retry { .. } => false,
                    Verdict::Skip { .. } => true,
                    verdict => panic!("{verdict:?}"),
                })
            };
            let at = |occasion| lasts.map(|last| skipped_at(occasion, last));
            assert_eq!(at(Occasion::RestartPoint), [Some(attempts), None, Some(1)]);
            assert_eq!(at(Occasion::Handover), [None; 3]);
            assert_eq!(at(Occasion::Migration), [None; 3]);
        }
    }

    #[test]
    fn only_an_app_that_is_not_known_to_stop_cleanly_gets_an_unclean_snapshot() {
        let (clean, unclean) = (Some(Shutdown::Clean), Some(Shutdown::Unclean));
        for (ending, attempts) in [(FAILED, 4), (Ending::Overdue, 2)] {
            assert_eq!(used(false, ending, clean), None);
            assert_eq!(used(false, ending, None), Some((attempts, false)));
            assert_eq!(used(false, ending, unclean), Some((1, false)));
            assert_eq!(used(true, ending, clean), Some((1, true)));
        }
        assert_eq!(used(false, Ending::Orderly, unclean), Some((1, true)));
    }
}
