//! The pods that copy a Deployment's data, and what they report.

use kube::ResourceExt as _;
use serde_json::Value;

use crate::action::Action;
use crate::observe::adoption::Record;
use crate::observe::observed::Observed;
use crate::observe::pod::PodView;
use crate::plan::objects;
use crate::render::seed;
use crate::render::seed_pods::{self, COPIER, EXPORTER};
use crate::shared::containers;
use crate::shared::object::{Existing, Kind, Object};
use crate::shared::quotation::quoted;

/// The progress of the container that reads or replaces the files on the Deployment's volume.
pub(super) enum Outcome {
    /// The container has not finished. The text says why, as a suffix for a status message.
    Pending(String),
    /// The container has failed, with this last line of output.
    Failed(String),
    /// The container has succeeded, with this termination message.
    Done(String),
}

/// The pod that mounts the Deployment's volume.
pub(super) fn pod_name(observed: &Observed) -> String {
    format!("{}-0", seed::name(&observed.service.name_any()))
}

/// Creates or repairs the objects through which the pods reach each other.
pub(super) fn network(observed: &Observed, record: &Record) -> Vec<Action> {
    let volume = record.volume.as_ref();
    let wanted = volume.map(|_| seed_pods::network(observed.subject()));
    let wanted = wanted.unwrap_or_default();
    let mut actions = Vec::new();
    if wanted.iter().all(|it| it.kind != Kind::NetworkPolicy) {
        let name = seed::name(&observed.service.name_any());
        actions.extend(objects::delete_owned(observed, Kind::NetworkPolicy, &name));
    }
    actions.extend(wanted.into_iter().filter_map(|it| apply(observed, it)));
    actions
}

/// Applies a `StatefulSet`, and then replaces its pod if that is from another template.
pub(super) fn keep(observed: &Observed, set: Object) -> Vec<Action> {
    let annotations = &set.body["spec"]["template"]["metadata"]["annotations"];
    let wanted = annotations[seed_pods::TEMPLATE_ANNOTATION].as_str();
    let pod = pod_of(observed, &set.name).filter(|it| !it.is_going());
    let stale = pod.filter(|it| it.annotation(seed_pods::TEMPLATE_ANNOTATION) != wanted);
    let stale = stale.map(|pod| objects::delete(Kind::Pod, pod));
    apply(observed, set).into_iter().chain(stale).collect()
}

/// Deletes the `StatefulSet` of the pod on the Deployment's volume.
pub(super) fn removal(observed: &Observed) -> Vec<Action> {
    let name = seed::name(&observed.service.name_any());
    Vec::from_iter(objects::delete_owned(observed, Kind::StatefulSet, &name))
}

/// The outcome of the `copy` command with that name.
pub(super) fn outcome(observed: &Observed, command: &str) -> Outcome {
    let pod = pod_of(observed, &seed::name(&observed.service.name_any()));
    let runs = |pod: &&Existing| containers::named(&pod.body["spec"], COPIER)["args"][1] == command;
    let Some(pod) = pod.filter(runs).filter(|it| !it.is_going()) else {
        return Outcome::Pending(format!("; waiting for the pod {}", pod_name(observed)));
    };
    let container = containers::status_of(&pod.body["status"], COPIER);
    let ended = &container["state"]["terminated"];
    if ended["exitCode"] == 0 {
        return Outcome::Done(quoted(ended["message"].as_str().unwrap_or_default()));
    }
    if let Some(cause) = failure(container) {
        return Outcome::Failed(cause);
    }
    Outcome::Pending(match PodView::of(pod).trouble {
        Some(trouble) => format!("; pod {}: {trouble}", pod.name()),
        None => format!("; see {}", observed.log_command(pod.name(), COPIER)),
    })
}

/// Why the exporter in a `StatefulSet`'s pod has failed.
pub(super) fn failure_in(observed: &Observed, set: &str) -> Option<String> {
    let pod = pod_of(observed, set)?;
    pod.annotation(seed_pods::TEMPLATE_ANNOTATION)?;
    let container = containers::status_of(&pod.body["status"], EXPORTER);
    failure(container).filter(|_| container["ready"] != true)
}

/// The last line of output of a failed container, even if the container has restarted since.
fn failure(container: &Value) -> Option<String> {
    let ends = ["state", "lastState"].map(|key| &container[key]["terminated"]);
    let ended = ends
        .into_iter()
        .find(|it| it["exitCode"].as_i64() > Some(0))?;
    let words = ended["message"].as_str().and_then(|it| it.lines().last());
    let words = words.filter(|_| ended["exitCode"] == 1);
    Some(quoted(
        words.or(ended["reason"].as_str()).unwrap_or_default(),
    ))
}

fn apply(observed: &Observed, object: Object) -> Option<Action> {
    match observed.object(object.kind, &object.name) {
        None => Some(Action::Apply { object, uid: None }),
        Some(existing) if observed.owns(existing) => objects::change(object, existing),
        Some(_) => None,
    }
}

fn pod_of<'a>(observed: &'a Observed, set: &str) -> Option<&'a Existing> {
    let pod = observed.object(Kind::Pod, &format!("{set}-0"))?;
    let set = observed.object(Kind::StatefulSet, set)?;
    (observed.owns(set) && pod.controller() == Some(set.uid())).then_some(pod)
}
