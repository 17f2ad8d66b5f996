//! Observe, plan, do: one reconcile of one service.

use crate::action::{Action, Note, Plan, Statement};
use crate::assess;
use crate::crd::Status;
use crate::error::OperatorError;
use crate::object::Kind;
use crate::refusals::{Refusal, Refusals};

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

/// Does what is planned, in order, and says on the resource what was refused; returns what is worth
/// an Event. `refusals` are those of the reconciles before, and become those of this one.
///
/// # Errors
/// When others wrote meanwhile or the API server does not answer: that ends it at once, for the
/// next plan is made from what is by then. When the status itself is refused.
pub async fn carry_out(
    target: &impl Target,
    plan: &Plan,
    refusals: &mut Refusals,
) -> Result<Vec<Note>, OperatorError> {
    let Some(statement) = &plan.statement else {
        return Ok(Vec::new());
    };
    let version = announce(target, plan, statement).await?;
    perform(target, plan, statement, version.is_some(), refusals).await?;
    let status = assess::after(statement, refusals);
    let said = if plan.makes_volumes() && version.is_some() {
        Some(&statement.status)
    } else {
        statement.before.as_ref()
    };
    if said != Some(&status) {
        let version = version.as_ref().unwrap_or(&statement.resource_version);
        target.write_status(&status, version).await?;
    }
    let before = statement.before.clone().unwrap_or_default();
    Ok(assess::notes(&before, &status))
}

/// Writes the status before volumes are made, and returns the resource's version; none if it was
/// refused. It fails if anything was pinned since this was observed: an operator that wakes up late
/// does not make a volume whose keys were lost meanwhile.
async fn announce(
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
async fn perform(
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
