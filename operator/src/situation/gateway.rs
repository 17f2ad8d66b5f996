//! Decides whether the service's network policy opens the gateway.
//!
//! Policies only add to each other, so a rule for everyone would override all others. The decision
//! is final once the service has served: from then on clients may depend on it, and a policy that is
//! added for another port must not cut them off.

use byzantine_resource::GatewayAccess;
use kube::ResourceExt as _;

use super::Situation;
use crate::crd::status::Gateway;
use crate::observe::network_policies::{Labels, selecting};
use crate::observe::observed::Observed;
use crate::render::{Parts, seed};
use crate::shared::names;

impl Situation<'_> {
    /// Whom the network policy admits to the gateway.
    pub(crate) fn gateway(&self) -> Gateway {
        let (service, observed) = (&self.observed.service, self.observed);
        let (asked, recorded) = (&service.spec.network_policy, observed.status().gateway);
        match (asked.gateway, recorded) {
            _ if !asked.enabled => Gateway::Unmanaged,
            (Some(GatewayAccess::Open), _) => Gateway::Open,
            (Some(GatewayAccess::Closed), _) | (None, Some(Gateway::Closed)) => Gateway::Closed,
            // Releases up to 0.4.0 recorded nothing, and always opened it.
            (None, Some(Gateway::Open) | None) if self.has_served() => Gateway::Open,
            _ if policy_of_replicas(observed).is_some() => Gateway::Closed,
            _ => Gateway::Open,
        }
    }
}

/// The name of another ingress policy that selects a local replica of the resolved spec.
pub(crate) fn policy_of_replicas(observed: &Observed) -> Option<&str> {
    let (spec, name) = (&observed.service.spec, observed.service.name_any());
    let is_seeded = Parts::of(spec).seed.is_some();
    let labels = |ordinal| {
        let mut labels = spec.template.labels.clone();
        labels.extend(names::replica_labels(&name, ordinal));
        labels.extend(is_seeded.then(|| (seed::LABEL.to_owned(), name.clone())));
        // The StatefulSet adds these.
        let pod = names::pod(&name, ordinal);
        labels.insert("statefulset.kubernetes.io/pod-name".to_owned(), pod);
        labels.insert("apps.kubernetes.io/pod-index".to_owned(), "0".to_owned());
        labels.insert("controller-revision-hash".to_owned(), String::new());
        labels
    };
    let pods: Vec<Labels> = spec.local(spec.replica_count()).map(labels).collect();
    selecting(observed, &pods)
}
