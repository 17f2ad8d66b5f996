//! Gives each new service a new Secret, and makes it follow `spec.storage.retention`, although the
//! operator can only create it.
//!
//! The garbage collector deletes an object when all its owners are gone. Under `Delete` the Secret
//! is created with two: the resource, and a `ConfigMap` whose own owner the operator can change.

use byzantine_config::SecretName;
use byzantine_resource::Retention;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt as _;
use serde_json::json;

use super::objects;
use crate::action::Action;
use crate::observe::ledger_claims::newest_ledger;
use crate::observe::observed::Observed;
use crate::render;
use crate::shared::names;
use crate::shared::object::{Existing, Kind, Object};

/// Why a new service cannot begin: it could get the Secret of a deleted one.
pub(super) fn objection(observed: &Observed) -> Option<String> {
    if !observed.needs_new_secret() {
        return None;
    }
    let service = &observed.service;
    let (name, namespace) = (names::secret(&service.name_any()), service.namespace_name());
    if let Some(words) = &observed.secret_refusal {
        return Some(format!(
            "the API server refused a dry run of creating the Secret {name}: {words}. Next: fix the \
             cause; until then the operator creates nothing"
        ));
    }
    observed.object(Kind::Secret, &name)?;
    Some(format!(
        "the Secret {name} exists, but the service has no ledger claims and no spec.members. As a new \
         service it would repeat the random numbers of the one that had this Secret, such as its \
         tokens and keys. Next: to continue that service, keep the Secret and restore its claims. To \
         start a new one, use another name; or save the Secret, which the old volumes need, with \
         `kubectl get secret {name} -n {namespace} -o yaml`, and run `kubectl delete secret {name} \
         -n {namespace}`, also for each {name}-gNeM"
    ))
}

/// Creates the owner `ConfigMap` of a new service. The Secret needs its UID, so the plan does
/// nothing else until it exists.
pub(super) fn preparation(observed: &Observed) -> Option<Action> {
    let name = names::secret_owner(&observed.service.name_any());
    let mut others = observed.objects.iter();
    let is_due = !is_retained(observed)
        && observed.object(Kind::ConfigMap, &name).is_none()
        && observed.status().membership.is_none()
        && !others.any(|((kind, _), it)| *kind != Kind::ConfigMap && observed.owns(it));
    is_due.then(|| Action::Apply {
        object: render::secret_owner(observed.subject()),
        uid: None,
    })
}

/// Creates the Secret, unless it exists.
pub(super) fn creation(observed: &Observed) -> Action {
    owned(observed, render::secret(observed.subject()))
}

/// Creates the Secret of a rotation, unless it exists. If there is no owner `ConfigMap`, the Secret
/// gets no owner at all, because it could not follow a later change to `Retain`.
pub(super) fn later_creation(observed: &Observed, name: SecretName) -> Action {
    let mut secret = render::later_secret(observed.subject(), name);
    if owner(observed).is_none() {
        secret.body["metadata"]["ownerReferences"] = json!([]);
        secret = Object::new(secret.kind, secret.name, secret.body);
    }
    owned(observed, secret)
}

fn owned(observed: &Observed, mut secret: Object) -> Action {
    let owners = secret.body["metadata"]["ownerReferences"].as_array_mut();
    let second = owner(observed).filter(|_| !is_retained(observed));
    if let Some((owners, map)) = owners.zip(second) {
        owners.push(json!(OwnerReference {
            api_version: "v1".to_owned(),
            kind: "ConfigMap".to_owned(),
            name: map.name().to_owned(),
            uid: map.uid().to_owned(),
            ..OwnerReference::default()
        }));
        secret = Object::new(secret.kind, secret.name, secret.body);
    }
    Action::Conceal(secret)
}

/// Follows a change of the retention. It must precede the updates of the claims, whose owner is the
/// only sign of the earlier value.
pub(super) fn retention(observed: &Observed) -> Option<Action> {
    let subject = observed.subject();
    if let Some(existing) = owner(observed) {
        return objects::change(render::secret_owner(subject), existing);
    }
    let name = names::secret_warning(&subject.name());
    if !is_retained(observed) {
        return objects::delete_owned(observed, Kind::ConfigMap, &name);
    }
    let mut claims = observed.all(Kind::PersistentVolumeClaim);
    let is_due = observed.object(Kind::ConfigMap, &name).is_none()
        && claims.any(|it| observed.owns(it) && is_in_use(observed, it));
    is_due.then(|| Action::Apply {
        object: render::secret_warning(subject),
        uid: None,
    })
}

/// Whether the claim is a member's current ledger claim. Only these are sure to lose their owner
/// under `Retain`.
fn is_in_use(observed: &Observed, claim: &Existing) -> bool {
    let mut members = 0..observed.status().replicas;
    members.any(|it| newest_ledger(observed, it).is_some_and(|it| it.name() == claim.name()))
}

fn is_retained(observed: &Observed) -> bool {
    observed.service.spec.storage.retention == Retention::Retain
}

fn owner(observed: &Observed) -> Option<&Existing> {
    let name = observed.service.name_any();
    let map = observed.object(Kind::ConfigMap, &names::secret_owner(&name))?;
    let is_free = map.controller().is_none() || observed.owns(map);
    let is_labelled = map.label(names::SERVICE_LABEL) == Some(&name);
    (is_free && is_labelled && !map.is_going()).then_some(map)
}
