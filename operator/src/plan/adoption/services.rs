//! Finds the Services that select a Deployment's pods, and redirects them. Only their selectors and
//! target ports change.

use std::collections::BTreeMap;

use byzantine_resource::Problem;
use kube::ResourceExt as _;
use serde_json::{Value, json};

use super::deployment::partial;
use crate::action::Action;
use crate::observe::adoption::{Record, Workload};
use crate::observe::observed::Observed;
use crate::shared::names;
use crate::shared::object::{Existing, Kind, items};

/// Where the adopted Services lead.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    /// To no pod, while the data is being copied.
    Nowhere,
    Replicas,
    Deployment,
}

/// The Services that select a Deployment's pods.
#[derive(Default)]
pub(super) struct SelectingServices {
    /// The selector and ports of each.
    pub(super) originals: BTreeMap<String, Value>,
    /// The container port to which they lead.
    pub(super) port: Option<u32>,
}

/// Updates each adopted Service that does not point at `to` yet.
pub(super) fn route(observed: &Observed, record: &Record, to: Route) -> Vec<Action> {
    let name = observed.service.name_any();
    let change = |(service, original): (&String, &Value)| {
        let existing = observed.object(Kind::Service, service)?;
        let spec = &existing.body["spec"];
        let selector = match to {
            Route::Nowhere => json!({"byzantine.dev/waiting-for": name}),
            Route::Replicas => json!(names::selector(&name)),
            Route::Deployment => original["selector"].clone(),
        };
        let mut ports = items(&spec["ports"]).to_vec();
        for port in &mut ports {
            let before = items(&original["ports"]).iter();
            let before = before
                .clone()
                .find(|it| it["port"] == port["port"])
                .or(before.last());
            port["targetPort"] = match before.filter(|_| to == Route::Deployment) {
                Some(before) => before["targetPort"].clone(),
                None => json!(names::HTTP_PORT),
            };
        }
        let differs = spec["selector"] != selector || items(&spec["ports"]) != ports;
        let body = json!({"spec": {"selector": selector, "ports": ports}});
        differs.then(|| partial(Kind::Service, existing, body))
    };
    record.services.iter().filter_map(change).collect()
}

pub(super) fn find(
    observed: &Observed,
    workload: Workload<'_>,
) -> Result<SelectingServices, Problem> {
    let mut found = SelectingServices::default();
    let all = observed.all(Kind::Service);
    for service in all.filter(|it| selects(it, workload.labels())) {
        let spec = &service.body["spec"];
        let place = format!("Service {}", service.name());
        if spec["clusterIP"] == "None" {
            let why = "its clients connect to the app's own port, and would bypass the sidecars";
            let next = "delete it, or give it a cluster IP";
            return Err(Problem::new(place, "headless", why, next));
        }
        let mut others = workload.neighbours().filter(|pod| !workload.made(pod));
        if let Some(pod) = others.find(|it| selects(service, &it.body["metadata"]["labels"])) {
            let why = format!(
                "it also selects the pod {}, which would be cut off",
                pod.name()
            );
            return Err(Problem::new(place, "shared", why, "narrow its selector"));
        }
        for port in items(&spec["ports"]) {
            let target = target(port, workload.app());
            if target.is_none() || found.port.is_some_and(|it| Some(it) != target) {
                let why = "replicas serve HTTP on one TCP port of the app's container";
                let next = "remove the other ports from the Deployment's Services";
                let given = format!("a Service of another port, {}", port["targetPort"]);
                return Err(Problem::new(place, given, why, next));
            }
            found.port = target;
        }
        let original = json!({"selector": spec["selector"], "ports": spec["ports"]});
        found.originals.insert(service.name().to_owned(), original);
    }
    Ok(found)
}

fn selects(service: &Existing, labels: &Value) -> bool {
    let selector = service.body["spec"]["selector"].as_object();
    let selector = selector.filter(|it| !it.is_empty());
    selector.is_some_and(|it| it.iter().all(|(key, value)| labels[key] == *value))
}

/// The number of the TCP port to which a Service's port leads.
fn target(port: &Value, app: &Value) -> Option<u32> {
    let named = items(&app["ports"])
        .iter()
        .find(|it| it["name"] == port["targetPort"]);
    let number = named.map_or(&port["targetPort"], |it| &it["containerPort"]);
    let number = number.as_u64().filter(|_| port["protocol"] == "TCP");
    u32::try_from(number?).ok()
}
