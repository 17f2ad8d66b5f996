//! A service on Kubernetes as its clients reach it: with the policy from its
//! `ConfigMap`, and through port forwards to its pods.

mod forwards;
mod sighting;

use std::sync::Arc;

use byzantine_cli_base::output;
use byzantine_proof::Policy;
use byzantine_resource::names;
use forwards::Forwards;
use http::Uri;
use serde_json::Value;
use sighting::Sighting;

use super::error::ClusterError;
use crate::client::error::ClientError;
use crate::client::http_client::HttpClient;
use crate::client::{Client, ClientOptions, Fetched};
use crate::error::CliError;
use crate::kubernetes::kubectl::{Kubectl, KubectlError, items, name_of};

/// The service of a client.
pub(crate) struct Cluster {
    name: String,
    forwards: Arc<Forwards>,
}

impl Cluster {
    /// Returns once a pod can be reached. A policy in `options` takes the place of the cluster's.
    pub(crate) async fn connect(
        kubectl: &Kubectl,
        name: &str,
        options: &ClientOptions,
    ) -> Result<(Self, Client), CliError> {
        check_history(options)?;
        let (sighting, epoch) = enrolled(kubectl, name).await?;
        if let Some(outage) = sighting.outage() {
            let outage = output::printable(outage);
            output::warn(format_args!(
                "the operator reports that {name} has no quorum: {outage}"
            ));
        }
        let forwards = Forwards::new(kubectl, name, sighting);
        let policy = async {
            if options.names_policy() {
                return Ok(None);
            }
            fetch(kubectl, name, epoch, options.signs()).await.map(Some)
        };
        let (policy, (http, gateways)) = tokio::try_join!(policy, open(&forwards, name))?;
        let client = Client::over(http, options, &gateways, policy)?;
        let name = name.to_owned();
        Ok((Self { name, forwards }, client))
    }

    /// Opens the other forwards too, for a client that will use them all.
    pub(crate) fn open_all(&self) {
        self.forwards.open_all();
    }

    /// Resolves once a new service is found to have the name. No request goes to that one.
    pub(crate) async fn recreated(&self) -> CliError {
        self.forwards.recreated().await;
        let next = "start the command again, to use the new service and its policy";
        unreachable(&self.name, forwards::RECREATED, next)
    }
}

/// The policy that the operator has published for an epoch, by default the current one.
pub(crate) async fn policy(
    kubectl: &Kubectl,
    name: &str,
    epoch: Option<u64>,
) -> Result<Policy, CliError> {
    let (_, current) = enrolled(kubectl, name).await?;
    let epoch = epoch.unwrap_or(current);
    if epoch > current {
        return Err(CliError::Option {
            option: "--epoch",
            given: epoch.to_string(),
            why: format!("the service is at epoch {current}"),
            next: "give an epoch that has begun, or omit --epoch".to_owned(),
        });
    }
    let map = names::epoch_config_map(name, epoch);
    let found = kubectl.get(&["configmap", &map]).await;
    let found = found.map_err(|error| refused(name, &error))?;
    if found.is_null() {
        let next = "wait until `kubectl get bzs` shows the phase Ready, or choose another --epoch";
        let why = format!("the ConfigMap {map} is missing");
        return Err(unreachable(name, why, next));
    }
    policy_in(&found)
}

/// One of the service's gateways, and the client whose port forward leads to it.
pub(crate) async fn gateway(kubectl: &Kubectl, name: &str) -> Result<(HttpClient, Uri), CliError> {
    let (sighting, _) = enrolled(kubectl, name).await?;
    let (http, mut gateways) = open(&Forwards::new(kubectl, name, sighting), name).await?;
    Ok((http, gateways.swap_remove(0)))
}

/// The options for Kubernetes would be ignored with a URL.
pub(crate) fn check_unused(kubectl: &Kubectl) -> Result<(), CliError> {
    let Some(option) = kubectl.words().into_iter().next() else {
        return Ok(());
    };
    Err(CliError::Usage {
        problem: format!("{option} is for a service on Kubernetes, but a URL was given"),
        next: "remove it, or give the service's name in place of the URL; `byz call` takes NAME /path",
    })
}

/// A service that has a membership, and its epoch.
async fn enrolled(kubectl: &Kubectl, name: &str) -> Result<(Sighting, u64), CliError> {
    let sighting = Sighting::take(kubectl, name).await;
    let sighting = sighting.map_err(|error| refused(name, &error))?;
    let sighting = sighting.ok_or_else(|| {
        let next =
            "check the name, --namespace and --context; `kubectl get bzs -A` lists the services";
        unreachable(name, "the namespace has no such service", next)
    })?;
    let epoch = sighting.epoch().ok_or_else(|| {
        let next = "wait until `kubectl get bzs` shows the phase Ready";
        unreachable(name, "its replicas have not enrolled yet", next)
    })?;
    Ok((sighting, epoch))
}

/// A client that uses the forwards, and the gateways, of which the first can be reached.
async fn open(forwards: &Arc<Forwards>, name: &str) -> Result<(HttpClient, Vec<Uri>), CliError> {
    let next = "`byz status` shows the replicas; you need the right to create pods/portforward";
    let gateways = forwards.open_any().await;
    let gateways = gateways.map_err(|why| unreachable(name, why, next))?;
    let http = HttpClient::through(Arc::new(Arc::clone(forwards)));
    Ok((http, gateways))
}

/// The cluster's policy has only the current epoch, so it would not recognize what another one stored.
fn check_history(options: &ClientOptions) -> Result<(), CliError> {
    if options.names_policy() || !options.names_history() {
        return Ok(());
    }
    Err(CliError::Usage {
        problem:
            "--checkpoint and --epochs need --policy: the cluster's policy goes back with the \
                  service, which would hide a rollback"
                .to_owned(),
        next: "save it with `byz policy NAME --epoch 0 > policy` and add `--policy policy`, or remove \
               them, and BYZANTINE_CHECKPOINT and BYZANTINE_EPOCHS",
    })
}

/// The policy of this epoch, or else the first, from which the client follows. The latest one
/// leaves out retired keys. A client that `signs` also needs the origin of the first.
async fn fetch(
    kubectl: &Kubectl,
    name: &str,
    epoch: u64,
    signs: bool,
) -> Result<Fetched, CliError> {
    let [latest, first] = [epoch, 0].map(|epoch| names::epoch_config_map(name, epoch));
    let mut words = vec!["configmaps", &latest, &first];
    words.dedup();
    let found = kubectl.get(&words).await;
    let found = found.map_err(|error| refused(name, &error))?;
    let named = |wanted: &str| {
        let mut maps = items(&found["items"]).chain([&found]);
        maps.find(|it| name_of(it) == wanted)
    };
    let missing = |map: &str| {
        let next = "wait until `kubectl get bzs` shows the phase Ready, or add --policy FILE";
        unreachable(name, format!("the ConfigMap {map} is missing"), next)
    };
    let map = named(&latest).or_else(|| named(&first));
    let policy = policy_in(map.ok_or_else(|| missing(&latest))?)?;
    let mut origin = None;
    if signs {
        let first = policy_in(named(&first).ok_or_else(|| missing(&first))?)?;
        origin = Some(first.origin().clone());
    }
    Ok(Fetched { policy, origin })
}

fn policy_in(map: &Value) -> Result<Policy, CliError> {
    let text = map["data"]["policy"].as_str().unwrap_or_default();
    Ok(Policy::parse(text).map_err(|source| ClientError::Policy {
        location: format!("the key `policy` of the ConfigMap {}", name_of(map)),
        source,
    })?)
}

fn refused(name: &str, error: &KubectlError) -> CliError {
    let next =
        "check --context, and that you may get byzantineservices and configmaps, and list pods";
    unreachable(name, error.cause(), error.next_step(next))
}

fn unreachable(name: &str, why: impl Into<String>, next: &'static str) -> CliError {
    let (name, why) = (name.to_owned(), why.into());
    ClusterError::Unreachable { name, why, next }.into()
}
