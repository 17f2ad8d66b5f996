//! The zones and architectures of the nodes that run replicas.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Mutex;

use k8s_openapi::api::core::v1::Node;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt as _};

use crate::lock::lock;
use crate::names::ARCHITECTURE_LABEL;
use crate::observed::{Architectures, Observed};

const ZONE_LABEL: &str = "topology.kubernetes.io/zone";

/// The most pods whose nodes are remembered.
const MAX_PODS: usize = 10_000;

/// The labels of a node that matter here.
#[derive(Clone)]
struct Place {
    zone: Option<String>,
    architecture: Option<String>,
}

/// Remembers places by the UID of a pod, because a later node may have the name of an earlier one.
#[derive(Default)]
pub(super) struct Nodes(Mutex<BTreeMap<String, Place>>);

impl Nodes {
    /// Adds what is known about the nodes of the observed pods.
    pub(super) async fn describe(&self, client: &Client, observed: &mut Observed) {
        let (mut architectures, mut can_tell) = (Architectures::default(), true);
        for pod in observed.pods().into_values() {
            let Some(node) = pod.node else { continue };
            match self.place(client, pod.uid, &node).await {
                Ok(Place { zone, architecture }) => {
                    can_tell &= architecture.is_some();
                    observed.zones.extend(zone.map(|it| (node.clone(), it)));
                    architectures
                        .nodes
                        .extend(architecture.map(|it| (node, it)));
                }
                Err(kube::Error::Api(status)) if status.code == 403 => can_tell = false,
                // The next reconcile asks again.
                Err(error) => tracing::warn!(%error, node, "cannot read a replica's node"),
            }
        }
        if can_tell && architectures.nodes.is_empty() && observed.status().membership.is_none() {
            architectures.commonest = commonest(client, observed).await;
        }
        observed.set_architectures(can_tell.then_some(&architectures));
    }

    async fn place(&self, client: &Client, pod: String, node: &str) -> kube::Result<Place> {
        let known = lock(&self.0).get(&pod).cloned();
        if let Some(place) = known {
            return Ok(place);
        }
        let node = Api::<Node>::all(client.clone()).get_metadata(node).await?;
        let label = |key| node.labels().get(key).filter(|it| !it.is_empty()).cloned();
        let place = Place {
            zone: label(ZONE_LABEL),
            architecture: label(ARCHITECTURE_LABEL),
        };
        let mut known = lock(&self.0);
        if known.len() >= MAX_PODS {
            known.clear();
        }
        known.insert(pod, place.clone());
        Ok(place)
    }
}

/// The architecture that has more of the nodes which the service selects, counting one for each replica.
async fn commonest(client: &Client, observed: &Observed) -> Option<String> {
    let spec = &observed.service.spec;
    let count = async |architecture| {
        let own = spec.template.node_selector.iter();
        let mut labels: Vec<_> = own.map(|(key, value)| format!("{key}={value}")).collect();
        labels.push(format!("{ARCHITECTURE_LABEL}={architecture}"));
        let selected = ListParams::default().labels(&labels.join(","));
        let nodes = Api::<Node>::all(client.clone());
        let listed = nodes
            .list_metadata(&selected.limit(spec.replica_count()))
            .await;
        Some(listed.ok()?.items.len())
    };
    match count("amd64").await?.cmp(&count("arm64").await?) {
        Ordering::Greater => Some("amd64".to_owned()),
        Ordering::Less => Some("arm64".to_owned()),
        Ordering::Equal => None,
    }
}
