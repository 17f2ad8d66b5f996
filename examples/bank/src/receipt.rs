//! Receipts: certified responses that state an order's terms and its state at one bank.
//!
//! The carrier is not trusted, and the request that produced a receipt does not matter. That is
//! safe because only [`issue`] uses the media type, and a bank never takes an outcome back.
//! Only a recovery can lose an order or an outcome, and it ends the epoch whose receipts state them.

use bytes::Bytes;
use byzantine_proof::{Conditions, LeafKind, SavedFile, Verified, VerifyError, verify};
use http::Response;
use http::header::TRANSFER_ENCODING;
use rusqlite::Connection;
use serde_json::json;

use crate::answer::{Answer, Code, Error, Result};
use crate::order::{Order, State};
use crate::peers::{self, Entry};
use crate::recoveries;

/// The media type of receipts, and of no other response.
pub const RECEIPT_TYPE: &str = "application/vnd.byzantine.bank-receipt+json";

/// Writes a response as `curl -si` does, which is the form that `POST /receipts` takes.
pub fn save_response(response: &Response<Bytes>) -> Vec<u8> {
    let mut saved = format!("HTTP/1.1 {}\r\n", response.status()).into_bytes();
    for (name, value) in response.headers() {
        if name != TRANSFER_ENCODING {
            saved.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
        }
    }
    [&saved[..], b"\r\n", response.body()].concat()
}

/// The response that the sidecars turn into a receipt by certifying it.
pub(crate) fn issue(order: &Order) -> Answer {
    Answer::new(200, RECEIPT_TYPE, format!("{}\n", json!(order)))
}

/// Returns the order in a saved response and the peer that certified it. That is the previous bank
/// on the route if the order is pending, and the next one if it has an outcome.
pub(crate) fn check(database: &Connection, own: &Entry, saved: &[u8]) -> Result<(Order, Entry)> {
    let file = SavedFile::new(saved);
    let response = file.response().map_err(|error| not_a_receipt(&error))?;
    let response = response.without_added_line_ends().unwrap_or(response);
    // The unverified body only selects the policy.
    let sender = sender(database, own, &parse(response.body)?)?;
    // The epoch that this bank knows has ended, and the recovery may have lost this order.
    if let Some(digest) = recoveries::awaited(database, &sender.name)?.first() {
        return Code::Epoch.refuse(format!(
            "this bank awaits the record of the recovery {digest}; POST that bank's proofs from \
             epoch 0 on to /banks/{name}/epochs, or correct the digest with PUT /banks/{name}/recoveries",
            name = sender.name
        ));
    }
    let verified = verify(&sender.policy, &response.received(), &Conditions::default());
    let verified = verified.map_err(|error| unverified(&sender, &error))?;
    if !is_receipt(&verified) || verified.body != response.body {
        let cause = format!("it is not the app's response with status 200 and {RECEIPT_TYPE}");
        return Err(not_a_receipt(&cause));
    }
    Ok((parse(&verified.body)?, sender))
}

fn parse(body: &[u8]) -> Result<Order> {
    let order: Order = serde_json::from_slice(body).map_err(|error| not_a_receipt(&error))?;
    order.check().map_err(|error| not_a_receipt(&error))?;
    Ok(order)
}

fn sender(database: &Connection, own: &Entry, order: &Order) -> Result<Entry> {
    let neighbors = order.terms.neighbors(&own.origin)?;
    let (origin, direction) = match order.state {
        State::Pending => (neighbors.previous, "next"),
        State::Accepted | State::Rejected => (neighbors.next, "previous"),
    };
    let Some(origin) = origin else {
        return Code::WrongBank.refuse(format!(
            "a receipt that says {} goes to its issuer's {direction} bank on the route; post it there",
            order.state
        ));
    };
    peers::by_origin(database, origin)?.ok_or_else(|| {
        Code::UnknownBank.error(format!(
            "{origin} is not a peer of this bank; add it, or POST /expired after the deadline"
        ))
    })
}

/// Error responses and other routes may repeat what a caller wrote.
fn is_receipt(verified: &Verified) -> bool {
    let types = verified
        .fields
        .iter()
        .filter(|it| it.name == "content-type");
    let marked = types.map(|it| &it.value[..]).eq([RECEIPT_TYPE.as_bytes()]);
    marked && verified.leaf.kind == LeafKind::App && verified.leaf.status == 200
}

fn unverified(sender: &Entry, error: &VerifyError) -> Error {
    let VerifyError::Origin { policy, proof } = error else {
        return Code::BadProof.error(format!("{error}; fetch the receipt from another gateway"));
    };
    if policy.service() != proof.service() || policy.epoch() == proof.epoch() {
        return Code::WrongBank.error(format!(
            "this receipt is from {proof}; fetch the order's receipt from {policy}"
        ));
    }
    // The keys of an epoch that has ended may have leaked, so its receipts do not count.
    let next = if proof.epoch() < policy.epoch() {
        "fetch the receipt again".to_owned()
    } else {
        format!(
            "POST the reconfiguration proofs to /banks/{}/epochs",
            sender.name
        )
    };
    Code::Epoch.error(format!(
        "this receipt is from {proof}, and this bank knows {policy}; {next}"
    ))
}

fn not_a_receipt(cause: &dyn std::fmt::Display) -> Error {
    Code::NotAReceipt.error(format!(
        "this is not a receipt: {cause}; save the response to GET /orders/ID with `byz call -i`"
    ))
}
