//! The environment variables that configure the operator.

use super::upgrade_policy::UpgradePolicy;
use crate::error::OperatorError;

/// The operator's default name in the Helm chart.
const DEFAULT_NAME: &str = "byzantine-operator";

/// The operator's configuration, from its environment variables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Environment {
    /// `POD_NAMESPACE`: the namespace in which the operator runs.
    pub namespace: String,
    /// `OPERATOR_NAME`: the name of the operator's Service, and the prefix of its Secret's name.
    pub name: String,
    /// `WATCH_NAMESPACES`: the namespaces to watch, separated by commas. Empty means all.
    pub watch_namespaces: Vec<String>,
    /// `SIDECAR_IMAGE`: the image of services that name none.
    pub sidecar_image: String,
    /// `SIDECAR_PULL_SECRETS`: pull secrets for every replica's pod, separated by commas.
    pub sidecar_pull_secrets: Vec<String>,
    /// `RELAY_IMAGE`: the image of `byz`, for the relays that the operator runs.
    pub relay_image: String,
    /// `CLUSTER_DOMAIN`: the cluster's DNS suffix.
    pub cluster_domain: String,
    /// `LOG_LEVEL`: the most verbose level that is logged.
    pub log_level: String,
    /// `LOG_FORMAT`: whether a log line is a JSON object.
    pub log_json: bool,
    /// `UPGRADE_*`: how services are upgraded to this release.
    pub upgrades: UpgradePolicy,
}

impl Environment {
    /// Reads variables; absent and empty ones are the same.
    ///
    /// # Errors
    /// [`OperatorError::Unset`] names the one that is needed and missing, and
    /// [`OperatorError::InvalidVariable`] one with an invalid value.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, OperatorError> {
        let set = |name: &str| variable(name).filter(|value| !value.is_empty());
        let needed = |name, meaning| set(name).ok_or(OperatorError::Unset { name, meaning });
        let or = |name: &str, default: &str| set(name).unwrap_or_else(|| default.to_owned());
        let list = |name: &str| {
            let text = or(name, "");
            let items = text.split(',').map(str::trim).filter(|it| !it.is_empty());
            items.map(str::to_owned).collect()
        };
        Ok(Self {
            namespace: needed("POD_NAMESPACE", "the namespace in which the operator runs")?,
            name: or("OPERATOR_NAME", DEFAULT_NAME),
            watch_namespaces: list("WATCH_NAMESPACES"),
            sidecar_image: needed("SIDECAR_IMAGE", "the default sidecar image")?,
            sidecar_pull_secrets: list("SIDECAR_PULL_SECRETS"),
            relay_image: or("RELAY_IMAGE", ""),
            cluster_domain: or("CLUSTER_DOMAIN", "cluster.local"),
            log_level: or("LOG_LEVEL", "info"),
            log_json: or("LOG_FORMAT", "json") != "text",
            upgrades: UpgradePolicy::read(set)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(variables: &[(&str, &str)]) -> Result<Environment, OperatorError> {
        let find = |name: &str| {
            let found = variables.iter().find(|(known, _)| *known == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        Environment::read(find)
    }

    #[test]
    fn namespaces_are_a_list_and_absent_ones_mean_all() {
        let needed = [("POD_NAMESPACE", "ns"), ("SIDECAR_IMAGE", "sidecar:1")];
        assert!(read(&needed).unwrap().watch_namespaces.is_empty());
        let all = [needed[0], needed[1], ("WATCH_NAMESPACES", "a, b,")];
        assert_eq!(read(&all).unwrap().watch_namespaces, ["a", "b"]);
    }

    #[test]
    fn what_is_missing_is_named() {
        let error = read(&[("POD_NAMESPACE", "ns"), ("SIDECAR_IMAGE", "")]).unwrap_err();
        assert!(error.to_string().contains("SIDECAR_IMAGE"), "{error}");
    }
}
