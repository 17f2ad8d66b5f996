//! Condition Progressing while the service waits to be upgraded to the operator's release.

use super::{Inputs, Reason, Verdict};
use crate::crd::upgrade::UpgradeStage;
use crate::shared::names;

/// Why the pods are not upgraded yet, if they wait.
pub(super) fn waiting(inputs: &Inputs<'_>) -> Option<Verdict> {
    let situation = inputs.situation;
    let upgrade = situation.upgrade(inputs.course);
    match upgrade.stage {
        UpgradeStage::Waiting => Some(Verdict::no(
            Reason::UpgradePending,
            format!(
                "the pods are not upgraded to the operator's release yet. Next: wait for this \
                 service's turn if the chart's upgrades.mode is Automatic, or upgrade now with \
                 `kubectl rollout restart statefulset -n {} -l {}={}`",
                situation.observed.service.namespace_name(),
                names::SERVICE_LABEL,
                situation.subject().name(),
            ),
        )),
        UpgradeStage::Blocked => Some(Verdict::no(
            Reason::UpgradeBlocked,
            format!(
                "the pods are not upgraded, because the operator's release failed on {}. Next: \
                 correct or roll back the chart, or edit the spec of that service to take it out \
                 of the queue",
                upgrade.blocked_by
            ),
        )),
        _ => None,
    }
}
