//! Annotations for the cluster autoscaler and for service meshes, and the kubelet's report of why a
//! sidecar has failed.
//!
//! They are no part of a revision, so a change to them restarts no pod.

use serde_json::{Value, json};

use super::{seed, specs};
use crate::shared::containers::{self, SIDECAR};
use crate::shared::names::{ADMIN_PORT, PEER_PORT};

/// Without it, a pod with an `emptyDir` keeps its node from being removed.
const LOCAL_VOLUMES: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";

/// Istio sends even the probes of excluded ports through its proxy. Unless that is a native sidecar,
/// it starts only after the sidecar's startup probe has passed, so the pod would never start.
const REWRITE_PROBES: &str = "sidecar.istio.io/rewriteAppHTTPProbers";

const ISTIO_INBOUND: &str = "traffic.sidecar.istio.io/excludeInboundPorts";

const INBOUND: [&str; 2] = [ISTIO_INBOUND, "config.linkerd.io/skip-inbound-ports"];

const OUTBOUND: [&str; 2] = [
    "traffic.sidecar.istio.io/excludeOutboundPorts",
    "config.linkerd.io/skip-outbound-ports",
];

/// The template with the annotations. Peers have their own TLS, and the operator may be outside the
/// mesh, so their ports bypass its proxy.
pub(super) fn added(template: &Value) -> Value {
    let volumes = template["spec"]["volumes"].as_array().into_iter().flatten();
    let local = volumes.filter(|volume| volume.get("emptyDir").is_some());
    let local = local.filter_map(|volume| volume["name"].as_str());
    let local: Vec<String> = local.map(str::to_owned).collect();
    let mut outbound = vec![PEER_PORT.to_string()];
    if template["metadata"]["labels"].get(seed::LABEL).is_some() {
        outbound.push(seed::PORT.to_string());
    }
    let inbound = [&outbound[..], &[ADMIN_PORT.to_string()]].concat();

    let probed = probed_ports(&template["spec"]);

    let mut template = template.clone();
    if !containers::named(&template["spec"], SIDECAR).is_null() {
        let sidecar = containers::named_mut(&mut template["spec"], SIDECAR);
        sidecar["terminationMessagePolicy"] = json!(specs::QUOTE_LOG);
    }
    let annotations = &mut template["metadata"]["annotations"];
    extend(annotations, LOCAL_VOLUMES, &local);
    for (keys, ports) in [(INBOUND, inbound), (OUTBOUND, outbound)] {
        for key in keys {
            extend(annotations, key, &ports);
        }
    }
    // Mutual TLS would refuse a direct probe of any other port.
    let excluded = annotations[ISTIO_INBOUND].as_str().unwrap_or_default();
    let is_excluded = |port: &String| excluded.split(',').any(|it| it == port);
    if probed.iter().all(is_excluded) && annotations.get(REWRITE_PROBES).is_none() {
        annotations[REWRITE_PROBES] = json!("false");
    }
    template
}

/// The ports to which the kubelet connects for probes and hooks.
fn probed_ports(pod: &Value) -> Vec<String> {
    let handlers = containers::all(pod).flat_map(|it| {
        let probes = ["startupProbe", "livenessProbe", "readinessProbe"].map(|key| &it[key]);
        let hooks = ["postStart", "preStop"].map(|key| &it["lifecycle"][key]);
        probes.into_iter().chain(hooks)
    });
    let actions = handlers.flat_map(|it| ["httpGet", "tcpSocket", "grpc"].map(|key| &it[key]));
    let ports = actions.filter_map(|it| it.get("port"));
    ports.map(Value::to_string).collect()
}

/// Adds items to a comma-separated list that the user may have started.
fn extend(annotations: &mut Value, key: &str, items: &[String]) {
    let given = annotations.get(key).and_then(Value::as_str);
    let given = given.unwrap_or_default().split(',').map(str::trim);
    let given = given.filter(|it| !it.is_empty() && items.iter().all(|item| item != it));
    let all: Vec<&str> = given.chain(items.iter().map(String::as_str)).collect();
    if !all.is_empty() {
        annotations[key] = json!(all.join(","));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewriting(port: &Value, given: &Value) -> Value {
        let helper = json!({"readinessProbe": {"tcpSocket": {"port": port}}});
        let template =
            json!({"metadata": {"annotations": given}, "spec": {"containers": [helper]}});
        added(&template)["metadata"]["annotations"][REWRITE_PROBES].take()
    }

    #[test]
    fn istio_rewrites_probes_only_if_one_needs_its_proxy_or_the_user_asks() {
        let (admin, other, none) = (json!(ADMIN_PORT), json!(9090), json!({}));
        assert_eq!(rewriting(&admin, &none), "false");
        assert_eq!(rewriting(&other, &none), Value::Null);
        assert_eq!(rewriting(&json!("metrics"), &none), Value::Null);
        assert_eq!(rewriting(&other, &json!({ISTIO_INBOUND: "9090"})), "false");
        assert_eq!(rewriting(&admin, &json!({REWRITE_PROBES: "true"})), "true");
    }
}
