//! Which batch the app may execute before it commits.

use super::Replica;
use crate::role::Role;
use crate::{Judgement, Stopped, World};

impl Replica {
    /// Rule 57: gives the app the next batch once it is prepared, if none of its requests has an
    /// effect. This comes before the COMMIT, so that it does not wait for the sync.
    pub(super) fn start_tentatively(&mut self, world: &mut dyn World) -> Result<(), Stopped> {
        let must_wait = self.succession.has_started() || self.answers.is_resolving(&self.cx);
        if !world.executes_tentatively() || must_wait || !self.state.can_judge() {
            return Ok(());
        }
        let next = self.state.started().next();
        let prepared = self.order.prepared(&self.cx, next);
        let new = prepared.filter(|id| self.tentative != Some(*id));
        let Some(whole) = new.and_then(|id| self.batches.whole(&id)) else {
            return Ok(());
        };
        self.tentative = Some(whole.id);
        let mut requests = whole.requests.iter();
        let is_ordinary = Role::alone_in(&self.cx, whole) == Role::Ordinary;
        if !is_ordinary || !requests.all(|it| world.has_no_effect(&it.decoded())) {
            return Ok(());
        }
        // A batch that does not commit must not take a key, an ordinal or the time.
        let execution = self.state.clone().start(&self.cx, whole, world)?;
        let mut judgements = execution.items.iter().map(|it| it.judgement);
        if judgements.any(|it| matches!(it, Judgement::Call(_))) {
            self.cx.out.act(|world| world.run_tentatively(execution));
        }
        Ok(())
    }
}
