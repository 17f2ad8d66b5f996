//! Carries what the members of a `Directory` service say about restart points, skips and kept files.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use byzantine_proof::ReplicaId;
use tokio::sync::watch;

use super::{Ended, HorizonCommand, Transfer, TransferParts};
use crate::storage::directory_snapshots::{DirectorySnapshots, Peers, Stance};

/// No other state transfer message begins with this byte.
const PREFIX: u8 = 253;

/// How often an unchanged stance is repeated, since it expires and a link may have lost it.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);

/// One replica's side of the exchange.
pub(super) struct Stances {
    store: Arc<DirectorySnapshots>,
    own: watch::Receiver<Stance>,
    sent: Option<(Stance, Instant)>,
}

impl Stances {
    /// `None` unless the app is a `Directory` app.
    pub(super) fn new(parts: &TransferParts) -> Option<Self> {
        let store = Arc::clone(parts.snapshots.directories()?);
        let board = store.board();
        board
            .peers
            .send_replace(Peers::of(&parts.membership, parts.replica));
        Some(Self {
            own: board.stance.subscribe(),
            store,
            sent: None,
        })
    }

    /// Waits until this replica's stance has changed. `None` at once if it has none.
    pub(super) async fn changed(this: Option<&mut Self>) -> Option<()> {
        this?.own.changed().await.ok()
    }

    fn due(&mut self) -> Option<Bytes> {
        let stance = self.own.borrow().clone();
        let peers = &self.store.board().peers;
        let is_asked = peers.borrow().all().any(|(_, it)| !it.is_idle());
        let (is_new, was_idle) = self.sent.as_ref().map_or((true, true), |(last, at)| {
            let is_new = *last != stance || at.elapsed() >= REPEAT_INTERVAL;
            (is_new, last.is_idle())
        });
        if !is_new || (stance.is_idle() && was_idle && !is_asked) {
            return None;
        }
        let message = encode(&stance);
        self.sent = Some((stance, Instant::now()));
        Some(message)
    }
}

pub(super) fn decode(bytes: &[u8]) -> Option<Stance> {
    borsh::from_slice(bytes.strip_prefix(&[PREFIX])?).ok()
}

fn encode(stance: &Stance) -> Bytes {
    Bytes::from(borsh::to_vec(&(PREFIX, stance)).expect("a message fits into memory"))
}

impl Transfer {
    /// Rule 35: nothing that a guest says is counted.
    pub(super) async fn take_stance(&mut self, from: ReplicaId, said: Stance) -> Result<(), Ended> {
        if let Some(stances) = &self.stances
            && self.others.contains(&from)
            && said.is_valid(from, &self.parts.membership)
        {
            let peers = &stances.store.board().peers;
            peers.send_modify(|it| it.insert(from, said));
        }
        self.tell_stance().await
    }

    pub(super) async fn tell_stance(&mut self) -> Result<(), Ended> {
        let is_member = self.parts.membership.member(self.parts.replica).is_some();
        let stances = self.stances.as_mut().filter(|_| is_member);
        if let Some(message) = stances.and_then(Stances::due) {
            for peer in &self.others {
                self.command_horizon(HorizonCommand::Send(*peer, message.clone()))
                    .await?;
            }
        }
        Ok(())
    }

    /// A guest must know the skipped points to replay past them.
    pub(super) async fn tell_guest_stance(&self, guest: ReplicaId) -> Result<(), Ended> {
        let own = self.stances.as_ref().map(|it| it.own.borrow().clone());
        match own.filter(|it| !it.is_idle()) {
            Some(stance) => {
                self.command_horizon(HorizonCommand::Send(guest, encode(&stance)))
                    .await
            }
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stances as release 0.3.0 encodes them, each followed by its meaning. They have every variant.
    const RELEASED: &str = include_str!("stances.hex");

    #[test]
    fn the_stances_of_the_last_release_mean_the_same_and_have_the_same_bytes() {
        let mut lines = RELEASED.lines();
        while let Some((bytes, meaning)) = lines.next().zip(lines.next()) {
            let bytes = hex::decode(bytes).unwrap();
            let stance = decode(&bytes).unwrap();
            assert_eq!(encode(&stance), bytes);
            assert_eq!(format!("{stance:?}"), meaning);
        }
        assert_eq!(RELEASED.lines().count(), 8);
    }
}
