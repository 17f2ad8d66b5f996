//! Decides whether an unready replica is still starting, or has failed or is stuck.
//!
//! Helm and Flux give up as soon as a resource is `Stalled`, so a problem counts only after it has
//! outlasted its usual transient causes. `spec.rollout.timeout` is the longest of these waits.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::Inputs;
use super::reconfiguration::is_reconnecting;
use crate::crd::status::{Member, MemberState};
use crate::observe::pod::{PodView, Trouble, is_on_lost_node};

/// Seconds for which an error from the kubelet is tolerated. The kubelet retries twice in this
/// time.
const KUBELET_ERROR: i64 = 30;

/// Seconds for which an app may listen only on another port, or answer its health path with 404.
const MISCONFIGURED: i64 = 60;

/// Seconds for a pod to disappear or be created, and for peers to connect to a ready one.
pub(super) const TURNOVER: i64 = 60;

impl Inputs<'_> {
    /// Seconds since a time; 0 if it is unknown.
    pub(super) fn since(&self, time: Option<i64>) -> i64 {
        time.map_or(0, |time| self.situation.observed.now.saturating_sub(time))
    }

    /// A condition of the previous status.
    pub(super) fn previous(&self, kind: &str) -> Option<&Condition> {
        let status = self.situation.observed.service.status.as_ref()?;
        status.condition(kind)
    }

    /// Seconds for which a condition has had this status.
    pub(super) fn duration_of(&self, kind: &str, status: &str) -> i64 {
        let condition = self.previous(kind).filter(|it| it.status == status);
        self.since(condition.map(|it| it.last_transition_time.0.as_second()))
    }

    /// Whether a pod is not expected to become ready without help.
    pub(super) fn is_stuck(&self, ordinal: u32, pod: &PodView) -> bool {
        let observed = self.situation.observed;
        let (changed, progressed) = (pod.timeline.changed, pod.timeline.progressed);
        let (start, limit) = match &pod.trouble {
            _ if pod.ready || pod.going => return false,
            Some(Trouble::ReplayMismatch { .. }) => {
                return !self.situation.awaits_repair(ordinal, pod);
            }
            // Replaying and catching up take as long as the ledger requires.
            Some(Trouble::Replaying { .. }) => return false,
            None if pod.running => return false,
            Some(trouble) if trouble.is_kubelet_error() => (changed, KUBELET_ERROR),
            Some(trouble) if trouble.suggests_wrong_spec(observed.causes(ordinal)) => {
                (progressed, MISCONFIGURED)
            }
            _ => (progressed, i64::MAX),
        };
        self.since(start) >= limit.min(self.situation.timeout())
    }

    /// Whether a member is unhealthy only because its pod is starting or being replaced.
    pub(super) fn is_starting(&self, member: &Member) -> bool {
        let is_faulty = matches!(member.state, MemberState::Convicted | MemberState::Diverged);
        if is_faulty || self.claims.troubles.contains_key(&member.ordinal) {
            return false;
        }
        // Why a remote member is down cannot be seen from here.
        let is_settled = self.situation.has_served() && !is_reconnecting(self);
        if member.remote && member.state == MemberState::Down && is_settled {
            return false;
        }
        let Some(pod) = self.situation.pods.get(&member.ordinal) else {
            return self.had_pod(member) || self.duration_of("Degraded", "True") < TURNOVER;
        };
        let (situation, ordinal) = (self.situation, member.ordinal);
        let object = situation.pod_object(ordinal);
        if object.is_some_and(|it| is_on_lost_node(it, situation.observed.now)) {
            return false;
        }
        if pod.going {
            return self.since(pod.timeline.deadline) < TURNOVER;
        }
        if self.is_stuck(ordinal, pod)
            || pod
                .trouble
                .as_ref()
                .is_some_and(|it| !it.is_part_of_start())
        {
            return false;
        }
        if self.situation.is_changing_versions() || is_reconnecting(self) {
            return true;
        }
        if pod.ready {
            return self.since(pod.timeline.changed) < TURNOVER;
        }
        !pod.timeline.has_been_ready
            && self.since(pod.timeline.progressed) < self.situation.timeout()
    }

    /// Whether the previous status names a pod for the member.
    pub(super) fn had_pod(&self, member: &Member) -> bool {
        let status = self.situation.observed.service.status.iter();
        let mut members = status.flat_map(|it| &it.members);
        members.any(|it| it.ordinal == member.ordinal && it.pod.is_some())
    }
}
