//! Reads the Secrets that rotations have created. A backup stores each in a file of its own.

use byzantine_config::SecretName;
use byzantine_resource::names;
use serde_json::Value;

use super::catalog::LATER_SECRET_PREFIX;
use super::objects::portable;
use crate::error::CliError;
use crate::kubernetes::kubectl::{Kubectl, SERVICE_LABEL, failure, name_of};

/// The fields of a Secret that a backup keeps.
pub(crate) const FIELDS: [&str; 3] = ["type", "immutable", "data"];

/// Returns the Secrets from rotations, each with the name of its file. Fails if the Secret of the
/// serving version is missing, because no replica starts without it. Only audits need the earlier
/// ones.
pub(crate) async fn later(
    kubectl: &Kubectl,
    resource: &Value,
) -> Result<Vec<(String, Value)>, CliError> {
    let text = resource["status"]["configuration"]["text"].as_str();
    let current = text.and_then(|it| byzantine_proof::Configuration::parse(it).ok());
    let Some(serving) = current.and_then(|it| SecretName::of_label(it.app())) else {
        return Ok(Vec::new());
    };
    let name = name_of(resource);
    let (prefix, selector) = (
        names::later_secret(name, ""),
        format!("{SERVICE_LABEL}={name}"),
    );
    let mut all = kubectl.list("secrets", &selector).await?;
    let needed = format!("{prefix}{serving}");
    if all.iter().all(|it| name_of(it) != needed) {
        // A Secret that was created again by hand may lack the label.
        all.push(kubectl.get(&["secret", &needed]).await?);
    }
    if all.iter().any(Value::is_null) {
        let why = format!("the Secret {needed} is missing");
        let next = "restore it first: without it, no replica can start";
        return Err(failure(why, next));
    }
    let file = |secret: &Value| {
        let end = name_of(secret).strip_prefix(&prefix)?;
        let file = format!("{LATER_SECRET_PREFIX}{end}.json");
        Some((file, portable(secret, &FIELDS)))
    };
    Ok(all.iter().filter_map(file).collect())
}
