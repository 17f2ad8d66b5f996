//! Stage 3, apply: sends the actions of a plan to the API server, in order.
//!
//! If the API server refuses a write, only the actions that depend on it are skipped; see
//! [`refusals`].

pub(crate) mod cluster;
pub(crate) mod events;
pub mod refusals;

use crate::action::{Action, Plan, Statement};
use crate::crd::Status;
use crate::error::OperatorError;
use crate::shared::object::Kind;

use refusals::{Refusal, Refusals};

/// The destination of a plan's writes: the API server, or a fake one in tests.
pub trait Target {
    /// Performs one action. A failed action changes nothing.
    fn perform(&self, action: &Action) -> impl Future<Output = Result<(), OperatorError>> + Send;

    /// Writes the status if the resource still has that version, and returns its next one.
    fn write_status(
        &self,
        status: &Status,
        resource_version: &str,
    ) -> impl Future<Output = Result<String, OperatorError>> + Send;
}

/// If the plan creates volume claims, writes the status first. Returns the resource's version, or
/// `None` if the API server refused the status.
///
/// The write conflicts if the resource has changed since it was observed. So an outdated plan
/// cannot recreate the volume of a replica whose keys were pinned, and then lost, in the meantime.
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

/// Performs each action that does not depend on a refused one. A refused action is not sent again
/// until its backoff has passed, and stays in `refusals` meanwhile.
pub(crate) async fn perform(
    target: &impl Target,
    plan: &Plan,
    statement: &Statement,
    announced: bool,
    refusals: &mut Refusals,
) -> Result<(), OperatorError> {
    let before = std::mem::take(refusals);
    for action in &plan.actions {
        // Deleting a pod is unsafe too: its successor may need a claim that was not created.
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
