//! The probes of a template's other containers that go to the app's port.
//!
//! The kubelet sends them to the pod's address, where an app with the preloaded library does not
//! listen. They would also bypass the order of requests. So they ask the sidecar about the app.

use byzantine_resource::{Application, Determinism};
use serde_json::{Value, json};

use crate::shared::names;

/// Each kind of probe, and the sidecar's path that takes its place.
const PATHS: [(&str, &str); 3] = [
    ("startupProbe", "/livez"),
    ("livenessProbe", "/livez"),
    ("readinessProbe", "/readyz"),
];

/// The ways in which a probe reaches a port.
const HANDLERS: [&str; 3] = ["httpGet", "tcpSocket", "grpc"];

/// Sends those probes of a pod spec to the sidecar.
pub(super) fn redirect(pod: &mut Value, app: &Application) {
    if app.determinism() != Determinism::Provided {
        return;
    }
    for list in ["containers", "initContainers"] {
        for container in pod[list].as_array_mut().into_iter().flatten() {
            for (kind, path) in PATHS {
                let reaches = |it: &&str| reaches(container, &container[kind][*it], app.port);
                let handler = HANDLERS.into_iter().find(reaches);
                let probe = container.get_mut(kind).and_then(Value::as_object_mut);
                if let Some((probe, handler)) = probe.zip(handler) {
                    probe.remove(handler);
                    let request = json!({"path": path, "port": names::ADMIN_PORT});
                    probe.insert("httpGet".to_owned(), request);
                }
            }
        }
    }
}

/// Whether a handler goes to that port of the pod. A port's name is one of its own container's.
fn reaches(container: &Value, handler: &Value, port: u32) -> bool {
    let mut declared = container["ports"].as_array().into_iter().flatten();
    let given = &handler["port"];
    let is_named = |it: &Value| it["name"] == *given && it["containerPort"] == port;
    handler["host"].is_null() && (*given == port || (given.is_string() && declared.any(is_named)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_probes_of_the_apps_port_go_to_the_sidecar() {
        let mut app = Application::new("shop");
        let other = json!({
            "ports": [{"name": "metrics", "containerPort": 9100}],
            "readinessProbe": {"httpGet": {"port": "metrics"}},
            "livenessProbe": {"tcpSocket": {"port": app.port, "host": "192.0.2.1"}},
        });
        let watcher = |readiness: Value, liveness: Value| {
            json!({
                "ports": [{"name": "web", "containerPort": 8080}],
                "readinessProbe": {"httpGet": readiness, "periodSeconds": 7},
                "livenessProbe": liveness,
            })
        };
        let given = watcher(json!({"port": "web"}), json!({"tcpSocket": {"port": 8080}}));
        let original = json!({"containers": [other], "initContainers": [given]});
        let mut pod = original.clone();
        app.determinism = Some(Determinism::Own);
        redirect(&mut pod, &app);
        assert_eq!(pod, original);

        app.determinism = Some(Determinism::Provided);
        redirect(&mut pod, &app);
        let admin = |path| json!({"path": path, "port": 15082});
        let expected = watcher(admin("/readyz"), json!({"httpGet": admin("/livez")}));
        assert_eq!(
            pod,
            json!({"containers": [other], "initContainers": [expected]})
        );
    }
}
