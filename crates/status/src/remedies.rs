//! The next step for each [`Remedy`], in the same words for `byz` and the operator.

use std::cmp::Reverse;

use crate::Remedy;

impl Remedy {
    /// The one that most replicas report, and how many do. Of two, the one that risks less.
    pub fn most_reported(reports: &[Self]) -> Option<(Self, usize)> {
        let counted = |one: &Self| (*one, reports.iter().filter(|it| *it == one).count());
        let all = reports.iter().map(counted);
        all.max_by_key(|(remedy, count)| (*count, Reverse(*remedy as u8)))
    }

    /// What an administrator does. The first text in backticks, if any, is a complete command.
    ///
    /// `service` names the service to `byz`, with a space before each argument: ` --data DIR`,
    /// ` --config FILE` or ` NAME -n NAMESPACE`.
    pub fn next_step(self, service: &str) -> String {
        match self {
            Self::Fetch => "wait; a snapshot is being fetched from the other replicas".to_owned(),
            Self::Repair => format!(
                "wait; a repair from the other replicas is under way, and `byz snapshot{service}` \
                 hurries it"
            ),
            Self::Snapshot => {
                format!("run `byz snapshot{service}` to repair it from the replicas that serve")
            }
            Self::Upgrade => format!(
                "run `byz status{service}` to see what delays behavior version 5, which the replicas \
                 adopt by themselves so that restart points can be requested"
            ),
            Self::TrustSnapshot => format!(
                "run `byz recover{service} --from-files` to trust one replica's snapshot, since \
                 too few agree on one"
            ),
            Self::KeptFiles => format!(
                "run `byz recover{service} --from-files` to continue from the files that the apps had"
            ),
            Self::Wait => {
                "wait until the other replays have ended and the replicas have compared their files, \
                 and start any missing replica"
                    .to_owned()
            }
            Self::NoCopy => "correct the app, or restore it as it was, and restart it; no replica \
                             has files on which it starts"
                .to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Remedy::{self, *};

    #[test]
    fn one_report_does_not_outweigh_others() {
        let most = |reports: &[Remedy]| Remedy::most_reported(reports);
        assert_eq!(most(&[]), None);
        assert_eq!(most(&[Snapshot]), Some((Snapshot, 1)));
        assert_eq!(most(&[Fetch, KeptFiles, KeptFiles]), Some((KeptFiles, 2)));
        assert_eq!(most(&[NoCopy, KeptFiles]), Some((KeptFiles, 1)));
        assert_eq!(most(&[KeptFiles, NoCopy]), Some((KeptFiles, 1)));
    }

    #[test]
    fn the_first_text_in_backticks_is_a_complete_command() {
        let (data, pods) = (" --data d", " notes -n shop");
        for (remedy, service, expected) in [
            (Repair, data, "byz snapshot --data d"),
            (Snapshot, pods, "byz snapshot notes -n shop"),
            (Upgrade, pods, "byz status notes -n shop"),
            (TrustSnapshot, data, "byz recover --data d --from-files"),
            (KeptFiles, pods, "byz recover notes -n shop --from-files"),
        ] {
            assert_eq!(remedy.next_step(service).split('`').nth(1), Some(expected));
        }
        for remedy in [Fetch, Wait, NoCopy] {
            assert!(!remedy.next_step(data).contains('`'), "{remedy:?}");
        }
    }
}
