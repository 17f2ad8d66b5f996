//! The secret from which the apps' randomness is made, the service's behavior version, and the
//! time at which its app first starts.
//!
//! An existing Secret is never changed, so a service of an earlier release keeps its version. If the
//! Secret is created again for retained volumes, what each replica has pinned on its
//! volume takes precedence.

use byzantine_resource::{Retention, Spec};
use serde_json::{Value, json};

use super::Subject;
use crate::names;
use crate::object::{Kind, Object};

/// All of it but the secret, which chance gives it when it is made. It lasts as long as the
/// ledgers: with another one, an app that is fed its history would answer otherwise.
pub fn secret(subject: Subject<'_>) -> Object {
    let metadata = lasting_metadata(subject);
    let mut body = json!({
        "metadata": metadata,
        "type": "Opaque",
        "immutable": true,
        "stringData": {
            BEHAVIOR_KEY: format!("{}\n", behavior(&subject.service.spec)),
            START_KEY: format!("{}\n", created(subject)),
        },
    });
    if subject.service.spec.http.public_ledger {
        // Auditors must draw the app's random numbers again.
        body["stringData"][KEY] = json!("0".repeat(64));
    }
    Object::new(Kind::Secret, names::secret(&subject.name()), body)
}

/// The second owner of a Secret that is created under `Delete`. Its own owner follows the retention.
pub(crate) fn secret_owner(subject: Subject<'_>) -> Object {
    let body = json!({"metadata": lasting_metadata(subject)});
    Object::new(Kind::ConfigMap, names::secret_owner(&subject.name()), body)
}

/// Remembers that the Secret has no second owner, and was not retained with the claims.
pub(crate) fn secret_warning(subject: Subject<'_>) -> Object {
    let body = json!({"metadata": subject.metadata()});
    Object::new(
        Kind::ConfigMap,
        names::secret_warning(&subject.name()),
        body,
    )
}

/// A service's own sidecar image may be of an earlier release, which refuses a later version.
fn behavior(spec: &Spec) -> u32 {
    spec.http.behavior.unwrap_or(match spec.sidecar.image {
        Some(_) => COMMON_BEHAVIOR,
        None => LATEST_BEHAVIOR,
    })
}

fn lasting_metadata(subject: Subject<'_>) -> Value {
    let mut metadata = subject.metadata();
    metadata["labels"] = json!(names::lasting_labels(&subject.name()));
    if subject.service.spec.storage.retention == Retention::Retain {
        metadata["ownerReferences"] = json!([]);
    }
    metadata
}

/// When the resource was created, in milliseconds since 1970.
pub(crate) fn created(subject: Subject<'_>) -> i64 {
    let created = subject.service.metadata.creation_timestamp.as_ref();
    created.map_or(0, |created| created.0.as_millisecond())
}

/// Where the sidecar has it.
pub(super) const DIRECTORY: &str = "/var/run/secrets/byzantine-randomness";

/// Its key, and so the file's name.
pub const KEY: &str = "secret";

/// The key of the behavior version. The sidecar reads this file beside the secret.
const BEHAVIOR_KEY: &str = "behavior";

/// The key of the start time. The sidecar reads this file beside the secret.
const START_KEY: &str = "start";

/// The behavior version of new services.
const LATEST_BEHAVIOR: u32 = 3;

/// The latest version that every sidecar with behavior versions knows.
const COMMON_BEHAVIOR: u32 = 2;

/// For the sidecar alone.
pub(super) fn volume(service: &str) -> Value {
    json!({"name": "randomness", "secret": {"secretName": names::secret(service)}})
}
