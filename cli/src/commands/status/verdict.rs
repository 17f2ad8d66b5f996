//! The words and the exit code for each verdict.

use std::process::ExitCode;

use byzantine_status::{Cause, Reports, Verdict};

/// The next step for a full disk.
pub(super) const FREE_SPACE: &str = "free disk space, or enlarge the volumes";

pub(super) const fn label(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Serving => "serving",
        Verdict::Paused => "paused for an app switch",
        Verdict::Unknown => "unknown: too few replicas reported",
        Verdict::NoQuorum => "NO QUORUM",
        Verdict::VotesLost => "NO QUORUM, and none can form again",
        Verdict::AppsFail => "NO QUORUM of apps that can execute requests",
        Verdict::ReadsFail => "FAILING READS: no quorum of replicas has a reader",
        Verdict::RequestsFail => "FAILING REQUESTS",
        Verdict::DisksFull => "REJECTING REQUESTS",
    }
}

/// The next step for the whole service.
pub(super) const fn advice(verdict: Verdict) -> Option<&'static str> {
    Some(match verdict {
        Verdict::Serving | Verdict::Paused => return None,
        Verdict::Unknown => {
            "the other replicas are connected; give all admin addresses, and check that they \
             can be reached"
        }
        Verdict::NoQuorum => {
            "start or reconnect the missing replicas, and wait for those that are catching up or\n  \
             replaying. If their volumes are lost, see docs/operations/recovery.md instead"
        }
        Verdict::VotesLost => {
            "keep the remaining data, and run `byz recover`: see docs/operations/recovery.md.\n  \
             Waiting, restarting and replacing replicas do not help"
        }
        Verdict::AppsFail => {
            "repair the apps: read their logs, and the findings below. After a crash or a hang,\n  \
             first wait for their restart and replay"
        }
        Verdict::ReadsFail => {
            "see why the readers do not start, in readers/0/app.log of a replica's directory or with\n  \
             `kubectl logs POD -c reader-0`. If they cannot, turn them off"
        }
        Verdict::RequestsFail => "read the body of a 502, which names the cause",
        Verdict::DisksFull => FREE_SPACE,
    })
}

pub(super) fn exit_code(reports: &Reports) -> ExitCode {
    ExitCode::from(u8::from(reports.verdict().is_failure()))
}

/// Whether so many apps have failed to stop at a restart point that the others are no quorum.
pub(super) fn requests_wait(reports: &Reports) -> bool {
    let waiting = reports.count(|report| report.causes().contains(&Cause::AwaitsRestartPoint));
    waiting > reports.size().spare()
}
