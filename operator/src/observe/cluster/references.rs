//! Reads the objects that a service refers to and does not own.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use kube::ResourceExt as _;
use kube::api::ListParams;
use serde_json::Value;

use super::{Cluster, keyed};
use crate::crd::adoption::AdoptionStage;
use crate::error::{OperatorError, failed};
use crate::observe::adoption::{Record, Workload};
use crate::observe::observed::Observed;
use crate::render::{self, seed};
use crate::shared::object::Kind;

impl Cluster {
    /// Adds the referenced objects to an observation. It reads in rounds, because a Deployment
    /// refers to further objects.
    pub(super) async fn add_references(
        &self,
        observed: &mut Observed,
    ) -> Result<(), OperatorError> {
        let (namespace, mut read) = (observed.service.namespace_name(), BTreeSet::new());
        loop {
            let names: Vec<_> = (&referenced(observed) - &read).into_iter().collect();
            if names.is_empty() {
                break;
            }
            let found = names
                .iter()
                .map(|(kind, it)| self.named(&namespace, *kind, it.clone()));
            let found = try_join_all(found.collect::<Vec<_>>()).await?;
            observed.objects.retain(|key, _| !names.contains(key));
            observed.objects.extend(found.into_iter().flatten());
            read.extend(names);
        }
        // Pods are listed after the Deployment was read, so none that it has counted is missed.
        for kind in neighbours(observed) {
            let list = self
                .api(&namespace, *kind)
                .list(&ListParams::default())
                .await;
            let list = list.map_err(|source| failed(format!("list {kind}s"), source))?;
            let all = list.items.into_iter().map(|object| keyed(*kind, object));
            observed.objects.extend(all);
        }
        Ok(())
    }
}

/// The objects that the spec and the objects observed so far refer to.
pub(crate) fn referenced(observed: &Observed) -> BTreeSet<(Kind, String)> {
    let (spec, seed) = (
        &observed.service.spec,
        seed::name(&observed.service.name_any()),
    );
    let workload = Workload::of(observed).ok().flatten();
    let inline = spec.template.spec.as_ref().unwrap_or(&Value::Null);
    let pod = workload.map_or(inline, Workload::pod);
    let originals = render::originals(spec, pod).into_keys();
    let mut names: BTreeSet<_> = originals.map(|it| (Kind::ConfigMap, it)).collect();
    let name = observed.service.name_any();
    if (!spec.outbound.upstreams.is_empty() && spec.outbound.relay.is_none())
        || observed.has_relay_objects()
    {
        // Those that exist with the service's label are listed. Any other is a conflict.
        let unlisted = render::relay::object_names(&name).into_iter();
        names.extend(unlisted.filter(|(kind, it)| observed.object(*kind, it).is_none()));
        names.insert((Kind::Pod, crate::shared::names::relay_pod(&name)));
    }
    let reference = spec.workload_ref.as_ref();
    names.extend(reference.map(|it| (Kind::Deployment, it.name.clone())));
    if reference.is_some() || Record::object(observed).is_some() {
        names.insert((Kind::ConfigMap, Record::name(observed)));
        names.insert((Kind::Pod, format!("{seed}-0")));
        let kinds = [Kind::Service, Kind::StatefulSet, Kind::NetworkPolicy];
        names.extend(kinds.map(|kind| (kind, seed.clone())));
    }
    if let Ok(Some(record)) = Record::of(observed) {
        names.extend(record.services.into_keys().map(|it| (Kind::Service, it)));
    } else if let Some(Ok((_, Some(volume)))) = workload.map(|it| it.pod_for_replicas(spec)) {
        names.insert((Kind::PersistentVolumeClaim, volume.claim));
    }
    names
}

/// The kinds for which the next step of an adoption needs every object in the namespace.
pub(crate) fn neighbours(observed: &Observed) -> &'static [Kind] {
    use AdoptionStage::{Copying, Reading, Stopping};
    match Record::of(observed).ok().flatten().map(|it| it.stage) {
        _ if observed.service.spec.workload_ref.is_none() => &[],
        None => &[Kind::Pod, Kind::Service],
        Some(Stopping | Reading | Copying) => &[Kind::Pod],
        Some(_) => &[],
    }
}
