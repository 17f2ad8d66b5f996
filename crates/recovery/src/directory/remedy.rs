//! The way on for a member whose replay differs. It advises waiting only while something progresses.

use byzantine_status::Remedy;

use super::{Condition, Member, View};
use crate::point_votes::REPAIR_INTERVAL_MS;

/// After so long without a repair, the members that say they serve may include a faulty one.
pub(super) const STALL_MS: u64 = REPAIR_INTERVAL_MS + 60_000;

/// After so long, too few members may be able to sign an adoption by themselves.
const UNAIDED_MS: u64 = 30_000;

impl Member {
    /// A later snapshot comes first, then a requested point, and then the apps' files.
    pub fn remedy(&self, view: &View) -> Option<Remedy> {
        let (call, seat) = self.differs_at(view).zip(view.seat)?;
        let later = view.reports().filter_map(|it| it.newest);
        let later: Vec<_> = later.filter(|(ordinal, _)| *ordinal >= call).collect();
        let holders = |one| later.iter().filter(|it| *it == one).count();
        let serving = view.count(|it| it.app == Condition::Serving);
        let differing = view.count(|it| it.app == Condition::Differs) + 1;
        let is_stalled = self.halted.is_some_and(|(_, since)| since >= STALL_MS);
        let is_adopting =
            self.adopts_unaided() && self.halted.is_some_and(|(_, since)| since < UNAIDED_MS);
        let needs_files = seat.needs_one_of(differing)
            && differing + serving >= seat.quorum
            && (serving < seat.weak_quorum || is_stalled);
        // The apps that serve store different data, so no repair will bring an agreed snapshot.
        let offers = || view.reports().filter_map(|report| report.newest);
        let is_split = offers().any(|(point, _)| {
            let there = || offers().filter(move |(other, _)| *other == point);
            let is_shared = |one| there().filter(|other| *other == one).count() >= seat.weak_quorum;
            there().count() >= seat.weak_quorum && !there().any(is_shared)
        });
        let mut copies = view.reports().filter_map(|it| it.kept).chain(view.kept);
        let has_copy = copies.any(|it| self.adoption.is_usable(it.digest));
        let is_agreed = if view.needs_vouchers {
            view.agreed >= Some(call)
        } else {
            later.iter().any(|it| holders(it) >= seat.weak_quorum)
        };
        Some(if is_agreed {
            Remedy::Fetch
        } else if is_adopting {
            Remedy::Wait
        } else if needs_files && (has_copy || serving > 0) {
            Remedy::KeptFiles
        } else if later.len() >= seat.weak_quorum || (needs_files && !later.is_empty()) {
            Remedy::TrustSnapshot
        } else if needs_files {
            Remedy::NoCopy
        } else if serving < seat.weak_quorum {
            Remedy::Wait
        } else if !view.can_request {
            Remedy::Upgrade
        } else if self.is_crash_safe && !is_split {
            Remedy::Repair
        } else {
            Remedy::Snapshot
        })
    }

    /// Whether its app serves, but so many replays differ that its files may be the best ones.
    pub fn are_files_needed(&self, view: &View) -> bool {
        view.app == Condition::Serving && view.has_lost_quorum()
    }
}
