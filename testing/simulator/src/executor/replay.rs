//! Asks the production [`Planner`] before each replayed call.
//!
//! The bank survives every call, and dies only by accident. So the planner must send them all.

use std::time::Duration;

use byzantine_consensus::Execution;
use byzantine_recovery::Position;
use byzantine_recovery::replay::{Call, Certified, Event, Kind, Planner, Skipped, Step};

use crate::app::Operation;
use crate::check::{Violation, is_verdict};
use crate::plan::AppKind;

/// The replays of one process.
#[derive(Debug)]
pub(super) struct Replays {
    planner: Planner<()>,
    /// The call in which the app died last.
    fatal: u64,
}

impl Replays {
    pub(super) fn new(kind: AppKind) -> Self {
        Self {
            planner: Planner::new(kind == AppKind::Durable, Skipped::default()),
            fatal: 0,
        }
    }

    /// A batch that has waited for a snapshot meets its accident again, which is still one accident.
    pub(super) fn app_died_in(&mut self, call: u64) {
        if std::mem::replace(&mut self.fatal, call) != call {
            self.planner.observe(Event::Failed(call), Duration::ZERO);
        }
    }

    /// The item with this index and ordinal is about to be replayed.
    pub(super) fn plan(
        &mut self,
        batch: &Execution,
        index: usize,
        ordinal: u64,
    ) -> Result<(), Violation> {
        let item = &batch.items[index];
        let kind = match Operation::of(&item.request) {
            Some(Operation::Transfer { .. }) => Kind::Write,
            _ => Kind::Read,
        };
        let certified = match batch.recorded.as_ref().map(|it| it[index].as_ref()) {
            None => Certified::Pending,
            Some(None) => Certified::Other,
            Some(Some(answer)) if is_verdict(answer) => Certified::Unknown,
            Some(Some(answer)) if answer.content.starts_with(b"refused") => Certified::Failure,
            Some(Some(_)) => Certified::Success,
        };
        let position = Position::new(batch.sequence.0, item.place.index);
        let call = Call::new(ordinal, position, kind, certified);
        let step = self.planner.next(&call, || false);
        Violation::unless(step == Step::Send, "exactly-once", || {
            format!("a replay does not send {call:?}, but plans {step:?}")
        })
    }
}
