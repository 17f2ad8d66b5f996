//! Whether a service has yet to get its randomness Secret.

use byzantine_resource::MAX_REPLICAS;
use kube::ResourceExt as _;

use super::ledger_claims::newest_ledger;
use super::observed::Observed;
use crate::crd::adoption::AdoptionStage;
use crate::shared::names;
use crate::shared::object::Kind;

impl Observed {
    /// Whether the next plan would begin a new service, so that an existing Secret is not its own.
    ///
    /// A plan writes the status or the sidecars' `ConfigMap` before the Secret. So an operator that
    /// stops between two writes does not take its own Secret for another service's.
    pub(crate) fn needs_new_secret(&self) -> bool {
        let (spec, status) = (&self.service.spec, self.status());
        let config = self.object(
            Kind::ConfigMap,
            &names::config_map(&self.service.name_any()),
        );
        let has_begun = status.replicas > 0
            || status
                .adoption
                .is_some_and(|it| it != AdoptionStage::Released)
            || config.is_some_and(|it| self.owns(it));
        let continues = spec.is_distributed()
            || (0..MAX_REPLICAS).any(|ordinal| newest_ledger(self, ordinal).is_some());
        let is_releasing = spec.workload_ref.as_ref().is_some_and(|it| it.release);
        !(has_begun || continues || is_releasing || self.is_stopped())
    }
}
