//! When a pod's status last changed, which tells a slow start from one that is stuck.

use jiff::Timestamp;
use serde_json::Value;

use super::{condition, text};
use crate::shared::containers;

/// Seconds by which the kubelet's first conditions may follow the pod's start time.
const FIRST_REPORT: i64 = 2;

/// Times in a pod's status, in seconds since the Unix epoch. Absent if the pod does not say.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timeline {
    /// When it was created, was scheduled, or last changed its readiness.
    pub changed: Option<i64>,
    /// The later of `changed` and the time at which a running container started.
    pub progressed: Option<i64>,
    /// When its termination grace period ends.
    pub deadline: Option<i64>,
    /// Whether its readiness has ever changed.
    pub has_been_ready: bool,
}

impl Timeline {
    pub(super) fn of(pod: &Value) -> Self {
        let status = &pod["status"];
        let transition = |kind| time(condition(status, kind)?, "/lastTransitionTime");
        let created = time(pod, "/metadata/creationTimestamp");
        let readiness = transition("Ready");
        let changed = created.max(transition("PodScheduled")).max(readiness);
        let starts = containers::statuses(status);
        let started = starts.filter_map(|it| time(it, "/state/running/startedAt"));
        let accepted = readiness.zip(time(status, "/startTime"));
        Self {
            changed,
            progressed: changed.max(started.max()),
            deadline: time(pod, "/metadata/deletionTimestamp"),
            has_been_ready: accepted.is_some_and(|(last, first)| last > first + FIRST_REPORT),
        }
    }
}

pub(super) fn time(value: &Value, pointer: &str) -> Option<i64> {
    let time: Timestamp = text(value, pointer)?.parse().ok()?;
    Some(time.as_second())
}
