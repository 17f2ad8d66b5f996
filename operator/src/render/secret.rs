//! The secret from which the apps' randomness is made, and the service's behavior version.
//!
//! An existing Secret is never changed, so a service of an earlier release keeps version 1. If the
//! Secret is created again for retained volumes, the version that each replica has pinned on its
//! volume takes precedence.

use byzantine_resource::Retention;
use serde_json::{Value, json};

use super::Subject;
use crate::names;
use crate::object::{Kind, Object};

/// All of it but the secret, which chance gives it when it is made. It lasts as long as the
/// ledgers: with another one, an app that is fed its history would answer otherwise.
pub fn secret(subject: Subject<'_>) -> Object {
    let mut metadata = subject.metadata();
    metadata["labels"] = json!(names::lasting_labels(&subject.name()));
    if subject.service.spec.storage.retention == Retention::Retain {
        metadata["ownerReferences"] = json!([]);
    }
    let body = json!({
        "metadata": metadata,
        "type": "Opaque",
        "immutable": true,
        "stringData": {BEHAVIOR_KEY: BEHAVIOR},
    });
    Object::new(Kind::Secret, names::secret(&subject.name()), body)
}

/// Where the sidecar has it.
pub(super) const DIRECTORY: &str = "/var/run/secrets/byzantine-randomness";

/// Its key, and so the file's name.
pub const KEY: &str = "secret";

/// The key of the behavior version. The sidecar reads this file beside the secret.
const BEHAVIOR_KEY: &str = "behavior";

/// The behavior version of new services.
const BEHAVIOR: &str = "2\n";

/// For the sidecar alone.
pub(super) fn volume(service: &str) -> Value {
    json!({"name": "randomness", "secret": {"secretName": names::secret(service)}})
}
