//! Calls that this app will not be sent again, kept where the next start of the sidecar finds them.
//!
//! A call that the app never answers, or does not survive, would else stop each replay anew. They
//! are forgotten when the app turns out to have another state than the others' apps.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use byzantine_consensus::Sequence;

/// The `target` of log lines, which is part of the JSON output and does not follow this file.
const LOG_TARGET: &str = "byzantine_sidecar::executor::left_out";

/// The most calls that are left out; above that the oldest is tried again. Each has cost
/// `app.timeout` at least, so that nobody gets here within a day. 20 bytes each on disk: 80 kB.
const MAX_SKIPPED: usize = 4096;

/// Begins the line of an unconfirmed write. Earlier releases ignore such lines.
const UNCONFIRMED: &str = "unconfirmed ";

/// Begins the line of a void call. Earlier releases ignore it too, so the call also has a plain line.
const VOID: &str = "void ";

/// Begins the line of the write that a rebuild omits on trial. Earlier releases ignore it.
const TRIAL: &str = "trial ";

/// Their numbers.
#[derive(Debug)]
pub(in crate::executor) struct SkippedCalls {
    file: PathBuf,
    ordinals: BTreeSet<u64>,
    /// The writes among them that the app's state lacks, and that the others may still
    /// acknowledge, each with its batch.
    unconfirmed: BTreeMap<u64, Sequence>,
    /// The newest void calls that the app's state is known to lack.
    void: BTreeSet<u64>,
    /// Those that this process has seen the app's state go past. The file proves less: a `Durable`
    /// app may have stored a listed call, and a replay without it may have differed.
    witnessed: BTreeSet<u64>,
    /// A write that the next rebuild omits, and that counts as skipped only if no response differs.
    trial: Option<u64>,
}

impl SkippedCalls {
    /// What a former process left. A line that cannot be read costs one more try of that call.
    pub(in crate::executor) fn open(file: PathBuf) -> Self {
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        let ordinals = text.lines().filter_map(|line| line.parse().ok()).collect();
        let unconfirmed = text.lines().filter_map(|line| {
            let (ordinal, batch) = line.strip_prefix(UNCONFIRMED)?.split_once(' ')?;
            Some((ordinal.parse().ok()?, Sequence(batch.parse().ok()?)))
        });
        let void = text.lines().filter_map(|line| line.strip_prefix(VOID));
        let trial = text.lines().find_map(|line| line.strip_prefix(TRIAL));
        Self {
            trial: trial.and_then(|it| it.parse().ok()),
            void: void.filter_map(|it| it.parse().ok()).collect(),
            file,
            ordinals,
            unconfirmed: unconfirmed.collect(),
            witnessed: BTreeSet::new(),
        }
    }

    pub(in crate::executor) fn contains(&self, ordinal: u64) -> bool {
        self.ordinals.contains(&ordinal)
    }

    pub(in crate::executor) const fn trial(&self) -> Option<u64> {
        self.trial
    }

    pub(in crate::executor) fn set_trial(&mut self, trial: Option<u64>) {
        if std::mem::replace(&mut self.trial, trial) != trial {
            self.write();
        }
    }

    /// The app's state goes past this call without it.
    pub(in crate::executor) fn witness(&mut self, ordinal: u64) {
        self.witnessed.retain(|it| self.ordinals.contains(it));
        self.witnessed.insert(ordinal);
    }

    pub(in crate::executor) fn witnessed(&self) -> impl Iterator<Item = u64> {
        self.witnessed.intersection(&self.ordinals).copied()
    }

    /// Another state is being built.
    pub(in crate::executor) fn start_over(&mut self) {
        self.witnessed.clear();
    }

    /// Whether the app lacks this void call. That is assumed of those that no longer fit the list.
    pub(in crate::executor) fn has_done_without(&self, ordinal: u64) -> bool {
        self.void.contains(&ordinal)
            || (self.void.len() >= MAX_SKIPPED && Some(&ordinal) < self.void.first())
    }

    /// The app's state lacks these void calls.
    pub(in crate::executor) fn add_void(&mut self, ordinals: impl IntoIterator<Item = u64>) {
        let is_new = |it: &u64| !self.has_done_without(*it);
        let new: Vec<u64> = ordinals.into_iter().filter(is_new).collect();
        for ordinal in &new {
            self.unconfirmed.remove(ordinal);
            self.void.insert(*ordinal);
            if self.void.len() > MAX_SKIPPED {
                self.void.pop_first();
            }
        }
        if !new.is_empty() {
            self.write();
        }
    }

    pub(in crate::executor) fn add(&mut self, ordinal: u64) {
        if self.ordinals.insert(ordinal) {
            if self.ordinals.len() > MAX_SKIPPED {
                self.ordinals.pop_first();
            }
            self.write();
        }
    }

    /// The others executed this one.
    pub(in crate::executor) fn remove(&mut self, ordinal: u64) {
        self.witnessed.remove(&ordinal);
        let was_listed = self.ordinals.remove(&ordinal) | self.void.remove(&ordinal);
        if self.unconfirmed.remove(&ordinal).is_some() || was_listed {
            self.write();
        }
    }

    /// The app goes on without this write, whose batch is not certified yet.
    pub(in crate::executor) fn await_confirmation(&mut self, ordinal: u64, batch: Sequence) {
        if self.unconfirmed.insert(ordinal, batch).is_none() {
            self.write();
        }
    }

    pub(in crate::executor) fn first_unconfirmed(&self) -> Option<(u64, Sequence)> {
        self.unconfirmed
            .iter()
            .next()
            .map(|(call, batch)| (*call, *batch))
    }

    /// Nobody was told that this write took effect.
    pub(in crate::executor) fn confirm(&mut self, ordinal: u64) {
        if self.unconfirmed.remove(&ordinal).is_some() {
            self.write();
        }
    }

    /// The others may have executed one of them.
    pub(in crate::executor) fn clear(&mut self) {
        self.witnessed.clear();
        self.set_trial(None);
        if !self.ordinals.is_empty() {
            self.ordinals.clear();
            self.write();
        }
    }

    pub(in crate::executor) fn clear_unconfirmed(&mut self) {
        if !self.unconfirmed.is_empty() {
            self.unconfirmed.clear();
            self.write();
        }
    }

    fn write(&self) {
        let lines = self.ordinals.union(&self.void).map(|it| format!("{it}\n"));
        let lines = lines.chain(self.void.iter().map(|it| format!("{VOID}{it}\n")));
        let lines = lines.chain(self.trial.map(|it| format!("{TRIAL}{it}\n")));
        let unconfirmed = self.unconfirmed.iter();
        let lines = lines
            .chain(unconfirmed.map(|(call, batch)| format!("{UNCONFIRMED}{call} {}\n", batch.0)));
        if let Err(error) =
            byzantine_files::write_atomically(&self.file, lines.collect::<String>().as_bytes())
        {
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
    fn a_void_call_stays_when_the_others_are_forgotten() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("left-out");
        let mut calls = SkippedCalls::open(file.clone());
        calls.add(7);
        calls.add_void([9]);
        calls.clear();
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "9\nvoid 9\n");
        assert!(SkippedCalls::open(file).has_done_without(9) && !calls.has_done_without(7));
        calls.add_void(10..5000);
        assert!(calls.has_done_without(9) && !calls.has_done_without(5000));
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
