//! Observe, plan, do: one reconcile of one service.

pub(crate) mod cluster;
pub(crate) mod events;
pub mod refusals;

use crate::action::{Action, Plan, Statement};
use crate::crd::Status;
use crate::error::OperatorError;
use crate::shared::object::Kind;

use refusals::{Refusal, Refusals};

/// Where actions are done.
pub trait Target {
    /// Does one action, or fails without a trace.
    fn perform(&self, action: &Action) -> impl Future<Output = Result<(), OperatorError>> + Send;

    /// Writes the status if the resource still has that version, and returns its next one.
    fn write_status(
        &self,
        status: &Status,
        resource_version: &str,
    ) -> impl Future<Output = Result<String, OperatorError>> + Send;
}

/// Writes the status before volumes are made, and returns the resource's version; none if it was
/// refused. It fails if anything was pinned since this was observed: an operator that wakes up late
/// does not make a volume whose keys were lost meanwhile.
pub(crate) async fn announce(
    target: &impl Target,
    plan: &Plan,
    statement: &Statement,
) -> Result<Option<String>, OperatorError> {
    let version = &statement.resource_version;
    if !plan.makes_volumes() {
        return Ok(Some(version.clone()));
    }
    match target.write_status(&statement.status, version).await {
        Err(error) if error.refusal().is_some() => Ok(None),
        written => written.map(Some),
    }
}

/// Does all that rests on nothing that was refused. What was refused lately is not sent again yet,
/// and counts as refused.
pub(crate) async fn perform(
    target: &impl Target,
    plan: &Plan,
    statement: &Statement,
    announced: bool,
    refusals: &mut Refusals,
) -> Result<(), OperatorError> {
    let before = std::mem::take(refusals);
    for action in &plan.actions {
        // The next pod may need a volume that is not made.
        let needs_volume = action.makes_volume() || action.kind() == Kind::Pod;
        if refusals.stop(action) || !announced && needs_volume {
            continue;
        }
        let known = before.of(action);
        if let Some(recent) = known.filter(|known| known.again > statement.now) {
            refusals.add(recent.clone());
        } else if let Err(error) = target.perform(action).await {
            refusals.add(Refusal::new(action, error, known, statement.now)?);
        }
    }
    Ok(())
}
