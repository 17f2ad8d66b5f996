//! What clients experience, concluded from the reports of all replicas.

use std::process::ExitCode;

use byzantine_status::{Cause, Status, WholeStatus};
use serde::Serialize;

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
    /// Every gateway rejects new requests, or most writes.
    DisksFull,
}

impl Verdict {
    pub(super) fn of(answers: &[Option<WholeStatus>]) -> Self {
        let Some(newest) = newest(answers).filter(|it| it.quorum > 0) else {
            return Self::NoQuorum;
        };
        let is_member =
            |it: &&WholeStatus| it.status.configuration.as_ref().is_none_or(|it| it.member);
        let members: Vec<&WholeStatus> = answers.iter().flatten().filter(is_member).collect();
        let count =
            |test: &dyn Fn(&WholeStatus) -> bool| members.iter().filter(|it| test(it)).count();
        let spare = newest.members.saturating_sub(newest.quorum);
        let settled = members.iter().map(|it| it.status.settled_sequence).max();
        let serves = |it: &WholeStatus| it.status.ready && !is_cut_off(it) && !app_fails(it);
        let is_full = |it: &Cause| matches!(it, Cause::DiskFull | Cause::AppVolumeFull);
        let (serving, unheard) = (count(&serves), unheard(&members));
        let configuration = newest.configuration.as_ref();
        if count(&|it| needs_quorum_to_vote(it, settled.unwrap_or(0))) > spare {
            Self::VotesLost
        } else if configuration.is_some_and(|it| it.paused_for.is_some()) {
            Self::Paused
        } else if count(&app_fails) > spare {
            Self::AppsFail
        } else if serving + unheard < newest.quorum {
            Self::NoQuorum
        } else if unheard == 0 && count(&|it| serves(it) && !has(it, is_full)) == 0 {
            Self::DisksFull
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
pub(super) fn requests_wait(answers: &[Option<WholeStatus>]) -> bool {
    let reports = answers.iter().flatten();
    let waiting = reports.filter(|it| it.causes().contains(&Cause::AwaitsRestartPoint));
    newest(answers).is_some_and(|it| waiting.count() > it.members.saturating_sub(it.quorum))
}

/// The first report of the newest configuration; that of a member, if any has enrolled.
pub(super) fn newest(answers: &[Option<WholeStatus>]) -> Option<&Status> {
    let number = |it: &&Status| (it.configuration.as_ref().map(|it| it.number), it.quorum > 0);
    let statuses = answers.iter().flatten().map(|it| &it.status);
    statuses.rev().max_by_key(number)
}

fn has(answer: &WholeStatus, is_it: impl Fn(&Cause) -> bool) -> bool {
    answer.causes().iter().any(is_it)
}

fn is_cut_off(answer: &WholeStatus) -> bool {
    has(answer, |it| matches!(it, Cause::CutOff { .. }))
}

fn app_fails(answer: &WholeStatus) -> bool {
    let app = &answer.status.app;
    app.diverged || app.replay_mismatch || has(answer, Cause::is_app_failure)
}

/// Whether it abstains until a sequence that nobody has certified yet.
fn needs_quorum_to_vote(answer: &WholeStatus, settled: u64) -> bool {
    has(answer, |cause| match cause {
        Cause::VotesLost { until } => until.is_none_or(|sequence| sequence > settled),
        _ => false,
    })
}

/// How many replicas gave no report, but are connected to all that did and that have a quorum.
fn unheard(members: &[&WholeStatus]) -> usize {
    let linked = members.iter().filter(|it| !is_cut_off(it));
    let linked: Vec<_> = linked.map(|it| &it.status).collect();
    let Some(first) = linked.iter().find(|it| !it.peers.is_empty()) else {
        return 0;
    };
    let reaches = |status: &Status, replica: u8| {
        let mut peers = status.peers.iter();
        peers.any(|peer| peer.replica == replica && peer.connected)
    };
    let peers = first.peers.iter().map(|peer| peer.replica);
    let silent = peers.filter(|replica| members.iter().all(|it| it.status.replica != *replica));
    let connected = silent.filter(|replica| linked.iter().all(|it| reaches(it, *replica)));
    connected.count()
}

#[cfg(test)]
mod tests {
    use byzantine_status::PeerStatus;

    use super::*;

    /// One letter for each replica: `r` ready, `-` down, `?` connected but not asked, or a fault.
    fn verdict(letters: &str) -> Verdict {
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
            let mut answer = WholeStatus::default();
            answer.causes = Vec::from_iter(cause).into();
            answer.status = Status {
                replica,
                members: 4,
                quorum: 3,
                settled_sequence: 100,
                ready: "rdfp".contains(letter),
                peers: peers.collect(),
                ..Status::default()
            };
            Some(answer)
        };
        Verdict::of(&replicas().map(status).collect::<Vec<_>>())
    }

    #[test]
    fn the_verdict_is_what_clients_experience() {
        for (expected, cases) in [
            (Verdict::Serving, "rrrr rrr- rrrv rrra rrrp rddd rfff"),
            (Verdict::Unknown, "r??? rr?- v???"),
            (Verdict::NoQuorum, "---- rr-- rrv- rra- rrbb pppp rrcw r?--"),
            (Verdict::VotesLost, "rrvv rrvw vv-- vvaa"),
            (Verdict::AppsFail, "rraa aaaa aa??"),
            (Verdict::DisksFull, "dddd ddd- ffff ddff"),
        ] {
            for case in cases.split(' ') {
                assert_eq!(verdict(case), expected, "{case}");
            }
        }
    }

    #[test]
    fn replicas_that_have_not_enrolled_serve_nobody() {
        let statuses = vec![Some(WholeStatus::default()); 4];
        assert_eq!(Verdict::of(&statuses), Verdict::NoQuorum);
    }
}
