//! What `/voids` says.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The void requests that a replica knows of, and the request that blocks it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct VoidStatus {
    /// n.
    pub members: usize,
    /// How many members must vote.
    pub quorum: usize,
    /// Always empty: every sidecar that can be linked has voiding.
    pub outdated_members: Vec<u8>,
    /// The last void requests in the part of the log that this process has read, as `SEQUENCE.INDEX`.
    pub void: Vec<String>,
    /// The write at which the replay has stopped, if voiding it would help.
    pub blocked_by: Option<BlockingRequest>,
}

/// A write that crashes or hangs the app in every replay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BlockingRequest {
    /// `SEQUENCE.INDEX`.
    pub request: String,
    /// Its method and path.
    pub summary: String,
    /// The members whose votes for voiding it count at present.
    pub votes: Vec<u8>,
    /// The records of its outcalls.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub records: Vec<RecordedOutcall>,
}

/// The record of an outcall in the log. It is written `SEQUENCE.INDEX OUTCOME`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct RecordedOutcall {
    /// Where the record stands.
    pub position: Position,
    /// The response's status, or the outcome.
    pub outcome: String,
}

impl From<RecordedOutcall> for String {
    fn from(record: RecordedOutcall) -> Self {
        format!("{} {}", record.position, record.outcome)
    }
}

impl TryFrom<String> for RecordedOutcall {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let (position, outcome) = text.split_once(' ').ok_or("a record has no outcome")?;
        let (position, outcome) = (position.parse()?, outcome.to_owned());
        Ok(Self { position, outcome })
    }
}

/// Where a request stands in the log. It is written `SEQUENCE.INDEX`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    sequence: u64,
    index: u32,
}

impl Position {
    /// The request with this index in the batch of this sequence.
    pub const fn new(sequence: u64, index: u32) -> Self {
        Self { sequence, index }
    }

    /// Its batch.
    pub const fn sequence(self) -> u64 {
        self.sequence
    }

    /// Its index in the batch.
    pub const fn index(self) -> u32 {
        self.index
    }
}

impl fmt::Display for Position {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.sequence, self.index)
    }
}

impl FromStr for Position {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = |(sequence, index): (&str, &str)| {
            Some(Self::new(sequence.parse().ok()?, index.parse().ok()?))
        };
        let position = text.trim().split_once('.').and_then(parse);
        position.ok_or("a request is written SEQUENCE.INDEX, such as 1042.0; `byz status` names it")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_record_is_one_string_in_the_document() {
        let page = json!({"request": "7.0", "summary": "", "votes": [], "records": ["8.0 201"]});
        let blocker: BlockingRequest = serde_json::from_value(page.clone()).unwrap();
        assert_eq!(blocker.records[0].position, Position::new(8, 0));
        assert_eq!(json!(blocker), page);
        for malformed in ["8.0", "8 201", ""] {
            assert!(RecordedOutcall::try_from(malformed.to_owned()).is_err());
        }
    }
}
