//! A `Durable` app with the routes of the example wallet that the harness's `Wallet` checks.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;

use byzantine_harness::size;
use byzantine_proof::ReplicaId;
use byzantine_scripted::{Launch, Process, Reply, Request, Service};
use byzantine_store::ledger::{Ledger, Sequence};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Default, Serialize, Deserialize)]
struct Books {
    balances: BTreeMap<String, u64>,
    /// The last call, and its response.
    ordinal: u64,
    response: (u16, Value),
}

impl Books {
    fn apply(&mut self, request: &Request) -> (u16, Value) {
        let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
        let text = |name: &str| body[name].as_str().unwrap().to_owned();
        let number = |name: &str| body[name].as_u64().unwrap();
        match &*request.path {
            "/accounts" if self.balances.contains_key(&text("owner")) => (409, json!("taken")),
            "/accounts" => {
                self.balances.insert(text("owner"), number("opening"));
                (201, self.account(&text("owner")))
            }
            "/payments" if self.balances[&text("from")] < number("amount") => (409, json!("short")),
            "/payments" => {
                let (from, to) = (text("from"), text("to"));
                *self.balances.get_mut(&from).unwrap() -= number("amount");
                *self.balances.get_mut(&to).unwrap() += number("amount");
                let accounts = json!({"from": self.account(&from), "to": self.account(&to)});
                (200, accounts)
            }
            "/balances" => {
                let accounts = self.balances.keys().map(|owner| self.account(owner));
                (200, accounts.collect())
            }
            _ => (200, json!({"total": self.balances.values().sum::<u64>()})),
        }
    }

    fn account(&self, owner: &str) -> Value {
        json!({"owner": owner, "balance": self.balances[owner]})
    }
}

async fn wallet(process: Process) -> u8 {
    let file = process.directory.join("books.json");
    let stored = fs::read(&file).map(|bytes| serde_json::from_slice(&bytes).unwrap());
    let books: RefCell<Books> = RefCell::new(stored.unwrap_or_default());
    let handler = async |request: Request| {
        let mut books = books.borrow_mut();
        let Some(ordinal) = request.ordinal() else {
            return Reply::json(200, &json!({"ordinal": books.ordinal}));
        };
        if ordinal != books.ordinal {
            (books.ordinal, books.response) = (ordinal, books.apply(&request));
            fs::write(&file, serde_json::to_vec(&*books).unwrap()).unwrap();
        }
        Reply::json(books.response.0, &books.response.1)
    };
    process.serve_at_most(usize::MAX, handler).await.code()
}

pub(crate) fn launch() -> Launch {
    let app = json!({"determinism": null, "healthPath": "/healthz"});
    Launch::new("Durable", wallet).with(json!({"app": app, "connections": "Reuse"}))
}

/// How many payments a test makes.
pub(crate) fn payments() -> usize {
    size::given(size::PAYMENTS_VARIABLE).unwrap_or(24)
}

pub(crate) fn in_flight() -> usize {
    (payments() / 2).clamp(1, 1000)
}

/// The ledgers of a stopped service have the same batches and roots, as far as each reaches.
pub(crate) fn ledgers_are_equal(service: &Service) {
    let (membership, mut entries) = (Arc::new(service.membership().clone()), BTreeMap::new());
    for replica in service.replicas() {
        let file = service
            .replica_directory(replica)
            .join("ledger/ledger.redb");
        let ledger = Ledger::open(&file, Arc::clone(&membership), ReplicaId(replica)).unwrap();
        for sequence in 1..=ledger.sequence().0 {
            let entry = ledger.stored_entry(Sequence(sequence)).unwrap();
            let own = (entry.batch, entry.root);
            let first = entries.entry(sequence).or_insert_with(|| own.clone());
            assert_eq!(*first, own, "sequence {sequence} of replica {replica}");
        }
    }
    assert!(!entries.is_empty());
}
