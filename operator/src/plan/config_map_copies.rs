//! Immutable copies of the `ConfigMap`s that an app mounts or takes variables from.
//!
//! Each kubelet would apply an edit at its own time, and the replicas' responses would differ. A copy
//! is named by its content, so an edit is a new version of the app.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_resource::MAX_REPLICAS;
use kube::ResourceExt as _;
use serde_json::json;

use crate::action::Action;
use crate::observe::observed::Observed;
use crate::observe::revisions::Revisions;
use crate::render::Subject;
use crate::shared::digest;
use crate::shared::object::{Existing, Kind, Object};

/// On a copy, the name of its original.
const ORIGINAL_ANNOTATION: &str = "byzantine.dev/copy-of";

/// The copies that a spec needs now.
#[derive(Default)]
pub(crate) struct Copies {
    /// The name of each original's copy.
    pub(crate) names: BTreeMap<String, String>,
    objects: Vec<Object>,
}

impl Copies {
    pub(crate) fn of(observed: &Observed, originals: BTreeMap<String, bool>) -> Self {
        let mut copies = Self::default();
        for (name, optional) in originals {
            let original = observed.object(Kind::ConfigMap, &name);
            if original.is_some_and(|it| observed.owns(it)) {
                continue;
            }
            let copy = if original.is_some() || optional {
                let object = copy(observed, &name, original);
                copies.objects.push(object.clone());
                Some(object.name)
            } else {
                // Keep the copy in use. The deletion of a required ConfigMap is not a new app
                // version, because that version could not start.
                in_use(observed).find_map(|mut it| it.remove(&name))
            };
            copies.names.extend(copy.map(|copy| (name, copy)));
        }
        copies
    }

    /// Creates the missing copies, and deletes those that no revision uses.
    pub(crate) fn actions(self, observed: &Observed) -> Vec<Action> {
        let all = observed.all(Kind::ConfigMap).filter(|it| observed.owns(it));
        let mut unused: Vec<_> = all
            .filter(|it| it.annotation(ORIGINAL_ANNOTATION).is_some() && !it.is_going())
            .collect();
        if !unused.is_empty() {
            let used = in_use(observed).chain([self.names]);
            let used: BTreeSet<String> = used.flat_map(BTreeMap::into_values).collect();
            unused.retain(|it| !used.contains(it.name()));
        }
        let objects = self.objects.into_iter();
        let missing = objects.filter(|it| observed.object(it.kind, &it.name).is_none());
        let created = missing.map(|object| Action::Apply { object, uid: None });
        let deleted = unused.into_iter().map(|it| Action::Delete {
            kind: Kind::ConfigMap,
            name: it.name().to_owned(),
            uid: it.uid().to_owned(),
        });
        created.chain(deleted).collect()
    }
}

/// The copy of an optional `ConfigMap` that does not exist is empty.
pub(crate) fn copy(observed: &Observed, name: &str, original: Option<&Existing>) -> Object {
    let (service, settings) = (&observed.service, &observed.settings);
    let mut body = json!({"immutable": true});
    for key in ["data", "binaryData"] {
        if let Some(content) = original.and_then(|it| it.body.get(key)) {
            body[key] = content.clone();
        }
    }
    let digest = digest::short(&json!([name, body]));
    let mut metadata = Subject { service, settings }.metadata();
    metadata.annotations = Some([(ORIGINAL_ANNOTATION.to_owned(), name.to_owned())].into());
    body["metadata"] = json!(metadata);
    let name = format!("{}-config-{digest}", service.name_any());
    Object::new(Kind::ConfigMap, name, body)
}

/// The copies of every kept revision, those of the serving version first.
fn in_use(observed: &Observed) -> impl Iterator<Item = BTreeMap<String, String>> {
    let revisions = Revisions::of(observed);
    let serving = observed.status().current_configuration();
    let kept = (0..MAX_REPLICAS).flat_map(|ordinal| revisions.history(ordinal));
    let mut kept: Vec<_> = kept.map(|it| &it.revision).collect();
    kept.sort_by_key(|it| serving.as_ref().is_some_and(|now| now.app() != it.label()));
    let copies: Vec<_> = kept.iter().map(|it| it.app.copies.clone()).collect();
    copies.into_iter()
}
