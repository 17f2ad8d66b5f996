//! What the owner must know about the snapshots and the readers: logged once, and shown in the status.

use std::collections::BTreeMap;

/// What a warning is about. There is at most one for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// The app did not stop cleanly, or a restart point was skipped.
    Shutdown,
    /// `state.exclude` matches a file that belongs to a database.
    ExcludedDatabase,
    /// The app's files have metadata that snapshots omit.
    Metadata,
    /// A restore replaced files that had changed without a request.
    ReplacedFiles,
    /// The app continues from other files, and the former ones are in `displaced`.
    OtherFiles,
    /// Other replicas restarted their apps after a call at which this replica did not.
    RestartRule,
    /// Readers have trouble starting.
    ReaderStart,
    /// A reader has used another process's socket, or the readers' sockets are not watched.
    ReaderSockets,
    /// A new reader and an older one gave different responses to the same call.
    ReaderMemory,
    /// The answers of readers differed from the certified ones.
    ReaderVotes,
    /// This replica's files could not be saved when the members adopted other files.
    Unchosen,
    /// The app still has the random numbers from before a recovery.
    Randomness,
}

#[derive(Default)]
pub(super) struct Warnings(BTreeMap<Topic, String>);

impl Warnings {
    pub(super) fn raise(&mut self, topic: Topic, text: String) {
        if self.0.get(&topic) != Some(&text) {
            tracing::warn!("{text}");
            self.0.insert(topic, text);
        }
    }

    pub(super) fn has(&self, topic: Topic) -> bool {
        self.0.contains_key(&topic)
    }

    pub(super) fn withdraw(&mut self, topic: Topic) {
        self.0.remove(&topic);
    }

    pub(super) fn texts(&self) -> Vec<String> {
        self.0.values().cloned().collect()
    }
}
