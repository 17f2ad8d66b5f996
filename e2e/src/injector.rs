//! A stand-in for a service mesh, which puts its own containers first in the pods of a namespace.

use serde_json::{Value, json};

use crate::cluster::{Cluster, eventually};
use crate::node::TOOL;
use crate::service::LIMIT;
use crate::{Namespace, command};

const NAME: &str = "injector";

/// Injects until it is dropped.
#[derive(Debug)]
pub struct Injector {
    cluster: Cluster,
    /// The name of the webhook's configuration, which is that of the namespace.
    name: String,
}

impl Injector {
    /// Returns once the API server calls it.
    pub fn start(namespace: &Namespace) -> Self {
        let (cluster, name) = (namespace.cluster(), namespace.name());
        let injector = Self {
            cluster,
            name: name.to_owned(),
        };
        // That of an interrupted run would refuse the pod.
        injector.remove();
        let service = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": NAME, "namespace": name},
            "spec": {"selector": {"app": NAME}, "ports": [{"port": 443, "targetPort": 8443}]},
        });
        cluster.apply(&service.to_string());
        cluster.apply(&pod(name, NAME).to_string());
        let bundle = eventually("the injector prints its certificate", LIMIT, || {
            let log = cluster.log(name, NAME, NAME);
            log.strip_suffix('\n').map(str::to_owned).ok_or(log)
        });
        cluster.apply(&configuration(name, &bundle).to_string());
        eventually("pods get a proxy", LIMIT, || {
            let words = ["create", "--filename=-", "--dry-run=server", "-o", "yaml"];
            let ran = command::run("kubectl", &words, &pod(name, "trial").to_string());
            let is_injected = ran.output.contains("native-proxy");
            is_injected.then_some(()).ok_or(ran.errors)
        });
        injector
    }

    fn remove(&self) {
        let kind = "mutatingwebhookconfiguration";
        let words = ["delete", kind, &self.name, "--ignore-not-found"];
        self.cluster.try_kubectl(&words);
    }
}

impl Drop for Injector {
    fn drop(&mut self) {
        self.remove();
    }
}

fn pod(namespace: &str, name: &str) -> Value {
    let container = json!({
        "name": NAME, "image": TOOL, "args": ["inject", format!("{NAME}.{namespace}.svc"), TOOL],
        "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
    });
    json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "namespace": namespace, "labels": {"app": name}},
        "spec": {
            "automountServiceAccountToken": false,
            "terminationGracePeriodSeconds": 1,
            "securityContext": {
                "runAsNonRoot": true, "runAsUser": 1337,
                "seccompProfile": {"type": "RuntimeDefault"},
            },
            "containers": [container],
        },
    })
}

fn configuration(namespace: &str, bundle: &str) -> Value {
    let rule = json!({
        "operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"],
    });
    json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration",
        "metadata": {"name": namespace},
        "webhooks": [{
            "name": "injector.e2e.byzantine.dev",
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "failurePolicy": "Fail",
            "timeoutSeconds": 30,
            "clientConfig": {"service": {"name": NAME, "namespace": namespace}, "caBundle": bundle},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
            "rules": [rule],
        }],
    })
}
