//! The parts of a pod that the user writes in Kubernetes' own types.
//!
//! They are added as JSON. A round trip through `k8s-openapi` would drop the fields that its version
//! does not know and turn `cpu: 1` into `"1"`, which changes the revision and so replaces the pod.

use byzantine_resource::EnvironmentVariable;
use k8s_openapi::api::core::v1::LocalObjectReference;
use serde_json::{Value, json};

use super::{AppVersion, Parts, Subject, append, placement};
use crate::shared::containers::{self, APP, SIDECAR};
use crate::shared::object::{compact, is_empty};
use crate::shared::settings::Settings;

/// Adds them to a replica's pod spec.
pub(super) fn add(pod: &mut Value, subject: Subject<'_>, app: &AppVersion, parts: &Parts) {
    let spec = &subject.service.spec;
    containers::named_mut(pod, SIDECAR)["resources"] = json!(spec.sidecar.resources);
    let container = containers::named_mut(pod, APP);
    if !spec.app.resources.is_empty() {
        container["resources"] = json!(spec.app.resources);
    }
    add_variables(&mut container["env"], &app.env);
    for (key, value) in [
        ("tolerations", json!(spec.template.tolerations)),
        ("imagePullSecrets", json!(spec.template.image_pull_secrets)),
        ("topologySpreadConstraints", placement::own_spread(subject)),
        ("affinity", json!(spec.template.affinity)),
    ] {
        if !is_empty(&value) {
            pod[key] = value;
        }
    }
    add_pull_secrets(pod, subject.settings);
    app.extras.add_to(pod);
    parts.add_settings(pod);
}

/// Adds the variables that the operator has not set.
fn add_variables(env: &mut Value, given: &[EnvironmentVariable]) {
    let own = env.as_array().cloned().unwrap_or_default();
    for variable in given {
        if own.iter().all(|it| it["name"] != variable.name) {
            append(env, compact(json!(variable)));
        }
    }
}

/// Adds the secrets for the default sidecar image after the service's own.
pub(super) fn add_pull_secrets(pod: &mut Value, settings: &Settings) {
    for name in &settings.sidecar_pull_secrets {
        let secret = json!(LocalObjectReference { name: name.clone() });
        let listed = &mut pod["imagePullSecrets"];
        if !listed.as_array().is_some_and(|own| own.contains(&secret)) {
            append(listed, secret);
        }
    }
}
