//! Calls that this app will not be sent again, kept where the next start of the sidecar finds them.
//!
//! A call that the app never answers, or does not survive, would else stop each replay anew. They
//! are forgotten when the app turns out to have another state than the others' apps.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use byzantine_consensus::Sequence;

use crate::runtime::atomic_file;

/// The `target` of log lines, which is part of the JSON output and does not follow this file.
const LOG_TARGET: &str = "byzantine_sidecar::executor::left_out";

/// The most calls that are left out; above that the oldest is tried again. Each has cost
/// `app.timeout` at least, so that nobody gets here within a day. 20 bytes each on disk: 80 kB.
const MAX_SKIPPED: usize = 4096;

/// Begins the line of an unconfirmed write. Earlier releases ignore such lines.
const UNCONFIRMED: &str = "unconfirmed ";

/// Their numbers.
#[derive(Debug)]
pub(super) struct SkippedCalls {
    file: PathBuf,
    ordinals: BTreeSet<u64>,
    /// The writes among them that the app's state lacks, and that the others may still
    /// acknowledge, each with its batch.
    unconfirmed: BTreeMap<u64, Sequence>,
}

impl SkippedCalls {
    /// What a former process left. A line that cannot be read costs one more try of that call.
    pub(super) fn open(file: PathBuf) -> Self {
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        let ordinals = text.lines().filter_map(|line| line.parse().ok()).collect();
        let unconfirmed = text.lines().filter_map(|line| {
            let (ordinal, batch) = line.strip_prefix(UNCONFIRMED)?.split_once(' ')?;
            Some((ordinal.parse().ok()?, Sequence(batch.parse().ok()?)))
        });
        Self {
            file,
            ordinals,
            unconfirmed: unconfirmed.collect(),
        }
    }

    pub(super) fn contains(&self, ordinal: u64) -> bool {
        self.ordinals.contains(&ordinal)
    }

    pub(super) fn add(&mut self, ordinal: u64) {
        if self.ordinals.insert(ordinal) {
            if self.ordinals.len() > MAX_SKIPPED {
                self.ordinals.pop_first();
            }
            self.write();
        }
    }

    /// The others executed this one.
    pub(super) fn remove(&mut self, ordinal: u64) {
        if self.unconfirmed.remove(&ordinal).is_some() | self.ordinals.remove(&ordinal) {
            self.write();
        }
    }

    /// The app goes on without this write, whose batch is not certified yet.
    pub(super) fn await_confirmation(&mut self, ordinal: u64, batch: Sequence) {
        if self.unconfirmed.insert(ordinal, batch).is_none() {
            self.write();
        }
    }

    pub(super) fn first_unconfirmed(&self) -> Option<(u64, Sequence)> {
        self.unconfirmed
            .iter()
            .next()
            .map(|(call, batch)| (*call, *batch))
    }

    /// Nobody was told that this write took effect.
    pub(super) fn confirm(&mut self, ordinal: u64) {
        if self.unconfirmed.remove(&ordinal).is_some() {
            self.write();
        }
    }

    /// The others may have executed one of them.
    pub(super) fn clear(&mut self) {
        if !self.ordinals.is_empty() {
            self.ordinals.clear();
            self.write();
        }
    }

    pub(super) fn clear_unconfirmed(&mut self) {
        if !self.unconfirmed.is_empty() {
            self.unconfirmed.clear();
            self.write();
        }
    }

    fn write(&self) {
        let lines = self.ordinals.iter().map(|ordinal| format!("{ordinal}\n"));
        let unconfirmed = self.unconfirmed.iter();
        let lines = lines
            .chain(unconfirmed.map(|(call, batch)| format!("{UNCONFIRMED}{call} {}\n", batch.0)));
        if let Err(error) = atomic_file::write(&self.file, lines.collect::<String>().as_bytes()) {
            let file = self.file.display();
            tracing::warn!(target: LOG_TARGET, %error, %file, "cannot record the skipped calls, so the next replay waits for them \
                        again; free disk space");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_process_knows_them() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("left-out");
        let mut calls = SkippedCalls::open(file.clone());
        calls.add(7);
        calls.add(12);
        let mut calls = SkippedCalls::open(file.clone());
        assert!(calls.contains(7) && calls.contains(12) && !calls.contains(8));
        calls.clear();
        assert!(!SkippedCalls::open(file).contains(7));
    }

    #[test]
    fn the_oldest_is_tried_again_when_there_are_too_many() {
        let directory = tempfile::tempdir().unwrap();
        let mut calls = SkippedCalls::open(directory.path().join("left-out"));
        let all = 1..=MAX_SKIPPED as u64;
        calls.ordinals = all.collect();
        calls.add(5000);
        assert!(!calls.contains(1) && calls.contains(2) && calls.contains(5000));
    }
}
