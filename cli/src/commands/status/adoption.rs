//! What delays the adoption of a later behavior version.

use byzantine_status::{BehaviorAdoption, Reports};

use super::findings::Finding;

pub(super) fn findings(statuses: &Reports) -> Vec<Finding> {
    let present = statuses.present();
    let reports = present.filter_map(|it| Some((it.replica, it.behavior_adoption.as_ref()?)));
    let summary = BehaviorAdoption::summary(&Vec::from_iter(reports), statuses.witnesses());
    let finding = summary.map(|it| Finding::new(it.cause).advising("", it.next_step));
    finding.into_iter().collect()
}
