//! What a service with `http.publicLedger` serves to auditors: its ledger, piece by piece.

use byzantine_base::config::limits::TRANSFER_BYTES;
use byzantine_base::message::problem::Problem;
use byzantine_base::runtime::connection_limit::Visitor;
use byzantine_base::runtime::tasks::{in_turn, run_blocking};
use byzantine_consensus::limits::GIVE_BYTES;
use byzantine_consensus::{Blob, Frame, Give, Sequence};
use byzantine_proof::Digest;
use byzantine_store::replay_settings::LedgerDescription;
use http::request::Parts;
use http::{HeaderValue, Method, header};

use super::budget::Charge;
use super::lookups::look_up;
use super::reply::Reply;
use super::well_known::{PREFIX, missing, unreadable};
use super::{Front, Gateway, Served, overloaded, reply};

const BINARY: &str = "application/octet-stream";

/// What follows `ledger` in the path of a GET for it.
pub(super) fn route(head: &Parts) -> Option<&str> {
    let path = head.uri.path().strip_prefix(PREFIX)?;
    let rest = path.strip_prefix("/ledger")?;
    (head.method == Method::GET && (rest.is_empty() || rest.starts_with('/'))).then_some(rest)
}

impl Gateway {
    /// Responses are charged to their client's memory like those of the app.
    pub(super) async fn public_ledger(
        &self,
        front: &Front,
        route: &str,
        visitor: &Visitor,
        charge: &mut Charge,
    ) -> Result<Served, Problem> {
        let Some(settings) = &front.published else {
            return Err(missing("This service does not publish its ledger."));
        };
        match route.splitn(5, '/').collect::<Vec<_>>()[..] {
            [""] => {
                let description = LedgerDescription::new(front.driver.ledger(), settings.clone());
                let document = reply::document(description.to_json(), "application/json");
                Ok(Served::Whole(document))
            }
            ["", "entries", first] => {
                let first = first.parse().map_err(|_| no_entry())?;
                Ok(Served::Whole(
                    self.entries(front, Sequence(first), charge).await,
                ))
            }
            ["", "bodies", digest, length] => {
                let named = Digest::from_hex(digest).zip(length.parse().ok());
                let (digest, length) = named.ok_or_else(no_body)?;
                self.body(front, Blob { digest, length }, visitor).await
            }
            _ => Err(missing("There is no such page.")),
        }
    }

    /// Only a piece of one large entry is longer than expected.
    async fn entries(&self, front: &Front, first: Sequence, charge: &mut Charge) -> Reply {
        let driver = front.driver.clone();
        let read = move || match driver.ledger().entries(first) {
            Ok(Some(piece)) => {
                reply::document(Frame::Give(Give::Entries(Box::new(piece))).encode(), BINARY)
            }
            Ok(None) => reply::problem(&no_entry()),
            Err(error) => reply::problem(&unreadable(&error)),
        };
        look_up(&self.pieces, charge, GIVE_BYTES, read).await
    }

    /// The store also has the bodies of requests that were never ordered, and those are not public.
    async fn body(&self, front: &Front, blob: Blob, visitor: &Visitor) -> Result<Served, Problem> {
        let driver = front.driver.clone();
        let read = move || driver.ledger().names_blob(&blob.digest);
        let named = run_blocking(in_turn(&self.lookups, read).await).await;
        // The length is the client's, so a wrong one must not be reported as damage.
        if !named.map_err(|it| unreadable(&it))? || !front.driver.blobs().contains(&blob) {
            return Err(no_body());
        }
        let buffers = self.memory.transfers.charge(visitor, TRANSFER_BYTES).await;
        let buffers = buffers.map_err(|_| overloaded())?;
        let mut rest = front.driver.blobs().reader(&blob).map_err(|_| no_body())?;
        let first = rest.chunk().await.map_err(|it| unreadable(&it))?;
        let mut reply = reply::document(first.unwrap_or_default(), BINARY);
        let length = HeaderValue::from(blob.length);
        reply.headers_mut().insert(header::CONTENT_LENGTH, length);
        Ok(Served::Stored(reply, Box::new(rest), buffers))
    }
}

fn no_entry() -> Problem {
    missing("The ledger has no such sequence.")
}

fn no_body() -> Problem {
    missing("The ledger names no body with this digest and length.")
}
