//! Folds a pod template into `spec.app` and `spec.template`. Fields that the spec sets itself take
//! precedence.

mod container;
mod schema;
mod volumes;

use std::collections::BTreeMap;

use byzantine_resource::{Problem, Spec};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::render::Parts;
use crate::shared::containers::app_index;
use crate::shared::object::is_empty;

pub(crate) use schema::mistake;

type Fields = Map<String, Value>;

/// Settings that would give the app access to the node, or to the sidecar's keys.
const UNSAFE: [&str; 4] = ["hostIPC", "hostNetwork", "hostPID", "shareProcessNamespace"];

/// Settings that a `StatefulSet` decides, or that are aliases.
const IGNORED: [&str; 4] = ["hostname", "restartPolicy", "serviceAccount", "subdomain"];

/// The fields of a pod's security context that apply to replicas as they are.
const SHARED_SECURITY: [&str; 5] = [
    "appArmorProfile",
    "seLinuxOptions",
    "seccompProfile",
    "supplementalGroups",
    "sysctls",
];

/// A pod template while it is being folded.
struct Folding<'a> {
    spec: &'a mut Spec,
    /// The location of the pod spec, for error messages.
    place: &'a str,
    parts: Parts,
    problems: Vec<Problem>,
}

/// Moves what `spec` has fields for into them, and returns the rest of the pod spec.
pub(crate) fn fold(spec: &mut Spec, pod: Value, place: &str) -> Result<Parts, Vec<Problem>> {
    let app = app_index(
        &pod,
        spec.workload_ref.is_some() || spec.app.image.is_empty(),
    );
    let mut pod = fields(pod);
    let mut folding = Folding {
        spec,
        place,
        parts: Parts::default(),
        problems: Vec::new(),
    };
    let mut containers: Vec<Value> = folding.take(&mut pod, "containers");
    let mut init_containers: Vec<Value> = folding.take(&mut pod, "initContainers");
    let volumes = folding.take(&mut pod, "volumes");
    folding.volumes(volumes, app, &mut containers, &mut init_containers);
    let security = folding.take(&mut pod, "securityContext");
    if let Some(index) = app {
        folding.app(fields(containers.remove(index)));
    }
    folding.security(security);
    folding.helpers(containers, init_containers);
    folding.placement(&mut pod);
    folding.settings(pod);
    if folding.problems.is_empty() {
        Ok(folding.parts)
    } else {
        Err(folding.problems)
    }
}

/// Adds the entries that `own` lacks.
pub(crate) fn fill(own: &mut BTreeMap<String, String>, given: BTreeMap<String, String>) {
    for (key, value) in given {
        own.entry(key).or_insert(value);
    }
}

fn fields(value: Value) -> Fields {
    match value {
        Value::Object(fields) => fields,
        _ => Fields::new(),
    }
}

/// Sets a field that the spec leaves empty.
fn default_to<T: Default + PartialEq>(own: &mut T, given: T) {
    if *own == T::default() {
        *own = given;
    }
}

impl Folding<'_> {
    fn refuse(&mut self, field: &str, given: impl std::fmt::Display, why: &str, next_step: &str) {
        let path = format!("{}.{field}", self.place);
        self.problems
            .push(Problem::new(path, given, why, next_step));
    }

    /// Removes a field, and returns its value.
    fn take<T: DeserializeOwned + Default>(&mut self, from: &mut Fields, key: &str) -> T {
        let value = from.remove(key).filter(|it| !it.is_null());
        let read = value.map_or_else(|| Ok(T::default()), serde_json::from_value);
        read.unwrap_or_else(|error| {
            self.refuse(key, "invalid", &error.to_string(), "correct that value");
            T::default()
        })
    }

    /// Applies the pod's security context. Its user and group become the app's; the sidecar keeps
    /// its own user, and the volumes keep their group.
    fn security(&mut self, mut security: Fields) {
        self.identity(&mut security, "securityContext");
        self.check_profiles(&security, "securityContext");
        security.retain(|key, _| SHARED_SECURITY.contains(&key.as_str()));
        if !security.is_empty() {
            let settings = &mut self.parts.settings;
            settings.insert("securityContext".to_owned(), security.into());
        }
    }

    fn check_profiles(&mut self, security: &Fields, place: &str) {
        for profile in ["appArmorProfile", "seccompProfile"] {
            if security
                .get(profile)
                .is_some_and(|it| it["type"] == "Unconfined")
            {
                let why = "containers beside a replica's keys must be confined";
                self.refuse(
                    &format!("{place}.{profile}.type"),
                    "Unconfined",
                    why,
                    "remove it",
                );
            }
        }
    }

    fn identity(&mut self, security: &mut Fields, place: &str) {
        let user = self.take(security, "runAsUser");
        let group = self.take(security, "runAsGroup");
        let own = &mut self.spec.app.security_context;
        default_to(&mut own.run_as_group, group);
        if own.run_as_user.is_none() && user == Some(0) {
            let next = "run it as a user who owns its files, or set \
                        spec.app.securityContext.runAsUser to 0";
            let why = "replicas do not run as root by default";
            self.refuse(&format!("{place}.runAsUser"), 0, why, next);
        } else {
            default_to(&mut own.run_as_user, user);
        }
    }

    fn placement(&mut self, pod: &mut Fields) {
        let mut own = self.spec.template.clone();
        let account = self.take(pod, "serviceAccountName");
        default_to(&mut own.service_account_name, account);
        let secrets = self.take(pod, "imagePullSecrets");
        default_to(&mut own.image_pull_secrets, secrets);
        fill(&mut own.node_selector, self.take(pod, "nodeSelector"));
        default_to(&mut own.tolerations, self.take(pod, "tolerations"));
        default_to(&mut own.affinity, self.take(pod, "affinity"));
        let spread = self.take(pod, "topologySpreadConstraints");
        default_to(&mut own.topology_spread_constraints, spread);
        let priority = self.take(pod, "priorityClassName");
        default_to(&mut own.priority_class_name, priority);
        let runtime = self.take(pod, "runtimeClassName");
        default_to(&mut own.runtime_class_name, runtime);
        let grace: u32 = self.take(pod, "terminationGracePeriodSeconds");
        own.termination_grace_period_seconds = own.termination_grace_period_seconds.max(grace);
        self.spec.template = own;
    }

    fn settings(&mut self, pod: Fields) {
        for (key, value) in pod {
            if UNSAFE.contains(&key.as_str()) {
                if value == true {
                    let why = "the app must not reach the node, or the sidecar's keys";
                    self.refuse(&key, true, why, "remove it");
                }
            } else if key == "nodeName" {
                let why = "all replicas would fail with that node";
                self.refuse(&key, value, why, "remove it, or use a nodeSelector");
            } else if !IGNORED.contains(&key.as_str()) && !is_empty(&value) {
                self.parts.settings.insert(key, value);
            }
        }
    }
}
