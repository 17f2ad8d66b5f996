//! Volumes. They are plain claims: claim templates would silently recreate a lost one, and could
//! not grow.

use byzantine_resource::Quantity;
use k8s_openapi::api::core::v1::{
    PersistentVolumeClaim, PersistentVolumeClaimSpec, VolumeResourceRequirements,
};
use k8s_openapi::apimachinery::pkg::api::resource;
use serde_json::Value;

use super::{Subject, specs};
use crate::shared::names;
use crate::shared::object::Object;

/// Which of a replica's volumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Volume {
    /// The sidecar's keys, journal and ledger.
    Ledger,
    /// The app's data.
    App,
}

/// The claim of a replica's volume, made for that incarnation. With `Retain` nothing owns it, so
/// that it outlives the resource.
pub fn claim(subject: Subject<'_>, ordinal: u32, volume: Volume, incarnation: u64) -> Object {
    let name = match volume {
        Volume::Ledger => names::ledger_claim(&subject.name(), ordinal),
        Volume::App => names::app_claim(&subject.name(), ordinal),
    };
    named_claim(subject, ordinal, volume, incarnation, name)
}

/// A replica's claim with a given name.
pub(crate) fn named_claim(
    subject: Subject<'_>,
    ordinal: u32,
    volume: Volume,
    incarnation: u64,
    name: String,
) -> Object {
    let storage = &subject.service.spec.storage;
    let (size, class, mode) = match volume {
        Volume::Ledger => (
            &storage.ledger.size,
            &storage.ledger.storage_class_name,
            &storage.ledger.access_mode,
        ),
        Volume::App => (
            &storage.app.size,
            &storage.app.storage_class_name,
            &storage.app.access_mode,
        ),
    };
    let request = resource::Quantity(in_whole_bytes(size));
    let spec = PersistentVolumeClaimSpec {
        access_modes: Some(vec![mode.clone()]),
        storage_class_name: class.clone(),
        resources: Some(VolumeResourceRequirements {
            requests: Some([("storage".to_owned(), request)].into()),
            limits: None,
        }),
        ..PersistentVolumeClaimSpec::default()
    };
    let mut metadata = subject.retained_metadata(names::volume_labels(&subject.name(), ordinal));
    let incarnation = incarnation.to_string();
    metadata.annotations = Some(specs::entry(names::INCARNATION_ANNOTATION, &incarnation));
    let claim = PersistentVolumeClaim {
        metadata,
        spec: Some(spec),
        status: None,
    };
    Object::of(name, &claim)
}

/// The API server would store a fraction such as `0.1Gi` in thousandths of a byte, and warn.
fn in_whole_bytes(size: &Quantity) -> String {
    let number = size.as_str().trim_end_matches(char::is_alphabetic);
    match size.bytes() {
        Some(bytes) if number.contains(|it: char| !it.is_ascii_digit()) => bytes.to_string(),
        _ => size.to_string(),
    }
}

/// The size that a claim asks for, as text.
pub(crate) fn size_of(claim: &Value) -> Option<&str> {
    claim.pointer("/spec/resources/requests/storage")?.as_str()
}
