//! Orders, receipts and requests as the bank's API describes them. They share no code with the bank.

use std::sync::Arc;

use bytes::Bytes;
use byzantine_proof::SecretKey;
use serde::{Deserialize, Serialize};

/// What a payer sends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Draft {
    pub receiver: String,
    pub amount: i64,
    pub currency: String,
    pub route: Vec<String>,
    pub deadline: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    pub payer: String,
    pub serial: u64,
    #[serde(flatten)]
    pub draft: Draft,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Pending,
    Accepted,
    Rejected,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Order {
    pub id: String,
    pub terms: Terms,
    pub state: State,
}

/// A certified response with an order's state.
#[derive(Debug, Clone)]
pub struct Receipt {
    /// The origin of the bank that certified it.
    pub signer: String,
    pub order: Order,
    /// The whole response, as `curl -si` saves it.
    pub saved: Bytes,
}

/// The owner of a wallet.
#[derive(Clone)]
pub struct Owner(Arc<SecretKey>);

#[derive(Debug, Clone)]
pub enum Request {
    Place(Owner, Draft),
    /// Accepts or rejects the order with this id.
    Decide(Owner, String, State),
    Deliver(Receipt),
    Expire(Order),
    /// Reads the order with this id.
    Order(String),
    /// Reads the wallet with this key.
    Wallet(String),
    Totals,
}

impl Owner {
    pub fn new(secret: &SecretKey) -> Self {
        Self(Arc::new(SecretKey::from_seed(&secret.seed())))
    }

    pub fn key(&self) -> String {
        self.0.public_key().to_base64()
    }
}

impl std::fmt::Debug for Owner {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.key())
    }
}

impl Request {
    /// Its method, target, body and signer.
    pub fn parts(&self) -> (&'static str, String, Bytes, Option<&SecretKey>) {
        let get = |target| ("GET", target, Bytes::new(), None);
        match self {
            Self::Place(payer, draft) => ("POST", "/orders".into(), json(draft), Some(&payer.0)),
            Self::Decide(signer, id, outcome) => {
                let verb = match outcome {
                    State::Accepted => "accept",
                    _ => "reject",
                };
                let target = format!("/orders/{id}/{verb}");
                ("POST", target, Bytes::new(), Some(&signer.0))
            }
            Self::Deliver(receipt) => ("POST", "/receipts".into(), receipt.saved.clone(), None),
            Self::Expire(order) => ("POST", "/expired".into(), json(&order.terms), None),
            Self::Order(id) => get(format!("/orders/{id}")),
            Self::Wallet(key) => {
                let key = key.replace('+', "-").replace('/', "_").replace('=', "");
                get(format!("/wallets/{key}"))
            }
            Self::Totals => get("/totals".into()),
        }
    }
}

fn json(value: &impl Serialize) -> Bytes {
    let bytes = serde_json::to_vec(value);
    bytes.expect("strings and integers are JSON").into()
}
