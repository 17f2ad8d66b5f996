//! Sends one vote to the relay, and waits for the record.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::message::outcall::{OUTCALL_BYTES, OutcallRequest};
use byzantine_base::runtime::resolver;
use byzantine_consensus::{Body, OutcallVote, Permit, Request};
use byzantine_peers::Credential;
use byzantine_proof::{PublicKey, SecretKey};
use rustls::pki_types::ServerName;
use tokio::io::AsyncWriteExt as _;
use tokio_rustls::TlsConnector;

use super::wire::{Greeting, PROTOCOL, Reply, frame, read};

/// For resolving, connecting and the handshake together. By then the others' votes have expired.
const DIAL_TIMEOUT: Duration = Duration::from_secs(2);

/// One member's way to the relay of one configuration.
pub struct RelayClient {
    address: Option<String>,
    relay: PublicKey,
    epoch: u64,
    connector: TlsConnector,
}

/// Why a vote has brought no record.
#[derive(Debug, thiserror::Error)]
pub enum Unrecorded {
    /// The replica's settings give no address for the relay.
    #[error("outbound.relay names no relay")]
    NoAddress,
    /// Connecting to the relay, or the exchange with the relay, failed.
    #[error("the connection to the relay failed: {0}")]
    Connection(#[from] io::Error),
    /// The relay has not received a quorum of matching votes.
    #[error("too few members have voted for the same bytes")]
    NoQuorum,
    /// The relay does not know the members yet, so no vote can be checked.
    #[error("the relay has not reached a gateway yet")]
    NoMembership,
    /// This replica is no member in the relay's epoch, which is the given number.
    #[error("the relay has epoch {0}, in which this replica is no member; check its policy")]
    NoMember(u64),
    /// The record that the relay returned did not pass the checks.
    #[error("the relay's record is invalid")]
    Invalid,
}

impl RelayClient {
    /// A client that authenticates with `link`, and trusts only the key `relay`. Does not connect.
    pub fn new(
        link: &SecretKey,
        epoch: u64,
        (address, relay): (Option<String>, PublicKey),
    ) -> io::Result<Self> {
        let credential = Credential::new(link).map_err(io::Error::other)?;
        let config = credential.client(Some(relay), &[PROTOCOL]);
        Ok(Self {
            address,
            relay,
            epoch,
            connector: Arc::new(config.map_err(io::Error::other)?).into(),
        })
    }

    /// Rule 98: votes once, whatever fails. Returns the record and its body.
    pub async fn vote(
        &self,
        permit: Permit,
        request: &OutcallRequest,
    ) -> Result<(Request, Bytes), Unrecorded> {
        let address = self.address.as_deref().ok_or(Unrecorded::NoAddress)?;
        let dial = async {
            let stream = resolver::connect(address).await?;
            stream.set_nodelay(true)?;
            let name = ServerName::try_from("byzantine").map_err(io::Error::other)?;
            self.connector.connect(name, stream).await
        };
        let dialed = tokio::time::timeout(DIAL_TIMEOUT, dial).await;
        let mut link = dialed.map_err(io::Error::from)??;
        let (epoch, vote) = (self.epoch, permit.vote(request.digest()));
        let outcall = vote.outcall;
        let messages = [frame(&Greeting { epoch, outcall }), frame(request)];
        link.write_all(&messages.concat()).await?;
        link.flush().await?;
        match read(&mut link, OUTCALL_BYTES).await? {
            Reply::Record(record, body) => {
                let is_genuine = OutcallVote::claimed_by(&record) == Some(vote)
                    && OutcallVote::is_signed(&record, &self.relay)
                    && record.body == Body::of(body.clone());
                is_genuine
                    .then_some((record, body))
                    .ok_or(Unrecorded::Invalid)
            }
            Reply::NoQuorum => Err(Unrecorded::NoQuorum),
            Reply::NoMember(known) => {
                Err(known.map_or(Unrecorded::NoMembership, Unrecorded::NoMember))
            }
        }
    }
}
