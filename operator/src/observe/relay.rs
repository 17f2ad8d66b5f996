//! Reads the pod of the relay that the operator runs.

use byzantine_proof::PublicKey;
use kube::ResourceExt as _;

use super::observed::Observed;
use crate::render::relay::KEYGEN;
use crate::shared::object::{Existing, Kind};
use crate::shared::{containers, names};

impl Observed {
    /// Whether the operator has begun to run a relay for the service.
    pub(crate) fn has_relay_objects(&self) -> bool {
        let map = self.object(Kind::ConfigMap, &names::relay(&self.service.name_any()));
        map.is_some_and(|it| self.owns(it))
    }

    /// The relay's pod, if the service's own `StatefulSet` made it.
    pub(crate) fn relay_pod(&self) -> Option<&Existing> {
        let name = self.service.name_any();
        let set = self.object(Kind::StatefulSet, &names::relay(&name))?;
        let pod = self.object(Kind::Pod, &names::relay_pod(&name))?;
        (self.owns(set) && pod.controller() == Some(set.uid())).then_some(pod)
    }

    /// The public key that this pod has reported, once it is ready. Each key costs a reconfiguration, so
    /// that of a pod which cannot start does not count.
    pub(crate) fn relay_key(&self) -> Option<PublicKey> {
        let pod = self
            .relay_pod()
            .filter(|it| super::pod::PodView::of(it).ready)?;
        let ended = &containers::status_of(&pod.body["status"], KEYGEN)["state"]["terminated"];
        PublicKey::from_base64(ended["message"].as_str()?).ok()
    }
}
