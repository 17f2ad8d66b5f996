//! Scales the adopted Deployment to zero, and back up when it is released.

use kube::ResourceExt as _;
use serde_json::{Value, json};

use crate::action::Action;
use crate::observe::adoption::{ADOPTED_ANNOTATION, Workload};
use crate::shared::object::{Existing, Kind, Object};

impl Workload<'_> {
    /// Scales the Deployment to zero, also if someone has scaled it up again.
    pub(super) fn hold(self) -> Option<Action> {
        let annotations = json!({ADOPTED_ANNOTATION: self.observed.service.name_any()});
        let body = json!({"metadata": {"annotations": annotations}, "spec": {"replicas": 0}});
        (!self.is_held()).then(|| partial(Kind::Deployment, self.object, body))
    }

    /// Restores the Deployment's number of pods. The write also removes the adoption's annotation,
    /// so it happens only once.
    pub(super) fn restore(self, replicas: u64) -> Option<Action> {
        let body = json!({"spec": {"replicas": replicas}});
        self.is_marked()
            .then(|| partial(Kind::Deployment, self.object, body))
    }
}

/// Applies only the fields in `body` to an object that the user still owns.
pub(super) fn partial(kind: Kind, existing: &Existing, mut body: Value) -> Action {
    let (name, resource) = (existing.name().to_owned(), kind.resource());
    body["apiVersion"] = json!(resource.api_version);
    body["kind"] = json!(resource.kind);
    body["metadata"]["name"] = json!(name);
    Action::Apply {
        object: Object { kind, name, body },
        uid: Some(existing.uid().to_owned()),
    }
}
