//! Finds the network policies of others that restrict the traffic to a pod.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::ResourceExt as _;
use kube::core::{Selector, SelectorExt as _};
use serde::Deserialize as _;

use super::observed::Observed;
use crate::render::seed;
use crate::shared::names;
use crate::shared::object::{Existing, Kind, items};

/// The labels of a pod.
pub(crate) type Labels = BTreeMap<String, String>;

/// The name of the first ingress policy that selects one of these pods, and is not the service's.
pub(crate) fn selecting<'a>(observed: &'a Observed, pods: &[Labels]) -> Option<&'a str> {
    let service = observed.service.name_any();
    // It may still belong to a deleted resource of this name, or have lost its owner.
    let is_own = |policy: &Existing| {
        policy.label(names::SERVICE_LABEL) == Some(&service)
            && (policy.name() == service || policy.name() == seed::name(&service))
    };
    let mut policies = observed.all(Kind::NetworkPolicy);
    let found = policies.find(|it| !is_own(it) && isolates(it, pods));
    found.map(Existing::name)
}

/// Whether the policy belongs to another `ByzantineService`, and so selects only that one's pods.
pub(super) fn is_of_other_service(policy: &Existing, service: &str) -> bool {
    let mut owners = items(&policy.body["metadata"]["ownerReferences"]).iter();
    owners.any(|it| it["kind"] == byzantine_resource::KIND && it["name"] != service)
        && policy.label(names::SERVICE_LABEL) == Some(policy.name())
}

/// Without `policyTypes`, every policy is one for ingress. A selector that cannot be read counts as
/// selecting, which keeps the gateway closed.
fn isolates(policy: &Existing, pods: &[Labels]) -> bool {
    let spec = &policy.body["spec"];
    let types = items(&spec["policyTypes"]);
    let selector = LabelSelector::deserialize(&spec["podSelector"]).ok();
    let selector = selector.and_then(|it| Selector::try_from(it).ok());
    (types.is_empty() || types.iter().any(|it| it == "Ingress"))
        && selector.is_none_or(|it| pods.iter().any(|pod| it.matches(pod)))
}
