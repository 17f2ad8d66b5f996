//! Rules 89 to 93: tells the other members whether this one votes, wants a turn, and for which
//! snapshots it vouches.

use std::time::Duration;

use bytes::Bytes;
use byzantine_proof::{Digest, ReplicaId};
use byzantine_recovery::differences::{Claim, Event};
use byzantine_store::snapshots::Manifest;
use byzantine_submission::AppHealth;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Ended, HorizonCommand, Transfer};

/// No other state transfer message begins with this byte.
const PREFIX: u8 = 252;

/// How often an unchanged claim is repeated, since it expires and a link may have lost it.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

/// For how many snapshots a claim vouches at most.
const MAX_VOUCHED: usize = 32;

/// One member's side of the exchange.
pub(super) struct Claims {
    /// Absent while the replica runs another version of the app than the service's.
    health: Option<watch::Receiver<AppHealth>>,
    is_rebuilt_in_turn: bool,
    sent: Option<(Claim, Instant)>,
}

impl Claims {
    /// Waits until the app's health has changed. `None` at once if that does not matter.
    pub(super) async fn changed(this: Option<&mut Self>) -> Option<()> {
        this?.health.as_mut()?.changed().await.ok()
    }
}

pub(super) fn decode(bytes: &[u8]) -> Option<Claim> {
    let claim: Claim = borsh::from_slice(bytes.strip_prefix(&[PREFIX])?).ok()?;
    (claim.vouched.len() <= MAX_VOUCHED).then_some(claim)
}

fn encode(claim: &Claim) -> Bytes {
    Bytes::from(borsh::to_vec(&(PREFIX, claim)).expect("a message fits into memory"))
}

impl Transfer {
    /// Applies the rules for responses that differ. `health` is that of the service's version of the
    /// app, if this replica runs it. `is_rebuilt_in_turn` says that it is repaired by replay.
    pub(crate) fn follow_differences(
        &mut self,
        health: Option<watch::Receiver<AppHealth>>,
        is_rebuilt_in_turn: bool,
    ) {
        let parts = &self.parts;
        let last_call = parts.ledger.tip().ordinal;
        (parts.snapshots.differences()).begin(&parts.membership, parts.replica, last_call);
        if let Some(store) = parts.snapshots.directories() {
            store.set_prunable(0);
        }
        self.claims = parts.membership.member(parts.replica).map(|_| Claims {
            health,
            is_rebuilt_in_turn,
            sent: None,
        });
    }

    /// Rule 35: nothing that a guest says is counted.
    pub(super) async fn take_claim(&mut self, from: ReplicaId, claim: Claim) -> Result<(), Ended> {
        if !self.others.contains(&from) || !self.parts.snapshots.differences().is_active() {
            return Ok(());
        }
        self.parts.snapshots.differences().hear(from, claim);
        self.exchange(|exchange| {
            exchange.review();
            Vec::new()
        })
        .await
    }

    /// A guest counts the vouchers of the snapshot from which it starts.
    pub(super) async fn tell_guest_claim(&self, guest: ReplicaId) -> Result<(), Ended> {
        match self.claims.as_ref().and_then(|it| it.sent.as_ref()) {
            Some((claim, _)) => {
                self.command_horizon(HorizonCommand::Send(guest, encode(claim)))
                    .await
            }
            None => Ok(()),
        }
    }

    pub(super) async fn tell_claim(&mut self) -> Result<(), Ended> {
        if !self.parts.snapshots.differences().is_active() {
            return Ok(());
        }
        let mut claim = Claim {
            vouched: self.vouch(),
            ..Claim::default()
        };
        claim.vouched.truncate(MAX_VOUCHED);
        let Some(claims) = &mut self.claims else {
            return Ok(());
        };
        claim.votes = (claims.health.as_ref()).is_some_and(|it| it.borrow().healthy);
        let differences = self.parts.snapshots.differences();
        claim.wants_turn = claims.is_rebuilt_in_turn && differences.ask_for_turn(claim.votes);
        let is_known =
            |(last, at): &(Claim, Instant)| *last == claim && at.elapsed() < REPEAT_INTERVAL;
        if claims.sent.as_ref().is_some_and(is_known) {
            return Ok(());
        }
        let message = encode(&claim);
        claims.sent = Some((claim, Instant::now()));
        for peer in &self.others {
            self.command_horizon(HorizonCommand::Send(*peer, message.clone()))
                .await?;
        }
        Ok(())
    }

    /// Rule 90: the snapshots for which this replica vouches. A `Memory` or `Durable` app that was
    /// outvoted leaves it only the certified ones, until the next of those.
    fn vouch(&mut self) -> Vec<Digest> {
        let (snapshots, differences) = (&self.parts.snapshots, self.parts.snapshots.differences());
        if let Some(store) = snapshots.directories() {
            return store.vouched();
        }
        let (mut offered, uncertified) = (snapshots.offered(), snapshots.uncertified());
        if let Some(newest) = offered.iter().find(|it| !uncertified.contains(it)) {
            differences.tell(Event::Certified(newest.ordinal));
        }
        let vouches = !differences.lock().is_outvoted();
        self.offers.record_vouchers(differences.vouchers(), vouches);
        offered.retain(|it| vouches || !uncertified.contains(it));
        offered.iter().map(Manifest::digest).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_has_these_bytes_and_a_bounded_length() {
        let mut claim = Claim::default();
        (claim.votes, claim.vouched) = (true, vec![Digest::of(b"snapshot")]);
        let bytes = encode(&claim);
        assert_eq!(bytes[..7], [252, 1, 0, 1, 0, 0, 0]);
        assert_eq!(decode(&bytes), Some(claim.clone()));
        claim.vouched = claim.vouched.repeat(MAX_VOUCHED + 1);
        assert_eq!(decode(&encode(&claim)), None);
    }
}
