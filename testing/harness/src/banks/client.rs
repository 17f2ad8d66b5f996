//! A client of one bank that signs requests, verifies responses, and keeps them as receipts.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use byzantine_consensus::Request as Ordered;
use byzantine_proof::{
    Client, Conditions, IdempotencyKey, OwnRequest, Policy, SavedResponse, SecretKey, verify,
};
use serde::Deserialize as _;
use serde_json::Value;

use super::order::{Order, Receipt, Request};
use crate::exchange::{Http, Received};
use crate::service::Service;
use crate::signing::{post, to_http};

/// For one gateway's response.
const TIMEOUT: Duration = Duration::from_secs(15);

/// For one request at all gateways. Its idempotency key lasts a minute longer.
const DEADLINE: Duration = Duration::from_mins(4);

/// After every gateway has failed.
const PAUSE: Duration = Duration::from_millis(200);

#[derive(Clone)]
pub struct BankClient {
    http: Http,
    gateways: Arc<[String]>,
    policy: Arc<Policy>,
}

/// A verified response.
#[derive(Debug, Clone)]
pub struct Answer {
    /// The batch and the index in it, which order all requests of one bank.
    pub position: (u64, u32),
    /// The time that the bank saw, in milliseconds since 1970. The proof's may be later.
    pub time: u64,
    pub status: u16,
    pub json: Value,
    /// The whole response, as `curl -si` saves it.
    pub saved: Bytes,
}

impl Answer {
    /// The order in it, or the status of the refusal.
    pub fn order(&self) -> Result<Order, u16> {
        if self.status >= 300 {
            return Err(self.status);
        }
        let order = Order::deserialize(&self.json);
        Ok(order.unwrap_or_else(|error| panic!("{} is not an order: {error}", self.json)))
    }
}

impl BankClient {
    pub fn new(service: &Service) -> Self {
        Self {
            http: Http::default(),
            gateways: service.replicas().map(|it| service.gateway(it)).collect(),
            policy: Arc::new(service.policy()),
        }
    }

    pub fn origin(&self) -> String {
        self.policy.origin().to_string()
    }

    pub fn gateways(&self) -> &[String] {
        &self.gateways
    }

    pub async fn send(&self, request: &Request) -> Answer {
        let (method, target, body, signer) = request.parts();
        self.call(method, &target, body, signer).await
    }

    /// One of this bank's answers as a receipt, unless it is a refusal.
    pub fn receipt(&self, answer: &Answer) -> Option<Receipt> {
        Some(Receipt {
            signer: self.origin(),
            order: answer.order().ok()?,
            saved: answer.saved.clone(),
        })
    }

    /// All pages of `GET /orders`; `filter` is empty or a query that ends with `&`.
    pub async fn orders(&self, filter: &str) -> Vec<Order> {
        let (mut orders, mut cursor) = (Vec::new(), String::new());
        loop {
            let target = format!("/orders?{filter}limit=500{cursor}");
            let page = self.call("GET", &target, Bytes::new(), None).await.json;
            let listed = Vec::<Order>::deserialize(&page["orders"]);
            orders.extend(listed.unwrap_or_else(|error| panic!("{target}: {error} in {page}")));
            match page["next"].as_u64() {
                Some(next) => cursor = format!("&cursor={next}"),
                None => return orders,
            }
        }
    }

    /// Tries the gateways in turn, from a random one and with one key, until a response verifies.
    pub async fn call(
        &self,
        method: &str,
        target: &str,
        body: Bytes,
        signer: Option<&SecretKey>,
    ) -> Answer {
        let mut request = post(target, &body);
        method.clone_into(&mut request.method);
        let mut client = Client::Anonymous;
        if let Some(secret) = signer {
            let with_signature = request.signed(secret, self.policy.origin());
            request = with_signature.expect("its key has an expiry");
            client = Client::Signer(secret.public_key());
        }
        let (started, count) = (Instant::now(), self.gateways.len());
        let first = fastrand::usize(..count);
        loop {
            let mut failures = Vec::new();
            for gateway in self.gateways.iter().cycle().skip(first).take(count) {
                let received = self.http.send(to_http(&request, &body, gateway), TIMEOUT);
                let received = received.await;
                match received.and_then(|it| self.verify(&request, &body, client, &it)) {
                    Ok(answer) => return answer,
                    Err(failure) => failures.push(failure),
                }
            }
            assert!(
                started.elapsed() < DEADLINE,
                "{method} {target} at {}: no response verifies: {failures:?}",
                self.origin()
            );
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn verify(
        &self,
        request: &Ordered,
        body: &[u8],
        client: Client,
        received: &Received,
    ) -> Result<Answer, String> {
        let key = IdempotencyKey::new(&request.key).expect("the test's key is valid");
        let fields = request.fields().iter();
        let headers: Vec<_> = fields.map(|(name, it)| (name.as_str(), &it[..])).collect();
        let conditions = Conditions {
            request: Some(OwnRequest {
                method: &request.method,
                url: &request.target,
                headers: &headers,
                partial: false,
                body,
                key: Some(&key),
                client,
            }),
            ..Conditions::default()
        };
        let saved = save(received);
        let response = SavedResponse::parse(&saved).map_err(|error| error.to_string())?;
        let verified = verify(&self.policy, &response.received(), &conditions);
        let verified = verified.map_err(|error| format!("{}: {error}", received.status))?;
        let json = serde_json::from_slice(&verified.body);
        let stated = verified.fields.iter().find(|it| it.name == "bank-time");
        let stated = stated.and_then(|it| str::from_utf8(&it.value).ok()?.parse().ok());
        Ok(Answer {
            position: (verified.leaf.sequence, verified.leaf.index),
            time: stated.unwrap_or(verified.leaf.time_ms),
            status: verified.leaf.status,
            json: json.unwrap_or_else(|_| panic!("not JSON: {}", received.text())),
            saved,
        })
    }
}

fn save(received: &Received) -> Bytes {
    let mut saved = format!("HTTP/1.1 {} \r\n", received.status).into_bytes();
    for (name, value) in &received.headers {
        saved.extend([name.as_bytes(), b": ", value, b"\r\n"].concat());
    }
    [&saved[..], b"\r\n", &received.body].concat().into()
}
