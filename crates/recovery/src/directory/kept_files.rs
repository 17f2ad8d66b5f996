//! Rules 84 and 86: when the files of an app may be replaced, and when their copy may go.
//!
//! ```text
//! Stopped ─▶ verify the snapshot, or keep a copy ─▶ Permit ─▶ Started ─▶ replay ─▶ compare
//!                 │ no copy possible                                                │ other files
//!                 ▼                                                                 ▼
//!            wait until f+1 serve                       hold if q kept this copy; else serve and keep it
//! ```

use super::{Comparison, Condition, Event, Member, View};
use crate::copies::KeptCopy;

/// How long a member that cannot copy its files waits before it counts the peers that serve. It is
/// twice the lifetime of a report, so members that all stop at once do not count each other.
const STALE_MS: u64 = 10_000;

/// How long a member whose files differ waits for new reports before it serves.
const ANSWER_MS: u64 = 1_000;

/// How long it waits for members that may be faulty.
const PATIENCE_MS: u64 = 20_000;

/// What the app's directories hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Held {
    /// Nothing is recorded, as after an upgrade from release 0.2.0. The ledger ends with this call.
    Unknown(u64),
    /// A restore or a replay has not finished, or the files are another version's.
    Unfinished,
    /// The files of an app that served, with no write after this call, if that is known.
    Served(Option<u64>),
    /// The same, of an app that has given a response that was not the certified one.
    Outvoted(Option<u64>),
}

/// The permission to replace the app's files once.
#[derive(Debug, PartialEq, Eq)]
pub struct Permit(());

/// The next step of a member whose app has stopped.
#[derive(Debug, PartialEq, Eq)]
pub enum CopyStep {
    /// Read all of the newest snapshot, and tell [`Event::Verified`].
    Verify,
    /// Copy the files in place of any earlier copy, and tell [`Event::Copied`].
    Keep,
    /// Leave the files as they are, and ask again after a pause.
    Wait,
    /// Record durably that the directories hold [`Held::Unfinished`] files, and then replace them.
    Replace(Permit),
}

/// The next step of a member whose replay has reached the last call of its kept files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckStep {
    /// Compare the running app's files with the kept ones, and tell [`Event::Compared`].
    Compare,
    /// The same after an orderly stop, since the kept files may be those of one.
    StopAndCompare,
    /// Send the app no call, and ask again after a pause.
    Wait,
    /// The app may go on, perhaps to another comparison.
    Continue,
    /// It may go on, although its files differ from those that a shutdown has left.
    Tolerate,
    /// It may go on, but its administrator must be told that its files differ.
    Warn,
    /// The stopped app has the same files. Rebuild it.
    Rebuild,
    /// Halt the app, as after a response that differs.
    Hold,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct KeptFiles {
    is_strict: bool,
    phase: Phase,
    /// Whether the replay is known to give the kept files once its app has stopped.
    is_excused: bool,
    /// Whether a copy must be made even if a snapshot has all writes.
    is_demanded: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
enum Phase {
    #[default]
    Stopped,
    Verified(Option<u64>),
    /// For so many milliseconds no copy could be made. True if it is time for another attempt.
    Uncopied(u64, bool),
    /// The files may be replaced, or have been.
    Secured,
    /// The app has started after this call.
    Replaying(u64),
    /// Its files are compared. If they differ, that is repeated after this read.
    Comparing(Option<u64>),
    /// They have differed before this read. True once the app has been let on to it.
    Postponed(u64, bool),
    /// Its files have differed from the kept ones in that way, for so many milliseconds.
    Differing(Comparison, u64),
    /// It is stopped for the second comparison, in which only databases count if this is true.
    Stopping(bool),
    /// Whether that has found equal files.
    Rechecked(bool),
    Passed(Finding),
    Serving(Finding),
}

/// What the replay has shown about the kept files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Finding {
    /// The app has all that they have.
    Confirmed,
    /// They could not be compared.
    Unconfirmed,
    /// The app's files differ from them.
    OtherFiles,
    /// A response has differed, and `replay: Report` has accepted that.
    OtherResponse,
}

impl Permit {
    /// For directories from which no replica has served, such as those of an audit.
    pub const fn for_scratch_files() -> Self {
        Self(())
    }
}

impl KeptFiles {
    pub(super) fn new(is_strict: bool) -> Self {
        Self {
            is_strict,
            ..Self::default()
        }
    }

    pub(super) fn observe(&mut self, event: Event) {
        let later = |since: u64, time: u64| since.saturating_add(time).min(PATIENCE_MS);
        self.phase = match (event, self.phase) {
            (Event::Stopped, _) => Phase::Stopped,
            (Event::Verified(snapshot), _) => Phase::Verified(snapshot),
            (Event::Copied(true), _) => {
                self.is_excused = false;
                Phase::Secured
            }
            (Event::Copied(false), Phase::Uncopied(since, _)) => Phase::Uncopied(since, false),
            (Event::Copied(false), _) => Phase::Uncopied(0, false),
            (Event::Started(after), Phase::Secured) => Phase::Replaying(after),
            (Event::Compared(Comparison::OtherFiles), Phase::Stopping(true)) => {
                Phase::Rechecked(true)
            }
            (Event::Compared(found), Phase::Stopping(_)) => {
                Phase::Rechecked(found == Comparison::Equal)
            }
            (Event::Compared(Comparison::Equal), _) => Phase::Passed(Finding::Confirmed),
            (Event::Compared(_), Phase::Comparing(Some(read))) => Phase::Postponed(read, false),
            (Event::Compared(found), _) => Phase::Differing(found, 0),
            (Event::Elapsed(time), Phase::Uncopied(since, is_due)) => {
                Phase::Uncopied(later(since, time), is_due)
            }
            (Event::Elapsed(time), Phase::Differing(found, since)) => {
                Phase::Differing(found, later(since, time))
            }
            (_, phase) => phase,
        };
    }

    pub(super) const fn is_waiting(&self) -> bool {
        matches!(self.phase, Phase::Uncopied(..) | Phase::Differing(..))
    }

    /// Whether any kept files are those of the app that served last.
    pub(super) const fn shows_copy(&self) -> bool {
        use Phase::{Serving, Stopped, Uncopied, Verified};
        !matches!(
            self.phase,
            Stopped | Verified(_) | Uncopied(..) | Serving(_)
        )
    }

    pub(super) const fn is_settled(&self) -> bool {
        matches!(
            self.phase,
            Phase::Serving(Finding::Unconfirmed | Finding::OtherFiles)
        )
    }

    /// Whether the app serves from other files than it had.
    pub(super) const fn has_other_files(&self) -> bool {
        self.is_strict && matches!(self.phase, Phase::Serving(Finding::OtherFiles))
    }

    pub(super) const fn demand_copy(&mut self) {
        self.is_demanded = true;
    }

    /// The last write that only these files may have; `u64::MAX` if that is unknown.
    fn at_stake(&self, held: Held, view: &View) -> Option<u64> {
        // A copy that lacks an acknowledged write is worth less even than files that were outvoted.
        let is_better = |it: KeptCopy| !it.is_outvoted && (it.is_complete || !self.is_strict);
        match held {
            Held::Unfinished => None,
            Held::Unknown(last) => view.kept.is_none().then_some(last),
            Held::Outvoted(_) if view.kept.is_some_and(is_better) => None,
            Held::Served(last) | Held::Outvoted(last) => {
                Some(last.filter(|_| !self.is_demanded).unwrap_or(u64::MAX))
            }
        }
    }

    fn secure(&mut self) -> CopyStep {
        (self.phase, self.is_demanded) = (Phase::Secured, false);
        CopyStep::Replace(Permit(()))
    }

    /// `None` while members that may have the same copy have yet to report.
    fn is_contradicted(&self, view: &View, found: Comparison, waited: u64) -> Option<bool> {
        let (keepers, is_late) = (view.witnesses(found), waited >= PATIENCE_MS);
        if !self.is_strict || keepers == 0 {
            return Some(false);
        }
        let Some(seat) = view.seat else {
            return is_late.then_some(false);
        };
        // A single provider cannot tell this from an app whose files never repeat.
        if keepers >= seat.quorum {
            return Some(seat.quorum > 1);
        }
        let mut open = view.count(|it| it.app == Condition::Starting && it.kept.is_none());
        if view.can_request || !is_late {
            open += seat.peers.saturating_sub(view.peers.len());
        }
        if keepers + open < seat.quorum {
            return (waited >= ANSWER_MS).then_some(false);
        }
        // With fewer keepers, a correct member is among those that have yet to report.
        (is_late && keepers >= seat.weak_quorum.max(2)).then_some(true)
    }
}

impl Member {
    /// Rule 84: after [`Event::Stopped`], the steps that lead to the permission to replace the files.
    pub fn before_replacing(&mut self, held: Held, view: &View) -> CopyStep {
        let kept_files = &mut self.kept_files;
        let Some(last) = kept_files.at_stake(held, view).filter(|it| *it > 0) else {
            return kept_files.secure();
        };
        match kept_files.phase {
            Phase::Secured => kept_files.secure(),
            Phase::Verified(snapshot) if snapshot >= Some(last) => kept_files.secure(),
            Phase::Stopped if view.skips.restarted >= last => CopyStep::Verify,
            Phase::Uncopied(since, false) => {
                let serving = view.count(|it| it.app == Condition::Serving);
                let is_served = view.seat.is_some_and(|it| serving >= it.weak_quorum);
                if !kept_files.is_strict || (is_served && since >= STALE_MS) {
                    return kept_files.secure();
                }
                kept_files.phase = Phase::Uncopied(since, true);
                CopyStep::Wait
            }
            _ => CopyStep::Keep,
        }
    }

    /// Rule 86: the call after which the app gets no other until [`Self::after_replaying`] allows it.
    pub fn compare_after(&self, kept: Option<KeptCopy>) -> Option<u64> {
        let after = match self.kept_files.phase {
            Phase::Replaying(after) => after,
            Phase::Postponed(read, _) => return Some(read),
            _ => return None,
        };
        let is_comparable = |it: &KeptCopy| it.is_exact && !it.is_outvoted && it.finished > after;
        let is_due = |copy: &KeptCopy| {
            (self.is_crash_safe || copy.databases.is_some()) && !self.kept_files.is_excused
        };
        Some(kept.filter(|it| is_due(it) && is_comparable(it))?.finished)
    }

    /// Rule 86: the steps after the call that [`Self::compare_after`] names.
    pub fn after_replaying(&mut self, view: &View) -> CheckStep {
        let kept_files = &mut self.kept_files;
        match kept_files.phase {
            Phase::Replaying(_) => {
                kept_files.phase = Phase::Comparing(view.kept.and_then(|it| it.open_read));
                CheckStep::Compare
            }
            Phase::Postponed(read, false) => {
                kept_files.phase = Phase::Postponed(read, true);
                CheckStep::Continue
            }
            Phase::Postponed(..) => {
                kept_files.phase = Phase::Comparing(None);
                CheckStep::Compare
            }
            Phase::Differing(found, since) => {
                match kept_files.is_contradicted(view, found, since) {
                    None => CheckStep::Wait,
                    Some(true) => {
                        let whole = kept_files.is_contradicted(view, Comparison::OtherFiles, since);
                        kept_files.phase = Phase::Stopping(whole != Some(true));
                        CheckStep::StopAndCompare
                    }
                    Some(false) => {
                        kept_files.phase = Phase::Passed(Finding::OtherFiles);
                        // A running app's files usually differ from those of one that has shut down.
                        if view.kept.is_some_and(|it| it.is_terminated) {
                            CheckStep::Tolerate
                        } else {
                            CheckStep::Warn
                        }
                    }
                }
            }
            Phase::Rechecked(true) => {
                kept_files.is_excused = true;
                CheckStep::Rebuild
            }
            Phase::Stopping(_) | Phase::Rechecked(false) => CheckStep::Hold,
            _ => CheckStep::Continue,
        }
    }

    /// The app has every known call, and has passed any copy, whose last call is `kept`. Returns
    /// whether that copy may go, once the files are recorded as [`Held::Served`].
    ///
    /// `has_differed` says that `replay: Report` has accepted another response.
    pub fn serve(&mut self, kept: Option<u64>, certified: Option<u64>, has_differed: bool) -> bool {
        let finding = match self.kept_files.phase {
            Phase::Replaying(_) | Phase::Passed(_) | Phase::Serving(_) if has_differed => {
                Finding::OtherResponse
            }
            Phase::Replaying(_) if self.is_crash_safe => Finding::Unconfirmed,
            Phase::Replaying(_) => Finding::Confirmed,
            Phase::Passed(finding) | Phase::Serving(finding) => finding,
            _ => return false,
        };
        self.kept_files.phase = Phase::Serving(finding);
        kept.is_some() && (finding == Finding::Confirmed || certified >= kept)
    }

    /// Rule 86: whether the app must return to the certified snapshot if its own one differs.
    pub const fn has_other_files(&self) -> bool {
        self.kept_files.has_other_files()
    }
}
