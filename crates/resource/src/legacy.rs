//! What only manifests, services and Rust code of earlier releases need.

pub(crate) mod annotations;
pub(crate) mod timing;

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::http::Http;
use crate::spec::Spec;
use crate::whole_spec::Additions;

/// What the settings lack, because it depends on where a replica runs.
const OMITTED: [&str; 11] = [
    "/membership",
    "/keys",
    "/data",
    "/listen",
    "/peers",
    "/log",
    "/app/address",
    "/app/secret",
    "/directory/roots",
    "/directory/control",
    "/directory/displaced",
];

impl Http {
    /// These settings for a service that was created with `existing`. The body limit decides which
    /// responses are certified, so a change of its default must not change it.
    #[must_use]
    pub fn for_existing(&self, existing: &Self) -> Self {
        const EARLIER_DEFAULT: u64 = 1 << 20;
        let mut http = self.clone();
        let limits = (existing.max_body_bytes, self.max_body_bytes);
        if limits == (EARLIER_DEFAULT, Self::DEFAULT_MAX_BODY_BYTES) {
            http.max_body_bytes = EARLIER_DEFAULT;
        }
        http
    }
}

impl Spec {
    /// The parts `app`, `http`, `consensus`, `proofs` and `storage` of [`Spec::sidecar_config`] as
    /// JSON, without addresses, and what the spec sets of `replay` and `directory`.
    pub fn sidecar_settings(&self, http: &Http) -> Value {
        let file = self.sidecar_config(&Additions::default(), http, &BTreeMap::new());
        let mut settings = serde_json::to_value(file).expect("it has no paths yet");
        for pointer in OMITTED {
            remove(&mut settings, pointer);
        }
        if settings["directory"].as_object().is_some_and(Map::is_empty) {
            remove(&mut settings, "/directory");
        }
        // These are null if they are unset.
        let app = &self.app;
        settings["app"]["healthPath"] = app.health_path.clone().into();
        settings["app"]["state"]["appliedPath"] = app.state.applied_path.clone().into();
        settings["app"]["state"]["snapshotPath"] = app.state.snapshot_path.clone().into();
        settings
    }
}

fn remove(settings: &mut Value, pointer: &str) {
    if let Some((parent, key)) = pointer.rsplit_once('/')
        && let Some(Value::Object(fields)) = settings.pointer_mut(parent)
    {
        fields.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_settings_have_their_released_form() {
        let spec = |state: Value| -> Spec {
            let app = json!({"image": "a", "port": 80, "timeout": "90s", "state": state});
            serde_json::from_value(json!({"app": app})).unwrap()
        };
        let mut expected = json!({
            "app": {
                "healthPath": null, "timeout": "90s", "concurrentReads": false,
                "state": {"type": "Directory", "appliedPath": null, "snapshotPath": null},
            },
            "http": {
                "maxBodyBytes": 134_217_728, "keyRetention": "1h", "dropRequestHeaders": [],
                "dropResponseHeaders": [], "unorderedPaths": [], "corsAllowOrigins": [],
            },
            "consensus": {"requestTimeout": "2s", "checkpointInterval": 128, "clockBound": "1s"},
            "proofs": {"transport": "Auto"},
            "storage": {"keepBodies": "24h"},
        });
        let plain = spec(json!({"type": "Directory"}));
        assert_eq!(plain.sidecar_settings(&plain.http), expected);

        let full = spec(json!({
            "type": "Directory", "restartEvery": 5000, "exclude": ["*.pid"], "replay": "Report",
        }));
        expected["directory"] = json!({"restartEvery": 5000, "exclude": ["*.pid"]});
        expected["replay"] = json!("Report");
        assert_eq!(full.sidecar_settings(&full.http), expected);
    }
}
