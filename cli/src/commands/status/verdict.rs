//! What clients experience, concluded from the reports of all replicas.

use std::process::ExitCode;

use byzantine_status::{Cause, RecentCalls, Status};
use serde::Serialize;

use crate::service::admin::witnesses;
use crate::service::availability::{members, newest, unheard};

/// The next step for a full disk.
pub(super) const FREE_SPACE: &str = "free disk space, or enlarge the volumes";

/// The state of a service. The names are part of the JSON output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Verdict {
    Serving,
    /// Requests wait for the end of an app switch.
    Paused,
    /// It depends on replicas that gave no report, but are connected to those that did.
    Unknown,
    /// Too few replicas run, are connected or have caught up.
    NoQuorum,
    /// So many replicas lost their votes that no quorum can form again.
    VotesLost,
    /// Fewer than a quorum of apps can execute requests.
    AppsFail,
    /// A quorum executes writes, but has no readers.
    #[serde(rename = "apps-fail")]
    ReadsFail,
    /// Most of the latest requests got a certified 502.
    #[serde(rename = "apps-fail")]
    RequestsFail,
    /// Every gateway rejects new requests, or most writes.
    DisksFull,
}

impl Verdict {
    pub(super) fn of(answers: &[Option<Status>]) -> Self {
        let Some(newest) = newest(answers).filter(|it| it.quorum > 0) else {
            return Self::NoQuorum;
        };
        let members = members(answers);
        let count = |test: &dyn Fn(&Status) -> bool| members.iter().filter(|it| test(it)).count();
        let spare = newest.members.saturating_sub(newest.quorum);
        let settled = members.iter().map(|it| it.settled_sequence).max();
        let (serving, unheard) = (count(&Status::serves), unheard(&members));
        let configuration = newest.configuration.as_ref();
        if count(&|it| needs_quorum_to_vote(it, settled.unwrap_or(0))) > spare {
            Self::VotesLost
        } else if configuration.is_some_and(|it| it.paused_for.is_some()) {
            Self::Paused
        } else if count(&Status::app_fails) > spare {
            Self::AppsFail
        } else if count(&Status::serves_writes) + unheard < newest.quorum {
            Self::NoQuorum
        } else if unheard == 0 && count(&|it| it.serves_writes() && !it.is_full()) == 0 {
            Self::DisksFull
        } else if serving + unheard < newest.quorum {
            Self::ReadsFail
        } else if recent_calls(answers).are_failing() {
            Self::RequestsFail
        } else if serving < newest.quorum {
            Self::Unknown
        } else {
            Self::Serving
        }
    }

    pub(super) const fn label(self) -> &'static str {
        match self {
            Self::Serving => "serving",
            Self::Paused => "paused for an app switch",
            Self::Unknown => "unknown: too few replicas reported",
            Self::NoQuorum => "NO QUORUM",
            Self::VotesLost => "NO QUORUM, and none can form again",
            Self::AppsFail => "NO QUORUM of apps that can execute requests",
            Self::ReadsFail => "FAILING READS: no quorum of replicas has a reader",
            Self::RequestsFail => "FAILING REQUESTS",
            Self::DisksFull => "REJECTING REQUESTS",
        }
    }

    /// The next step for the whole service.
    pub(super) const fn advice(self) -> Option<&'static str> {
        Some(match self {
            Self::Serving | Self::Paused => return None,
            Self::Unknown => {
                "the other replicas are connected; give all admin addresses, and check that they \
                 can be reached"
            }
            Self::NoQuorum => {
                "start or reconnect the missing replicas, and wait for those that are catching up or\n  \
                 replaying. If their volumes are lost, see docs/operations/recovery.md instead"
            }
            Self::VotesLost => {
                "keep the remaining data, and run `byz recover`: see docs/operations/recovery.md.\n  \
                 Waiting, restarting and replacing replicas do not help"
            }
            Self::AppsFail => {
                "repair the apps: read their logs, and the findings below. After a crash or a hang,\n  \
                 first wait for their restart and replay"
            }
            Self::ReadsFail => {
                "see why the readers do not start, in readers/0/app.log of a replica's directory or with\n  \
                 `kubectl logs POD -c reader-0`. If they cannot, turn them off"
            }
            Self::RequestsFail => "read the body of a 502, which names the cause",
            Self::DisksFull => FREE_SPACE,
        })
    }

    /// A failure only if the reports show that requests fail.
    pub(super) const fn exit_code(self) -> ExitCode {
        match self {
            Self::Serving | Self::Paused | Self::Unknown => ExitCode::SUCCESS,
            _ => ExitCode::FAILURE,
        }
    }
}

/// Whether so many apps have failed to stop at a restart point that the others are no quorum.
pub(super) fn requests_wait(answers: &[Option<Status>]) -> bool {
    let reports = answers.iter().flatten();
    let waiting = reports.filter(|it| it.causes().contains(&Cause::AwaitsRestartPoint));
    newest(answers).is_some_and(|it| waiting.count() > it.members.saturating_sub(it.quorum))
}

/// The recent calls, with failures that are as bad or worse on f+1 members.
pub(super) fn recent_calls(answers: &[Option<Status>]) -> RecentCalls {
    let members = members(answers);
    let mut reports: Vec<RecentCalls> = members.iter().filter_map(|it| it.recent_calls).collect();
    reports.sort_unstable_by_key(|it| (it.are_failing(), it.failed));
    let needed = witnesses(answers).min(members.len()).max(1);
    reports.into_iter().nth_back(needed - 1).unwrap_or_default()
}

/// Whether it abstains until a sequence that nobody has certified yet.
fn needs_quorum_to_vote(answer: &Status, settled: u64) -> bool {
    answer.causes().iter().any(|cause| match cause {
        Cause::VotesLost { until } => until.is_none_or(|sequence| sequence > settled),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use byzantine_status::{PeerStatus, Status};

    use super::*;
    use crate::service::availability::faults_left;

    /// One letter for each replica: `r` ready, `-` down, `?` connected but not asked, or a fault.
    fn answers(letters: &str) -> Vec<Option<Status>> {
        let replicas = || (0..).zip(letters.chars());
        let status = |(replica, letter): (u8, char)| {
            let cause = match letter {
                '-' | '?' => return None,
                'v' => Some(Cause::VotesLost { until: None }),
                'w' => Some(Cause::VotesLost { until: Some(101) }),
                'c' => Some(Cause::VotesLost { until: Some(100) }),
                'a' => Some(Cause::AppDown),
                'b' => Some(Cause::AwaitsRestartPoint),
                'd' => Some(Cause::DiskFull),
                'f' => Some(Cause::AppVolumeFull),
                'n' => Some(Cause::NoReader),
                'h' => Some(Cause::Blocked),
                'p' => Some(Cause::CutOff {
                    connected: 1,
                    members: 4,
                    quorum: 3,
                }),
                _ => None,
            };
            let others = replicas().filter(|(other, _)| *other != replica);
            let peers = others.map(|(replica, letter)| PeerStatus {
                replica,
                connected: letter != '-',
                ..PeerStatus::default()
            });
            let recent = RecentCalls {
                failed: if letter == 'x' { RecentCalls::MAX } else { 0 },
                ..RecentCalls::default()
            };
            Some(Status {
                causes: Some(Vec::from_iter(cause)),
                recent_calls: Some(recent),
                replica,
                members: 4,
                quorum: 3,
                fault_tolerance: 1,
                settled_sequence: 100,
                ready: "rdfpnhx".contains(letter),
                peers: peers.collect(),
                ..Status::default()
            })
        };
        replicas().map(status).collect()
    }

    #[test]
    fn the_verdict_is_what_clients_experience() {
        for (expected, cases) in [
            (
                Verdict::Serving,
                "rrrr rrr- rrrv rrra rrrp rddd rfff rrrn rrrx",
            ),
            (Verdict::Unknown, "r??? rr?- v???"),
            (Verdict::NoQuorum, "---- rr-- rrv- rra- rrbb pppp rrcw r?--"),
            (Verdict::VotesLost, "rrvv rrvw vv-- vvaa"),
            (Verdict::AppsFail, "rraa aaaa aa??"),
            (Verdict::ReadsFail, "nnnn rrnn rrn- rrna"),
            (Verdict::RequestsFail, "xxxx xxx- rrxx x???"),
            (Verdict::DisksFull, "dddd ddd- ffff ddff"),
        ] {
            for case in cases.split(' ') {
                assert_eq!(Verdict::of(&answers(case)), expected, "{case}");
            }
        }
    }

    #[test]
    fn only_the_recent_calls_of_members_count() {
        let mut answers = answers("rrrxx");
        let guest = answers[4].as_mut().unwrap();
        guest.configuration.get_or_insert_default().member = false;
        assert_eq!(recent_calls(&answers).failed, 0);
    }

    #[test]
    fn every_replica_that_cannot_be_part_of_a_quorum_counts_as_failed() {
        for (expected, cases) in [(1, "rrrr rrrd"), (0, "rrr- rrr? rrra rrrp rrrn rrrh pppp")] {
            for case in cases.split(' ') {
                assert_eq!(faults_left(&answers(case)), expected, "{case}");
            }
        }
        // Only the first replica is asked.
        for (expected, case) in [(1, "r???"), (0, "r??-"), (0, "a???")] {
            assert_eq!(faults_left(&answers(case)[..1]), expected, "{case}");
        }
    }

    #[test]
    fn replicas_that_have_not_enrolled_serve_nobody() {
        let statuses = vec![Some(Status::default()); 4];
        assert_eq!(Verdict::of(&statuses), Verdict::NoQuorum);
    }
}
