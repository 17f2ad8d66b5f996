//! The guide to verifying from Rust shows the code of `client`, and that code works.

mod client;

use std::error::Error;
use std::fs;

use byzantine_proof::{
    EpochError, Epochs, Freshness, IdempotencyKey, Policy, ReceivedResponse, Verified, VerifyError,
};
use serde_json::Value;

use crate::vector::{Vector, directory};

const SENT: &[u8] = br#"{"from":"alice","to":"bob","amount":25}"#;
const KEY: &str = "8e03978e-40d5-43dd-bc93-6894a57f9324";

fn read(path: &str) -> String {
    fs::read_to_string(directory().join(path)).unwrap()
}

/// The same transfer in each epoch, from 0.
fn transfers() -> Vec<Vector> {
    let all: Vec<Value> = serde_json::from_str(&read("epochs/responses.json")).unwrap();
    all.iter().map(Vector::from_json).collect()
}

fn received<T>(vector: &Vector, then: impl FnOnce(&ReceivedResponse<'_>) -> T) -> T {
    let fields = vector.headers.iter();
    let headers: Vec<_> = fields.map(|(name, it)| (&name[..], &it[..])).collect();
    then(&ReceivedResponse {
        status: vector.status,
        headers: &headers,
        body: &vector.body,
    })
}

/// The certified body, or the error's code.
fn outcome(result: Result<Verified, Box<dyn Error>>) -> Result<Vec<u8>, &'static str> {
    let code = |error: Box<dyn Error>| error.downcast_ref::<VerifyError>().unwrap().name();
    result.map(|it| it.body).map_err(code)
}

fn live(policy: &Policy, key: &str, sent: &[u8], to: &Vector) -> Result<Verified, Box<dyn Error>> {
    let key = IdempotencyKey::new(key).unwrap();
    received(to, |it| client::verify_transfer(policy, &key, sent, it))
}

#[test]
fn the_page_shows_exactly_this_code() {
    let page = read("../../../docs/guides/verifying-from-rust.md");
    let blocks = page.split("```rust\n").skip(1);
    let blocks: Vec<_> = blocks.map(|it| it.split("```").next().unwrap()).collect();
    let (_, code) = include_str!("guide/client.rs").split_once("\n\n").unwrap();
    assert_eq!(blocks.join("\n"), code.replace("pub(super) ", ""));
}

#[test]
fn a_live_response_verifies_only_for_its_request() {
    let transfer = &transfers()[0];
    let policy = Policy::parse(&transfer.policy).unwrap();
    let verified = live(&policy, KEY, SENT, transfer).unwrap();
    assert_eq!(verified.body, transfer.body);
    assert_eq!(verified.freshness, Freshness::OwnKey);
    assert_eq!(outcome(live(&policy, "a", SENT, transfer)), Err("E_KEY"));
    let other = live(&policy, KEY, b"{}", transfer);
    assert_eq!(outcome(other), Err("E_REQUEST"));
}

#[test]
fn following_reaches_the_last_epoch_and_leaves_the_first() {
    const START: &str = "c2sp.org/tlog-proof@v1\n";
    let (all, file) = (transfers(), read("epochs/policy.epochs"));
    let (first, last) = (&all[0], all.last().unwrap());
    let proof = |epoch: usize| {
        Ok(format!(
            "{START}{}",
            file.split(START).nth(epoch + 1).unwrap()
        ))
    };
    let mut epochs = Epochs::new(Policy::parse(&first.policy).unwrap());

    let forged = received(last, |it| client::follow(&mut epochs, it, |_| proof(1)));
    assert!(forged.unwrap_err().is::<EpochError>());

    let gateway = |path: &str| {
        let epoch = path.strip_prefix("/.well-known/byzantine/epoch/").unwrap();
        proof(epoch.parse().unwrap())
    };
    received(last, |it| client::follow(&mut epochs, it, gateway)).unwrap();
    let check = |vector| outcome(live(epochs.current(), KEY, SENT, vector));
    assert_eq!(check(last), Ok(last.body.clone()));
    assert_eq!(check(first), Err("E_ORIGIN"));
}

#[test]
fn saved_responses_of_every_epoch_verify_with_the_first_policy() {
    let (all, epochs) = (transfers(), read("epochs/policy.epochs"));
    let check = |epochs: &str, vector: &Vector, body: &[u8]| {
        let mut saved = format!("HTTP/1.1 {} Created\r\n", vector.status).into_bytes();
        for (name, value) in &vector.headers {
            saved.extend([name.as_bytes(), b": ", value, b"\r\n"].concat());
        }
        saved.extend([b"\r\n", body].concat());
        let policy = all[0].policy.as_bytes();
        outcome(client::verify_file(policy, epochs, &saved))
    };
    for vector in &all {
        let altered = vector.body.to_ascii_uppercase();
        assert_eq!(check(&epochs, vector, &vector.body).unwrap(), vector.body);
        assert_eq!(check(&epochs, vector, &altered), Err("E_BODY"));
    }
    assert_eq!(check("", &all[0], &all[0].body).unwrap(), all[0].body);
    assert_eq!(check("", &all[1], &all[1].body), Err("E_ORIGIN"));
}
