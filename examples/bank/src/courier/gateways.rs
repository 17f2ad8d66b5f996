//! A client for one bank, which tries its gateways in turn.
//!
//! It verifies no proof, because the receiving bank does. It sends no idempotency key, because all
//! its requests can be repeated.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use byzantine_proof::{PROOF_HEADER, encode_header, linked_proof};
use http::header::LINK;
use http::{HeaderValue, Method, Response, StatusCode, Uri};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::transport::Transport;
use crate::limits::{MAX_DETAIL_CHARACTERS, MAX_PAGE, MAX_PEERS};
use crate::names::{check_name, check_origin};
use crate::order::{Order, Terms};
use crate::receipt::save_response;

/// The oldest 100,000 orders that concern couriers are read.
const MAX_PAGES: usize = 200;

/// The gateways of one bank.
pub struct Gateways {
    urls: Vec<String>,
    /// The gateway that is tried first.
    preferred: AtomicUsize,
    transport: Transport,
}

/// A bank's certified statement about an order.
#[derive(Clone, Debug)]
pub struct Receipt {
    /// What it claims.
    pub order: Order,
    /// The response with its proof, as `POST /receipts` takes it.
    pub saved: Bytes,
}

/// The result of posting a receipt.
#[derive(Clone, Debug, Deserialize)]
pub struct Delivery {
    /// The order at the bank that took the receipt.
    #[serde(flatten)]
    pub order: Order,
    /// Whether the receipt was news to that bank.
    pub changed: bool,
}

/// A bank's pending orders, except the local ones whose deadline has not passed.
#[derive(Clone, Debug, Default)]
pub struct Pending {
    /// The bank's agreed time, in milliseconds since 1970.
    pub time: i64,
    /// The orders, oldest first.
    pub orders: Vec<Order>,
}

/// Why a request to a bank failed. The texts come from gateways, and may contain anything.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Failure {
    /// No gateway gave a usable response.
    #[error("no gateway gave a usable response ({0})")]
    Unreachable(String),
    /// The bank answered with a problem document.
    #[error("refused with {status} {code}: {detail}")]
    Refused {
        /// The HTTP status.
        status: u16,
        /// The problem's code.
        code: String,
        /// The cause and the next step.
        detail: String,
    },
}

/// An entry of `GET /banks`.
#[derive(Deserialize)]
pub(super) struct Peer {
    pub(super) name: String,
    pub(super) origin: String,
    pub(super) epoch: u64,
}

#[derive(Deserialize)]
struct Peers {
    banks: Vec<Peer>,
}

#[derive(Deserialize)]
struct Page {
    time: i64,
    orders: Vec<Order>,
    next: Option<i64>,
}

#[derive(Deserialize)]
struct Problem {
    code: String,
    detail: String,
}

impl Gateways {
    /// `timeout` applies to each attempt at one gateway.
    ///
    /// # Errors
    /// If there is no URL or an invalid one, or if HTTPS lacks certificate authorities.
    pub fn new(urls: &[String], timeout: Duration) -> Result<Self, String> {
        let urls = urls.iter().map(|url| gateway_url(url));
        let urls = urls.collect::<Result<Vec<_>, _>>()?;
        if urls.is_empty() {
            return Err("a bank needs the URL of at least one gateway".to_owned());
        }
        let tls = urls.iter().any(|url| url.starts_with("https:"));
        Ok(Self {
            urls,
            preferred: AtomicUsize::new(0),
            transport: Transport::new(tls, timeout)?,
        })
    }

    /// The receipt for an order, or `None` if the bank does not know it.
    ///
    /// # Errors
    /// If no gateway answers.
    pub async fn receipt(&self, id: &str) -> Result<Option<Receipt>, Failure> {
        let (path, read) = (format!("/orders/{id}"), |it: &_| read_receipt(it, id));
        match self.call(Method::GET, &path, Bytes::new(), read).await {
            Err(Failure::Refused { status: 404, .. }) => Ok(None),
            other => other.map(Some),
        }
    }

    /// The receipt for terms whose deadline has passed.
    ///
    /// # Errors
    /// If no gateway answers, or the deadline has not passed at this bank.
    pub async fn expire(&self, terms: &Terms) -> Result<Receipt, Failure> {
        let (id, body) = (terms.id(), json!(terms).to_string().into());
        let read = |response: &_| read_receipt(response, &id);
        self.call(Method::POST, "/expired", body, read).await
    }

    /// Posts a receipt of a neighboring bank.
    ///
    /// # Errors
    /// If no gateway answers, or the bank refuses the receipt.
    pub async fn deliver(&self, receipt: &Receipt) -> Result<Delivery, Failure> {
        let body = receipt.saved.clone();
        self.call(Method::POST, "/receipts", body, read_json).await
    }

    /// Lists the pending orders that concern couriers.
    ///
    /// # Errors
    /// If no gateway answers.
    pub async fn pending(&self) -> Result<Pending, Failure> {
        let (mut pending, mut cursor) = (Pending::default(), 0);
        for _ in 0..MAX_PAGES {
            let path = format!("/orders?for=courier&limit={MAX_PAGE}&cursor={cursor}");
            let page = self.call(Method::GET, &path, Bytes::new(), read_page);
            let page = page.await?;
            pending.time = page.time;
            pending.orders.extend(page.orders);
            let Some(next) = page.next else { break };
            cursor = next;
        }
        Ok(pending)
    }

    /// The bank's own entry and its peers.
    pub(super) async fn peers(&self) -> Result<Vec<Peer>, Failure> {
        let peers = self.call(Method::GET, "/banks", Bytes::new(), read_peers);
        peers.await
    }

    /// The proof that ends an epoch, if the preferred gateway has one.
    pub(super) async fn end_of_epoch(&self, epoch: u64) -> Option<Bytes> {
        let gateway = self.preferred();
        let url = format!("{gateway}/.well-known/byzantine/epoch/{epoch}");
        let response = self.transport.get(&url).await.ok()?;
        (response.status() == StatusCode::OK).then(|| response.into_body())
    }

    /// Posts a reconfiguration proof, and returns the peer's entry.
    pub(super) async fn announce(&self, name: &str, proof: Bytes) -> Result<Peer, Failure> {
        let path = format!("/banks/{name}/epochs");
        self.call(Method::POST, &path, proof, read_json).await
    }

    /// The gateway that answered last, or whose turn has just started.
    pub(super) fn preferred(&self) -> &str {
        &self.urls[self.preferred.load(Ordering::Relaxed)]
    }

    pub(super) fn urls(&self) -> &[String] {
        &self.urls
    }

    /// Moves on to another gateway, also if a URL is that of a load balancer.
    pub(super) fn start_turn(&self, turn: usize) {
        self.transport.reconnect();
        let index = turn % self.urls.len();
        self.preferred.store(index, Ordering::Relaxed);
    }

    async fn call<T>(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        read: impl Fn(&Response<Bytes>) -> Result<T, String>,
    ) -> Result<T, Failure> {
        let (first, mut causes) = (self.preferred.load(Ordering::Relaxed), Vec::new());
        for index in (first..self.urls.len()).chain(0..first) {
            let gateway = &self.urls[index];
            let response = self.exchange(gateway, method.clone(), path, body.clone());
            let result = response.await.and_then(|response| match response.status() {
                StatusCode::OK => read(&response).map(Ok),
                _ => read_refusal(&response).map(Err),
            });
            match result {
                Ok(result) => {
                    self.preferred.store(index, Ordering::Relaxed);
                    return result;
                }
                Err(cause) => causes.push(format!("{gateway}: {}", shortened(&cause))),
            }
        }
        Err(Failure::Unreachable(causes.join("; ")))
    }

    /// Moves a linked proof into the response, because a bank cannot fetch it.
    async fn exchange(
        &self,
        gateway: &str,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<Response<Bytes>, String> {
        let url = format!("{gateway}{path}");
        let mut response = self.transport.send(method, &url, body).await?;
        let headers = response.headers_mut();
        let links = headers.get_all(LINK).iter();
        let link = links.rev().find_map(|it| linked_proof(it.as_bytes()));
        if let Some(link) = link.filter(|_| !headers.contains_key(PROOF_HEADER)) {
            let proof = self.transport.get(&format!("{gateway}{link}")).await?;
            if proof.status() != StatusCode::OK {
                return Err(format!("status {} for the proof", proof.status()));
            }
            let value = encode_header(&String::from_utf8_lossy(proof.body()));
            let value = HeaderValue::try_from(value).map_err(|error| error.to_string())?;
            headers.insert(PROOF_HEADER, value);
        }
        Ok(response)
    }
}

/// Checks a gateway's URL, and returns it without a final slash.
///
/// # Errors
/// If it has a path or a query, or a scheme other than `http` and `https`.
pub fn gateway_url(text: &str) -> Result<String, String> {
    let base = text.trim().parse::<Uri>().ok().and_then(|url| {
        let (scheme, authority) = (url.scheme_str()?, url.authority()?);
        let bare = url.path() == "/" && url.query().is_none();
        (bare && matches!(scheme, "http" | "https")).then(|| format!("{scheme}://{authority}"))
    });
    base.ok_or_else(|| format!("{text:?} is not a gateway's URL; write http[s]://HOST[:PORT]"))
}

fn read_json<T: DeserializeOwned>(response: &Response<Bytes>) -> Result<T, String> {
    serde_json::from_slice(response.body()).map_err(|error| format!("not a bank's JSON: {error}"))
}

fn read_receipt(response: &Response<Bytes>, id: &str) -> Result<Receipt, String> {
    let order: Order = read_json(response)?;
    if order.id != id || order.check().is_err() {
        return Err("a receipt with other terms".to_owned());
    }
    let saved = save_response(response).into();
    Ok(Receipt { order, saved })
}

fn read_page(response: &Response<Bytes>) -> Result<Page, String> {
    let page: Page = read_json(response)?;
    let valid = |order: &Order| order.check().is_ok();
    let valid = page.orders.len() <= MAX_PAGE.into() && page.orders.iter().all(valid);
    valid.then_some(page).ok_or("invalid orders".to_owned())
}

fn read_peers(response: &Response<Bytes>) -> Result<Vec<Peer>, String> {
    let Peers { banks } = read_json(response)?;
    let valid = |peer: &Peer| {
        check_name(&peer.name)
            .and(check_origin(&peer.origin))
            .is_ok()
    };
    let few = i64::try_from(banks.len()).is_ok_and(|count| count <= MAX_PEERS + 1);
    let valid = few && banks.iter().all(valid);
    valid.then_some(banks).ok_or("invalid peers".to_owned())
}

/// A gateway's own problem documents have no `code`, so they count as its failure.
fn read_refusal(response: &Response<Bytes>) -> Result<Failure, String> {
    let problem = read_json(response).map_err(|_| format!("status {}", response.status()));
    let Problem { code, detail } = problem?;
    Ok(Failure::Refused {
        status: response.status().as_u16(),
        code: shortened(&code),
        detail: shortened(&detail),
    })
}

fn shortened(text: &str) -> String {
    text.chars().take(MAX_DETAIL_CHARACTERS).collect()
}
