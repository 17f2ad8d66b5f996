//! Restarts that were requested with `kubectl rollout restart statefulset`.
//!
//! That command only annotates the pod template. The `StatefulSet`s have the strategy `OnDelete`, so
//! the operator replaces the pods, as in any rollout.

use kube::ResourceExt as _;

use crate::observe::observed::Observed;
use crate::shared::names;
use crate::shared::object::Kind;

const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";

/// Whether the replica's pod predates the latest request.
pub(super) fn is_requested(observed: &Observed, ordinal: u32) -> bool {
    let name = observed.service.name_any();
    let set = observed.object(Kind::StatefulSet, &names::replica(&name, ordinal));
    let pod = observed.object(Kind::Pod, &names::pod(&name, ordinal));
    set.zip(pod).is_some_and(|(set, pod)| {
        let requested =
            set.body["spec"]["template"]["metadata"]["annotations"][RESTARTED_AT].as_str();
        requested.is_some()
            && requested != pod.annotation(RESTARTED_AT)
            && pod.controller() == Some(set.uid())
            && !pod.is_going()
    })
}
