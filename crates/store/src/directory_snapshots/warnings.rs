//! What the owner must know about the snapshots and the readers: logged once, and shown in the status.

use std::collections::BTreeMap;

/// What a warning is about. There is at most one for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    Shutdown,
    ExcludedDatabase,
    Metadata,
    ReplacedFiles,
    OtherFiles,
    RestartRule,
    ReaderStart,
    ReaderSockets,
    ReaderMemory,
    ReaderVotes,
    Unchosen,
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
