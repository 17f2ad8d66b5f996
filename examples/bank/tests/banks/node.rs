//! One bank, called as its sidecar calls it.

use bank::{Answer, Bank, SNAPSHOT_PATH, save_response};
use bytes::Bytes;
use http::Request;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::service::{Service, secret};

pub(crate) const START: i64 = 1_800_000_000_000;

pub(crate) struct Node {
    bank: Bank,
    directory: TempDir,
    pub(crate) service: Service,
    pub(crate) origin: String,
    pub(crate) time: i64,
    pub(crate) ordinal: i64,
    /// Whether every request is followed by a crash, after which the sidecar sends it again.
    pub(crate) crashing: bool,
}

/// A bank and its log at one moment.
#[derive(Clone)]
pub(crate) struct Backup {
    snapshot: String,
    service: Service,
}

/// The public key of a role, such as `payer`.
pub(crate) fn key(role: &str) -> String {
    secret(role).public_key().to_base64()
}

pub(crate) trait Outcome {
    fn json(&self) -> Value;
    /// The body of a success.
    fn ok(&self) -> Value;
    /// The status and code of a refusal, such as `409 expired`.
    fn refusal(&self) -> String;
}

impl Outcome for Answer {
    fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }

    #[track_caller]
    fn ok(&self) -> Value {
        assert!(self.status < 300, "{}", self.body);
        self.json()
    }

    #[track_caller]
    fn refusal(&self) -> String {
        let code = self.json()["code"].take();
        format!("{} {}", self.status, code.as_str().expect(&self.body))
    }
}

impl Node {
    /// A bank that has not been set up.
    pub(crate) fn empty(service: Service) -> Self {
        let directory = TempDir::new().unwrap();
        Self {
            bank: open(&directory),
            directory,
            origin: service.first.origin().to_string(),
            service,
            time: START,
            ordinal: 0,
            crashing: false,
        }
    }

    pub(crate) fn new(name: &str, faults: u8) -> Self {
        let mut node = Self::empty(Service::new(name, name, faults));
        let own = json!({ "policy": node.service.first.to_string() });
        node.signed("administrator", "PUT /banks/self", &own).ok();
        node
    }

    /// `line` is a method and a target.
    pub(crate) fn send(&mut self, role: Option<&str>, line: &str, body: &[u8]) -> Answer {
        self.ordinal += 1;
        let mut request = request(line, body);
        let headers = request.headers_mut();
        headers.insert("byzantine-ordinal", self.ordinal.into());
        headers.insert("byzantine-time", self.time.into());
        if let Some(role) = role {
            headers.insert("byzantine-client", key(role).parse().unwrap());
        }
        let answer = self.bank.answer(&request).unwrap();
        if self.crashing {
            self.restart();
            assert_eq!(self.bank.answer(&request).unwrap(), answer);
        }
        answer
    }

    pub(crate) fn signed(&mut self, role: &str, line: &str, body: &Value) -> Answer {
        self.send(Some(role), line, body.to_string().as_bytes())
    }

    pub(crate) fn unordered(&mut self, line: &str, body: &[u8]) -> Answer {
        self.bank.answer(&request(line, body)).unwrap()
    }

    /// Reads without an ordinal, which saves a write to disk.
    pub(crate) fn get(&mut self, target: &str) -> Answer {
        self.unordered(&format!("GET {target}"), b"")
    }

    pub(crate) fn decide(&mut self, role: &str, id: &str, decision: &str) -> Answer {
        self.send(Some(role), &format!("POST /orders/{id}/{decision}"), b"")
    }

    pub(crate) fn expire(&mut self, terms: &Value) -> Answer {
        self.send(None, "POST /expired", terms.to_string().as_bytes())
    }

    pub(crate) fn redeem(&mut self, receipt: &[u8]) -> Answer {
        self.send(None, "POST /receipts", receipt)
    }

    pub(crate) fn save(&mut self, answer: &Answer) -> Vec<u8> {
        save_response(&self.service.certify(answer))
    }

    pub(crate) fn receipt(&mut self, id: &str) -> Vec<u8> {
        let answer = self.send(None, &format!("GET /orders/{id}"), b"");
        self.save(&answer)
    }

    /// The order's state, with the reason for a rejection, or `unknown`.
    pub(crate) fn state(&mut self, id: &str) -> String {
        let order = self.get(&format!("/orders/{id}")).json();
        let state = order["state"].as_str().unwrap_or("unknown");
        let reason = order["reason"].as_str();
        reason.map_or(state.to_owned(), |reason| format!("{state}: {reason}"))
    }

    pub(crate) fn snapshot(&mut self) -> String {
        self.get(SNAPSHOT_PATH).body
    }

    /// Changes the database behind the bank's back.
    pub(crate) fn execute(&self, sql: &str) {
        let database = rusqlite::Connection::open(self.directory.path().join("bank.db"));
        database.unwrap().execute_batch(sql).unwrap();
    }

    pub(crate) fn restart(&mut self) {
        self.bank = open(&self.directory);
    }

    pub(crate) fn backup(&mut self) -> Backup {
        Backup {
            snapshot: self.snapshot(),
            service: self.service.clone(),
        }
    }

    /// Loses everything after a backup, and begins a new epoch. Returns the recovery's digest.
    pub(crate) fn recover(&mut self, backup: Backup) -> String {
        let put = format!("PUT {SNAPSHOT_PATH}");
        let applied = self.unordered(&put, backup.snapshot.as_bytes()).ok();
        (self.ordinal, self.service) = (applied["ordinal"].as_i64().unwrap(), backup.service);
        self.service.recover()
    }

    pub(crate) fn accept(&mut self, name: &str, digests: &[&str]) -> Answer {
        let line = format!("PUT /banks/{name}/recoveries");
        self.signed("administrator", &line, &json!({ "accept": digests }))
    }

    /// Continues on an empty disk, from a snapshot.
    pub(crate) fn rebuild(&mut self) {
        let (snapshot, directory) = (self.snapshot(), TempDir::new().unwrap());
        (self.bank, self.directory) = (open(&directory), directory);
        let put = format!("PUT {SNAPSHOT_PATH}");
        self.unordered(&put, snapshot.as_bytes()).ok();
        assert_eq!(self.snapshot(), snapshot);
        assert_eq!(self.get("/byzantine/applied").ok()["ordinal"], self.ordinal);
    }
}

fn open(directory: &TempDir) -> Bank {
    Bank::open(directory.path(), secret("administrator").public_key()).unwrap()
}

fn request(line: &str, body: &[u8]) -> Request<Bytes> {
    let (method, target) = line.split_once(' ').unwrap();
    let request = Request::builder().method(method).uri(target);
    request.body(Bytes::copy_from_slice(body)).unwrap()
}
