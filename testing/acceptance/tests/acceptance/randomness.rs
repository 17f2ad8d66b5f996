//! What an app takes for random cannot be computed from the log, which each client may have.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod openssl;
mod rotation;

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use byzantine_consensus::Batch;
use byzantine_determinism::{Page, Secret, Start};
use byzantine_harness::unmodified::Unmodified;
use byzantine_harness::{Call, Launch, Service};
use byzantine_proof::{Digest, ReplicaId};
use byzantine_store::ledger::{Ledger, Sequence};
use tempfile::TempDir;

/// Answers with all that it got which others should not be able to guess.
const APP: &str = "const { randomBytes } = require('node:crypto')
require('node:http').createServer(({ headers }, response) =>
  response.end(headers['byzantine-seed'] + randomBytes(64).toString('hex'))).listen(process.env.PORT)";

/// Draws as the app does once it has read a request, and more, wherever in the stream the app was.
const OUTSIDER: &str = "process.stdin.once('data', () =>
  console.log(require('node:crypto').randomBytes(65536).toString('hex')))";

const REQUESTS: usize = 4;

#[tokio::test(flavor = "multi_thread")]
async fn nothing_that_an_app_draws_follows_from_the_log() {
    // Where npm may be missing, so may node.
    if Unmodified::install("express").is_none() {
        return;
    }
    let mut service = Launch::command(&["node", "-e", APP]).start().await;
    let (client, mut received) = (service.client(), Vec::new());
    for number in 0..REQUESTS {
        let answer = client.call(&Call::get("/", number.to_string()), 0).await;
        received.push(String::from_utf8(answer.verified.body).unwrap());
    }
    service.stop().await;
    let secret = Secret::read(&service.data().join("secret")).unwrap();
    let log = public_seeds(&service);
    assert_eq!(log.len(), REQUESTS);
    for (received, public) in received.iter().zip(log) {
        let guesses = [[0; 32], public, *Digest::of(&public).as_bytes()];
        for guess in guesses.map(Secret::new) {
            assert!(!shares(received, &computed(&guess, &public)));
        }
        // Whoever has the secret knows everything: this is the right way to compute it.
        assert!(shares(received, &computed(&secret, &public)));
    }
}

/// What the log says about each request that it has.
fn public_seeds(service: &Service) -> Vec<[u8; 32]> {
    let path = service.data().join("replica-0/ledger/ledger.redb");
    let ledger = Ledger::open(&path, Arc::new(service.membership()), ReplicaId(0)).unwrap();
    // The ledger returns its entries in pieces, and a reconfiguration ends one.
    let mut entries = Vec::new();
    while let Some(piece) = ledger.entries(Sequence(entries.len() as u64 + 1)).unwrap() {
        entries.extend(piece.entries);
    }
    let batches = entries
        .iter()
        .map(|entry| Batch::decode(&entry.batch).unwrap());
    let seeds = batches.flat_map(|batch| {
        let digest = batch.id().digest;
        let places = 0..u32::try_from(batch.requests().len()).unwrap();
        places.map(move |place| {
            let parts = [digest.as_bytes().as_slice(), &place.to_be_bytes()];
            *Digest::tagged("byzantine-seed/v1", &parts).as_bytes()
        })
    });
    seeds.collect()
}

/// The public seed, and all that an app gets by it if that is the secret.
fn computed(secret: &Secret, public: &[u8; 32]) -> String {
    let directory = TempDir::new().unwrap();
    let path = |name: &str| directory.path().join(name);
    let (page, library) = (path("page"), path("library.so"));
    let mut inputs = Page::open(
        &page,
        &Start::Fresh,
        Duration::from_secs(30),
        byzantine_determinism::Behavior::LATEST,
    )
    .unwrap();
    byzantine_determinism::install(&library).unwrap();
    inputs.begin(1, &secret.key(public)).unwrap();
    hex::encode(public) + &hex::encode(secret.seed(public)) + &drawn(&library, &page)
}

fn drawn(library: &Path, page: &Path) -> String {
    let mut node = Command::new("node");
    let variables = byzantine_determinism::environment(library, page, None);
    let node = node.args(["-e", OUTSIDER]).envs(variables);
    let mut node = node
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let request = b"GET / HTTP/1.1\r\nbyzantine-time: 1\r\n\r\n";
    node.stdin.take().unwrap().write_all(request).unwrap();
    let output = node.wait_with_output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

/// Whether eight bytes are in both.
fn shares(received: &str, computed: &str) -> bool {
    let (parts, _) = received.as_bytes().as_chunks::<16>();
    parts
        .iter()
        .any(|part| computed.contains(str::from_utf8(part).unwrap()))
}
