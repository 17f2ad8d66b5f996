//! Reads the list of causes of any sidecar: an earlier, a later or a faulty one.

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize};

use crate::cause::Cause;
use crate::legacy;

/// The member `causes` of `/status`. The default is that of an earlier sidecar, which lacks it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Causes {
    #[serde(deserialize_with = "known", skip_serializing_if = "Option::is_none")]
    causes: Option<Vec<Cause>>,
}

impl Causes {
    /// The list, even if it is empty. Only without one are `reasons`, `app.detail` and
    /// `app.replayMismatch` read.
    pub fn or_from_text(&self, reasons: &[String], detail: &str, mismatch: bool) -> Vec<Cause> {
        let listed = self.causes.clone();
        listed.unwrap_or_else(|| legacy::causes(reasons, detail, mismatch))
    }
}

impl From<Vec<Cause>> for Causes {
    fn from(causes: Vec<Cause>) -> Self {
        let causes = Some(causes);
        Self { causes }
    }
}

/// Skips what a later or a faulty sidecar has sent, so that the rest of its status stays readable.
fn known<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<Cause>>, D::Error> {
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
    use serde_json::{Value, json};

    use super::*;
    use crate::WholeStatus;

    /// The causes of a status whose text says that the disk is full.
    fn read(causes: Option<Value>) -> Vec<Cause> {
        let mut status = json!(WholeStatus::default());
        status["reasons"] = json!([Cause::DiskFull.to_string()]);
        if let Some(causes) = causes {
            status["causes"] = causes;
        }
        let status: WholeStatus = serde_json::from_str(&status.to_string()).unwrap();
        status.causes()
    }

    #[test]
    fn the_text_is_read_only_without_a_list() {
        assert_eq!(read(Some(json!([]))), []);
        assert_eq!(read(Some(json!([{"kind": "blocked"}]))), [Cause::Blocked]);
        for no_list in [None, Some(json!(null)), Some(json!(7)), Some(json!({}))] {
            assert_eq!(read(no_list), [Cause::DiskFull]);
        }
    }

    #[test]
    fn an_empty_list_is_sent_and_an_absent_one_is_not() {
        assert_eq!(json!(Causes::from(Vec::new())), json!({"causes": []}));
        assert_eq!(json!(Causes::default()), json!({}));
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
