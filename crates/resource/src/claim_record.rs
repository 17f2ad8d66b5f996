//! The record on a service's ledger claims, from which the operator resumes a deleted resource.
//!
//! This is the part that `byz` reads and edits for backups and recoveries. The operator may be of
//! another release, so all other fields are written back as they were read.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

use crate::names;

/// The value of [`names::RECORD_ANNOTATION`], which is JSON and contains no secrets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClaimRecord {
    /// The texts of memberships, by epoch.
    #[serde(deserialize_with = "by_number")]
    pub epochs: BTreeMap<u64, String>,
    /// The fields of the status that no sidecar reports, or that are needed to start the pods.
    pub status: Value,
    /// The data of the enrolment `ConfigMap`.
    pub pins: BTreeMap<String, String>,
    #[serde(flatten)]
    other: Map<String, Value>,
}

impl ClaimRecord {
    /// One without other fields.
    pub fn new(
        epochs: BTreeMap<u64, String>,
        status: Value,
        pins: BTreeMap<String, String>,
    ) -> Self {
        Self {
            epochs,
            status,
            pins,
            other: Map::new(),
        }
    }

    /// The text of the membership of epoch 0.
    pub fn genesis(&self) -> Option<&str> {
        self.epochs.get(&0).map(String::as_str)
    }

    /// The digest of that membership, which identifies the service.
    pub fn genesis_digest(&self) -> Option<&str> {
        self.status["membership"]["genesis"].as_str()
    }

    /// The number of the last configuration that the operator knew.
    pub fn configuration(&self) -> Option<u64> {
        self.status["configuration"]["number"].as_u64()
    }

    /// The architecture of the replicas' nodes, if they keep to one.
    pub fn architecture(&self) -> Option<&str> {
        self.status["architecture"].as_str()
    }

    /// The incarnation of a replica's last volume that the operator knew.
    pub fn incarnation(&self, ordinal: usize) -> u64 {
        let mut members = self.status["members"].as_array().into_iter().flatten();
        let member = members.find(|member| member["ordinal"] == ordinal);
        member
            .and_then(|member| member["incarnation"].as_u64())
            .unwrap_or(1)
    }

    /// The annotation's text after a recovery with this digest.
    pub fn text_after_recovery(&self, digest: &str) -> String {
        let mut record = self.clone();
        record
            .pins
            .insert(names::recovery_pin(digest), digest.to_owned());
        serde_json::json!(record).to_string()
    }
}

/// serde leaves keys as strings in a struct that is flattened, as this one is in the operator's.
fn by_number<'de, D: Deserializer<'de>>(input: D) -> Result<BTreeMap<u64, String>, D::Error> {
    serde_json::from_value(Value::deserialize(input)?).map_err(serde::de::Error::custom)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_record_that_embeds_it_reads_and_writes_the_same_text() {
        #[derive(Serialize, Deserialize)]
        struct Whole {
            #[serde(flatten)]
            common: ClaimRecord,
            start: i64,
        }
        let text = r#"{"epochs":{"0":"first","2":"b","10":"c"},"status":{},"pins":{},"start":5}"#;
        let whole: Whole = serde_json::from_str(text).expect("it is one");
        assert_eq!((whole.common.genesis(), whole.start), (Some("first"), 5));
        assert_eq!(serde_json::to_string(&whole).expect("it is JSON"), text);
    }

    #[test]
    fn a_recovery_adds_its_pin_and_keeps_what_it_does_not_know() {
        let mut stored = json!({
            "epochs": {"0": "first", "12": "later"},
            "status": {
                "membership": {"genesis": "ab"}, "configuration": {"number": 3}, "unknown": [1],
                "architecture": "arm64", "members": [{"ordinal": 1, "incarnation": 4}],
            },
            "pins": {"replica-0": "keys", "recovery-cd": "cd"},
            "start": -1, "http": {"unknown": true}, "app": null, "unknown": {"a": u64::MAX},
        });
        let record: ClaimRecord = serde_json::from_str(&stored.to_string()).expect("it is one");
        assert_eq!(
            (record.genesis(), record.genesis_digest()),
            (Some("first"), Some("ab"))
        );
        assert_eq!(
            (record.configuration(), record.architecture()),
            (Some(3), Some("arm64"))
        );
        assert_eq!([0, 1].map(|ordinal| record.incarnation(ordinal)), [1, 4]);
        assert_eq!(names::recoveries(&record.pins), ["cd"]);

        let digest = "0123456789abcdef".repeat(4);
        stored["pins"]["recovery-0123456789abcdef"] = json!(digest);
        let edited = serde_json::from_str::<Value>(&record.text_after_recovery(&digest));
        assert_eq!(edited.expect("it is JSON"), stored);
    }
}
