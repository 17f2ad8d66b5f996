//! Takes back the objects that have lost their owner references, as after a deletion with
//! `--cascade=orphan` or a restore by another tool. Only the record on the claims shows that the
//! service continues, so a new service adopts nothing.

use byzantine_resource::MAX_REPLICAS;
use kube::ResourceExt as _;
use serde_json::json;

use crate::action::Action;
use crate::enrolment::MEMBERSHIP_KEY;
use crate::observe::observed::Observed;
use crate::observe::record::Record;
use crate::render::{Revision, relay, seed};
use crate::shared::names;
use crate::shared::object::{Existing, Kind, Object, compact};

/// Restores the owner reference of each orphan, and changes nothing else. All other planning
/// assumes that the service owns its objects.
pub(super) fn actions(observed: &Observed) -> Vec<Action> {
    let labels = names::labels(&observed.service.name_any());
    // Objects that are meant to outlive the resource lack one of these labels, and stay without an
    // owner.
    let is_labelled = |it: &Existing| {
        labels
            .iter()
            .all(|(key, value)| it.label(key) == Some(value))
    };
    let all = observed.objects.iter();
    let orphans: Vec<_> = all
        .filter(|((kind, _), it)| is_orphan(observed, *kind, it) && is_labelled(it))
        .collect();
    let Some(record) = orphans.first().and_then(|_| Record::of(observed)) else {
        return Vec::new();
    };
    let orphans = orphans.into_iter();
    let own = orphans.filter(|((kind, _), it)| is_own(observed, &record, *kind, it));
    own.map(|((kind, _), it)| adopt(observed, *kind, it))
        .collect()
}

/// Whether an object has no controller. A `ControllerRevision` that a `StatefulSet` controls also
/// counts, because a `StatefulSet` adopts every ownerless revision that its selector matches.
fn is_orphan(observed: &Observed, kind: Kind, existing: &Existing) -> bool {
    let is_set = |uid| observed.all(Kind::StatefulSet).any(|set| set.uid() == uid);
    let is_taken = |uid| kind == Kind::ControllerRevision && is_set(uid);
    !existing.is_going() && existing.controller().is_none_or(is_taken)
}

/// Whether the operator creates an object of this kind and name. Labels do not prove that, because
/// a user's copy has them too.
fn is_own(observed: &Observed, record: &Record, kind: Kind, existing: &Existing) -> bool {
    let (service, name) = (observed.service.name_any(), existing.name());
    let of_replica = |named: fn(&str, u32) -> String| {
        (0..MAX_REPLICAS).any(|ordinal| named(&service, ordinal) == name)
    };
    let is_shared = name == service || name == seed::name(&service);
    match kind {
        _ if relay::object_names(&service).contains(&(kind, name.to_owned())) => true,
        Kind::ConfigMap => is_own_config_map(&service, record, existing),
        // A StatefulSet's own revisions have the same labels, so check the content.
        Kind::ControllerRevision => Revision::kept(existing).is_some(),
        Kind::StatefulSet => name == seed::name(&service) || of_replica(names::replica),
        Kind::Service => {
            let named = [names::replica, names::gateway, names::external_peer];
            is_shared || named.into_iter().any(of_replica)
        }
        Kind::PodDisruptionBudget | Kind::NetworkPolicy => is_shared,
        Kind::Secret | Kind::PersistentVolumeClaim | Kind::Pod | Kind::Deployment => false,
    }
}

fn is_own_config_map(service: &str, record: &Record, map: &Existing) -> bool {
    let name = map.name();
    if let Some(epoch) = name.strip_prefix(&format!("{service}-epoch-")) {
        let text = &map.body["data"][MEMBERSHIP_KEY];
        let agrees = |epoch: u64| record.common.epochs.get(&epoch).is_none_or(|it| text == it);
        return epoch.parse().is_ok_and(agrees);
    }
    let named = [
        names::config_map,
        names::enrolment_config_map,
        names::secret_warning,
    ];
    let is_copy = name.starts_with(&format!("{service}-config-")) && map.body["immutable"] == true;
    is_copy || named.iter().any(|it| it(service) == name)
}

/// Applies the whole object, because an apply removes the operator's fields that it omits.
fn adopt(observed: &Observed, kind: Kind, existing: &Existing) -> Action {
    let (mut body, old) = (existing.body.clone(), &existing.body["metadata"]);
    let mut owners = old["ownerReferences"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    owners.retain(|owner| owner["controller"] != true);
    owners.push(json!(observed.subject().owner()));
    body["metadata"] = compact(json!({
        "name": old["name"], "labels": old["labels"], "annotations": old["annotations"],
        "resourceVersion": old["resourceVersion"], "ownerReferences": owners,
    }));
    if let Some(fields) = body.as_object_mut() {
        fields.remove("status");
    }
    let name = existing.name().to_owned();
    Action::Apply {
        object: Object { kind, name, body },
        uid: Some(existing.uid().to_owned()),
    }
}
