//! Publishes the app's health to the admin server.

use byzantine_base::telemetry::detail::Detail;
use byzantine_base::telemetry::status::ReplayDifferences;
use byzantine_status::Cause;
use byzantine_submission::AppHealth;
use tokio::sync::watch;

use super::client::AppClient;
use super::protocol::Protocol;
use super::reuse::Reuse;

/// The sender of [`AppHealth`].
#[derive(Clone)]
pub(crate) struct Health {
    sender: watch::Sender<AppHealth>,
    /// Part of every update, until the next replay from the beginning.
    differences: Option<ReplayDifferences>,
    protocol: Protocol,
    reuse: Reuse,
}

impl Health {
    pub(crate) fn new(sender: watch::Sender<AppHealth>) -> Self {
        Self {
            sender,
            differences: None,
            protocol: Protocol::default(),
            reuse: Reuse::default(),
        }
    }

    /// Adds the trouble with this client's connections to every update.
    pub(crate) fn naming(self, client: &AppClient) -> Self {
        Self {
            protocol: client.protocol(),
            reuse: client.reuse().clone(),
            ..self
        }
    }

    pub(crate) fn set_differences(&mut self, differences: Option<ReplayDifferences>) {
        self.differences = differences;
    }

    /// Whether the last replay has had a difference that did not stop it.
    pub(crate) const fn has_differences(&self) -> bool {
        self.differences.is_some()
    }

    pub(crate) fn healthy(&self) {
        self.publish(Detail::default(), |it| it.healthy = true);
    }

    /// Says whether a late call holds up a healthy app. The replica stays ready: the other apps
    /// have the same call, so no other gateway would respond sooner.
    pub(crate) fn set_blocked(&self, is_blocked: bool) {
        let was_blocked = self.sender.borrow().causes.contains(&Cause::Blocked);
        if self.sender.borrow().healthy && was_blocked != is_blocked {
            let detail = is_blocked.then(|| Detail::from(Cause::Blocked));
            self.publish(detail.unwrap_or_default(), |it| it.healthy = true);
        }
    }

    pub(crate) fn unhealthy(&self, detail: impl Into<Detail>) {
        self.publish(detail, |_| {});
    }

    pub(crate) fn rebuilding(&self, detail: impl Into<Detail>) {
        self.publish(detail, |it| it.rebuilding = true);
    }

    /// Replaces the health with one that has this detail, and whatever `mark` sets.
    pub(crate) fn publish(&self, detail: impl Into<Detail>, mark: impl FnOnce(&mut AppHealth)) {
        let Detail { mut text, cause } = detail.into();
        let trouble = self.protocol.trouble().or_else(|| self.reuse.trouble());
        if let Some(trouble) = &trouble {
            let gap = if text.is_empty() { "" } else { " " };
            text = format!("{trouble}{gap}{text}");
        }
        let mut health = AppHealth {
            detail: text,
            causes: trouble.into_iter().chain(cause).collect(),
            replay_differences: self.differences.clone(),
            ..AppHealth::default()
        };
        mark(&mut health);
        self.sender.send_if_modified(|last| {
            let changed = *last != health;
            *last = health;
            changed
        });
    }
}
