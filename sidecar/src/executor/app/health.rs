//! Publishes the app's health to the admin server.

use tokio::sync::watch;

use super::protocol::Protocol;
use crate::submission::AppHealth;
use crate::telemetry::status::ReplayDifferences;

/// `byz status` and the operator match the words "blocked by a call".
const BLOCKED: &str = "The app is blocked by a call that has exceeded app.timeout, so later \
                       requests wait. It is restarted if that lasts; see its log for the cause.";

/// The sender of [`AppHealth`].
pub(in crate::executor) struct Health {
    sender: watch::Sender<AppHealth>,
    /// Part of every update, until the next replay from the beginning.
    differences: Option<ReplayDifferences>,
    protocol: Protocol,
}

impl Health {
    pub(in crate::executor) fn new(sender: watch::Sender<AppHealth>) -> Self {
        Self {
            sender,
            differences: None,
            protocol: Protocol::default(),
        }
    }

    /// Adds the trouble with the app's protocol to every update.
    pub(in crate::executor) fn naming(self, protocol: Protocol) -> Self {
        Self { protocol, ..self }
    }

    pub(in crate::executor) fn set_differences(&mut self, differences: Option<ReplayDifferences>) {
        self.differences = differences;
    }

    /// Whether the last replay has had a difference that did not stop it.
    pub(in crate::executor) const fn has_differences(&self) -> bool {
        self.differences.is_some()
    }

    pub(in crate::executor) fn healthy(&self) {
        self.publish(AppHealth {
            healthy: true,
            ..AppHealth::default()
        });
    }

    /// Says whether a late call holds up a healthy app. The replica stays ready: the other apps
    /// have the same call, so no other gateway would respond sooner.
    pub(in crate::executor) fn set_blocked(&self, is_blocked: bool) {
        let last = self.sender.borrow().clone();
        if last.healthy && last.detail.contains(BLOCKED) != is_blocked {
            let detail = if is_blocked { BLOCKED } else { "" }.to_owned();
            self.publish(AppHealth { detail, ..last });
        }
    }

    pub(in crate::executor) fn unhealthy(&self, detail: &str) {
        self.publish(AppHealth {
            detail: detail.to_owned(),
            ..AppHealth::default()
        });
    }

    pub(in crate::executor) fn rebuilding(&self, detail: &str) {
        self.publish(AppHealth {
            rebuilding: true,
            detail: detail.to_owned(),
            ..AppHealth::default()
        });
    }

    pub(in crate::executor) fn publish(&self, mut health: AppHealth) {
        health.replay_differences.clone_from(&self.differences);
        if let Some(trouble) = self.protocol.trouble() {
            let gap = if health.detail.is_empty() { "" } else { " " };
            health.detail = format!("{trouble}{gap}{}", health.detail);
        }
        self.sender.send_if_modified(|last| {
            let changed = *last != health;
            *last = health;
            changed
        });
    }
}
