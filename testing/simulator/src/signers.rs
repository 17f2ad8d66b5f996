//! The keys of clients that sign, with real Ed25519.

use std::cell::RefCell;
use std::collections::BTreeMap;

use byzantine_consensus::{Digest, Request, key_end};
use byzantine_proof::{Client, ClientSignature, IdempotencyKey, Origin, SecretKey, key_hash};

/// The results that a thread keeps. All replicas of a run verify the same signatures.
const KEPT: usize = 4096;

thread_local! {
    static VERIFIED: RefCell<BTreeMap<Digest, bool>> = RefCell::default();
}

/// The request as this client sends it, and the hash of its key. Every fourth client is anonymous,
/// and so is every request whose key has no end.
pub fn sent(client: usize, request: Request, origin: Option<&Origin>) -> (Request, Digest) {
    let key = IdempotencyKey::new(&request.key).expect("keys are plain");
    let Some(origin) = origin.filter(|_| client % 4 != 3 && key_end(&request.key).is_some()) else {
        return (request, key_hash(&Client::Anonymous, &key));
    };
    let secret = SecretKey::from_seed(Digest::of(format!("client {client}").as_bytes()).as_bytes());
    let signed = request.signed(&secret, origin).expect("its key has an end");
    (signed, key_hash(&Client::Signer(secret.public_key()), &key))
}

/// Whether a request has a signature field, valid or not.
pub fn looks_signed(request: &Request) -> bool {
    request.fields().iter().any(|(name, _)| name == "signature")
}

pub fn verifies(signature: &ClientSignature) -> bool {
    VERIFIED.with_borrow_mut(|verified| {
        if verified.len() >= KEPT {
            verified.clear();
        }
        let known = verified.entry(signature.digest());
        *known.or_insert_with(|| signature.verify().is_ok())
    })
}
