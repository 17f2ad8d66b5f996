//! What the operator reports in a service's resource.

use std::time::Duration;

use byzantine_status::GroupSize;
use serde::{Deserialize, Serialize};

use super::{Kubectl, REQUEST_TIMEOUT, RESOURCE, is_service_name};
use crate::error::CliError;
use crate::kubernetes::error::ClusterError;

/// The operator confirms a status about once a minute.
const STALE_AFTER: Duration = Duration::from_mins(2);

/// A condition of the resource.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Condition {
    #[serde(rename = "type")]
    pub(crate) kind: String,
    pub(crate) status: String,
    pub(crate) reason: String,
    pub(crate) message: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Resource {
    status: ResourceStatus,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ResourceStatus {
    /// When the operator last confirmed the conditions. Earlier operators do not say.
    pub(crate) checked_at: Option<String>,
    pub(crate) members: Vec<Member>,
    pub(crate) conditions: Vec<Condition>,
    replicas: usize,
    fault_tolerance: Option<usize>,
}

impl ResourceStatus {
    /// The size of the membership, once the operator has recorded it.
    pub(crate) fn size(&self) -> Option<GroupSize> {
        GroupSize::new(self.replicas, self.fault_tolerance?)
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Member {
    pub(crate) pod: Option<String>,
    pub(crate) remote: bool,
    pub(crate) message: String,
}

/// The age of a status with that `checkedAt`, if it is too old to be believed.
pub(crate) fn stale_for(checked_at: Option<&str>) -> Option<humantime::Duration> {
    let age = humantime::parse_rfc3339(checked_at?).ok()?.elapsed().ok()?;
    (age >= STALE_AFTER).then(|| Duration::from_secs(age.as_secs()).into())
}

/// The pod of each member, if it has one in this cluster.
pub(crate) async fn pods(kubectl: &Kubectl, name: &str) -> Result<Vec<Option<String>>, CliError> {
    let members = status(kubectl, name).await?.members;
    Ok(members.into_iter().map(|it| it.pod).collect())
}

pub(crate) async fn status(kubectl: &Kubectl, name: &str) -> Result<ResourceStatus, CliError> {
    let words = ["get", RESOURCE, name, "--output=json"];
    let output = kubectl.run_within(&words, REQUEST_TIMEOUT).await;
    let output = output.map_err(|error| ClusterError::NoStatus {
        why: error.cause(),
        next: error.next_step(
            "check the name, --namespace and --context; `kubectl get bzs -A` lists the services",
        ),
    })?;
    let resource = byzantine_cli_base::output::foreign::object::<Resource>(&output.stdout);
    Ok(resource
        .map(|it| it.status)
        .map_err(|error| ClusterError::NoStatus {
            why: format!("its output is not a ByzantineService: {error}"),
            next: "use the byz of the operator's release",
        })?)
}

/// Parses the name of a service.
pub(crate) fn resource_name(text: &str) -> Result<String, &'static str> {
    is_service_name(text)
        .then(|| text.to_owned())
        .ok_or("a service's name has lowercase letters, digits and dashes")
}

/// Parses the name of a service, for a command that finds local services with `options`.
pub(crate) fn resource_name_or(
    options: &'static str,
) -> impl Fn(&str) -> Result<String, String> + Clone + Send + Sync {
    move |text| {
        resource_name(text)
            .map_err(|rule| format!("{rule}; for a service on this machine, use {options}"))
    }
}
