//! What delays the adoption of a later behavior version.

use byzantine_status::{BehaviorAdoption, Status};

use super::findings::Finding;
use crate::service::admin::witnesses;

pub(super) fn findings(statuses: &[Option<Status>]) -> Vec<Finding> {
    let present = statuses.iter().flatten();
    let reports = present.filter_map(|it| Some((it.replica, it.behavior_adoption.as_ref()?)));
    let summary = BehaviorAdoption::summary(&Vec::from_iter(reports), witnesses(statuses));
    let finding = summary.map(|it| Finding::new(it.cause).advising("", it.next_step));
    finding.into_iter().collect()
}
