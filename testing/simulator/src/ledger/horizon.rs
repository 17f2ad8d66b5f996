//! Where a bounded ledger begins. It has no entry, key or certificate below its *horizon*.

use byzantine_consensus::{CheckpointCertificate, Sequence, UnixMillis};
use byzantine_proof::Chain;
use byzantine_recovery::key_expiry;

use super::Ledger;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Horizon {
    /// The last sequence whose entry is gone.
    pub(super) sequence: Sequence,
    /// The same after a crash.
    pub(super) durable: Sequence,
    /// The expiry of the anchor at which the ledger began, if it did.
    expiry: Option<UnixMillis>,
}

impl Ledger {
    pub const fn horizon(&self) -> Sequence {
        self.horizon.sequence
    }

    /// Rule 65: what every core on this ledger is told.
    pub const fn anchor_expiry(&self) -> Option<UnixMillis> {
        self.horizon.expiry
    }

    /// The certificate of its horizon, if it has one.
    pub fn anchor(&self) -> Option<&CheckpointCertificate> {
        let first = self.covering(self.horizon()).first();
        first.filter(|it| it.sequence() == self.horizon())
    }

    /// Also those below its horizon, which only a liar uses.
    pub fn hoarded_certificates(&self) -> &[CheckpointCertificate] {
        &self.checkpoints
    }

    /// Rule 63: deletes what it may, and returns the expiry of its horizon if that has moved.
    pub fn prune_entries(&mut self, chain: &Chain) -> Option<UnixMillis> {
        let (time, bodies) = (self.time(), self.first_bodies());
        let bare = self.since(self.horizon().next());
        let bare: Vec<_> = bare.take_while(|it| it.sequence < bodies).collect();
        let last_call = bare
            .iter()
            .rposition(|it| it.answers.iter().any(|leaf| leaf.call.is_some()))?;
        let expired = bare[..last_call].iter().map_while(|it| {
            let expiry = key_expiry(chain, it.sequence, it.time);
            let is_forgotten = it.answers.iter().all(|leaf| leaf.until < time);
            (expiry < time && is_forgotten).then_some((it.sequence, expiry))
        });
        let is_certified = |at| {
            self.covering(at)
                .first()
                .map(CheckpointCertificate::sequence)
        };
        let (horizon, expiry) = expired
            .filter(|(at, _)| is_certified(*at) == Some(*at))
            .last()?;
        self.horizon.sequence = horizon;
        Some(expiry)
    }

    /// Rule 64: drops everything and begins at a certificate, durably and in one step.
    pub fn adopt(&mut self, anchor: CheckpointCertificate, expiry: UnixMillis) {
        self.wipe();
        (self.bare, self.horizon.sequence) = (anchor.sequence(), anchor.sequence());
        self.horizon.expiry = Some(expiry);
        self.checkpoints.push(anchor);
        self.make_durable();
    }
}
