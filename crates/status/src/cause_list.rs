//! Reads the list of causes of any sidecar: also a later or a faulty one.

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};

use crate::cause::Cause;

/// Skips what a later or a faulty sidecar has sent, so that the rest of its status stays readable.
///
/// # Errors
/// Only if the document is malformed.
pub fn known_causes<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<Cause>>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Read<T> {
        Known(T),
        Other(IgnoredAny),
    }
    let Read::Known(list) = Read::<Vec<_>>::deserialize(deserializer)? else {
        return Ok(None);
    };
    let known = list.into_iter().filter_map(|it| match it {
        Read::Known(cause) => Some(cause),
        Read::Other(_) => None,
    });
    Ok(Some(known.collect()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use byzantine_test_support::causes::{Sample, samples};
    use serde_json::{Value, json};

    use super::*;
    use crate::Status;

    /// The causes of a status whose text says that the disk is full.
    fn read(causes: Option<Value>) -> Vec<Cause> {
        let mut status = json!(Status::default());
        status["reasons"] = json!([Cause::DiskFull.to_string()]);
        if let Some(causes) = causes {
            status["causes"] = causes;
        }
        let status: Status = serde_json::from_str(&status.to_string()).unwrap();
        status.causes().to_vec()
    }

    #[test]
    fn the_text_is_never_read() {
        assert_eq!(read(Some(json!([]))), []);
        assert_eq!(read(Some(json!([{"kind": "blocked"}]))), [Cause::Blocked]);
        for no_list in [None, Some(json!(null)), Some(json!(7)), Some(json!({}))] {
            assert_eq!(read(no_list), []);
        }
    }

    #[test]
    fn an_empty_list_is_sent_and_an_absent_one_is_not() {
        let mut status = Status::default();
        assert_eq!(json!(status).get("causes"), None);
        status.causes = Some(Vec::new());
        assert_eq!(json!(status)["causes"], json!([]));
    }

    #[test]
    fn every_cause_has_a_sample_with_its_text() {
        for sample in samples() {
            let cause: Cause = serde_json::from_value(sample.cause.clone()).unwrap();
            assert_eq!(json!(cause), sample.cause);
            assert_eq!(cause.to_string(), sample.text);
        }
        // The error lists the kinds, each in backticks, after the unknown one.
        let error = serde_json::from_value::<Cause>(json!({"kind": "?"})).unwrap_err();
        let error = error.to_string();
        let kinds: BTreeSet<&str> = error.split('`').skip(3).step_by(2).collect();
        assert_eq!(kinds, samples().iter().map(Sample::kind).collect());
    }

    #[test]
    fn unknown_and_malformed_causes_hide_no_others() {
        let stopped = |it| json!({"kind": "stopped-at-write", "directory": false, "request": it});
        let causes = json!([
            {"kind": "of-a-later-release", "since": [1.5]},
            stopped(json!("12.0 --yes")),
            stopped(json!({"sequence": "12; rm", "index": 0})),
            stopped(json!({"sequence": -1, "index": 0})),
            {"kind": "cut-off"}, "blocked", null,
            {"kind": "app-down", "laterField": true},
        ]);
        assert_eq!(read(Some(causes)), [Cause::AppDown]);
    }
}
