//! Where a replica that lies on purpose would alter what leaves it. The sidecar itself knows only
//! the honest form; the faults that the tests need live in a crate no sidecar links.
//!
//! The seams are exactly where a compromised replica has power over others: its frames, its app's
//! responses, and what its gateway tells clients. Nothing behind them trusts them.

use std::time::Duration;

use bytes::Bytes;
use byzantine_consensus::{Frame, Members};
use byzantine_proof::ReplicaId;
use http::{HeaderMap, StatusCode};
use tokio::sync::watch;

/// A frame on its way to one peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outgoing {
    /// The peer.
    pub to: ReplicaId,
    /// An encoded [`Frame`].
    pub frame: Bytes,
    /// How long the link holds it, and all behind it, back; zero when honest.
    pub delay: Duration,
}

impl Outgoing {
    /// Sends a frame at once.
    pub fn now(to: ReplicaId, frame: Bytes) -> Self {
        let delay = Duration::ZERO;
        Self { to, frame, delay }
    }
}

/// A frame that a replica wants to send.
pub struct Outbound<'a> {
    /// This replica.
    pub own: ReplicaId,
    /// The recipients: all other members, or one.
    pub peers: &'a [ReplicaId],
    /// The frame.
    pub frame: &'a Frame,
    /// Signs other messages with this replica's keys.
    pub members: &'a Members,
}

impl Outbound<'_> {
    /// What a correct replica sends: the same bytes to all recipients, encoded once.
    pub fn honest(&self) -> Vec<Outgoing> {
        let frame = self.frame.encode();
        let copy = |peer: &ReplicaId| Outgoing::now(*peer, frame.clone());
        self.peers.iter().map(copy).collect()
    }
}

/// Whether a replica is cut off from its peers; a correct one never is on purpose.
#[derive(Debug, Clone)]
pub struct Isolation(watch::Receiver<bool>);

impl Isolation {
    /// Follows a switch; once its sender is dropped it stays as it is.
    pub fn new(switch: watch::Receiver<bool>) -> Self {
        Self(switch)
    }

    /// Whether the replica is cut off now.
    pub fn lasts(&self) -> bool {
        *self.0.borrow()
    }

    /// Waits while the replica is cut off.
    pub async fn ended(&mut self) {
        if self.0.wait_for(|isolated| !isolated).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Waits until the replica is cut off.
    pub async fn begun(&mut self) {
        if self.0.wait_for(|isolated| *isolated).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

impl Default for Isolation {
    fn default() -> Self {
        Self(watch::channel(false).1)
    }
}

/// The seam; every method's default is what a correct replica does.
pub trait Interposer: Send + Sync {
    /// Decides what the recipients of a frame get.
    fn outbound(&self, outbound: &Outbound<'_>) -> Vec<Outgoing> {
        outbound.honest()
    }

    /// A switch that cuts all links to peers, both ways.
    fn isolation(&self) -> Isolation {
        Isolation::default()
    }

    /// Alters what the app answered, before it becomes a canonical answer.
    fn application_response(
        &self,
        _status: &mut StatusCode,
        _headers: &mut HeaderMap,
        _body: &mut Bytes,
    ) {
    }

    /// Alters what the gateway returns to a client.
    fn client_response(&self, response: http::Response<Bytes>) -> http::Response<Bytes> {
        response
    }
}

/// A correct replica.
#[derive(Debug, Clone, Copy, Default)]
pub struct Honest;

impl Interposer for Honest {}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_isolation_is_waited_for_at_both_ends() {
        let (switch, seen) = watch::channel(true);
        let mut isolation = Isolation::new(seen);
        isolation.begun().await;
        switch.send_replace(false);
        isolation.ended().await;
        let mut never = Isolation::default();
        never.ended().await;
        let waited = tokio::time::timeout(Duration::from_millis(10), never.begun()).await;
        assert!(waited.is_err());
    }
}
