//! The status conditions. Each submodule computes the condition that it is named after, and
//! [`Conditions`] assembles them and keeps their transition times.

pub(super) mod behavior_current;
pub(super) mod current;
pub(super) mod degraded;
pub(super) mod directories_agree;
pub(super) mod faults_independent;
pub(super) mod gateway_chosen;
pub(super) mod keys_pinned;
pub(super) mod ledger_bounded;
pub(super) mod members_agree;
mod progressing;
pub(super) mod quorum_available;
mod ready;
pub(crate) mod reconciling;
pub(super) mod relay_ready;
pub(super) mod replies_agree;
pub(super) mod restartable;
pub(super) mod self_contained;
mod stalled;
pub(super) mod ticket;

use std::fmt::Debug;

use byzantine_resource::TICKET_CONDITION;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;

use super::Verdict;
use crate::action::Statement;
use crate::crd::Status;
use crate::observe::observed::Observed;

/// The longest message that the API server takes.
const MAX_MESSAGE: usize = 4096;

/// Present while the operator is bringing the service to its spec.
pub(super) const RECONCILING: &str = "Reconciling";

/// Present while the operator cannot bring the service to its spec.
pub(super) const STALLED: &str = "Stalled";

/// Present while running apps have the last copies of the state.
pub(super) const RESTARTABLE: &str = "Restartable";

/// Present while requests outside the log can use up the app's random numbers.
pub(super) const REPLAYS_ISOLATED: &str = "ReplaysIsolated";

/// Present while a setting has a form that a field has replaced.
pub(super) const FIELDS_CURRENT: &str = "FieldsCurrent";

/// Present while the sidecars are too old to link with those of this release.
pub(super) const SIDECARS_CURRENT: &str = "SidecarsCurrent";

/// Present while the service has an earlier behavior version than new ones.
pub(super) const BEHAVIOR_CURRENT: &str = "BehaviorCurrent";

/// Present while another network policy is involved, and the spec does not say who may reach the gateway.
pub(super) const GATEWAY_CHOSEN: &str = "GatewayChosen";

/// Present while the operator runs a relay.
pub(super) const RELAY_READY: &str = "RelayReady";

/// Builds the conditions of a new status from those of the previous one.
pub(super) struct Conditions<'a> {
    old: &'a [Condition],
    new: Vec<Condition>,
    generation: Option<i64>,
    now: i64,
}

impl<'a> Conditions<'a> {
    pub(super) fn new(observed: &Observed, old: &'a Status) -> Self {
        let generation = observed.service.metadata.generation;
        Self::at(observed.now, generation, &old.conditions)
    }

    pub(super) fn at(now: i64, generation: Option<i64>, old: &'a [Condition]) -> Self {
        Self {
            old,
            new: Vec::new(),
            generation,
            now,
        }
    }

    pub(super) fn set(&mut self, kind: &str, verdict: &Verdict<impl Debug>) {
        let old = self.old.iter().find(|old| old.type_ == kind);
        let since = old.filter(|old| old.status == verdict.status);
        let now = Time(Timestamp::from_second(self.now).unwrap_or_default());
        self.new.push(Condition {
            type_: kind.to_owned(),
            status: verdict.status.to_owned(),
            reason: format!("{:?}", verdict.reason),
            message: verdict.message.chars().take(MAX_MESSAGE).collect(),
            observed_generation: self.generation,
            last_transition_time: since.map_or(now, |old| old.last_transition_time.clone()),
        });
    }

    /// Keeps a true `Ready` at the generation that serves. `kubectl wait` ignores a condition of an
    /// earlier generation, so it waits for a pending change while the service stays ready.
    pub(super) fn hold_back_ready(&mut self) {
        hold_back_ready(&mut self.new, self.old);
    }

    /// Returns the conditions that were set, followed by the previous ones that were not.
    /// Conditions that are present only while they apply are not carried over.
    pub(super) fn done(mut self) -> Vec<Condition> {
        for old in self.old {
            let is_transient = [
                RECONCILING,
                STALLED,
                RESTARTABLE,
                REPLAYS_ISOLATED,
                TICKET_CONDITION,
                BEHAVIOR_CURRENT,
                GATEWAY_CHOSEN,
                RELAY_READY,
            ]
            .contains(&old.type_.as_str());
            if !is_transient && self.new.iter().all(|new| new.type_ != old.type_) {
                self.new.push(old.clone());
            }
        }
        self.new
    }
}

/// Sets one condition in a finished plan.
pub(super) fn amend(statement: &mut Statement, kind: &str, verdict: &Verdict<impl Debug>) {
    let status = &mut statement.status;
    let mut conditions = Conditions::at(
        statement.now,
        status.observed_generation,
        &status.conditions,
    );
    conditions.set(kind, verdict);
    let new = conditions.done().swap_remove(0);
    // Keep the condition's position, so that an unchanged status is not written again.
    match status.conditions.iter_mut().find(|it| it.type_ == kind) {
        Some(old) => *old = new,
        None => status.conditions.push(new),
    }
}

/// See [`Conditions::hold_back_ready`].
pub(super) fn hold_back_ready(new: &mut [Condition], old: &[Condition]) {
    let is_ready = |it: &Condition| it.type_ == "Ready" && it.status == "True";
    if let Some(ready) = new.iter_mut().find(|it| is_ready(it)) {
        let serving = old.iter().find(|it| is_ready(it));
        let earlier = ready.observed_generation.map(|it| (it - 1).max(0));
        ready.observed_generation = serving.map_or(earlier, |it| it.observed_generation);
    }
}
