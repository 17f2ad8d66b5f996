//! The ledger of a service with `spec.http.publicLedger`, as one of its gateways serves it.

use std::time::Duration;

use bytes::Bytes;
use byzantine_cli_base::files::spool::{Body, Quota, Spool};
use byzantine_consensus::limits::extended_frame_bytes;
use byzantine_consensus::{Blob, Entries, Frame, Give, Sequence};
use byzantine_proof::{Chain, ChainError, MAX_MEMBERS, MAX_RECONFIGURATION_BYTES, Reconfiguration};
use byzantine_store::replay_settings::{LedgerDescription, MAX_DESCRIPTION_BYTES};
use http::{Request, StatusCode, Uri};

use super::super::outcome::{Cause, Stop, invalid};
use super::{unaccepted, unavailable};
use crate::client::error::ClientError;
use crate::client::http_client::{HttpClient, TransferError, parse_url};
use crate::error::CliError;

/// The pauses, in milliseconds, before a busy gateway is asked again.
const PAUSES: [u64; 4] = [250, 1000, 2000, 4000];

/// More than any problem document.
const PROBLEM_BYTES: usize = 8 << 10;

pub(in super::super) struct Gateway {
    client: HttpClient,
    /// Scheme, host and port.
    address: String,
    timeout: Duration,
}

impl Gateway {
    pub(super) fn new(url: &str, timeout: Duration) -> Result<Self, CliError> {
        let uri = parse_url(url)?;
        if uri.path_and_query().is_some_and(|it| it != "/") {
            let url = url.to_owned();
            return Err(ClientError::GatewayPath { url }.into());
        }
        Ok(Self {
            client: HttpClient::of(std::iter::once(&uri))?,
            address: uri.to_string().trim_end_matches('/').to_owned(),
            timeout,
        })
    }

    pub(super) async fn description(&self) -> Result<LedgerDescription, Stop> {
        let Some(bytes) = self.document("ledger", MAX_DESCRIPTION_BYTES).await? else {
            let why = format!("{} does not publish a ledger", self.address);
            let next = "audit a stopped replica with --data; only a service that was created with \
                        --public-ledger (spec.http.publicLedger) publishes one";
            return Err(Stop::undecided(Cause::Unavailable, why, next));
        };
        let description = LedgerDescription::parse(&bytes);
        description.map_err(|why| invalid(format!("the ledger's description is invalid: {why}")))
    }

    /// Each proof must extend the chain, whose length is limited.
    pub(super) async fn chain(&self, mut chain: Chain) -> Result<Chain, Stop> {
        loop {
            let page = format!("configuration/{}", chain.steps().len());
            let Some(bytes) = self.document(&page, MAX_RECONFIGURATION_BYTES).await? else {
                return Ok(chain);
            };
            let proof = Reconfiguration::parse(&String::from_utf8_lossy(&bytes));
            let proof = proof.map_err(|error| invalid(format!("{page}: {error}")))?;
            let extended = chain.extend(proof);
            extended.map_err(|error| match error {
                ChainError::Unaccepted(_) => unaccepted(),
                error => invalid(format!("{page}: {error}")),
            })?;
        }
    }

    pub(super) async fn entries(&self, first: Sequence) -> Result<Entries, Stop> {
        let page = format!("ledger/entries/{first}");
        let longest = extended_frame_bytes(MAX_MEMBERS, 0);
        let bytes = self.document(&page, longest).await?;
        let bytes = bytes.ok_or_else(|| self.lacks(&page))?;
        match Frame::decode(&bytes) {
            Some(Frame::Give(Give::Entries(entries))) => Ok(*entries),
            _ => Err(invalid(format!("{page} is not a piece of a ledger"))),
        }
    }

    pub(super) async fn body(&self, body: &Blob) -> Result<Body, Stop> {
        let page = format!("ledger/bodies/{}/{}", body.digest, body.length);
        let found = self.get(&page, body.length).await?;
        found.ok_or_else(|| self.lacks(&page))
    }

    async fn document(&self, page: &str, longest: usize) -> Result<Option<Bytes>, Stop> {
        let body = self.get(page, longest as u64).await?;
        Ok(body.map(|it| it.prefix(longest)).transpose()?)
    }

    /// A page of at most `longest` bytes; `None` if the gateway has no such page.
    async fn get(&self, page: &str, longest: u64) -> Result<Option<Body>, Stop> {
        let uri = parse_url(&format!("{}/.well-known/byzantine/{page}", self.address))?;
        let mut pauses = PAUSES.into_iter();
        loop {
            let exchanged = self.exchange(&uri, longest).await;
            let (status, body) =
                exchanged.map_err(|error| unavailable(format!("{uri}: {error}")))?;
            match (status, pauses.next()) {
                (StatusCode::OK, _) => return Ok(Some(body)),
                (StatusCode::NOT_FOUND, _) => return Ok(None),
                (StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS, Some(pause)) => {
                    tokio::time::sleep(Duration::from_millis(pause)).await;
                }
                _ => return Err(unavailable(format!("{uri} has the status {status}"))),
            }
        }
    }

    async fn exchange(&self, uri: &Uri, longest: u64) -> Result<(StatusCode, Body), TransferError> {
        let mut request = Request::new(Body::default());
        *request.uri_mut() = uri.clone();
        let (head, mut download) = self.client.transfer(request, self.timeout, false).await?;
        if head.status == StatusCode::OK {
            let spool = Spool::new(longest, &Quota::unlimited());
            return Ok((head.status, download.finish(spool).await?));
        }
        // A short document is read to its end, so that the connection can be used again.
        download.read_ahead(PROBLEM_BYTES).await?;
        Ok((head.status, Body::default()))
    }

    fn lacks(&self, page: &str) -> Stop {
        unavailable(format!("{} does not have {page}", self.address))
    }
}
