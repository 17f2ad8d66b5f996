//! Checks that the namespace of a restore has no objects of a service with the same name.
//!
//! Such objects may belong to another service, reached with a wrong `--namespace` or `--context`.
//! So the error does not always advise deleting them.

use byzantine_resource::names::{self, RECORD_ANNOTATION};
use serde_json::Value;

use super::catalog::{Catalog, SECRET_FILE};
use crate::error::CliError;
use crate::kubernetes::kubectl::{
    Kubectl, RESOURCE, SERVICE_LABEL, annotation, failure, has_condition, name_of,
};

pub(crate) async fn check_empty(kubectl: &Kubectl, catalog: &Catalog) -> Result<(), CliError> {
    let (name, namespace) = (catalog.name.as_str(), kubectl.confirmed_namespace());
    // The user may lack the right to read namespaces.
    if let Ok(Value::Null) = kubectl.get(&["namespace", namespace]).await {
        let why = format!("namespace {namespace} does not exist");
        return Err(failure(why, "create it with `kubectl create namespace`"));
    }
    let (secret, selector) = (names::secret(name), format!("{SERVICE_LABEL}={name}"));
    let (resource, secret) = ([RESOURCE, name], ["secret", &secret]);
    let (resource, secret, others) = tokio::try_join!(
        kubectl.get(&resource),
        kubectl.get(&secret),
        kubectl.list("persistentvolumeclaims,pods,configmaps", &selector),
    )?;
    let named = [&resource, &secret].into_iter().filter(|it| !it.is_null());
    let mut left: Vec<_> = named.map(reference).collect();
    for (_, later) in catalog.later_secrets() {
        let found = kubectl.get(&["secret", &later]).await?;
        left.extend((!found.is_null()).then(|| reference(&found)));
    }
    let Some(first) = left.first().cloned().or(others.first().map(reference)) else {
        return Ok(());
    };
    if !others.is_empty() {
        left.push(format!("pvc,pods,configmaps -l {selector}"));
    }
    let options = kubectl.options();
    let delete = |what| format!("\n    kubectl delete {options} {what}");
    let commands = left.iter().map(delete).collect::<Vec<_>>().concat();
    let later = "Claims may hold newer data than the backup, so save what you need first:";
    let next = match is_of_backup(&resource, &others, &catalog.genesis) {
        Some(false) => format!(
            "this {name} is not the service of the backup; check --namespace and --context, or \
             choose another namespace"
        ),
        _ if has_condition(&resource, "Ready") => format!(
            "this {name} is ready, and may hold newer data than the backup; check --namespace and \
             --context, and whether it needs a restore"
        ),
        Some(true) => format!(
            "choose another namespace, or delete what is left of {name}. The backup has its \
             Secret. {later}{commands}"
        ),
        None => format!(
            "nothing shows whether this {name} is the service of the backup; check --namespace and \
             --context, and that the Secret {name}-randomness has the data of the backup's \
             {SECRET_FILE}, before you delete it. {later}{commands}"
        ),
    };
    let why = format!("namespace {namespace} is not empty: it has {first}");
    Err(failure(why, next))
}

/// Returns whether the resource's status and the records on all claims have this genesis digest, or
/// `None` if there is neither a status nor a record.
fn is_of_backup(resource: &Value, others: &[Value], genesis: &str) -> Option<bool> {
    let status = resource["status"]["membership"]["genesis"].as_str();
    let records = others.iter();
    let records = records.filter_map(|it| annotation(it, RECORD_ANNOTATION));
    let matches = records.map(|it| !genesis.is_empty() && it.contains(genesis));
    let matches = matches.chain(status.map(|it| it == genesis));
    matches.reduce(|all, it| all && it)
}

/// An object as `KIND/NAME`.
pub(crate) fn reference(object: &Value) -> String {
    let kind = object["kind"].as_str().unwrap_or_default();
    format!("{}/{}", kind.to_lowercase(), name_of(object))
}
