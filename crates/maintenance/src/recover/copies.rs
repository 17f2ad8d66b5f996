//! Decides which member begins with which survivor's copy of a `Directory` app's files, and says what
//! that ensures. It does no I/O.
//!
//! Every app is rebuilt by a replay. A copy is what that is compared with, and what the service can
//! continue from if it differs.

use std::collections::BTreeMap;

use byzantine_proof::{Membership, ReplicaId};
use byzantine_recovery::{KeptCopy, choose_copy, excuse_outvoted};
use byzantine_store::serving_record::Extent;

use super::app_files::{AppFiles, FileCopy};

/// What a survivor has reported.
pub(super) struct Offered<'a> {
    pub(super) replica: ReplicaId,
    pub(super) files: &'a AppFiles,
    /// The last call that is the same in its history and in the recovered one.
    pub(super) last_common: u64,
}

/// The recovered service.
pub(super) struct Setting<'a> {
    pub(super) members: &'a Membership,
    pub(super) label: &'a str,
    /// The last call in the snapshot with which the apps begin.
    pub(super) start: u64,
    /// Whether the plan needs the consent to a loss anyway, and so may trust one survivor.
    pub(super) may_trust: bool,
    /// Whether a quorum has given each certified response.
    pub(super) has_quorum_responses: bool,
}

/// The members' copies.
#[derive(Debug, Default)]
pub(super) struct Copies {
    /// Of the survivors that have other files than `shared`.
    own: BTreeMap<ReplicaId, FileCopy>,
    /// What every other member gets, and from whom.
    shared: Option<(ReplicaId, FileCopy)>,
    /// Whether every replay is compared with files that have each acknowledged write.
    pub(super) is_checked: bool,
    /// Whether the plan says that it trusts the survivor of `shared`.
    pub(super) trusts_donor: bool,
    /// Lines for the plan.
    pub(super) remarks: Vec<String>,
    pub(super) risks: Vec<String>,
}

impl Copies {
    pub(super) fn choose(offers: &[Offered<'_>], setting: &Setting<'_>) -> Self {
        let usable = |it: &Offered<'_>| Some((it.replica, it.usable(setting)?));
        let mut copies = Self {
            own: offers.iter().filter_map(usable).collect(),
            ..Self::default()
        };
        copies.share(setting);
        if !copies.own.is_empty() {
            copies.remarks.push(format!(
                "These replicas keep a copy of their app's files, which too few others have: {}.",
                listed(copies.own.keys())
            ));
        }
        let failures = offers.iter().filter(|_| !copies.is_checked);
        let failures = failures.filter_map(|it| Some((it.replica, it.files.failure.as_ref()?)));
        copies.risks.extend(failures.map(|(replica, why)| {
            format!(
                "writes that do not replay. The files of the app of replica {replica} cannot be \
                 copied ({why:.200}), so correct that first if you can"
            )
        }));
        copies
    }

    /// A member's copy, and the survivor that has it.
    pub(super) fn of(&self, member: ReplicaId) -> Option<(ReplicaId, &FileCopy)> {
        let own = self.own.get(&member).map(|it| (member, it));
        own.or_else(|| self.shared.as_ref().map(|(donor, it)| (*donor, it)))
    }

    /// The survivor whose copy the new members get.
    pub(super) fn donor(&self) -> Option<ReplicaId> {
        self.shared.as_ref().map(|(donor, _)| *donor)
    }

    /// From here on, members with that copy count as so many witnesses of it. So it is shared only if
    /// f+1 survivors have it, or if the plan says whom it trusts.
    fn share(&mut self, setting: &Setting<'_>) {
        let judged = self.own.iter().filter(|(_, it)| it.extent.finished > 0);
        let mut judged: Vec<_> = judged.map(|(id, it)| judge(*id, it)).collect();
        if setting.has_quorum_responses {
            excuse_outvoted(&mut judged, setting.members.order_quorum());
        }
        judged.retain(|it| !it.is_outvoted);
        let chosen = choose_copy(&judged, setting.members.f() + 1);
        let Some(chosen) = chosen.filter(|it| it.is_agreed || setting.may_trust) else {
            return;
        };
        let ids: Vec<_> = chosen.holders.iter().copied().map(ReplicaId).collect();
        let held: Vec<_> = ids.iter().filter_map(|it| self.own.remove(it)).collect();
        let Some((donor, first)) = ids.first().zip(held.first()) else {
            return;
        };
        let (finished, holders) = (chosen.finished, listed(ids.iter()));
        let unfinished = |it: &FileCopy| {
            let begun = it.extent.begun?;
            Some(if begun > it.extent.finished {
                begun
            } else {
                finished
            })
        };
        let begun: Option<Vec<u64>> = held.iter().map(unfinished).collect();
        let copy = FileCopy {
            extent: Extent {
                finished,
                begun: begun.and_then(|it| it.into_iter().max()),
                is_outvoted: false,
                is_terminated: held.iter().all(|it| it.extent.is_terminated),
            },
            is_crash_safe: held.iter().all(|it| it.is_crash_safe),
            ..first.clone()
        };
        // Then each acknowledged response came from one of them.
        let are_enough = held.len() + setting.members.reply_quorum() > setting.members.n();
        let is_exact = copy.is_crash_safe && copy.extent.begun == Some(finished);
        self.is_checked = are_enough && is_exact && self.own.is_empty();
        self.remarks.push(format!(
            "The members keep a copy of the app's files after call {finished}, from these replicas: \
             {holders}. If the replay differs, `byz status` says how to continue from it."
        ));
        self.trusts_donor = !chosen.is_agreed;
        if self.trusts_donor {
            self.risks.push(format!(
                "whatever those files lack. Too few survivors have them, so this plan trusts \
                 replica {donor}, although every member will report them as its own"
            ));
        }
        self.shared = Some((*donor, copy));
    }
}

impl Offered<'_> {
    /// Its copy, unless the snapshot has all writes of that.
    fn usable(&self, setting: &Setting<'_>) -> Option<FileCopy> {
        let mut copies = self.files.copies.iter();
        let mut copy = copies.find(|it| it.label == setting.label)?.clone();
        let Extent {
            finished, begun, ..
        } = &mut copy.extent;
        *begun = begun.map(|it| it.max(*finished));
        // The numbers of calls that are lost will be those of other calls.
        *begun = begun.filter(|it| *it <= self.last_common);
        *finished = self.last_common.min(*finished);
        let is_later = begun.is_none_or(|it| it > setting.start);
        is_later.then_some(copy)
    }
}

/// Nobody knows yet which later calls are writes, so no copy is less complete than another.
fn judge(replica: ReplicaId, copy: &FileCopy) -> KeptCopy {
    let mut judged = KeptCopy::new(replica.0, copy.data, copy.extent.finished);
    judged.is_saved = copy.is_crash_safe && copy.extent.begun.is_some();
    judged.is_terminated = copy.extent.is_terminated && !copy.is_crash_safe;
    judged.is_outvoted = copy.extent.is_outvoted;
    judged
}

fn listed<'a>(replicas: impl Iterator<Item = &'a ReplicaId>) -> String {
    let numbers: Vec<_> = replicas.map(ReplicaId::to_string).collect();
    numbers.join(", ")
}

#[cfg(test)]
mod tests {
    use byzantine_proof::{Digest, ServiceName};
    use byzantine_store::keystore::Keystore;

    use super::*;

    /// The data of a crash-safe app, and its finished and begun calls.
    type Files = (&'static str, u64, Option<u64>);

    fn members() -> Membership {
        let directory = tempfile::tempdir().unwrap();
        let member = |id: u8| {
            let keys = directory.path().join(id.to_string());
            Keystore::generate(&keys).unwrap();
            Keystore::load(&keys).unwrap().member(ReplicaId(id))
        };
        let name = ServiceName::new("notes", "local", "test.example").unwrap();
        Membership::new(name, 0, 1, 3, (0..4).map(member).collect()).unwrap()
    }

    fn reported(replica: u8, (data, finished, begun): Files) -> AppFiles {
        let copy = FileCopy {
            label: "v".to_owned(),
            digest: Digest::of(&[replica]),
            data: Digest::of(data.as_bytes()),
            extent: Extent {
                finished,
                begun,
                ..Extent::default()
            },
            is_crash_safe: true,
        };
        AppFiles {
            copies: vec![copy],
            failure: None,
        }
    }

    /// In a log with a snapshot after call 2, and with 9 calls.
    fn chosen(all: &[AppFiles], may_trust: bool) -> Copies {
        let offered = |(replica, files)| Offered {
            replica: ReplicaId(replica),
            files,
            last_common: 9,
        };
        let setting = Setting {
            members: &members(),
            label: "v",
            start: 2,
            may_trust,
            has_quorum_responses: true,
        };
        Copies::choose(&(0..).zip(all).map(offered).collect::<Vec<_>>(), &setting)
    }

    fn of(all: &[Files], may_trust: bool) -> Copies {
        let all: Vec<_> = (0..).zip(all).map(|(id, it)| reported(id, *it)).collect();
        chosen(&all, may_trust)
    }

    fn donors(copies: &Copies) -> [Option<u8>; 4] {
        [0, 1, 2, 3].map(|it| copies.of(ReplicaId(it)).map(|(donor, _)| donor.0))
    }

    fn range(copies: &Copies, member: u8) -> (u64, Option<u64>) {
        let extent = copies.of(ReplicaId(member)).unwrap().1.extent;
        (extent.finished, extent.begun)
    }

    #[test]
    fn every_member_gets_the_same_copy_of_files_that_two_survivors_have() {
        let copies = of(&[("a", 7, Some(7)), ("a", 5, Some(5))], false);
        assert_eq!(donors(&copies), [Some(0); 4]);
        assert_eq!(range(&copies, 0), (5, Some(5)));
        assert!(copies.is_checked && copies.risks.is_empty());
    }

    #[test]
    fn the_files_of_one_survivor_are_shared_only_with_a_named_risk() {
        let unequal = [("a", 5, Some(5)), ("b", 6, Some(6))];
        let own = of(&unequal, false);
        assert_eq!(donors(&own), [Some(0), Some(1), None, None]);
        assert!(!own.is_checked && own.risks.is_empty());
        let trusted = of(&unequal, true);
        assert_eq!(donors(&trusted), [Some(0), Some(1), Some(1), Some(1)]);
        assert!(!trusted.is_checked && trusted.risks[0].contains("trusts replica 1"));
    }

    #[test]
    fn a_survivor_with_later_files_keeps_them() {
        let copies = of(
            &[("a", 5, Some(5)), ("a", 5, Some(5)), ("b", 6, Some(6))],
            false,
        );
        assert_eq!(donors(&copies), [Some(0), Some(0), Some(2), Some(0)]);
        assert!(!copies.is_checked);
    }

    #[test]
    fn a_copy_claims_no_call_that_the_log_lacks_and_none_that_is_in_doubt() {
        for (second, expected) in [
            (("a", 12, Some(12)), (9, None)),
            (("a", 9, Some(10)), (9, None)),
            (("a", 8, Some(9)), (8, Some(9))),
            (("a", 8, None), (8, None)),
        ] {
            let copies = of(&[second, second], false);
            assert_eq!(range(&copies, 3), expected, "{second:?}");
            assert!(!copies.is_checked);
        }
    }

    #[test]
    fn the_files_of_outvoted_apps_are_shared_only_if_a_quorum_has_them() {
        for (survivors, expected) in [(2, None), (3, Some(0))] {
            let outvoted = |replica| {
                let mut files = reported(replica, ("a", 5, Some(5)));
                files.copies[0].extent.is_outvoted = true;
                files
            };
            let all: Vec<_> = (0..survivors).map(outvoted).collect();
            assert_eq!(donors(&chosen(&all, false))[3], expected);
        }
    }

    #[test]
    fn files_that_the_snapshot_has_are_not_kept() {
        assert_eq!(donors(&of(&[("a", 2, Some(2)); 2], true)), [None; 4]);
    }

    #[test]
    fn files_that_cannot_be_copied_are_a_risk() {
        let failed = AppFiles {
            copies: Vec::new(),
            failure: Some("the disk is full".to_owned()),
        };
        let copies = chosen(&[reported(0, ("a", 5, Some(5))), failed], false);
        assert!(copies.risks[0].contains("replica 1 cannot be copied (the disk is full)"));
    }
}
