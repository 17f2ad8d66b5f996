//! Writes the record of an adoption to its `ConfigMap`.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use kube::core::ObjectMeta;
use serde_json::json;

use crate::action::Action;
use crate::observe::adoption::{KEY, Record};
use crate::observe::observed::Observed;
use crate::shared::names;
use crate::shared::object::Object;

impl Record {
    /// Writes the record. The write conflicts if the `ConfigMap` has changed since it was observed.
    pub(super) fn write(&self, observed: &Observed) -> Action {
        let labels = names::lasting_labels(&observed.service.name_any());
        let map = ConfigMap {
            metadata: ObjectMeta {
                labels: Some(labels),
                ..ObjectMeta::default()
            },
            data: Some([(KEY.to_owned(), json!(self).to_string())].into()),
            ..ConfigMap::default()
        };
        let mut object = Object::of(Self::name(observed), &map);
        let stored = Self::object(observed);
        if let Some(version) = stored.and_then(|it| it.body["metadata"].get("resourceVersion")) {
            object.body["metadata"]["resourceVersion"] = version.clone();
        }
        let uid = stored.map(|it| it.uid().to_owned());
        Action::Apply { object, uid }
    }
}
