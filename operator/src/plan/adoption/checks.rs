//! The checks that must pass before an adoption changes the Deployment.

use byzantine_resource::{Problem, Quantity, Spec};
use kube::ResourceExt as _;
use serde::Deserialize as _;

use super::services;
use crate::crd::adoption::AdoptionStage;
use crate::observe::adoption::{Record, Volume, Workload};
use crate::observe::network_policies::{Labels, selecting};
use crate::observe::observed::Observed;
use crate::render::{self, seed};
use crate::shared::names;
use crate::shared::object::Kind;
use crate::situation::policy_of_replicas;

/// Checks that the Deployment can be adopted, and returns the first record. `spec` includes the
/// Deployment's pod template.
pub(super) fn admit(
    observed: &Observed,
    workload: Workload<'_>,
    spec: &Spec,
    volume: Option<Volume>,
) -> Result<Record, Problem> {
    let deployment = workload.object.name().to_owned();
    if workload.object.controller().is_some() {
        let why = "another controller owns that Deployment, and would scale it up again";
        let next = "remove it from that controller first";
        return Err(Problem::new("spec.workloadRef", deployment, why, next));
    }
    if !spec.members.is_empty() {
        let why = "members in other clusters cannot get the Deployment's data";
        let next = "remove it, or create the service without workloadRef";
        return Err(Problem::new("spec.members", "set", why, next));
    }
    let found = services::find(observed, workload)?;
    check_names(observed, |name| found.originals.contains_key(name))?;
    check_policies(observed, workload)?;
    if let Some(volume) = &volume {
        check_claim(observed, workload, spec, &volume.claim)?;
        check_app(spec, found.port.unwrap_or(spec.app.port))?;
    }
    Ok(Record {
        stage: match volume {
            Some(_) => AdoptionStage::Stopping,
            None => AdoptionStage::Starting,
        },
        since: observed.now,
        deployment,
        replicas: workload.replicas(),
        port: found.port,
        services: found.originals,
        volume,
        seed: None,
        snapshot: None,
    })
}

/// Checks that no existing object has a name that the replicas need. In particular, the
/// Deployment's data can be copied only to new volumes.
fn check_names(observed: &Observed, is_adopted: impl Fn(&str) -> bool) -> Result<(), Problem> {
    let name = observed.service.name_any();
    let mut needed = Observed::names(&observed.service);
    needed.insert((Kind::ConfigMap, Record::name(observed)));
    let kinds = [Kind::Service, Kind::StatefulSet, Kind::NetworkPolicy];
    needed.extend(kinds.map(|kind| (kind, seed::name(&name))));
    needed.retain(|(kind, it)| *kind != Kind::Service || *it != name || !is_adopted(it));
    for (kind, name) in needed {
        let Some(existing) = observed.object(kind, &name) else {
            continue;
        };
        let is_ours = existing.label(names::SERVICE_LABEL).is_some();
        let why = if is_ours {
            "a service that has run cannot take over a Deployment's data"
        } else {
            "the replicas need that name"
        };
        let next = "create the service under another name, or delete that object";
        return Err(Problem::new(
            format!("{kind} {name}"),
            "in the way",
            why,
            next,
        ));
    }
    Ok(())
}

/// Checks that the user has chosen who may reach the replicas, if a network policy protects the
/// Deployment. They lack the labels by which it may select the pods, or admit their clients.
fn check_policies(observed: &Observed, workload: Workload<'_>) -> Result<(), Problem> {
    let asked = &observed.service.spec.network_policy;
    let is_left_to_others = !asked.enabled && policy_of_replicas(observed).is_some();
    if asked.gateway.is_some() || is_left_to_others {
        return Ok(());
    }
    let pods = observed.all(Kind::Pod).filter(|pod| workload.made(pod));
    let labels = pods.map(|pod| &pod.body["metadata"]["labels"]);
    let read = |labels| Labels::deserialize(labels).unwrap_or_default();
    let pods: Vec<_> = labels.chain([workload.labels()]).map(read).collect();
    let Some(policy) = selecting(observed, &pods) else {
        return Ok(());
    };
    let why = format!(
        "the NetworkPolicy {policy} restricts who reaches the Deployment, and the replicas have \
         other labels and another port"
    );
    let next = format!(
        "admit the clients to port {} of the pods with the label {}={} in a policy of your own, \
         and set it to Closed; or set it to Open to admit everyone",
        names::HTTP_PORT,
        names::SERVICE_LABEL,
        observed.service.name_any()
    );
    Err(Problem::new(
        "spec.networkPolicy.gateway",
        "missing",
        why,
        next,
    ))
}

fn check_claim(
    observed: &Observed,
    workload: Workload<'_>,
    spec: &Spec,
    name: &str,
) -> Result<(), Problem> {
    let place = format!("PersistentVolumeClaim {name}");
    let claim = observed.object(Kind::PersistentVolumeClaim, name);
    let claim = claim.filter(|it| it.body["status"]["phase"] == "Bound" && !it.is_going());
    let Some(claim) = claim else {
        let (why, next) = ("its data cannot be read", "let the Deployment start first");
        return Err(Problem::new(place, "missing or not bound", why, next));
    };
    if let Some(pod) = workload.users_of(name).find(|pod| !workload.made(pod)) {
        let why = format!(
            "the pod {} uses it too, and would not see the replicas' data",
            pod.name()
        );
        return Err(Problem::new(
            place,
            "shared",
            why,
            "give that pod another volume",
        ));
    }
    let size = render::size_of(&claim.body).unwrap_or_default();
    let (needed, storage) = (Quantity::new(size).bytes(), &spec.storage);
    let why = format!("each replica gets a copy of the claim {name}, which has {size}");
    if storage.app.size.bytes() < needed {
        let next = format!("set it to at least {size}");
        return Err(Problem::new(
            "spec.storage.app.size",
            &storage.app.size,
            why,
            next,
        ));
    }
    if storage.ledger.size.bytes() <= needed {
        let (path, next) = ("spec.storage.ledger.size", format!("add {size} to it"));
        return Err(Problem::new(path, &storage.ledger.size, why, next));
    }
    Ok(())
}

fn check_app(spec: &Spec, port: u32) -> Result<(), Problem> {
    if spec.app.security_context.run_as_user.is_none() && !spec.template.cluster_assigns_user {
        let why = "the files are copied as the app's user, and the Deployment names none";
        let next = "set it to the user of the image, who owns the files";
        let path = "spec.app.securityContext.runAsUser";
        return Err(Problem::new(path, "missing", why, next));
    }
    if port == u32::from(seed::PORT) {
        let why = "the replicas copy the data over that port";
        return Err(Problem::new("the app's port", port, why, "use another one"));
    }
    Ok(())
}
