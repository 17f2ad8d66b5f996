//! One reconcile of one service: observe, plan, apply, report.

use std::time::Duration;

use kube::runtime::controller::Action as Again;
use kube::{Resource as _, ResourceExt as _};

use super::{Context, Watched};
use crate::action::{Note, Plan};
use crate::apply::refusals::Refusals;
use crate::apply::{Target, announce, perform};
use crate::error::OperatorError;
use crate::plan::plan;
use crate::report;
use crate::runtime::metrics::ServiceFigures;

/// Applies a plan, and writes its status with any refused writes added. Returns the Events to
/// publish. `refusals` holds those of the previous reconcile, and is replaced by those of this one.
///
/// # Errors
/// Stops at the first conflict or failed request, so that the next plan starts from a new
/// observation. Also fails if the API server refuses the status.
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
    let status = report::after(statement, refusals);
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
    Ok(report::notes(&before, &status))
}

pub(super) async fn observe_and_act(
    service: &Watched,
    context: &Context,
    refusals: &mut Refusals,
) -> Result<Again, OperatorError> {
    let (name, namespace) = (service.name_any(), service.namespace().unwrap_or_default());
    let listings = context.cluster.listings();
    let was_listed = listings.has(&namespace, &name);
    let mut planned = observe_and_plan(&namespace, &name, context).await?;
    if was_listed && planned.as_ref().is_some_and(|(plan, _)| !plan.is_idle()) {
        listings.forget(&namespace, &name);
        planned = observe_and_plan(&namespace, &name, context).await?;
    }
    let Some((plan, confirmation)) = planned.filter(|(plan, _)| plan.statement.is_some()) else {
        *refusals = Refusals::default();
        context.forget(&namespace, &name);
        return Ok(Again::await_change());
    };
    if !plan.actions.is_empty() {
        listings.forget(&namespace, &name);
    }
    let target = context.cluster.service(&namespace, &name);
    for note in &carry_out(&target, &plan, refusals).await? {
        context.events.publish(&service.object_ref(&()), note).await;
    }
    if let Some(time) = confirmation {
        target.confirm_status(time).await?;
    }
    Ok(Again::requeue(Duration::from_secs(plan.again)))
}

/// The plan for a service if it exists, and the time for `status.checkedAt` if that is due.
async fn observe_and_plan(
    namespace: &str,
    name: &str,
    context: &Context,
) -> Result<Option<(Plan, Option<i64>)>, OperatorError> {
    let examined = context.cluster.examine(namespace, name, context.settings());
    Ok(examined.await?.map(|found| {
        let figures = ServiceFigures::of(&found.observed);
        context.metrics.set_service(namespace, name, figures);
        let mut plan = plan(&found.observed);
        if let Some(statement) = &mut plan.statement {
            let reports = found.observed.reports.iter();
            let ledgers = reports
                .clone()
                .filter_map(|(by, report)| Some((*by, report.ledger.clone()?)));
            let outbound = reports.map(|(by, report)| (*by, report.outbound.clone()));
            report::add_pruning(statement, &ledgers.collect());
            report::add_outbound(statement, &outbound.collect());
        }
        (plan, found.is_due.then_some(found.observed.now))
    }))
}
