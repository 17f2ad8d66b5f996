//! What the checkers are shown of each turn.

use byzantine_consensus::limits::KEY_GRACE;
use byzantine_consensus::{
    Batch, Content, Dropped, Found, Frame, Notice, RequestId, Sequence, View, key_end,
};

use super::{Stage, World};
use crate::check::{Proposal, Violation};
use crate::node::{Ended, Turn, wall_clock};
use crate::trace::{describe, label, tell};

/// Views that may pass after the healing of a run of usual length. A liar in turn leads and is left
/// for as long as there are requests.
const VIEWS: u64 = 30;
const VIEWS_A_MEMBER: u64 = 10;

/// The core checks itself after one turn in so many.
const CHECKED: u64 = 8;

impl World {
    pub(super) fn watch(&mut self, slot: usize, turn: &Turn) -> Result<(), Violation> {
        self.record(slot, turn);
        let mut cosigned = self.notary.take_cosigned();
        cosigned.retain(|made| self.checks.is_correct(made.by));
        match &turn.ended {
            Some(Ended::Broken(violation)) => return Err(violation.clone()),
            _ if !self.is_correct(slot) => return Ok(()),
            // What it cosigned counts only if it left.
            Some(_) => {}
            None => {
                cosigned
                    .into_iter()
                    .try_for_each(|made| self.checks.cosigned(made))?;
                self.is_sound(slot)?;
            }
        }
        turn.frames()
            .try_for_each(|(_, frame)| self.sends(slot, frame))?;
        turn.started
            .iter()
            .try_for_each(|batch| self.checks.started(*batch))?;
        turn.notices
            .iter()
            .try_for_each(|notice| self.notices(slot, notice, turn))
    }

    fn record(&mut self, slot: usize, turn: &Turn) {
        let id = self.places[slot].node.id();
        for notice in &turn.notices {
            self.trace.count(label(notice));
            self.trace
                .line(self.now, || format!("r{id} {}", tell(notice)));
        }
        for (to, frame) in turn.frames() {
            self.trace.count(frame.kind());
            self.trace
                .line(self.now, || format!("r{id} -> {to:?} {}", describe(frame)));
        }
    }

    /// The core's own invariants and bounds.
    fn is_sound(&self, slot: usize) -> Result<(), Violation> {
        let node = &self.places[slot].node;
        let due = node
            .replica()
            .filter(|_| self.trace.events().is_multiple_of(CHECKED));
        let checked = due.map_or(Ok(()), byzantine_consensus::Replica::check);
        checked
            .map_err(|what| Violation::new("invariant", format!("replica {}: {what}", node.id())))
    }

    /// Frames travel as values; in some worlds each must also survive its encoding.
    fn sends(&mut self, slot: usize, frame: &Frame) -> Result<(), Violation> {
        let node = &self.places[slot].node;
        let fits = !self.plan.encodes || Frame::decode(&frame.encode()).as_ref() == Some(frame);
        Violation::unless(fits, "wire", || {
            format!("{} cannot be read back", describe(frame))
        })?;
        let (by, epoch) = (node.speaker(), node.role.config.membership.epoch());
        self.has_committed(slot, frame)?;
        self.checks.sent(by, frame)?;
        let is_genuine = |result: &_| node.role.members.check(result).is_ok();
        self.checks.signed((by, epoch), frame, is_genuine)?;
        self.witness(slot, frame);
        if let Some(proposal) = self.proposal(slot, frame) {
            self.checks.proposed(proposal);
        }
        self.watch_result(slot, frame);
        if let (Some(calling), Frame::Attest(says)) = (&mut self.calling, frame) {
            calling.checks.cosigned(says.sequence);
        }
        Ok(())
    }

    /// A replica sends responses only for a sequence that has committed there.
    fn has_committed(&self, slot: usize, frame: &Frame) -> Result<(), Violation> {
        let sequence = match frame {
            Frame::Result(signed) => signed.body.sequence,
            Frame::Promise(signed) => signed.body.sequence,
            _ => return Ok(()),
        };
        let replica = self.places[slot].node.replica();
        let committed = replica.is_none_or(|it| it.standing().committed >= sequence);
        Violation::unless(committed, "tentative", || {
            format!("{} is sent before its batch has committed", describe(frame))
        })
    }

    fn notices(&mut self, slot: usize, notice: &Notice, turn: &Turn) -> Result<(), Violation> {
        let place = &self.places[slot];
        match notice {
            Notice::ViewChangeStarted(view, _) => {
                self.note_view_change(slot);
                self.needs_few_views(*view)
            }
            Notice::Dropped(id, Dropped::Gone) => self.is_long_over(slot, *id),
            Notice::Proposed(sequence, _) => {
                self.leaves_room(slot, *sequence, turn)?;
                self.proposes_news(slot, *sequence, turn)
            }
            Notice::VotesAgain(_) => {
                if !self.excused.contains(&slot) {
                    self.checks.impaired.remove(&place.node.machine);
                }
                Ok(())
            }
            _ => self.checks.noticed(place.node.speaker(), notice),
        }
    }

    /// The batch of requests that a frame proposes, if it is this replica's own.
    fn proposal(&self, slot: usize, frame: &Frame) -> Option<Proposal> {
        let node = &self.places[slot].node;
        let (signed, bytes) = match frame {
            Frame::PrePrepare(signed, bytes) if signed.sender == node.id() => (signed, bytes),
            _ => return None,
        };
        let Content::Requests { time, .. } = Batch::decode(bytes)?.content else {
            return None;
        };
        Some(Proposal {
            configuration: node.speaker().configuration,
            view: signed.body.view,
            sequence: signed.body.sequence,
            time,
        })
    }

    fn leaves_room(&self, slot: usize, sequence: Sequence, turn: &Turn) -> Result<(), Violation> {
        let node = &self.places[slot].node;
        let own = turn.frames().filter_map(|(_, it)| self.proposal(slot, it));
        let (Some(fresh), Some(replica)) =
            (own.rev().find(|it| it.sequence == sequence), node.replica())
        else {
            return Ok(());
        };
        let limit = wall_clock(self.now, node.skew).after(node.role.config.clock_bound);
        self.checks
            .leaves_room(fresh, replica.standing().time, limit)
    }

    /// A fresh batch names no request that its primary's ledger answers.
    fn proposes_news(&self, slot: usize, sequence: Sequence, turn: &Turn) -> Result<(), Violation> {
        let node = &self.places[slot].node;
        let (Some(batch), Some(replica)) = (proposed(turn, sequence), node.replica()) else {
            return Ok(());
        };
        let mut named = self
            .clients
            .calls
            .iter()
            .filter(|call| batch.requests().contains(&call.id));
        let old = named.any(|call| {
            let found = node.ledger.find(&call.key, &call.id);
            found != Found::default() && found.answer(call.id, replica.standing().time).is_some()
        });
        Violation::unless(!old, "proposal", || {
            format!(
                "replica {} proposes at {sequence} what was answered",
                node.id()
            )
        })
    }

    /// T doubles, so a healed quorum needs few views, however slow its network is.
    fn needs_few_views(&self, view: View) -> Result<(), Violation> {
        let views = view.0.saturating_sub(self.view_at_healing);
        let usual = VIEWS + VIEWS_A_MEMBER * self.plan.options.members as u64;
        let few = self.healed_at.is_none() || views <= usual * self.plan.length();
        Violation::unless(few, "views", || {
            format!("{views} views passed after the healing")
        })
    }

    /// A 410 has no proof, so clients cannot check that their key's end is long past, or beyond a
    /// retention.
    fn is_long_over(&self, slot: usize, id: RequestId) -> Result<(), Violation> {
        let call = self.clients.calls.iter().find(|call| call.id == id);
        let end = call.and_then(|call| key_end(&call.request.key));
        let time = self.places[slot]
            .node
            .replica()
            .map(|it| it.standing().time);
        let over = end.is_some_and(|end| Some(end.after(KEY_GRACE)) < time);
        let latest = |it: &Stage| call.map(|call| call.clock.after(it.plan.key_retention));
        let early = self.plan.is_bounded && self.stages.iter().any(|it| end > latest(it));
        let is_record = self.calling.iter().any(|it| it.checks.is_record(id));
        Violation::unless(over || early || is_record, "judgement", || {
            format!("a 410 at {time:?} for the end {end:?}")
        })
    }
}

fn proposed(turn: &Turn, sequence: Sequence) -> Option<Batch> {
    turn.frames().rev().find_map(|(_, frame)| match frame {
        Frame::PrePrepare(signed, bytes) if signed.body.sequence == sequence => {
            Batch::decode(bytes)
        }
        _ => None,
    })
}
