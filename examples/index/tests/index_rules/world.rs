//! An index with two auditors and a clock.

use bytes::Bytes;
use byzantine_proof::{Digest, Membership, PublicKey, SecretKey};
use http::Request;
use index::Index;
use serde_json::{Value, json};

use crate::service::Service;

pub(crate) const DAY_MS: u64 = 86_400_000;

/// The numbers of the auditors' keys, and of the administrator's.
pub(crate) const AUDITOR: u32 = 0;
pub(crate) const OTHER_AUDITOR: u32 = 1;
pub(crate) const ADMINISTRATOR: u32 = 2;

pub(crate) struct World {
    index: Index,
    pub(crate) time: u64,
}

pub(crate) fn key(number: u32) -> PublicKey {
    SecretKey::from_seed(Digest::of(&number.to_be_bytes()).as_bytes()).public_key()
}

pub(crate) fn path(service: &Service) -> String {
    format!("/providers/{}", service.membership().digest())
}

/// A report as the auditor writes it.
pub(crate) fn report(membership: &Membership, result: &str) -> Value {
    let mut audit = json!({
        "result": result, "service": membership.service().to_string(), "sequence": 9,
        "leaves": 20, "root": Digest::of(b"").to_base64(), "equalResponses": 11,
    });
    if result != "passed" {
        audit["finding"] = json!({"kind": "response", "sequence": 4, "request": "GET /91"});
    }
    if result == "undecided" {
        audit["undecided"] = json!({"cause": "replays-disagree"});
    }
    json!({
        "app": "factor", "membership": membership.to_text(),
        "gateways": ["https://factor.example"], "audit": audit,
    })
}

impl World {
    pub(crate) fn new() -> Self {
        let index = Index::new(&[AUDITOR, OTHER_AUDITOR].map(key));
        let index = index.administered_by(Some(key(ADMINISTRATOR)));
        let time = 20_000 * DAY_MS;
        Self { index, time }
    }

    /// With a pass for each service, in this order.
    pub(crate) fn listing(services: &[&Service]) -> Self {
        let mut world = Self::new();
        for service in services {
            world.audit(service, "passed");
        }
        world
    }

    pub(crate) fn raw(&mut self, line: &str, client: Option<u32>, body: &[u8]) -> (u16, Bytes) {
        let (method, target) = line.split_once(' ').unwrap();
        let mut request = Request::builder().method(method).uri(target);
        request = request.header("byzantine-ordinal", 1);
        request = request.header("byzantine-time", self.time);
        if let Some(client) = client {
            request = request.header("byzantine-client", key(client).to_base64());
        }
        let request = request.body(Bytes::copy_from_slice(body)).unwrap();
        let response = self.index.respond(&request);
        (response.status().as_u16(), response.into_body())
    }

    pub(crate) fn send(&mut self, line: &str, client: Option<u32>, body: &str) -> (u16, Value) {
        let (status, body) = self.raw(line, client, body.as_bytes());
        (status, serde_json::from_slice(&body).unwrap())
    }

    pub(crate) fn get(&mut self, target: &str) -> Value {
        let (status, body) = self.send(&format!("GET {target}"), None, "");
        assert_eq!(status, 200, "{body}");
        body
    }

    pub(crate) fn file(&mut self, client: u32, report: &Value) -> u16 {
        let body = report.to_string();
        self.send("POST /reports", Some(client), &body).0
    }

    pub(crate) fn audit(&mut self, service: &Service, result: &str) {
        let report = report(service.membership(), result);
        assert_eq!(self.file(AUDITOR, &report), 200);
    }

    /// Submits anonymously, and returns whether that changed anything, or the error's status.
    pub(crate) fn submit(&mut self, of: &Service, kind: &str, file: &str) -> Result<bool, u16> {
        match self.send(&format!("POST {}/{kind}", path(of)), None, file) {
            (200, body) => Ok(body["changed"] == true),
            (status, _) => Err(status),
        }
    }

    /// The first labels of the ranked services' names, best first.
    pub(crate) fn ranked(&mut self) -> Vec<String> {
        let listing = self.get("/providers?app=factor");
        let name = |it: &Value| Some(it["service"].as_str()?.split('.').next()?.to_owned());
        let providers = listing["providers"].as_array().unwrap();
        providers.iter().map(|it| name(it).unwrap()).collect()
    }

    pub(crate) fn grounds(&mut self, service: &Service) -> Vec<Value> {
        let record = self.get(&path(service));
        let grounds = record["grounds"].as_array().unwrap();
        grounds.iter().map(|it| it["kind"].clone()).collect()
    }

    pub(crate) fn snapshot(&mut self) -> Bytes {
        let request = Request::get("/byzantine/snapshot").body(Bytes::new());
        self.index.respond(&request.unwrap()).into_body()
    }

    pub(crate) fn restore(&mut self, snapshot: Bytes) -> u16 {
        let request = Request::put("/byzantine/snapshot").body(snapshot);
        self.index.respond(&request.unwrap()).status().as_u16()
    }
}
