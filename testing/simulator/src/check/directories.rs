//! Rules 46, 81 to 85 and 107: all correct members restart a `Directory` app at the same few points, and use no
//! files that are forged or lack an acknowledged write, unless the administrator has accepted that. No app
//! outlasts a pause, and no key of its start outlasts a recovery.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use byzantine_behavior::Feature;
use byzantine_consensus::Digest;
use byzantine_recovery::{PointCause, RestartPlace};

use super::Violation;
use crate::directory::{
    ADOPTED_UNAIDED, Captured, DEMANDED_POINT, FILES_ADOPTED, Files, PAUSE_POINT, RECOVERY_POINT,
    REPAIR_POINT,
};
use crate::plan::Plan;

/// The stated interval between a point and one for a repair, in milliseconds.
const INTERVAL: u64 = 120_000;

#[derive(Debug, Default)]
pub struct DirectoryChecks {
    is_crash_safe: bool,
    has_fresh_randomness: bool,
    /// How many correct members make q with the faulty ones, if members may sign without an approval.
    least_holders: Option<usize>,
    /// By the last call before the previous point.
    points: BTreeMap<u64, (RestartPlace, RestartPlace, PointCause)>,
    demands: BTreeSet<u64>,
    /// The last call before each pause.
    pauses: BTreeSet<u64>,
    /// The place before the first call after each recovery, and the recovery's digest.
    renewals: Vec<(RestartPlace, Digest)>,
    /// The correct members that have ever kept each copy.
    holders: BTreeMap<Digest, BTreeSet<u8>>,
    approved: BTreeSet<Digest>,
    /// What correct members have stored, restored or run, each with its last call.
    used: Vec<(u64, Rc<Files>)>,
    trusts_liar: bool,
    /// The copies that were approved although they may lack writes.
    doubtful: BTreeSet<Digest>,
    /// The writes up to this call may be lost.
    forgiven: u64,
    violation: Option<Violation>,
}

impl DirectoryChecks {
    pub fn new(plan: &Plan, is_crash_safe: bool) -> Self {
        let may_sign_unaided = Feature::QuorumResponses.is_in(plan.behavior);
        Self {
            is_crash_safe,
            has_fresh_randomness: Feature::FreshRandomness.is_in(plan.behavior),
            least_holders: may_sign_unaided.then(|| plan.quorum() - plan.liars.len()),
            ..Self::default()
        }
    }

    pub fn demanded(&mut self, call: u64) {
        self.demands.insert(call);
    }

    pub fn paused(&mut self, call: u64) {
        self.pauses.insert(call);
    }

    /// The call after a place has committed. `recovery` is the last one that neither kept nor carried it.
    pub fn ordered(&mut self, before: RestartPlace, recovery: Option<Digest>) {
        let last = self.renewals.last().map(|(_, digest)| *digest);
        let new = recovery.filter(|it| self.has_fresh_randomness && Some(*it) != last);
        self.renewals.extend(new.map(|digest| (before, digest)));
    }

    pub fn keeps(&mut self, member: u8, copy: Digest) {
        self.holders.entry(copy).or_default().insert(member);
    }

    pub fn approves(&mut self, digest: Digest) {
        self.approved.insert(digest);
    }

    pub fn trusts_snapshot(&mut self, ordinal: u64) {
        self.trusts_liar = true;
        self.forgiven = self.forgiven.max(ordinal);
    }

    pub fn trusts_copy(&mut self, digest: Digest) {
        self.trusts_liar = true;
        self.accepts_loss(digest);
    }

    pub fn accepts_loss(&mut self, digest: Digest) {
        self.doubtful.insert(digest);
    }

    pub fn uses(&mut self, last_call: u64, files: Rc<Files>) {
        self.used.push((last_call, files));
    }

    /// A correct member has found the point after `previous`. Returns what to count, if that is news.
    pub fn found(
        &mut self,
        previous: RestartPlace,
        place: RestartPlace,
        cause: PointCause,
    ) -> &'static [&'static str] {
        let point = (previous, place, cause);
        if let Some(first) = self.points.insert(previous.ordinal, point) {
            self.require(first == point, "restart-points", || {
                format!("one member found {first:?}, another {point:?}")
            });
            return &[];
        }
        let mut fulfilled = self.demands.range(previous.ordinal + 1..=place.ordinal);
        match cause {
            PointCause::Adoption(digest) => {
                if self.doubtful.contains(&digest) {
                    self.forgiven = self.forgiven.max(place.ordinal);
                }
                if self.approved.contains(&digest) {
                    &[FILES_ADOPTED]
                } else {
                    &[FILES_ADOPTED, ADOPTED_UNAIDED]
                }
            }
            PointCause::Votes if fulfilled.next().is_some() => &[DEMANDED_POINT],
            PointCause::Votes => {
                let is_rare = previous.ordinal == 0 || previous.time.0 + INTERVAL <= place.time.0;
                self.require(self.is_crash_safe && is_rare, "restarts", || {
                    format!("nobody has asked for {place:?}, which follows {previous:?}")
                });
                &[REPAIR_POINT]
            }
            PointCause::Pause => &[PAUSE_POINT],
            PointCause::Recovery => &[RECOVERY_POINT],
            PointCause::Schedule => &[],
        }
    }

    /// A correct member has found that a recovery puts a point here, or reuses one after the same call.
    pub fn renews(&mut self, place: RestartPlace) {
        let is_due = self.renewals.iter().any(|(due, _)| *due == place);
        self.require(is_due, "recovery-points", || {
            format!("the first call after a recovery does not follow {place:?}")
        });
    }

    /// An app executes a call. It has started after the call `start`, with a key that covers `recovery`.
    pub fn executes(&mut self, call: u64, start: u64, recovery: Option<Digest>) {
        let is_paused = self.pauses.range(start..call).any(|it| *it > start);
        self.require(!is_paused, "pauses", || {
            format!("an app runs from call {start} through a pause to call {call}")
        });
        let due = self.renewals.iter().rfind(|(it, _)| it.ordinal < call);
        let due = due.map(|(_, digest)| *digest);
        self.require(recovery == due, "start-keys", || {
            format!("call {call} follows the recovery {due:?}, and its key covers {recovery:?}")
        });
    }

    /// A correct member without an approval signs a copy. Its ledger has these acknowledged writes.
    pub fn signs_unaided(&mut self, member: u8, copy: &Captured, acknowledged: &[u64]) {
        let holders = self.holders.get(&copy.digest).cloned().unwrap_or_default();
        let is_agreed = self.least_holders.is_some_and(|it| holders.len() >= it);
        self.require(is_agreed && holders.contains(&member), "own-copy", || {
            format!("member {member} signs unaided a copy of the correct members {holders:?}")
        });
        let lost = self.lost(&copy.files, acknowledged);
        self.require(lost.is_none(), "own-copy", || {
            format!("member {member} signs unaided a copy without the write {lost:?}")
        });
    }

    /// An app that has stopped at a pause starts from a snapshot with the calls up to `start`.
    pub fn resumes(&mut self, pause: RestartPlace, start: u64) {
        self.require(start >= pause.ordinal, "pauses", || {
            format!("the calls after {start} are replayed after the pause {pause:?}")
        });
    }

    /// What was broken so far.
    pub fn verdict(&mut self) -> Result<(), Violation> {
        self.violation.take().map_or(Ok(()), Err)
    }

    /// At the end of a run, with all its acknowledged writes.
    pub fn files_are_right(&self, acknowledged: &[u64]) -> Result<(), Violation> {
        self.used.iter().try_for_each(|(last_call, files)| {
            Violation::unless(!files.is_forged || self.trusts_liar, "false-files", || {
                format!("a correct member uses forged files at call {last_call}")
            })?;
            let due = acknowledged.partition_point(|it| it <= last_call);
            let lost = self.lost(files, &acknowledged[..due]);
            Violation::unless(lost.is_none(), "durability", || {
                format!("the files at call {last_call} lack the acknowledged write {lost:?}")
            })
        })
    }

    /// The first of these writes that the files lack, although nobody has accepted that.
    fn lost(&self, files: &Files, writes: &[u64]) -> Option<u64> {
        let mut due = writes.iter().copied().filter(|it| *it > self.forgiven);
        due.find(|it| files.writes.binary_search(it).is_err())
    }

    fn require(&mut self, holds: bool, invariant: &'static str, detail: impl FnOnce() -> String) {
        if self.violation.is_none() {
            self.violation = Violation::unless(holds, invariant, detail).err();
        }
    }
}
