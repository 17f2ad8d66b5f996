//! Stage 2, plan: decides what to change. The same observation always gives the same plan.
//!
//! A plan includes the next status, which `report` computes from the decisions made here.
//!
//! Invariants:
//!
//! - At most one replica is being updated by a rollout, and the status names it before its pod is
//!   touched.
//! - A replica's revision changes only for that rollout, for a switch that is in the status, or for
//!   a new incarnation.
//! - Objects that have another owner are left unchanged.
//! - The lost ledger volume of a replica with pinned keys is never created again, even by an
//!   outdated plan.

mod adoption;
mod claims;
mod config_map_copies;
mod desired;
mod legacy;
mod objects;
mod old_revisions;
mod orphans;
mod outcalls;
mod pod_template;
mod reconfiguration;
mod record;
mod relay;
mod remote;
mod removed_replicas;
mod replacement;
mod resolve;
mod restart;
mod resume;
mod rollout;
mod secret;
mod situation;
mod stop;
mod switch;
mod upgrade;
pub(crate) mod validation;
mod version_settings;

use std::borrow::Cow;

use byzantine_resource::Problem;
use kube::ResourceExt as _;

use crate::action::{Action, Plan, Statement};
use crate::crd::Status;
use crate::observe::observed::Observed;
use crate::report;
use crate::shared::object::Kind;
use crate::situation::{Succession, Switching};

use replacement::old_incarnations;
use rollout::course;
use switch::old_versions;

pub use crate::situation::{ClaimTrouble, Claims, Course, Desired, HeldBack, Situation, Step};

/// Seconds between reconciles of a healthy service.
const STEADY: u64 = 15;

/// Seconds between reconciles of a service that is unhealthy or changing.
const BUSY: u64 = 2;

/// Seconds between reconciles during a switch. A longer interval would prolong its pause.
const SWITCHING: u64 = 1;

/// Returns the writes and the status for an observed service.
pub fn plan(observed: &Observed) -> Plan {
    if observed.service.metadata.deletion_timestamp.is_some() {
        return Plan::default();
    }
    let mut observed = Cow::Borrowed(observed);
    let earlier_forms = legacy::take_earlier_forms(&mut observed);
    let are_old = legacy::hold_old_sidecars(&mut observed);
    let mut plan = validate_and_plan(&observed, &earlier_forms);
    if let Some(statement) = &mut plan.statement {
        let in_effect = if observed.is_new() {
            &[][..]
        } else {
            &earlier_forms
        };
        report::add_earlier_forms(statement, in_effect);
        report::add_old_sidecars(statement, are_old);
    }
    plan
}

fn validate_and_plan(observed: &Observed, earlier_forms: &[Problem]) -> Plan {
    let mut problems = validation::problems(&observed.service);
    if observed.is_new() {
        problems.extend_from_slice(earlier_forms);
        problems.extend(observed.service.spec.creation_problem());
    }
    let planned = if problems.is_empty() {
        if let Some(why) = secret::objection(observed) {
            let status = report::refused_secret(observed, why);
            return finish(observed, Vec::new(), status, STEADY);
        }
        // Orphans get their owner back before anything else is planned. The disruption budget and
        // the network policy come last instead: the API server may refuse the change, and no plan
        // depends on them.
        let is_needed =
            |it: &Action| !matches!(it.kind(), Kind::PodDisruptionBudget | Kind::NetworkPolicy);
        let adoptions = orphans::actions(observed).into_iter();
        let (mut first, last): (Vec<_>, Vec<_>) = adoptions.partition(is_needed);
        first.extend(secret::preparation(observed));
        if !first.is_empty() {
            return finish(observed, first, observed.status(), BUSY);
        }
        adoption::plan(observed).map(|mut plan| {
            plan.actions.extend(last);
            plan
        })
    } else {
        Err(problems)
    };
    planned.unwrap_or_else(|problems| {
        let status = report::refused(observed, &problems);
        finish(observed, Vec::new(), status, STEADY)
    })
}

/// The plan of a spec that is valid and [resolved](resolve).
fn follow(observed: &Observed) -> Plan {
    if let Some(status) = resume::status(observed) {
        return finish(observed, Vec::new(), status, STEADY);
    }
    let situation = Situation::new(observed);
    let claims = Claims::new(&situation);
    if let Some(actions) = stop::actions(observed, &claims) {
        return finish(observed, actions, report::stopped(observed), STEADY);
    }
    if let Some(why) = resume::unknown_app(&situation) {
        let status = report::cannot_resume(observed, why);
        return finish(observed, Vec::new(), status, STEADY);
    }
    let course = course(&situation);
    let mut wanted = objects::wanted(&situation, &course);
    remote::adapt(&situation, &mut wanted);
    wanted.extend(relay::wanted(&situation));
    let unwanted = relay::deletions(&situation, &wanted);
    let (mut actions, conflicts) = objects::compare(observed, wanted);
    actions.extend(unwanted);
    legacy::replace_headless_services(&situation, &mut actions);
    actions.extend(secret::retention(observed));
    actions.extend(claims.actions.iter().cloned());
    actions.extend(resume::actions(&situation));
    actions.extend(new_secret(&situation));
    // Sort by kind, so that claims and Services are created before the pods that need them.
    actions.sort_by_key(Action::kind);
    let pods = objects::replaced_pod(&situation, &course).into_iter();
    let pods = pods.chain(old_versions::stale_pods(&situation));
    for pod in pods.chain(old_incarnations::pods(&situation)) {
        if !actions.contains(&pod) {
            actions.push(pod);
        }
    }
    actions.extend(old_incarnations::claims(&situation));
    actions.extend(old_versions::stale_claims(&situation));
    actions.extend(old_revisions::actions(&situation, &course));
    actions.extend(removed_replicas::actions(&situation));
    actions.extend(objects::unwanted_services(&situation));
    let status = status(&situation, &claims, &course, &conflicts);
    let busy = status.replacing.is_some()
        || !situation.leaving.is_empty()
        || report::is_unsettled(&status);
    let again = match busy {
        _ if situation.is_switching() => SWITCHING,
        true => BUSY,
        false => STEADY,
    };
    finish(observed, actions, status, again)
}

/// Decides the next reconfiguration and switch, and returns the status that requests them.
pub(crate) fn status(
    situation: &Situation<'_>,
    claims: &Claims,
    course: &Course,
    conflicts: &[String],
) -> Status {
    let succession = Succession::new(situation);
    let switching = Switching::new(situation, course, &succession);
    report::status(situation, claims, course, succession, switching, conflicts)
}

/// Creates the randomness Secret before any keys are pinned, or the Secret of a rotation. A Secret
/// that is in use is never created again: if it is lost, the user must restore it.
fn new_secret(situation: &Situation<'_>) -> Option<Action> {
    if !remote::creates_secret(situation) {
        return None;
    }
    if situation.pinned.keys.is_empty() {
        return (!situation.copies_secret()).then(|| secret::creation(situation.observed));
    }
    let name = situation.lacking_secret()?;
    Some(secret::later_creation(situation.observed, name))
}

fn finish(observed: &Observed, actions: Vec<Action>, status: Status, again: u64) -> Plan {
    let service = &observed.service;
    let statement = Statement {
        status,
        before: service.status.clone(),
        resource_version: service.resource_version().unwrap_or_default(),
        now: observed.now,
    };
    Plan {
        actions,
        statement: Some(statement),
        again,
    }
}
