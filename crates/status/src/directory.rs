//! What `/status` says about the snapshots of a `Directory` app.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{ExplainedFile, FileCause};

/// The snapshots of a `Directory` app on one replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DirectoryStatus {
    /// The last call in the newest snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_ordinal: Option<u64>,
    /// The last call in the newest certified snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certified_ordinal: Option<u64>,
    /// Present from a snapshot that differs from those of f+1 peers until one is certified again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub difference: Option<DirectoryDifference>,
    /// What the snapshots may lack, each with its cause and the next step.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The label of the app's version, while its conversion from `Memory` awaits confirmation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unconfirmed_conversion: Option<String>,
    /// Requested restart points and kept files; absent on a guest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub points: Option<crate::PointStatus>,
}

/// How a replica's snapshot differs from a peer's. It displays as the cause and the next step.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DirectoryDifference {
    /// The last call in both snapshots.
    pub ordinal: u64,
    /// The replica whose snapshot was compared.
    pub peer: u8,
    /// Whether that snapshot is certified, so that only this replica differs.
    pub from_certified: bool,
    /// Whether a restart point replaces the files by the certified ones, as from behavior version 8 on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repaired_at_point: bool,
    /// How many paths differ; 0 if they could not be compared.
    pub count: usize,
    /// The first of them, each as `root/path (kind of difference)`, without control characters.
    pub files: Vec<String>,
    /// Those of them whose difference has a known form.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub explained: Vec<ExplainedFile>,
}

impl DirectoryDifference {
    /// Whether all files are known to hold the same data, in another order or with another time.
    pub fn has_equal_data(&self) -> bool {
        let equal = self.explained.iter().filter(|it| it.cause.has_equal_data());
        self.count > 0 && equal.count() == self.count
    }
}

impl fmt::Display for DirectoryDifference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whose = if self.from_certified {
            "the certified snapshot"
        } else {
            "those of other replicas"
        };
        write!(
            formatter,
            "the app's directory differs from {whose} after call {}",
            self.ordinal
        )?;
        if !self.files.is_empty() {
            write!(formatter, ": {}", crate::inert(&self.files.join(", ")))?;
        }
        if self.count > self.files.len() {
            write!(formatter, " and {} more", self.count - self.files.len())?;
        }
        for (cause, files) in ExplainedFile::by_cause(&self.explained) {
            let (problem, advice) = (cause.problem(&files), cause.advice());
            write!(formatter, ". Cause: {problem}. Remedy: {advice}")?;
        }
        if self.has_equal_data() && !self.from_certified {
            let repair = FileCause::repair("");
            return write!(
                formatter,
                ". History is not pruned while no snapshot is certified; {repair}"
            );
        }
        formatter.write_str(if self.repaired_at_point {
            ". It gets the certified files at a restart point, which `byz snapshot` requests; if \
             they differ again, "
        } else if self.from_certified {
            ". Restart this replica's app to restore the certified files; if they differ again, "
        } else {
            ". History is not pruned while no snapshot is certified; "
        })?;
        formatter.write_str(
            "name logs with --state-logs or spec.app.state.logs, which keeps \
             them without comparing them. Only files that are disposable and no part of a database, \
             such as pid files, belong in state.exclude (--state-exclude)",
        )
    }
}
