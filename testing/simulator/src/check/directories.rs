//! Rules 46 and 81 to 85: all correct members restart a `Directory` app at the same few points, and use no
//! files that are forged or lack an acknowledged write, unless the administrator has accepted that.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use byzantine_consensus::Digest;
use byzantine_recovery::{LastPoint, PointCause, RestartPlace};

use super::Violation;
use crate::directory::{DEMANDED_POINT, FILES_ADOPTED, Files, PAUSE_POINT, REPAIR_POINT};

/// The stated interval between a point and one for a repair, in milliseconds.
const INTERVAL: u64 = 120_000;

#[derive(Debug, Default)]
pub struct DirectoryChecks {
    is_crash_safe: bool,
    /// By the last call before the previous point.
    points: BTreeMap<u64, (LastPoint, RestartPlace, PointCause)>,
    demands: BTreeSet<u64>,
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
    pub fn new(is_crash_safe: bool) -> Self {
        Self {
            is_crash_safe,
            ..Self::default()
        }
    }

    pub fn demanded(&mut self, call: u64) {
        self.demands.insert(call);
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
        previous: LastPoint,
        place: RestartPlace,
        cause: PointCause,
    ) -> Option<&'static str> {
        let point = (previous, place, cause);
        if let Some(first) = self.points.insert(previous.ordinal(), point) {
            self.require(first == point, "restart-points", || {
                format!("one member found {first:?}, another {point:?}")
            });
            return None;
        }
        let mut fulfilled = self.demands.range(previous.ordinal() + 1..=place.ordinal);
        match cause {
            PointCause::Adoption(digest) => {
                if self.doubtful.contains(&digest) {
                    self.forgiven = self.forgiven.max(place.ordinal);
                }
                Some(FILES_ADOPTED)
            }
            PointCause::Votes if fulfilled.next().is_some() => Some(DEMANDED_POINT),
            PointCause::Votes => {
                let is_rare =
                    previous.ordinal() == 0 || self.time(previous) + INTERVAL <= place.time.0;
                self.require(self.is_crash_safe && is_rare, "restarts", || {
                    format!("nobody has asked for {place:?}, which follows {previous:?}")
                });
                Some(REPAIR_POINT)
            }
            PointCause::Pause => Some(PAUSE_POINT),
            PointCause::Schedule | PointCause::Recovery => None,
        }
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
            let mut due =
                (acknowledged.iter()).filter(|it| **it > self.forgiven && *it <= last_call);
            let lost = due.find(|it| files.writes.binary_search(it).is_err());
            Violation::unless(lost.is_none(), "durability", || {
                format!("the files at call {last_call} lack the acknowledged write {lost:?}")
            })
        })
    }

    /// The time of a point that was found before.
    fn time(&self, point: LastPoint) -> u64 {
        let mut places = self.points.values().map(|(_, place, _)| place);
        let place = places.find(|it| it.ordinal == point.ordinal());
        place.map_or(0, |it| it.time.0)
    }

    fn require(&mut self, holds: bool, invariant: &'static str, detail: impl FnOnce() -> String) {
        if self.violation.is_none() {
            self.violation = Violation::unless(holds, invariant, detail).err();
        }
    }
}
