//! What replicas tell each other about the log below their horizons, and how it reaches the driver.
//!
//! The messages travel in `Frame::State` beside those of [`Message`](super::Message). Earlier sidecars
//! log and ignore them.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use byzantine_consensus::{CheckpointCertificate, LedgerState};
use byzantine_proof::ReplicaId;
use byzantine_store::ledger::{LedgerError, LedgerRewrite, OldHashes, ReplacedFile};
use tokio::sync::{mpsc, oneshot};

use super::{Ended, QUEUE, Transfer};

/// No other state transfer message begins with this byte.
const PREFIX: u8 = 254;

#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) enum HorizonMessage {
    /// The entries that were asked for are pruned. This is the certificate of my horizon.
    Anchor(Box<CheckpointCertificate>),
    /// Which hashes do you have below this leaf?
    AskHashes(u64),
    /// The last ones below that leaf, if any.
    Hashes(u64, Option<OldHashes>),
}

/// What the driver is asked to do, beside the [`Command`](super::Command)s.
#[derive(Debug)]
pub(crate) enum HorizonCommand {
    Send(ReplicaId, Bytes),
    /// To continue the ledger at an anchor while the core is suspended; told once that is durable.
    Adopt(Box<LedgerState>, oneshot::Sender<()>),
    /// To tell whether the link to a peer is up.
    IsConnected(ReplicaId, oneshot::Sender<bool>),
    /// To continue the ledger in a purge's copy of its file.
    Rewrite(
        Box<LedgerRewrite>,
        oneshot::Sender<Result<ReplacedFile, LedgerError>>,
    ),
    /// To renew the journal and to sweep the large bodies; told once that is done.
    Renew(oneshot::Sender<()>),
}

impl HorizonMessage {
    fn encode(&self) -> Bytes {
        // Writing to memory cannot fail, and lengths are far below 2^32.
        Bytes::from(borsh::to_vec(&(PREFIX, self)).expect("a message fits into memory"))
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        borsh::from_slice(bytes.strip_prefix(&[PREFIX])?).ok()
    }
}

impl Transfer {
    /// The channel of its commands about the horizon. Without this it offers and adopts no anchor.
    pub(crate) fn horizon_commands(
        &mut self,
    ) -> (mpsc::Sender<HorizonCommand>, mpsc::Receiver<HorizonCommand>) {
        let (commands, received) = mpsc::channel(QUEUE);
        self.horizon_commands = Some(commands.clone());
        (commands, received)
    }

    /// Rule 35: a guest is served, and nothing that it says is counted.
    pub(super) async fn take_horizon(
        &mut self,
        from: ReplicaId,
        message: HorizonMessage,
    ) -> Result<(), Ended> {
        match message {
            HorizonMessage::AskHashes(end) => self.give_hashes(from, end).await,
            _ if !self.others.contains(&from) => Ok(()),
            HorizonMessage::Anchor(checkpoint) => self.on_anchor(from, *checkpoint).await,
            HorizonMessage::Hashes(end, hashes) => self.on_hashes(from, end, hashes).await,
        }
    }

    pub(super) async fn tell(&self, to: ReplicaId, message: &HorizonMessage) -> Result<(), Ended> {
        self.command_horizon(HorizonCommand::Send(to, message.encode()))
            .await
    }

    pub(super) async fn command_horizon(&self, command: HorizonCommand) -> Result<(), Ended> {
        match &self.horizon_commands {
            Some(commands) => commands.send(command).await.map_err(|_| Ended::Driver),
            None => Ok(()),
        }
    }
}
