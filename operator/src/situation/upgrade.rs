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
        let relay = self
            .observed
            .relay_pod()
            .and_then(|it| PodView::of(it).trouble);
        upgrade.stage = match course.step {
            // The next service would lose its relay too.
            Step::UpToDate if matches!(relay, Some(Trouble::ImagePull { .. })) => {
                UpgradeStage::Running
            }
            Step::UpToDate => return current(self.observed),
            Step::Failed { .. } => UpgradeStage::Failed,
            Step::Overdue(_) if !was_down => UpgradeStage::Failed,
            _ => UpgradeStage::Running,
        };
        upgrade
    }
}

pub(crate) fn current(observed: &Observed) -> UpgradeStatus {
    UpgradeStatus {
        release: observed.settings.release(),
        ..UpgradeStatus::default()
    }
}
