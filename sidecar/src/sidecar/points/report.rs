//! What a member tells its administrator about restart points and kept files.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_executor::AcknowledgedWrites;
use byzantine_proof::{Digest, ReplicaId};
use byzantine_recovery::directory::{Condition, Member, Obstacle, View};
use byzantine_status::{
    FileGroup, FilesApprovalStatus, KEPT_FILES_FILE, KeptFiles, PeerSnapshot, PointStatus,
};
use byzantine_store::directory_snapshots::{Peers, PointReport};

use super::PointMember;

pub(super) struct Reporter {
    /// The description of the kept files on disk, which `byz` reads while the service is stopped.
    path: PathBuf,
    /// What this process has last made of that file, if anything.
    written: Option<Vec<u8>>,
    /// The groups of the kept files with this digest.
    groups: (String, Vec<FileGroup>),
    lacking: AcknowledgedWrites,
}

impl Reporter {
    pub(super) fn new(data: &Path) -> Self {
        Self {
            path: data.join(KEPT_FILES_FILE),
            written: None,
            groups: Default::default(),
            lacking: AcknowledgedWrites::default(),
        }
    }

    pub(super) async fn publish(
        &mut self,
        of: &PointMember,
        view: &View,
        own: &PointReport,
        peers: &Peers,
    ) {
        let mut status = status(&of.store.point_state().member(), view);
        (status.can_request, status.crash_safe) = (of.can_request, of.is_crash_safe);
        status.vouches = view.needs_vouchers.then(|| of.differences.lock().vouches());
        status.failed_writes = of.store.failed_writes();
        status.newest = view.offered.map(|it| peer_snapshot(of.member.0, it));
        let files = self.own_files(of, view, own).await;
        self.record(own.app, files.as_ref());
        if files.is_some() || status.remedy.is_some() {
            let others = peers.all().filter_map(|(id, it)| kept_files(id, it));
            status.copies = others.chain(files).collect();
            status.copies.sort_by_key(|it| it.replica);
        }
        of.store.point_state().set_status(status);
    }

    async fn own_files(
        &mut self,
        of: &PointMember,
        view: &View,
        own: &PointReport,
    ) -> Option<KeptFiles> {
        let mut files = kept_files(of.member, own)?;
        files.saved = view.kept?.is_saved && !(files.crash_safe && files.begun.is_some());
        if self.groups.0 != files.digest {
            let (store, copy) = (Arc::clone(&of.store), own.kept.clone()?.0.summary);
            let groups = run_blocking(move || store.groups(&copy)).await;
            self.groups = (files.digest.clone(), groups.unwrap_or_default());
        }
        files.groups = self.groups.1.clone();
        if files.lacks.is_some() && own.app == Condition::Differs {
            let (mut search, ledger, after) =
                (self.lacking, Arc::clone(&of.ledger), files.finished);
            let count = move || (search.count_after(after, &*ledger), search);
            let later;
            (later, self.lacking) = run_blocking(count).await;
            let failed = of.store.failed_writes_of(view.kept?.digest).len() as u64;
            files.lacking_writes = later.map(|later| later + failed);
        }
        Some(files)
    }

    /// During a replay the file stays, so that it survives a start that is cut short.
    fn record(&mut self, app: Condition, files: Option<&KeptFiles>) {
        let text = files.and_then(|it| serde_json::to_vec(it).ok());
        let text = text.unwrap_or_default();
        let is_known = matches!(app, Condition::Serving | Condition::Differs);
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

fn status(member: &Member, view: &View) -> PointStatus {
    let mut status = PointStatus {
        skipped_ordinal: view.skips.skipped.last().map(|(_, last)| *last),
        ..PointStatus::default()
    };
    (status.remedy, status.files_needed) = (member.remedy(view), member.are_files_needed(view));
    let approval = member.approval().zip(member.endorsement(view));
    status.approval = approval.map(|(digest, outcome)| approval_status(digest, outcome.err()));
    if let Some(call) = member.differs_at(view) {
        let newest = view
            .peers
            .iter()
            .filter_map(|(id, it)| Some((*id, it.newest?)));
        let later = newest.filter(|(_, (ordinal, _))| *ordinal >= call);
        status.snapshots = later.map(|(id, it)| peer_snapshot(id, it)).collect();
    }
    status
}

fn approval_status(digest: Digest, obstacle: Option<Obstacle>) -> FilesApprovalStatus {
    let waiting = |what: &str| (false, what.to_owned());
    let mut status = FilesApprovalStatus {
        digest: digest.to_string(),
        ..FilesApprovalStatus::default()
    };
    (status.refused, status.detail) = match obstacle {
        None => waiting("waiting for a quorum of signatures"),
        Some(Obstacle::Replaying) => waiting("waiting for the end of the replay"),
        Some(Obstacle::FetchingSnapshot) => waiting("fetching the snapshot"),
        Some(Obstacle::Behind) => waiting("the log does not have the files' last call"),
        Some(Obstacle::FetchingFiles) => waiting("fetching the files"),
        Some(Obstacle::Trying) => waiting("starting the app on the files"),
        Some(Obstacle::Lacks(call)) => (
            true,
            format!(
                "the files lack call {call}, an acknowledged write; run the command again for a \
                 new plan"
            ),
        ),
        Some(Obstacle::DoesNotStart) => (
            true,
            "the app does not start on these files; see its log, and choose another copy with \
             --without"
                .to_owned(),
        ),
        Some(_) => (
            true,
            "it cannot record its signature; check its disk".to_owned(),
        ),
    };
    status
}

fn kept_files(member: ReplicaId, report: &PointReport) -> Option<KeptFiles> {
    let (kept, lacks) = report.kept.as_ref()?;
    let mut files = KeptFiles::default();
    (files.replica, files.digest) = (member.0, kept.summary.digest().to_string());
    (files.bytes, files.lacks) = (kept.summary.bytes, *lacks);
    (files.finished, files.begun) = (kept.extent.finished, kept.extent.begun);
    (files.crash_safe, files.outvoted) = (kept.is_crash_safe, kept.extent.is_outvoted);
    files.terminated = kept.extent.is_terminated;
    Some(files)
}

fn peer_snapshot(member: u8, (ordinal, digest): (u64, Digest)) -> PeerSnapshot {
    let mut snapshot = PeerSnapshot::default();
    (snapshot.replica, snapshot.ordinal) = (member, ordinal);
    snapshot.digest = digest.to_string();
    snapshot
}
