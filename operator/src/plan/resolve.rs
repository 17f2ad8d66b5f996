//! Resolves the spec before planning: folds in a pod template or the adopted Deployment, and
//! replaces references to `ConfigMap`s with immutable copies. It also names the operator's relay, with
//! an empty key.

use std::borrow::Cow;
use std::collections::BTreeMap;

use byzantine_resource::{Problem, Relay, Spec, StateType};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::config_map_copies::Copies;
use super::legacy::add_timing_variable;
use super::outcalls::add_upstream_variables;
use super::{pod_template, validation};
use crate::observe::adoption::{Record, Volume, Workload};
use crate::observe::observed::Observed;
use crate::observe::revisions::Revisions;
use crate::render::{self, Parts};
use crate::shared::containers::{self, APP};
use crate::shared::names;

const INLINE: &str = "spec.template.spec";

/// An observation with the resolved spec.
pub(crate) struct Resolved<'a> {
    pub(crate) observed: Cow<'a, Observed>,
    pub(crate) copies: Copies,
    /// The claim on which the Deployment keeps its state.
    pub(crate) volume: Option<Volume>,
}

pub(crate) fn resolve<'a>(
    observed: &'a Observed,
    workload: Option<Workload<'_>>,
    record: Option<&Record>,
) -> Result<Resolved<'a>, Vec<Problem>> {
    let mut service = observed.service.clone();
    let spec = &mut service.spec.0;
    let (mut parts, volume) = fold(spec, workload, record)?;
    spec.workload_ref = None;
    parts.extras.add_sources(&spec.app.env_from);
    parts.seed = record.and_then(|it| it.seed.clone());
    let copies = Copies::of(observed, render::originals(spec, &json!(parts.extras)));
    parts.copies.clone_from(&copies.names);
    parts.extras.connections = service.spec.app.connections;
    parts.extras.allows_direct = service.spec.outbound.allows_direct();
    let mut problems = validation::problems(&service);
    let adopted = workload.map(Workload::place);
    let outbound = &service.spec.outbound;
    problems.extend(adopted.and_then(|place| outbound.credential_in(&place, &json!(parts.extras))));
    problems.extend(changed_user(observed, &service.spec));
    problems.extend(taken_name(&parts).filter(|_| service.spec.app.readers > 0));
    if !problems.is_empty() {
        return Err(problems);
    }
    if parts != Parts::default() {
        parts.store_in(&mut service.spec.0);
    }
    add_timing_variable(&mut service.spec.0, observed);
    add_upstream_variables(&mut service.spec.0);
    let outbound = &mut service.spec.0.outbound;
    if !outbound.upstreams.is_empty() && outbound.relay.is_none() {
        outbound.relay = Some(Relay::new(render::relay::address(observed.subject()), ""));
    }
    let mut observed = Cow::Borrowed(observed);
    if service.spec != observed.service.spec {
        observed.to_mut().service = service;
    }
    Ok(Resolved {
        observed,
        copies,
        volume,
    })
}

fn fold(
    spec: &mut Spec,
    workload: Option<Workload<'_>>,
    record: Option<&Record>,
) -> Result<(Parts, Option<Volume>), Vec<Problem>> {
    let metadata = spec.template.metadata.take().unwrap_or_default();
    pod_template::fill(&mut spec.template.labels, metadata.labels);
    pod_template::fill(&mut spec.template.annotations, metadata.annotations);
    match (workload, spec.template.spec.take()) {
        (Some(workload), _) => {
            let (pod, volume) = workload.pod_for_replicas(spec).map_err(|it| vec![it])?;
            let port = record.and_then(|it| it.port);
            spec.app.port = port.unwrap_or(spec.app.port);
            let parts = pod_template::fold(spec, pod, &workload.place())?;
            spec.app.port = port.unwrap_or(spec.app.port);
            if let Some(record) = record {
                workload.add_metadata(spec, &record.services);
            }
            Ok((parts, volume))
        }
        (None, Some(pod)) => match pod_template::mistake(&pod, INLINE) {
            Some(problem) => Err(vec![problem]),
            None => Ok((pod_template::fold(spec, pod, INLINE)?, None)),
        },
        (None, None) => Ok((Parts::default(), None)),
    }
}

/// Rejects a container of the pod template that has the name of a reader.
fn taken_name(parts: &Parts) -> Option<Problem> {
    let containers = parts.extras.containers.iter();
    let containers = containers.chain(&parts.extras.init_containers);
    let mut all = containers.filter_map(|it| it["name"].as_str());
    let name = all.find(|it| names::is_reader(it))?;
    let why = format!("the pod template has a container named {name}, as a reader is");
    Some(Problem::new(
        "spec.app.readers",
        "set",
        why,
        "rename that container",
    ))
}

/// Rejects a change of a `Directory` app's user that comes from a pod template. The API server
/// checks only `spec.app.securityContext.runAsUser`.
fn changed_user(observed: &Observed, spec: &Spec) -> Option<Problem> {
    let given = &observed.service.spec;
    let is_derived = given.has_pod_template() || Record::object(observed).is_some();
    if !is_derived || spec.app.state.kind != StateType::Directory {
        return None;
    }
    let revisions = Revisions::of(observed);
    let mut assigned = (0..spec.replica_count()).filter_map(|it| revisions.assigned(it));
    let pod = &assigned.next()?.revision.template["spec"];
    let default = pod["securityContext"]["runAsUser"].as_u64();
    let before = containers::named(pod, APP)["securityContext"]["runAsUser"].as_u64();
    let now = spec.app.security_context.run_as_user.map(u64::from);
    let show = |user: Option<u64>| user.map_or("unset".to_owned(), |it| it.to_string());
    (before.or(default) != now.or(default)).then(|| {
        let why = "with Directory state, the first user owns the files on both volumes";
        let next = format!("restore the previous value, {}", show(before));
        Problem::new("the app's runAsUser", show(now), why, next)
    })
}

impl Workload<'_> {
    /// Adds the labels and annotations of the Deployment's pods to the spec. Labels that the
    /// Deployment or its Services select by are left out, because a Service that matched a replica
    /// would bypass the sidecar.
    pub(crate) fn add_metadata(self, spec: &mut Spec, services: &BTreeMap<String, Value>) {
        let body = &self.object.body["spec"];
        let read = |value| BTreeMap::<String, String>::deserialize(value).unwrap_or_default();
        let mut labels = read(self.labels());
        let selectors = services.values().map(|it| &it["selector"]);
        for selector in selectors.chain([&body["selector"]["matchLabels"]]) {
            labels.retain(|key, _| selector.get(key).is_none());
        }
        pod_template::fill(&mut spec.template.labels, labels);
        let mut annotations = read(&body["template"]["metadata"]["annotations"]);
        annotations.retain(|key, _| !key.starts_with("prometheus.io/"));
        annotations.remove("kubectl.kubernetes.io/restartedAt");
        pod_template::fill(&mut spec.template.annotations, annotations);
    }
}
