//! The report that the members of a `Directory` service send each other about restart points and
//! kept files. Its encoding must stay compatible between releases.

use std::collections::BTreeMap;
use std::time::Duration;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::message::point_request::Signed;
use byzantine_proof::{Digest, Membership, ReplicaId};
use byzantine_recovery::SkipReport;
use byzantine_recovery::directory::{Condition, Report, Seat, Stop};
use tokio::time::Instant;

use super::Kept;
use super::skipped::MAX_RUNS;
use crate::differences::seat;

/// How long a report is valid. Reports expire because their sender may have stopped.
const LIFETIME: Duration = Duration::from_secs(5);

/// A member's [`Report`] as it is sent: with its statement signed, and with what peers need to
/// fetch its kept files.
#[derive(Debug, Clone, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct PointReport {
    /// The condition of the member's app.
    pub app: Condition,
    /// The last call and the digest of the member's newest snapshot.
    pub newest: Option<(u64, Digest)>,
    /// The stop of the app that the member reports, if any.
    pub stop: Option<Stop>,
    /// What the member reports about skipped restart points.
    pub skips: SkipReport,
    /// The member's signed statement for a restart point, if there is one.
    pub signed: Option<Signed>,
    /// The member's kept files, and the first acknowledged write that follows them, or else the
    /// first that their app has failed.
    pub kept: Option<(Kept, Option<u64>)>,
    /// Names the databases among those files. It is sent after the other fields, and only to
    /// releases that know it.
    #[borsh(skip)]
    pub databases: Option<Digest>,
}

/// The latest point reports of the other members.
#[derive(Debug, Clone, Default)]
pub struct Peers {
    /// This replica's place in its configuration; `None` until a state transfer uses this store.
    pub(super) seat: Option<Seat>,
    reports: BTreeMap<ReplicaId, (PointReport, Instant)>,
}

impl PointReport {
    /// Whether the report needs no reaction from the other members. Members exchange reports only
    /// while one of them is not idle, so sidecars of earlier releases rarely receive any.
    pub fn is_idle(&self) -> bool {
        matches!(self.app, Condition::Starting | Condition::Serving)
            && self.stop.is_none()
            && self.signed.is_none()
            && self.skips.supports.is_none()
            && self.skips.skipped.is_empty()
    }

    /// Whether the report is within the size limits, and its statement, if any, is signed by
    /// `sender`.
    pub fn is_valid(&self, sender: ReplicaId, of: &Membership) -> bool {
        let is_copy = |it: &Kept| it.summary.is_copy() && it.summary.is_valid();
        self.skips.skipped.len() <= MAX_RUNS
            && self.kept.as_ref().is_none_or(|it| is_copy(&it.0))
            && self.signed.as_ref().is_none_or(|it| it.is_by(sender, of))
    }

    pub(super) fn report(&self, sender: ReplicaId) -> Report {
        let mut report = Report::default();
        (report.app, report.newest, report.stop) = (self.app, self.newest, self.stop);
        report.skips = self.skips.clone();
        report.statement = self.signed.as_ref().map(|it| it.statement);
        report.kept = self.kept.as_ref().map(|(kept, lacks)| {
            let mut copy = kept.judged(sender.0);
            (copy.is_complete, copy.databases) = (lacks.is_none(), self.databases);
            copy
        });
        report
    }
}

impl Peers {
    /// Creates the empty set of reports for a new configuration.
    pub fn of(members: &Membership, replica: ReplicaId) -> Self {
        Self {
            seat: Some(seat(members, replica)),
            reports: BTreeMap::new(),
        }
    }

    /// Replaces the report of `member`, and records now as the time of arrival.
    pub fn insert(&mut self, member: ReplicaId, report: PointReport) {
        self.reports.insert(member, (report, Instant::now()));
    }

    /// The reports that have not expired.
    pub fn all(&self) -> impl Iterator<Item = (ReplicaId, &PointReport)> {
        let recent = self.reports.iter();
        let recent = recent.filter(|(_, (_, at))| at.elapsed() < LIFETIME);
        recent.map(|(id, (report, _))| (*id, report))
    }
}
