//! The secret from which the apps' randomness is made, the service's behavior version, the time
//! at which its app first starts, and the default of its restart rule.
//!
//! An existing Secret is never changed, so it has the version that its service began with. If the
//! Secret is created again for retained volumes, what each replica has pinned on its
//! volume takes precedence.

use std::collections::BTreeMap;

use byzantine_config::SecretName;
use k8s_openapi::api::core::v1::{
    ConfigMap, KeyToPath, ProjectedVolumeSource, Secret, SecretProjection, SecretVolumeSource,
    Volume, VolumeMount, VolumeProjection,
};
use kube::core::ObjectMeta;

use super::{Subject, specs};
use crate::shared::names;
use crate::shared::object::Object;

/// All of it but the secret, which chance gives it when it is made. It lasts as long as the
/// ledgers: with another one, an app that is fed its history would answer otherwise.
pub fn secret(subject: Subject<'_>) -> Object {
    let spec = &subject.service.spec;
    let behavior = byzantine_behavior::LATEST;
    let mut data = BTreeMap::from([
        (BEHAVIOR_KEY.to_owned(), format!("{behavior}\n")),
        (START_KEY.to_owned(), format!("{}\n", created(subject))),
    ]);
    let record = spec.restart_record(behavior);
    data.extend(record.map(|(name, text)| (name.to_owned(), text)));
    if spec.http.public_ledger {
        // Auditors must draw the app's random numbers again.
        data.insert(KEY.to_owned(), "0".repeat(64));
    }
    let secret = Secret {
        metadata: lasting_metadata(subject),
        type_: Some("Opaque".to_owned()),
        immutable: Some(true),
        string_data: Some(data),
        data: None,
    };
    Object::of(names::secret(&subject.name()), &secret)
}

/// The Secret of a rotation, without the secret. The pods keep the first one for its other keys.
pub(crate) fn later_secret(subject: Subject<'_>, name: SecretName) -> Object {
    let secret = Secret {
        metadata: lasting_metadata(subject),
        type_: Some("Opaque".to_owned()),
        immutable: Some(true),
        ..Secret::default()
    };
    Object::of(names::later_secret(&subject.name(), name), &secret)
}

/// The second owner of a Secret that is created under `Delete`. Its own owner follows the retention.
pub(crate) fn secret_owner(subject: Subject<'_>) -> Object {
    marker(
        names::secret_owner(&subject.name()),
        lasting_metadata(subject),
    )
}

/// Remembers that the Secret has no second owner, and was not retained with the claims.
pub(crate) fn secret_warning(subject: Subject<'_>) -> Object {
    marker(names::secret_warning(&subject.name()), subject.metadata())
}

/// A `ConfigMap` without data.
fn marker(name: String, metadata: ObjectMeta) -> Object {
    let map = ConfigMap {
        metadata,
        ..ConfigMap::default()
    };
    Object::of(name, &map)
}

fn lasting_metadata(subject: Subject<'_>) -> ObjectMeta {
    subject.retained_metadata(names::lasting_labels(&subject.name()))
}

/// When the resource was created, in milliseconds since 1970.
pub(crate) fn created(subject: Subject<'_>) -> i64 {
    let created = subject.service.metadata.creation_timestamp.as_ref();
    created.map_or(0, |created| created.0.as_millisecond())
}

/// Where the sidecar has it.
pub(super) const DIRECTORY: &str = "/var/run/secrets/byzantine-randomness";

/// Its key, and so the file's name.
pub(crate) const KEY: &str = "secret";

/// The key of the behavior version. The sidecar reads this file beside the secret.
const BEHAVIOR_KEY: &str = "behavior";

/// The key of the start time. The sidecar reads this file beside the secret.
const START_KEY: &str = "start";

/// The sidecar reports the fingerprint of the secret in this file.
const NEXT_FILE: &str = "next-secret";

const VOLUME: &str = "randomness";

/// For the sidecar alone.
pub(super) fn volume(service: &str) -> Volume {
    Volume {
        secret: Some(SecretVolumeSource {
            secret_name: Some(names::secret(service)),
            ..SecretVolumeSource::default()
        }),
        ..specs::volume(VOLUME)
    }
}

/// Like `volume`, with the version's `own` secret and the `next` one, each in a file beside the
/// first.
pub(super) fn volume_of(
    service: &str,
    own: Option<SecretName>,
    next: Option<SecretName>,
) -> Volume {
    if own.or(next).is_none() {
        return volume(service);
    }
    let first = SecretProjection {
        name: names::secret(service),
        ..SecretProjection::default()
    };
    let later = |name: SecretName, path: String, optional| SecretProjection {
        name: names::later_secret(service, name),
        items: Some(vec![KeyToPath {
            key: KEY.to_owned(),
            path,
            ..KeyToPath::default()
        }]),
        optional,
    };
    let own = own.map(|it| later(it, it.file(), None));
    // An administrator may have yet to copy it, and the pod must run meanwhile.
    let next = next.map(|it| later(it, NEXT_FILE.to_owned(), Some(true)));
    let source = |secret| VolumeProjection {
        secret: Some(secret),
        ..VolumeProjection::default()
    };
    let sources = std::iter::once(first).chain(own).chain(next).map(source);
    Volume {
        projected: Some(ProjectedVolumeSource {
            sources: Some(sources.collect()),
            ..ProjectedVolumeSource::default()
        }),
        ..specs::volume(VOLUME)
    }
}

pub(super) fn mount() -> VolumeMount {
    specs::read_only_mount(VOLUME, DIRECTORY)
}
