//! Reads the pod of the relay that the operator runs.

use byzantine_proof::PublicKey;
use kube::ResourceExt as _;
use serde_json::Value;

use super::observed::Observed;
use crate::render::relay::{KEYGEN, TEMPLATE_ANNOTATION};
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

    /// The template of the relay's next pod.
    fn relay_template(&self) -> Option<&Value> {
        let set = self.object(Kind::StatefulSet, &names::relay(&self.service.name_any()))?;
        self.owns(set).then(|| &set.body["spec"]["template"])
    }

    /// The image in that template.
    pub(crate) fn relay_image(&self) -> Option<&str> {
        self.relay_template()?["spec"]["containers"][0]["image"].as_str()
    }

    /// Whether the operator has another image for it.
    pub(crate) fn has_earlier_relay(&self) -> bool {
        let wanted = &self.settings.relay_image;
        self.relay_image()
            .is_some_and(|it| it != wanted && !wanted.is_empty())
    }

    /// Whether the relay's pod was made from an earlier template.
    pub(crate) fn is_relay_pod_stale(&self) -> bool {
        self.relay_pod()
            .zip(self.relay_template())
            .is_some_and(|(pod, next)| {
                let next = &next["metadata"]["annotations"][TEMPLATE_ANNOTATION];
                next.as_str() != pod.annotation(TEMPLATE_ANNOTATION)
            })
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
