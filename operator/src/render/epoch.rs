//! The `ConfigMap`s with public keys that the enrolment server does not write: later epochs, and
//! those that are restored from the record.

use std::collections::BTreeMap;

use byzantine_proof::{Membership, Policy};
use k8s_openapi::api::core::v1::ConfigMap;

use super::Subject;
use crate::enrolment::{MEMBERSHIP_KEY, POLICY_KEY};
use crate::shared::names;
use crate::shared::object::Object;

/// The membership of an epoch, and the policy that verifies its proofs.
pub fn epoch_config_map(subject: Subject<'_>, membership: &Membership) -> Object {
    let name = names::epoch_config_map(&subject.name(), membership.epoch());
    members_config_map(subject, name, membership, Some(true))
}

/// The same under any name.
pub(super) fn members_config_map(
    subject: Subject<'_>,
    name: String,
    membership: &Membership,
    immutable: Option<bool>,
) -> Object {
    let data = [
        (MEMBERSHIP_KEY.to_owned(), membership.to_text()),
        (POLICY_KEY.to_owned(), Policy::of(membership).to_string()),
    ];
    let map = ConfigMap {
        metadata: subject.metadata(),
        immutable,
        data: Some(data.into()),
        ..ConfigMap::default()
    };
    Object::of(name, &map)
}

/// The pins of the enrolment server.
pub(crate) fn enrolment_config_map(
    subject: Subject<'_>,
    pins: &BTreeMap<String, String>,
) -> Object {
    let map = ConfigMap {
        metadata: subject.metadata(),
        data: Some(pins.clone()),
        ..ConfigMap::default()
    };
    Object::of(names::enrolment_config_map(&subject.name()), &map)
}
