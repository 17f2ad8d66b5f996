//! `status.upgrade` after a reconcile: whether the service's upgrade is running, has failed or is done.

use super::{Course, Situation, Step};
use crate::crd::upgrade::{UpgradeStage, UpgradeStatus};
use crate::observe::observed::Observed;
use crate::observe::pod::{PodView, Trouble};

impl Situation<'_> {
    /// The service's place in the upgrade queue, given the progress of its rollout.
    pub(crate) fn upgrade(&self, course: &Course) -> UpgradeStatus {
        let mut upgrade = self.upgrade.clone();
        if !matches!(upgrade.stage, UpgradeStage::Running | UpgradeStage::Failed) {
            return upgrade;
        }
        let was_down = course.replacing.as_ref().is_some_and(|it| it.was_down);
        upgrade.stage = match course.step {
            Step::UpToDate => match relay_stage(self.observed) {
                Some(stage) => stage,
                None => return current(self.observed),
            },
            Step::Failed { .. } => UpgradeStage::Failed,
            Step::Overdue(_) if !was_down => UpgradeStage::Failed,
            _ => UpgradeStage::Running,
        };
        upgrade
    }
}

/// The stage until the operator's relay works with this release's image. The next service would
/// otherwise lose its relay too.
fn relay_stage(observed: &Observed) -> Option<UpgradeStage> {
    observed.relay_image()?;
    let pod = observed.relay_pod().map_or_default(PodView::of);
    if observed.has_earlier_relay() || observed.is_relay_pod_stale() {
        Some(UpgradeStage::Running)
    } else if matches!(pod.trouble, Some(Trouble::ImagePull { .. })) {
        Some(UpgradeStage::Failed)
    } else {
        (!pod.ready).then_some(UpgradeStage::Running)
    }
}

pub(crate) fn current(observed: &Observed) -> UpgradeStatus {
    UpgradeStatus {
        release: observed.settings.release(),
        ..UpgradeStatus::default()
    }
}
