//! Reads the status of any sidecar. What a later or a faulty one has sent is skipped, so that the rest
//! stays readable.

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};

use crate::cause::Cause;

#[derive(Deserialize)]
#[serde(untagged)]
enum Read<T> {
    Known(T),
    Other(IgnoredAny),
}

impl<T> Read<T> {
    fn known(self) -> Option<T> {
        match self {
            Self::Known(value) => Some(value),
            Self::Other(_) => None,
        }
    }
}

/// The value, or else the default.
pub(crate) fn known<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(Read::deserialize(deserializer)?.known().unwrap_or_default())
}

/// The readable items of a list.
pub(crate) fn known_items<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Vec<T>, D::Error> {
    let items: Vec<Read<T>> = known(deserializer)?;
    Ok(items.into_iter().filter_map(Read::known).collect())
}

/// The readable causes, or `None` without a list.
pub(crate) fn known_causes<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<Cause>>, D::Error> {
    let items: Option<Vec<Read<Cause>>> = known(deserializer)?;
    Ok(items.map(|items| items.into_iter().filter_map(Read::known).collect()))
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
    fn the_words_of_a_later_release_hide_nothing_else() {
        let mut status = json!(Status::default());
        let later = json!({
            "view": 7, "colour": "red", "enrolment": {"state": "Dreaming", "detail": "why"},
            "observations": [{"kind": "dreamy"}, {"kind": "slow"}],
            "appVersion": {"label": "v2", "phase": "Dreaming"},
            "behaviorAdoption": 1, "outbound": 1, "heldData": 1, "ledger": 1,
        });
        byzantine_test_support::causes::merge(&mut status, &later);
        let status: Status = serde_json::from_str(&status.to_string()).unwrap();
        assert_eq!((status.view, status.observations.len()), (7, 1));
        assert_eq!(status.enrolment.unwrap().detail, "why");
        assert_eq!(status.app_version.unwrap().label, "v2");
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
