//! The zones and architectures of the nodes that run replicas.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use k8s_openapi::api::core::v1::Node;
use kube::api::{ListParams, PartialObjectMeta};
use kube::{Api, Client, ResourceExt as _};

use crate::observe::observed::{Architectures, Observed};
use crate::shared::lock::lock;
use crate::shared::names::ARCHITECTURE_LABEL;

const ZONE_LABEL: &str = "topology.kubernetes.io/zone";

/// The most pods whose nodes are remembered.
const MAX_PODS: usize = 10_000;

/// The most nodes of one architecture that are counted.
const MAX_COUNTED: u32 = 250;

/// Seconds between two searches for a node outside a zone. The API server may scan all nodes for one.
const SEARCH_INTERVAL: i64 = 600;

/// The labels of a node that matter here.
#[derive(Clone)]
struct Place {
    zone: Option<String>,
    architecture: Option<String>,
}

/// The last search for a node outside a zone.
#[derive(Clone)]
struct Search {
    time: i64,
    /// The node's name and zone.
    found: Option<(String, String)>,
}

/// Reads the labels of nodes, and caches them.
#[derive(Default)]
pub(super) struct Nodes {
    /// By the UID of a pod, because a later node may have the name of an earlier one.
    places: Mutex<BTreeMap<String, Place>>,
    /// By zone.
    searches: Mutex<BTreeMap<String, Search>>,
}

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
                Err(error) => {
                    tracing::warn!(%error, node, "cannot read a replica's node");
                }
            }
        }
        if can_tell && architectures.nodes.is_empty() && observed.status().membership.is_none() {
            let selector = &observed.service.spec.template.node_selector;
            architectures.commonest = commonest(client, selector).await;
        }
        observed.architectures = can_tell.then_some(architectures);
        let zones: BTreeSet<_> = observed.zones.values().cloned().collect();
        if let (Some(zone), 1) = (zones.first(), zones.len()) {
            let other = self.outside(client, zone, observed.now).await;
            observed.zones.extend(other);
        }
    }

    /// Finds a node outside `zone`, and returns its name and zone. If one exists, the replicas
    /// could be spread over zones.
    async fn outside(&self, client: &Client, zone: &str, now: i64) -> Option<(String, String)> {
        let last = lock(&self.searches).get(zone).cloned();
        let is_recent = |it: &Search| now.saturating_sub(it.time) < SEARCH_INTERVAL;
        if let Some(last) = last.as_ref().filter(|it| is_recent(it)) {
            return last.found.clone();
        }
        let labels = format!("{ZONE_LABEL},{ZONE_LABEL}!={zone}");
        let found = match list(client, &labels, 1).await {
            Ok(nodes) => nodes.first().and_then(|node| {
                let zone = node.labels().get(ZONE_LABEL).filter(|it| !it.is_empty())?;
                Some((node.name_any(), zone.clone()))
            }),
            Err(error) => {
                tracing::warn!(%error, "cannot list the nodes of other zones");
                last.and_then(|it| it.found)
            }
        };
        let search = Search {
            time: now,
            found: found.clone(),
        };
        let mut searches = lock(&self.searches);
        searches.retain(|_, it| is_recent(it));
        searches.insert(zone.to_owned(), search);
        found
    }

    async fn place(&self, client: &Client, pod: String, node: &str) -> kube::Result<Place> {
        let known = lock(&self.places).get(&pod).cloned();
        if let Some(place) = known {
            return Ok(place);
        }
        let node = Api::<Node>::all(client.clone()).get_metadata(node).await?;
        let label = |key| node.labels().get(key).filter(|it| !it.is_empty()).cloned();
        let place = Place {
            zone: label(ZONE_LABEL),
            architecture: label(ARCHITECTURE_LABEL),
        };
        let mut known = lock(&self.places);
        if known.len() >= MAX_PODS {
            known.clear();
        }
        known.insert(pod, place.clone());
        Ok(place)
    }
}

/// Returns `amd64` or `arm64`, whichever more of the nodes that match `selector` have.
async fn commonest(client: &Client, selector: &BTreeMap<String, String>) -> Option<String> {
    let count = async |architecture| {
        let own = selector.iter();
        let mut labels: Vec<_> = own.map(|(key, value)| format!("{key}={value}")).collect();
        labels.push(format!("{ARCHITECTURE_LABEL}={architecture}"));
        let listed = list(client, &labels.join(","), MAX_COUNTED).await;
        Some(listed.ok()?.len())
    };
    match count("amd64").await?.cmp(&count("arm64").await?) {
        Ordering::Greater => Some("amd64".to_owned()),
        Ordering::Less => Some("arm64".to_owned()),
        Ordering::Equal => None,
    }
}

async fn list(
    client: &Client,
    labels: &str,
    limit: u32,
) -> kube::Result<Vec<PartialObjectMeta<Node>>> {
    let selected = ListParams::default().labels(labels).limit(limit);
    let nodes = Api::<Node>::all(client.clone());
    Ok(nodes.list_metadata(&selected).await?.items)
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::sync::Arc;

    use kube::client::Body;
    use serde_json::json;

    use super::*;

    /// An API server with so many nodes for each query, all in zone `b`, and the queries so far.
    fn server(count: fn(&str) -> usize) -> (Client, Arc<Mutex<Vec<String>>>) {
        let queries = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&queries);
        let server = tower::service_fn(move |request: http::Request<Body>| {
            let query = request.uri().query().unwrap().to_owned();
            let limit = query.split('&').find_map(|it| it.strip_prefix("limit="));
            let node = json!({"metadata": {"name": "far", "labels": {ZONE_LABEL: "b"}}});
            let nodes = vec![node; count(&query).min(limit.unwrap().parse().unwrap())];
            let list = json!({"metadata": {}, "items": nodes}).to_string();
            lock(&seen).push(query);
            let response = http::Response::new(Body::from(list.into_bytes()));
            std::future::ready(Ok::<_, Infallible>(response))
        });
        (Client::new(server, "default"), queries)
    }

    #[tokio::test]
    async fn a_few_nodes_of_one_architecture_do_not_tie_with_many_of_the_other() {
        let (client, _) = server(|query| if query.contains("amd64") { 100 } else { 4 });
        assert_eq!(commonest(&client, &BTreeMap::new()).await.unwrap(), "amd64");
    }

    #[tokio::test]
    async fn another_zone_is_found_and_not_searched_for_in_every_reconcile() {
        let ((client, queries), nodes) = (server(|_| 9), Nodes::default());
        let far = Some(("far".to_owned(), "b".to_owned()));
        for now in [0, SEARCH_INTERVAL - 1, SEARCH_INTERVAL] {
            assert_eq!(nodes.outside(&client, "a", now).await, far);
        }
        let queries = lock(&queries).clone();
        assert_eq!(queries.len(), 2);
        assert!(queries[0].contains("zone%21%3Da"), "{queries:?}");
        let (client, _) = server(|_| 0);
        assert_eq!(nodes.outside(&client, "b", 0).await, None);
    }
}
