//! Does for a stateless app without the library what that does with the upstreams' variables.

use byzantine_config::Upstream;
use byzantine_resource::{Determinism, StateType};
use serde_json::{Value, json};

use super::{Revision, Subject, specs};
use crate::shared::containers::{self, APP};

/// Marks a pod that has them.
const ANNOTATION: &str = "byzantine.dev/upstream-hosts";

impl Revision {
    /// Gives each upstream its own host, and keeps those from a proxy.
    pub(crate) fn add_upstream_hosts(&mut self, subject: Subject<'_>) {
        let spec = &subject.service.spec;
        let is_plain =
            spec.app.state.kind == StateType::None && spec.app.determinism() == Determinism::Own;
        if !is_plain || spec.outbound.upstreams.is_empty() {
            return;
        }
        self.template["metadata"]["annotations"][ANNOTATION] = json!("true");
        let app = containers::named_mut(&mut self.template["spec"], APP);
        let has_sources = !app["envFrom"].is_null();
        let env = app["env"]
            .as_array_mut()
            .expect("it has the upstreams' variables");
        for (upstream, host) in spec.outbound.ports().zip(Upstream::hosts()) {
            for variable in env.iter_mut().filter(|it| it["value"] == upstream.url()) {
                variable["value"] = json!(upstream.url_at(host));
            }
        }
        let given = |name: &str| {
            let own = env
                .iter()
                .find(|it| it["name"] == name)
                .map(|it| &it["value"]);
            // The kubelet expands what `envFrom` has, and leaves the rest, which matches no host.
            let inherited = || has_sources.then(|| "$(no_proxy),$(NO_PROXY)".to_owned());
            own.and_then(Value::as_str)
                .map(str::to_owned)
                .or_else(inherited)
        };
        for (name, value) in Upstream::proxy_exemptions(spec.outbound.upstreams.len(), given) {
            match env.iter_mut().find(|it| it["name"] == name) {
                Some(own) if own["valueFrom"].is_null() => own["value"] = json!(value),
                Some(_) => {}
                None => env.push(json!(specs::variable(&name, &value))),
            }
        }
    }

    /// Whether they were added.
    pub(crate) fn has_upstream_hosts(&self) -> bool {
        !self.template["metadata"]["annotations"][ANNOTATION].is_null()
    }
}
