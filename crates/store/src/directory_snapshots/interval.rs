//! Notices that other replicas place their restart points by another rule.

use std::ops::Range;

use byzantine_base::runtime::tasks::lock;

use super::{DirectorySnapshots, Topic};

impl DirectorySnapshots {
    /// By this replica's rule, no restart point follows any of these calls.
    pub fn note_interval(&self, calls: Range<u64>) {
        *lock(&self.interval) = calls;
    }

    /// A correct replica has taken a snapshot after each of these calls.
    pub fn compare_points(&self, mut calls: impl Iterator<Item = u64>) {
        let interval = lock(&self.interval).clone();
        if let Some(call) = calls.find(|it| interval.contains(it))
            && !self.has_warning(Topic::RestartRule)
        {
            let text = format!(
                "other replicas restarted their apps after call {call}, and this one did not, so \
                 their restart rules differ. Compare restartEvery, restartAtMost and the file \
                 restart-at-most beside the secret, correct them, and rebuild or replace the \
                 replicas that were wrong"
            );
            self.warn(Topic::RestartRule, text);
        }
    }
}
