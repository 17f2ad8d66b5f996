//! What delays the adoption of a later behavior version, in the same words for `byz` and the operator.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The behavior version that a member is about to adopt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BehaviorAdoption {
    /// The version of the next step.
    pub target: u32,
    /// What the member waits for.
    pub delay: AdoptionDelay,
}

/// What a member waits for, the most telling first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase")]
pub enum AdoptionDelay {
    /// The service is paused for a switch.
    Switch,
    /// Its administrator has given it another successor.
    Proposal,
    /// A member's sidecar lacks the version.
    OldSidecar {
        /// Which one.
        replica: u8,
    },
    /// No link to a member is up, so its sidecar may lack the version.
    Unreachable {
        /// Which one.
        replica: u8,
    },
    /// Its app does not serve.
    AppNotServing,
    /// A reader has used a socket that the version refuses.
    ReaderSockets,
    /// No reader has served a call since the sidecar started.
    ReadersUntried,
    /// It has just started, or too few members are up to date.
    CatchingUp,
    /// It approves, and too few others do.
    Approvals {
        /// The members that approve, this one included.
        count: usize,
        /// q.
        needed: usize,
    },
    /// A delay that only a later release knows.
    #[serde(other)]
    Unknown,
}

/// The delay of a whole service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdoptionSummary {
    /// The version of the next step.
    pub target: u32,
    /// The reason of a condition.
    pub reason: &'static str,
    /// A sentence in lower case, without a final period.
    pub cause: String,
    /// Likewise.
    pub next_step: String,
}

impl BehaviorAdoption {
    /// The most telling delay among those that replicas report. One that `witnesses` of them report
    /// comes before one that fewer do.
    pub fn summary(reports: &[(u8, &Self)], witnesses: usize) -> Option<AdoptionSummary> {
        let mut reporters: BTreeMap<_, Vec<u8>> = BTreeMap::new();
        for (replica, it) in reports {
            let same = reporters.entry((it.delay, it.target));
            same.or_default().push(*replica);
        }
        let ((delay, target), by) = reporters.into_iter().min_by_key(|((delay, _), by)| {
            (delay.is_brief(), Reverse(by.len() >= witnesses), *delay)
        })?;
        let (reason, what, next_step) = delay.explain(&by);
        Some(AdoptionSummary {
            target,
            reason,
            cause: format!("behavior version {target} is not adopted yet, because {what}"),
            next_step,
        })
    }
}

impl AdoptionDelay {
    /// Whether it ends by itself, unless another member has a delay that does not.
    pub const fn is_brief(self) -> bool {
        matches!(
            self,
            Self::CatchingUp | Self::Approvals { .. } | Self::Unknown
        )
    }

    /// The reason, the cause and the next step, if the replicas `by` report it.
    fn explain(self, by: &[u8]) -> (&'static str, String, String) {
        let numbers: Vec<String> = by.iter().map(u8::to_string).collect();
        let plural = if by.len() == 1 { "" } else { "s" };
        let who = format!("replica{plural} {}", numbers.join(", "));
        let (reason, cause, step) = match self {
            Self::Switch => (
                "Switching",
                "the service is paused for a switch".to_owned(),
                "wait until the switch has ended",
            ),
            Self::Proposal => (
                "OtherChange",
                format!("another change is pending on {who}"),
                "complete that change, or withdraw it",
            ),
            Self::OldSidecar { replica } => (
                "OldSidecar",
                format!("replica {replica} runs a release without it"),
                "upgrade the remaining sidecars",
            ),
            Self::Unreachable { replica } => (
                "MemberUnreachable",
                format!("replica {replica} is unreachable, and may run a release without it"),
                "start that replica with this release, or replace it if it is lost",
            ),
            Self::AppNotServing => (
                "AppsNotServing",
                format!("it needs a quorum of apps, and the app does not serve on {who}"),
                "repair the apps that do not serve",
            ),
            Self::ReaderSockets => (
                "ReaderSockets",
                "it refuses readers a socket that they use".to_owned(),
                "turn the readers off, or exclude the paths that need the socket in readOnlyPaths",
            ),
            Self::ReadersUntried => (
                "ReaderSockets",
                "no reader has shown yet that it works without the main process's sockets".into(),
                "send a request that a reader serves, or turn the readers off",
            ),
            Self::Approvals { count, needed } => (
                "Adopting",
                format!("it has {count} of {needed} approvals"),
                "wait; the replicas adopt it by themselves",
            ),
            Self::CatchingUp | Self::Unknown => (
                "Adopting",
                "too few members are up to date".to_owned(),
                "wait; the replicas adopt it by themselves",
            ),
        };
        (reason, cause, step.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::AdoptionDelay::{self, *};
    use super::BehaviorAdoption;

    const APPROVES: AdoptionDelay = Approvals {
        count: 2,
        needed: 3,
    };

    fn cause(delays: &[AdoptionDelay]) -> Option<String> {
        let adoption = |delay: &AdoptionDelay| BehaviorAdoption {
            target: 20,
            delay: *delay,
        };
        let all: Vec<_> = delays.iter().map(adoption).collect();
        let reports: Vec<_> = (0..).zip(&all).collect();
        BehaviorAdoption::summary(&reports, 2).map(|it| it.cause)
    }

    #[test]
    fn the_summary_names_what_an_administrator_can_change() {
        assert_eq!(cause(&[]), None);
        let old = OldSidecar { replica: 0 };
        for (delays, end) in [
            (&[APPROVES, APPROVES][..], "it has 2 of 3 approvals"),
            (&[APPROVES, APPROVES, AppNotServing], "serve on replica 2"),
            (&[old], "replica 0 runs a release without it"),
            (&[old, AppNotServing, AppNotServing], "on replicas 1, 2"),
        ] {
            let found = cause(delays).unwrap();
            assert!(found.ends_with(end), "{found}");
        }
    }

    #[test]
    fn a_delay_of_a_later_release_does_not_make_the_status_unreadable() {
        let read = |text| serde_json::from_str::<AdoptionDelay>(text).unwrap();
        assert_eq!(read(r#"{"kind": "later", "since": 1}"#), Unknown);
        let known = read(r#"{"kind": "unreachable", "replica": 3}"#);
        assert_eq!(known, Unreachable { replica: 3 });
    }
}
