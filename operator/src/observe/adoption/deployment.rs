//! The Deployment that `spec.workloadRef` names.

use byzantine_resource::{Problem, Spec, StateType};
use kube::ResourceExt as _;
use serde_json::Value;

use super::record::Volume;
use crate::observe::observed::Observed;
use crate::shared::containers;
use crate::shared::object::{Existing, Kind, items};

/// On a Deployment, the service that keeps it scaled to zero.
pub(crate) const ADOPTED_ANNOTATION: &str = "byzantine.dev/adopted-by";

/// The Deployment that a service adopts.
#[derive(Clone, Copy)]
pub(crate) struct Workload<'a> {
    pub(crate) observed: &'a Observed,
    pub(crate) object: &'a Existing,
}

impl<'a> Workload<'a> {
    /// The Deployment that the spec names, if it names one.
    pub(crate) fn of(observed: &'a Observed) -> Result<Option<Self>, Problem> {
        let Some(reference) = &observed.service.spec.workload_ref else {
            return Ok(None);
        };
        let refuse =
            |why: String, next| Problem::new("spec.workloadRef", &reference.name, why, next);
        let Some(object) = observed.object(Kind::Deployment, &reference.name) else {
            let why = "this namespace has no Deployment of that name".to_owned();
            return Err(refuse(why, "create it, or correct the name"));
        };
        let adopter = object.annotation(ADOPTED_ANNOTATION);
        if let Some(other) = adopter.filter(|it| *it != observed.service.name_any()) {
            let why = format!("the service {other} has adopted that Deployment");
            return Err(refuse(why, "release it there first"));
        }
        Ok(Some(Self { observed, object }))
    }

    /// The location of the Deployment's pod spec, for error messages.
    pub(crate) fn place(self) -> String {
        format!("Deployment {}: spec.template.spec", self.object.name())
    }

    pub(crate) fn pod(self) -> &'a Value {
        &self.object.body["spec"]["template"]["spec"]
    }

    pub(crate) fn labels(self) -> &'a Value {
        &self.object.body["spec"]["template"]["metadata"]["labels"]
    }

    pub(crate) fn app(self) -> &'a Value {
        &self.pod()["containers"][containers::app_index(self.pod(), true).unwrap_or_default()]
    }

    pub(crate) fn replicas(self) -> u64 {
        self.object.body["spec"]["replicas"].as_u64().unwrap_or(1)
    }

    /// Returns the Deployment's pod spec for use by replicas, and its state volume. The spec lacks
    /// that volume, and the spread and anti-affinity rules, which refer to the Deployment's labels.
    pub(crate) fn pod_for_replicas(self, spec: &Spec) -> Result<(Value, Option<Volume>), Problem> {
        let (mut pod, state) = (self.pod().clone(), self.state(spec)?);
        pod["topologySpreadConstraints"] = Value::Null;
        if let Some(Value::Object(affinity)) = pod.get_mut("affinity") {
            affinity.remove("podAntiAffinity");
        }
        let Some((name, volume)) = state else {
            return Ok((pod, None));
        };
        let app = containers::app_index(&pod, true).unwrap_or_default();
        let remove = |list: &mut Value| {
            *list = items(list)
                .iter()
                .filter(|it| it["name"] != *name)
                .cloned()
                .collect();
        };
        remove(&mut pod["volumes"]);
        remove(&mut pod["containers"][app]["volumeMounts"]);
        Ok((pod, Some(volume)))
    }

    /// The name and the claim of the Deployment's state volume. Fails if they do not match
    /// `spec.app.state`.
    fn state(self, spec: &Spec) -> Result<Option<(&'a Value, Volume)>, Problem> {
        let state = &spec.app.state;
        let mismatch = |why: String, wanted: &str| {
            let next = format!("delete this resource, and create it with {wanted}");
            Problem::new("spec.app.state.type", state.kind.as_str(), why, next)
        };
        let Some((volume, mount)) = self.mounted_claim()? else {
            let why = "the Deployment has no writable claim, and other files vanish with its pods";
            let wanted = "None or Memory state, or move the data to a claim first";
            let problem = state
                .kind
                .has_volume()
                .then(|| mismatch(why.to_owned(), wanted));
            return problem.map_or(Ok(None), Err);
        };
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let claim = text(&volume["persistentVolumeClaim"]["claimName"]);
        let path = text(&mount["mountPath"]);
        let path = path.trim_end_matches('/');
        if state.kind != StateType::Directory || state.path.as_deref() != Some(path) {
            let why = format!("the Deployment keeps its data in {path}, on the claim {claim}");
            let wanted = format!("`app: {{state: {{type: Directory, path: {path}}}}}`");
            return Err(mismatch(why, &wanted));
        }
        let sub_path = mount["subPath"].as_str().map(str::to_owned);
        Ok(Some((&volume["name"], Volume { claim, sub_path })))
    }

    /// The only claim that is mounted for writing, and its only mount.
    fn mounted_claim(self) -> Result<Option<(&'a Value, &'a Value)>, Problem> {
        let containers = ["containers", "initContainers"].map(|it| items(&self.pod()[it]));
        let mounts_of = |volume: &'a Value| {
            let all = containers.into_iter().flatten();
            let all = all.flat_map(|it| items(&it["volumeMounts"]));
            all.filter(move |mount| mount["name"] == volume["name"])
        };
        let claims = items(&self.pod()["volumes"]).iter().filter(|volume| {
            let claim = volume.get("persistentVolumeClaim");
            claim.is_some_and(|it| it["readOnly"] != true)
                && mounts_of(volume).any(|mount| mount["readOnly"] != true)
        });
        let claims: Vec<&Value> = claims.collect();
        let refuse = |given, why, next| Problem::new(self.place() + ".volumes", given, why, next);
        let [volume] = claims[..] else {
            let given = format!("{} writable claims", claims.len());
            let why = "a replica keeps its state in one directory";
            let problem = refuse(given, why, "move the data to one claim");
            return if claims.is_empty() {
                Ok(None)
            } else {
                Err(problem)
            };
        };
        let own = items(&self.app()["volumeMounts"]);
        match mounts_of(volume).collect::<Vec<_>>()[..] {
            [mount] if own.contains(mount) && mount.get("subPathExpr").is_none() => {
                Ok(Some((volume, mount)))
            }
            _ => Err(refuse(
                format!("a shared claim, {}", volume["name"]),
                "replicas restore their files, so only the app may use them, at one fixed path",
                "mount the claim once, in the app's container and without subPathExpr",
            )),
        }
    }

    /// Whether one of the Deployment's `ReplicaSet`s created the pod.
    pub(crate) fn made(self, pod: &Existing) -> bool {
        let hash = pod.label("pod-template-hash").unwrap_or_default();
        let set = format!("{}-{hash}", self.object.name());
        let owners = items(&pod.body["metadata"]["ownerReferences"]);
        owners
            .iter()
            .any(|it| it["kind"] == "ReplicaSet" && it["name"] == set)
    }

    /// The pods of the namespace that may still run, as far as they were observed.
    pub(crate) fn neighbours(self) -> impl Iterator<Item = &'a Existing> {
        self.observed.all(Kind::Pod).filter(|pod| {
            let phase = pod.body["status"]["phase"].as_str();
            !matches!(phase, Some("Succeeded" | "Failed"))
        })
    }

    /// The pods that mount a claim.
    pub(crate) fn users_of(self, claim: &str) -> impl Iterator<Item = &'a Existing> {
        self.neighbours().filter(move |pod| {
            let mut volumes = items(&pod.body["spec"]["volumes"]).iter();
            volumes.any(|it| it["persistentVolumeClaim"]["claimName"] == claim)
        })
    }

    /// Names a pod other than `own`, or the Deployment, that may still write to the claim.
    pub(crate) fn writer(self, claim: &str, own: &str) -> Option<String> {
        let pod = self.users_of(claim).find(|it| it.name() != own);
        let pod = pod.map(|it| format!("pod {}", it.name()));
        let has_pods = self.object.body["status"]["replicas"].as_u64() > Some(0);
        let is_stopped = self.is_held() && self.is_observed() && !has_pods;
        pod.or((!is_stopped).then(|| format!("Deployment {}", self.object.name())))
    }

    /// Whether this service has scaled the Deployment to zero.
    pub(crate) fn is_held(self) -> bool {
        self.is_marked() && self.replicas() == 0
    }

    /// Whether the Deployment has been released, and has an available pod unless it is scaled to
    /// zero.
    pub(crate) fn is_serving(self) -> bool {
        let available = self.object.body["status"]["availableReplicas"].as_u64() > Some(0);
        !self.is_marked() && self.is_observed() && (available || self.replicas() == 0)
    }

    pub(crate) fn is_marked(self) -> bool {
        self.object.annotation(ADOPTED_ANNOTATION).is_some()
    }

    fn is_observed(self) -> bool {
        let body = &self.object.body;
        body["status"]["observedGeneration"].as_u64() >= body["metadata"]["generation"].as_u64()
    }
}
