//! Rule 85: takes an approval of kept files to this member's signature.
//!
//! The approval is the administrator's. Where there is nothing to choose, the member gives it itself.

use std::collections::BTreeSet;

use byzantine_proof::Digest;

use super::{Approval, Condition, Event, Member, Statement, View};
use crate::restart_schedule::RestartPlace;

/// What a member must do before its next report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Duty {
    /// Delete the administrator's approval, which must not outlast the trouble that it was given for.
    WithdrawApproval,
    /// Delete the administrator's request for the app's files.
    WithdrawRequest,
    /// Let go of the fetched copy.
    Unstage,
    /// Find the first acknowledged write after this call, and tell [`Event::Checked`].
    Check(u64),
    /// Keep the fetched copy until the ledger is beyond this call, and tell [`Event::Promised`].
    Promise(u64),
}

/// Why a member does not sign an approval.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// Its replay has not ended.
    Replaying,
    /// The approval is that of a snapshot, which needs no signature.
    FetchingSnapshot,
    /// Its ledger does not have the files' last call.
    Behind,
    /// The files are being checked or fetched.
    FetchingFiles,
    /// The app is being started on them.
    Trying,
    /// They lack this acknowledged write.
    Lacks(u64),
    /// The app does not start on them.
    DoesNotStart,
    /// The promise to keep them cannot be stored.
    Unpromised,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Adoption {
    approval: Option<Approval>,
    /// Whether the member has given it itself.
    is_unaided: bool,
    /// Whether the approval counts, because the app has halted.
    is_active: bool,
    withdrawn: Option<Approval>,
    /// The end of the ledger at the last check, and the first write that the files lack.
    checked: Option<(u64, Option<u64>)>,
    /// Whether the promise for that end is durable.
    promised: Option<bool>,
    /// Where the app is tried on the files, and then whether it came up.
    trial: Option<(RestartPlace, Option<bool>)>,
    /// The approved copies on which the app has not started.
    unusable: BTreeSet<Digest>,
    adopted: Option<(Digest, RestartPlace)>,
    /// Whether the present request for the app's files has been seen.
    has_request: bool,
    offer: Option<Offer>,
    /// The administrator's [`View::pause`], until a certified snapshot has that call.
    pause: Option<u64>,
}

/// How far the stop of a serving app for its files has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Offer {
    Due,
    Made,
    /// It was stopped for a pause.
    Paused,
}

impl Adoption {
    pub(super) fn observe(&mut self, event: Event) {
        match (event, &mut self.checked, &mut self.trial) {
            (Event::Checked(lacks), Some((_, first)), _) => *first = lacks,
            (Event::Promised(is_durable), ..) => self.promised = Some(is_durable),
            (Event::Tried(digest, is_up), _, Some((_, outcome)))
                if self.approval.is_some_and(|it| it.digest == digest) =>
            {
                *outcome = Some(is_up);
                self.unusable.extend((!is_up).then_some(digest));
            }
            (Event::Adopted(digest, place), ..) => self.adopted = Some((digest, place)),
            (Event::Stopped, ..) if self.offer == Some(Offer::Due) => self.offer = None,
            (Event::Resumed, ..) => self.offer = None,
            _ => {}
        }
    }

    pub(super) fn is_usable(&self, digest: Digest) -> bool {
        !self.unusable.contains(&digest)
    }
}

impl Member {
    /// The next duty. Each is returned once, so a caller asks until there is none.
    pub fn duty(&mut self, view: &View) -> Option<Duty> {
        let (app, is_needed) = (self.condition(view), self.are_files_needed(view));
        let own = self.own_approval(view);
        let this = &mut self.adoption;
        this.pause = view.pause.filter(|it| view.certified < Some(*it));
        if !std::mem::replace(&mut this.has_request, view.is_asked_for_files) && this.has_request {
            this.offer = this.offer.or(is_needed.then_some(Offer::Due));
            return Some(Duty::WithdrawRequest);
        }
        this.withdrawn.take_if(|it| Some(*it) != view.approval);
        let given = view.approval.filter(|_| this.withdrawn.is_none());
        let is_over = app == Condition::Serving && this.pause.is_none();
        if given.is_some() && (is_over || view.is_approval_used) {
            this.withdrawn = given;
            return Some(Duty::WithdrawApproval);
        }
        let approval = given.or(own);
        (this.is_unaided, this.is_active) = (given.is_none(), app == Condition::Differs);
        if std::mem::replace(&mut this.approval, approval) != approval {
            this.unusable
                .retain(|it| approval.is_none_or(|now| now.digest != *it));
            (this.checked, this.promised, this.trial) = (None, None, None);
            return Some(Duty::Unstage);
        }
        let (approval, tip) = approval.zip(view.tip)?;
        let obstacle = self.endorsement(view)?.err()?;
        let this = &mut self.adoption;
        let is_checked = this.checked.is_some_and(|(end, _)| end == tip.ordinal);
        match (obstacle, this.trial) {
            (Obstacle::FetchingFiles, _) if !is_checked => {
                (this.checked, this.promised) = (Some((tip.ordinal, None)), None);
                return Some(Duty::Check(approval.finished));
            }
            (Obstacle::Trying, None) => this.trial = Some((tip, None)),
            (Obstacle::Trying, Some((_, Some(true)))) => return Some(Duty::Promise(tip.ordinal)),
            _ => {}
        }
        None
    }

    /// The member's own copy, if its replay differs, a quorum has the same files, and its app has left
    /// every write in them. Only where a quorum gives each response do the signers include a correct
    /// member for each. An app that its administrator has stopped awaits that one's choice.
    fn own_approval(&self, view: &View) -> Option<Approval> {
        let (call, own) = self.differs_at(view).zip(view.kept)?;
        let this = &self.adoption;
        let is_open = this.offer.is_none()
            && view.pause.is_none()
            && this.adopted.is_none_or(|(_, place)| place.ordinal < call);
        let copies = view.reports().filter_map(|report| report.kept);
        let equal = copies.filter(|copy| copy.digest == own.digest && copy.is_complete);
        let is_agreed = view.needs_vouchers && equal.count() + 1 >= view.seat?.quorum;
        let is_whole = own.is_saved && own.is_complete;
        (is_open && is_agreed && is_whole).then(|| Approval::new(own.digest, own.finished, false))
    }

    /// Whether it is adopting its own files without its administrator.
    pub(super) fn adopts_unaided(&self) -> bool {
        self.adoption.is_unaided && self.awaits_adoption()
    }

    /// What has come of the approval, if there is one.
    pub fn endorsement(&self, view: &View) -> Option<Result<Statement, Obstacle>> {
        let (this, after) = (&self.adoption, view.tip.map_or(0, |it| it.ordinal));
        let Approval {
            digest,
            finished,
            accepts_loss,
            ..
        } = this.approval?;
        let checked = this.checked.filter(|(end, _)| *end == after);
        let lacks = checked.and_then(|it| it.1).filter(|_| !accepts_loss);
        Some(if self.condition(view) != Condition::Differs {
            Err(Obstacle::Replaying)
        } else if view.count(|it| it.newest.is_some_and(|it| it.1 == digest)) > 0
            && view.staged != Some(digest)
        {
            Err(Obstacle::FetchingSnapshot)
        } else if finished > after {
            Err(Obstacle::Behind)
        } else if let Some(call) = lacks {
            Err(Obstacle::Lacks(call))
        } else if checked.is_none() || view.staged != Some(digest) {
            Err(Obstacle::FetchingFiles)
        } else {
            match (this.trial.and_then(|it| it.1), this.promised) {
                (Some(false), _) => Err(Obstacle::DoesNotStart),
                (None, _) | (_, None) => Err(Obstacle::Trying),
                (_, Some(false)) => Err(Obstacle::Unpromised),
                (Some(true), Some(true)) => Ok(Statement::Adoption {
                    digest,
                    // All must sign the same, although their apps may have had other reads.
                    finished: if this.is_unaided { after } else { finished },
                    after,
                }),
            }
        })
    }

    /// The files that are approved, whether or not that counts yet.
    pub fn approval(&self) -> Option<Digest> {
        Some(self.adoption.approval?.digest)
    }

    /// The copy or snapshot that it must fetch, because it is approved and the app has halted.
    pub fn approved(&self) -> Option<Digest> {
        self.approval().filter(|_| self.adoption.is_active)
    }

    /// The last adoption that it has found in the log.
    pub const fn adopted(&self) -> Option<(Digest, RestartPlace)> {
        self.adoption.adopted
    }

    /// The copy on which the halted app must be started without any call, and where. The outcome is
    /// [`Event::Tried`].
    pub fn trial(&self) -> Option<(Digest, RestartPlace)> {
        let (place, outcome) = self.adoption.trial?;
        Some((self.approved().filter(|_| outcome.is_none())?, place))
    }

    /// Whether an approval may still lead to an adoption, so that the app is left as it is.
    pub fn awaits_adoption(&self) -> bool {
        let has_failed = matches!(self.adoption.trial, Some((_, Some(false))));
        self.approved().is_some() && !has_failed
    }

    /// Whether the serving app must now be stopped in order and halted, so that its files are kept
    /// and can be chosen. It is true once for each request of the administrator.
    pub fn take_offer(&mut self) -> bool {
        let is_due = self.adoption.offer == Some(Offer::Due);
        if is_due {
            self.adoption.offer = Some(Offer::Made);
            self.kept_files.demand_copy();
        }
        is_due
    }

    /// Like [`Self::take_offer`], for a pause. The app has executed the call `applied`, and `snapshot`
    /// is the last call in the member's newest snapshot.
    ///
    /// It is true only while that snapshot has all calls of the app. So the members stop after the
    /// same call, and each can resume from its own files without a replay, which might differ.
    pub fn take_pause(&mut self, applied: u64, snapshot: u64) -> bool {
        let is_due = self.adoption.pause.is_some_and(|it| it <= snapshot)
            && (applied.min(self.last_call)..=applied).contains(&snapshot);
        if is_due {
            self.adoption.offer = Some(Offer::Paused);
            self.kept_files.demand_copy();
        }
        is_due
    }

    /// Whether an app that was halted for its files must be rebuilt, since nobody needs them any more.
    /// No report of a peer makes a pause last longer.
    pub fn may_resume(&self, view: &View) -> bool {
        match self.adoption.offer {
            Some(Offer::Made) => !view.has_lost_quorum(),
            Some(Offer::Paused) => self.adoption.pause.is_none(),
            Some(Offer::Due) | None => false,
        }
    }
}
