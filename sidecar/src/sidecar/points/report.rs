//! What a member tells its administrator about restart points, and the remedy for a replay that differs.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use byzantine_proof::{Digest, ReplicaId};
use byzantine_status::{
    FilesApprovalStatus, KEPT_FILES_FILE, KeptFiles, PeerSnapshot, PointStatus, Remedy,
};

use super::PointMember;
use crate::storage::directory_snapshots::{Condition, Facts, Peers, Stance};

/// What a member whose replay differs knows of the service.
#[derive(Debug, Clone, Default)]
struct Situation {
    weak_quorum: usize,
    quorum: usize,
    serving: usize,
    /// With this member.
    differing: usize,
    /// The digests of the others' newest snapshots, where those have the call that differs.
    later_snapshots: Vec<Digest>,
    /// Whether there are kept files on which the app has not failed to start here.
    has_copy: bool,
    can_request: bool,
    is_crash_safe: bool,
}

/// The description of the kept files on disk, which `byz` reads while the service is stopped.
pub(super) struct KeptFilesRecord {
    path: PathBuf,
    /// What this process has last made of the file, if anything.
    written: Option<Vec<u8>>,
}

pub(super) fn status(
    of: &PointMember,
    (facts, own): (&Facts, &Stance),
    peers: &Peers,
    (approval, unusable): (Option<FilesApprovalStatus>, &HashSet<Digest>),
) -> PointStatus {
    let mut status = PointStatus::default();
    (status.can_request, status.crash_safe) = (of.can_request, of.is_crash_safe);
    status.skipped_ordinal = own.skips.skipped.last().map(|(_, last)| *last);
    status.approval = approval;
    let Some(call) = facts.differs_at.filter(|_| own.app == Condition::Differs) else {
        return status;
    };
    let all = peers.all().chain([(of.member, own)]);
    status.copies = all.filter_map(|(id, it)| kept_files(id, it)).collect();
    status.copies.sort_by_key(|it| it.replica);
    let later = || {
        let newest = peers.all().filter_map(|(id, it)| Some((id, it.newest?)));
        newest.filter(|(_, (ordinal, _))| *ordinal >= call)
    };
    status.snapshots = later().map(|(id, it)| peer_snapshot(id, it)).collect();
    let is_usable = |it: &KeptFiles| unusable.iter().all(|bad| bad.to_string() != it.digest);
    let situation = Situation {
        weak_quorum: of.members().weak_quorum(),
        quorum: of.members().order_quorum(),
        serving: peers.count(|it| it.app == Condition::Serving),
        differing: peers.count(|it| it.app == Condition::Differs) + 1,
        later_snapshots: later().map(|(_, (_, digest))| digest).collect(),
        has_copy: status.copies.iter().any(is_usable),
        can_request: of.can_request,
        is_crash_safe: of.is_crash_safe,
    };
    status.remedy = Some(situation.remedy());
    status
}

impl Situation {
    /// A later snapshot comes first, then a requested point, and then the kept files. Those of an
    /// app that is not crash-safe may lack writes, so even a single replica's snapshot is better.
    fn remedy(&self) -> Remedy {
        let later = &self.later_snapshots;
        let holders = |one: &Digest| later.iter().filter(|it| *it == one).count();
        let is_stopped = self.differing >= self.quorum;
        if later.iter().any(|it| holders(it) >= self.weak_quorum) {
            Remedy::Fetch
        } else if is_stopped && self.has_copy && (self.is_crash_safe || later.is_empty()) {
            Remedy::KeptFiles
        } else if later.len() >= self.weak_quorum || (is_stopped && !later.is_empty()) {
            Remedy::TrustSnapshot
        } else if self.serving >= self.weak_quorum {
            match (self.can_request, self.is_crash_safe) {
                (false, _) => Remedy::Upgrade,
                (true, true) => Remedy::Repair,
                (true, false) => Remedy::Snapshot,
            }
        } else if is_stopped && self.serving == 0 {
            Remedy::NoCopy
        } else {
            Remedy::Wait
        }
    }
}

impl KeptFilesRecord {
    pub(super) fn new(data: &Path) -> Self {
        Self {
            path: data.join(KEPT_FILES_FILE),
            written: None,
        }
    }

    /// During a replay the file stays, so that it survives a start that is cut short.
    pub(super) fn update(&mut self, stance: &Stance, status: &PointStatus, member: ReplicaId) {
        let own = status.copies.iter().find(|it| it.replica == member.0);
        let text = own.and_then(|it| serde_json::to_vec(it).ok());
        let text = text.unwrap_or_default();
        let is_known = matches!(stance.app, Condition::Serving | Condition::Differs);
        if !is_known || self.written.as_ref() == Some(&text) {
            return;
        }
        let written = if text.is_empty() {
            byzantine_files::remove_all(&self.path)
        } else {
            byzantine_files::write_atomically(&self.path, &text)
        };
        self.written = written.ok().map(|()| text);
    }
}

fn kept_files(member: ReplicaId, stance: &Stance) -> Option<KeptFiles> {
    let (kept, lacks) = stance.kept.as_ref()?;
    let mut files = KeptFiles::default();
    (files.replica, files.digest) = (member.0, kept.summary.digest().to_string());
    (files.bytes, files.lacks) = (kept.summary.bytes, *lacks);
    (files.finished, files.begun) = (kept.extent.finished, kept.extent.begun);
    (files.crash_safe, files.outvoted) = (kept.is_crash_safe, kept.extent.is_outvoted);
    files.terminated = kept.extent.is_terminated;
    Some(files)
}

fn peer_snapshot(member: ReplicaId, (ordinal, digest): (u64, Digest)) -> PeerSnapshot {
    let mut snapshot = PeerSnapshot::default();
    (snapshot.replica, snapshot.ordinal) = (member.0, ordinal);
    snapshot.digest = digest.to_string();
    snapshot
}

#[cfg(test)]
mod tests {
    use super::*;

    fn among_four(serving: usize, differing: usize, later: &[&str]) -> Situation {
        Situation {
            weak_quorum: 2,
            quorum: 3,
            serving,
            differing,
            later_snapshots: later.iter().map(|it| Digest::of(it.as_bytes())).collect(),
            has_copy: true,
            can_request: true,
            is_crash_safe: true,
        }
    }

    #[test]
    fn the_remedy_is_the_first_one_that_can_work() {
        let cases = [
            (among_four(3, 1, &["a", "a", "b"]), Remedy::Fetch),
            (among_four(3, 1, &["a", "b", "c"]), Remedy::TrustSnapshot),
            (among_four(3, 1, &["a"]), Remedy::Repair),
            (among_four(2, 2, &[]), Remedy::Repair),
            (among_four(1, 3, &["a"]), Remedy::KeptFiles),
            (among_four(1, 2, &[]), Remedy::Wait),
            (among_four(0, 4, &[]), Remedy::KeptFiles),
        ];
        for (situation, remedy) in cases {
            assert_eq!(situation.remedy(), remedy, "{situation:?}");
        }
        let mut one = among_four(3, 1, &[]);
        one.is_crash_safe = false;
        assert_eq!(one.remedy(), Remedy::Snapshot);
        let mut all_but_one = among_four(1, 3, &["a"]);
        all_but_one.is_crash_safe = false;
        assert_eq!(all_but_one.remedy(), Remedy::TrustSnapshot);
        one.can_request = false;
        assert_eq!(one.remedy(), Remedy::Upgrade);
    }

    #[test]
    fn writes_are_given_up_only_if_no_replica_has_the_state() {
        let mut situation = among_four(1, 3, &[]);
        situation.has_copy = false;
        assert_eq!(situation.remedy(), Remedy::Wait);
        situation.serving = 0;
        assert_eq!(situation.remedy(), Remedy::NoCopy);
    }
}
