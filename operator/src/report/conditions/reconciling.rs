//! The condition `Reconciling`, and how it combines with `Ready`, `Progressing` and `Stalled` for
//! deployment tools.
//!
//! As kstatus expects, `Reconciling` and `Stalled` are present only while they are true, and never
//! both.

use super::{Conditions, RECONCILING, STALLED, progressing, ready, stalled};
use crate::crd::Status;
use crate::report::{Inputs, Reason, Verdict};

/// Reasons of `Progressing` that leave nothing of the spec to apply.
const AT_REST: &[Reason] = &[
    Reason::UpToDate,
    Reason::UpgradePending,
    Reason::UpgradeBlocked,
];

/// The conditions `Ready`, `Progressing`, `Reconciling` and `Stalled`, which depend on each other.
pub(in crate::report) struct Convergence {
    pub(in crate::report) ready: Verdict,
    pub(in crate::report) progressing: Verdict,
    reconciling: Option<Verdict>,
    stalled: Option<Verdict>,
    /// Whether a part of the spec has not been applied.
    is_pending: bool,
}

impl Convergence {
    pub(in crate::report) fn of(inputs: &Inputs<'_>) -> Self {
        let (ready, mut progressing) = (ready::ready(inputs), progressing::progressing(inputs));
        let refused = refused_write(inputs);
        let is_idle =
            AT_REST.contains(&progressing.reason) || progressing.reason == Reason::Enrolling;
        let is_pending = refused.is_some() || !is_idle;
        let stalled = stalled::stall(inputs, &ready, (!is_idle).then_some(&progressing));
        let reconciling = if !is_idle {
            Some(progressing.clone())
        } else if ready.is_true() {
            unready_replica(inputs)
        } else {
            Some(ready.clone())
        };
        match &stalled {
            _ if ready.is_true() || !is_idle => {}
            Some(stall) => progressing = Verdict::no(Reason::Stalled, stall.message.clone()),
            None if ready.reason == Reason::Starting => {
                progressing = Verdict::yes(Reason::Starting, ready.message.clone());
            }
            None => {}
        }
        Self {
            ready,
            progressing,
            reconciling: reconciling.map(|it| Verdict::yes(it.reason, it.message)),
            stalled: refused.or(stalled),
            is_pending,
        }
    }

    /// Sets `Stalled` or `Reconciling`. `Ready` must have been set.
    pub(in crate::report) fn write(&self, conditions: &mut Conditions<'_>) {
        match (&self.stalled, &self.reconciling) {
            (Some(stalled), _) => conditions.set(STALLED, stalled),
            (None, Some(reconciling)) => conditions.set(RECONCILING, reconciling),
            (None, None) => {}
        }
        if self.is_pending {
            conditions.hold_back_ready();
        }
    }
}

/// Carries over `Stalled` with the reason `WriteRefused`. Whether writes are still refused is known
/// only after the plan has been applied.
fn refused_write(inputs: &Inputs<'_>) -> Option<Verdict> {
    let generation = inputs.situation.observed.service.metadata.generation;
    let stalled = inputs.previous(STALLED)?;
    (Reason::WriteRefused.is(&stalled.reason) && stalled.observed_generation == generation)
        .then(|| Verdict::yes(Reason::WriteRefused, stalled.message.clone()))
}

fn unready_replica(inputs: &Inputs<'_>) -> Option<Verdict> {
    let pods = &inputs.situation.pods;
    let member = inputs.members.iter().find(|it| {
        inputs.is_local(it.ordinal) && !pods.get(&it.ordinal).is_some_and(|pod| pod.ready)
    })?;
    let reason = if inputs.is_starting(member) {
        Reason::ReplicaStarting
    } else {
        Reason::ReplicaDown
    };
    let message = format!(
        "replica {} is not ready; see status.members",
        member.ordinal
    );
    Some(Verdict::yes(reason, message))
}

/// Whether the service is starting normally and has never served.
pub(crate) fn is_first_start(status: &Status) -> bool {
    status.app.revision.is_empty() && status.condition(STALLED).is_none()
}
