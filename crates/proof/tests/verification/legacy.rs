//! The legacy format: the vectors that release ab6b100 published, and edge cases of its grammar.

use std::collections::BTreeMap;

use byzantine_proof::{
    Digest, LegacyBlock, LegacyLeaf, Policy, VerifiedLegacy, VerifiedSaved, VerifyError,
    verify_saved,
};
use serde_json::{Value, json};

use crate::generated::misshapen;
use crate::generated::signed::{signed, with_line};
use crate::vector::{Vector, directory, fields_to_json, files, files_in, latin1};

fn published() -> BTreeMap<String, Value> {
    files_in(&directory().join("legacy"))
}

fn saved(vector: &Vector) -> Result<VerifiedSaved, VerifyError> {
    vector.run(&Policy::parse(&vector.policy).unwrap(), verify_saved)
}

fn legacy(vector: &Vector) -> Result<VerifiedLegacy, &'static str> {
    match saved(vector).map_err(|error| error.name())? {
        VerifiedSaved::Legacy(verified) => Ok(verified),
        VerifiedSaved::Current(_) => panic!("not marked as legacy: {}", vector.about),
    }
}

#[test]
fn the_published_vectors_end_as_published() {
    let vectors = published();
    assert_eq!(vectors.len(), 56);
    for (name, value) in vectors {
        let result = legacy(&Vector::from_json(&value));
        let ending = result.as_ref().err().copied().unwrap_or("verified");
        assert_eq!(ending, value["expect"], "{name}");
        let Ok(verified) = result else { continue };
        let fields = verified.fields.into_iter().map(|it| (it.name, it.value));
        let certified = &value["certified"];
        assert_eq!(verified.leaf.to_text(), certified["leaf"], "{name}");
        assert_eq!(
            fields_to_json(&fields.collect()),
            certified["fields"],
            "{name}"
        );
        assert_eq!(latin1(&verified.body), certified["body"], "{name}");
        assert_eq!(verified.position, certified["position"], "{name}");
    }
}

#[test]
fn live_verification_refuses_every_legacy_proof() {
    for (name, value) in published() {
        let error = Vector::from_json(&value).verify().unwrap_err();
        if value["expect"] == "verified" {
            assert_eq!(error.name(), "E_LEAF", "{name}");
            assert!(error.to_string().contains("legacy format"), "{error}");
        }
    }
}

#[test]
fn current_proofs_end_alike_when_saved() {
    for (name, value) in files() {
        let vector = Vector::from_json(&value);
        let live = vector.verify().map(VerifiedSaved::Current);
        assert_eq!(saved(&vector), live, "{name}");
    }
}

#[test]
fn fields_outside_the_proof_are_named() {
    let verified = legacy(&Vector::from_json(&published()["transfer"])).unwrap();
    assert_eq!(verified.covered.to_string(), " content-type");
    assert_eq!(verified.unchecked.to_string(), " accept");
}

/// The texts of the published transfer, for the service of one replica.
fn texts() -> (String, String) {
    let verified = legacy(&Vector::from_json(&published()["transfer"])).unwrap();
    let policy = Policy::parse(&signed("", "").policy).unwrap();
    let leaf = LegacyLeaf {
        origin: policy.origin().clone(),
        ..verified.leaf
    };
    let (covered, fields) = (verified.covered, verified.fields);
    (leaf.to_text(), LegacyBlock { covered, fields }.to_text())
}

#[test]
fn each_text_has_one_form() {
    let (leaf, block) = texts();
    let mut random = fastrand::Rng::with_seed(1);
    let mut accepted = 0;
    for text in [&leaf, &block].into_iter().cycle().take(4000) {
        let mut text = text.clone();
        let start = random.usize(..text.len());
        let end = text.len().min(start + random.usize(..3));
        let inserted = random.choice(["", " ", "\n", "0", "a", "A", "-", "=", ";bs"]);
        text.replace_range(start..end, inserted.unwrap());
        let as_leaf = LegacyLeaf::parse(&text).map(|it| it.to_text());
        if let Ok(again) = as_leaf.or_else(|_| LegacyBlock::parse(&text).map(|it| it.to_text())) {
            assert_eq!(again, text);
            accepted += 1;
        }
    }
    assert!(accepted > 100, "{accepted}");
}

/// `legacy/edges.jsonl`: texts that a quorum signed, so that only their readers can refuse them.
pub(crate) fn edges() -> String {
    let (leaf, block) = texts();
    let mut lines = String::new();
    let mut add = |expect: &str, about: &str, vector: Vector| {
        assert_eq!(
            legacy(&vector).err().unwrap_or("verified"),
            expect,
            "{about}"
        );
        let mut value = vector.to_json();
        (value["about"], value["expect"]) = (json!(about), json!(expect));
        lines += &(value.to_string() + "\n");
    };
    for (expect, line) in [
        ("verified", "kind limit"),
        ("E_LEAF", "kind late"),
        ("E_LEAF", "origin wallet.bank.byzantine.example"),
        (
            "E_LEAF",
            "origin wallet.bank.byzantine.example/1-0000000000000000",
        ),
        ("E_LEAF", "time 9223372036854775808"),
        ("E_LEAF", "seq 1 4294967296"),
        ("E_LEAF", "state -\nuntil 1"),
    ] {
        add(expect, line, signed(&with_line(&leaf, line), &block));
    }
    let with_block = |block: &str| {
        let named = format!("fields {}", Digest::of(block.as_bytes()).to_base64());
        signed(&with_line(&leaf, &named), block)
    };
    for (how, block) in misshapen(&block, 2) {
        add("E_FIELDS", &how, with_block(&block));
    }
    for (expect, names) in [
        ("E_REQUEST", "-"),
        ("E_REQUEST", "accept content-type"),
        ("E_REQUEST", "content-type cookie"),
        ("E_REQUEST", &names(32)),
        ("E_FIELDS", &names(33)),
        ("E_FIELDS", ""),
        ("E_FIELDS", "content-type accept"),
        ("E_FIELDS", "content-digest content-type"),
        ("E_FIELDS", "content-type idempotency-key"),
    ] {
        let line = format!("request-fields {names}");
        add(expect, &line, with_block(&with_line(&block, &line)));
    }
    for (expect, length) in [("verified", 4096), ("E_FIELDS", 4097)] {
        let value = "x".repeat(length - block.len() - "vary: \n".len());
        let vector = with_block(&format!("{block}vary: {value}\n"));
        add(expect, &format!("{length} bytes"), vector);
    }
    let (about, vector) = covered_cookie(&leaf, &block);
    add("verified", about, vector);
    lines
}

/// So many distinct field names, ascending.
fn names(count: usize) -> String {
    let names: Vec<_> = (10..10 + count).map(|it| format!("a{it}")).collect();
    names.join(" ")
}

fn covered_cookie(leaf: &str, block: &str) -> (&'static str, Vector) {
    let base = crate::service::Log::request(&crate::service::transfer()).text;
    let base = base.replace("\"@signature-", "\"cookie\": a=1, b=2\n\"@signature-");
    let base = base.replace("\");tag", "\" \"cookie\");tag");
    let block = with_line(block, "request-fields content-type cookie");
    let digest = |text: &str| Digest::of(text.as_bytes()).to_base64();
    let leaf = with_line(leaf, &format!("request {}", digest(&base)));
    let mut vector = signed(
        &with_line(&leaf, &format!("fields {}", digest(&block))),
        &block,
    );
    let cookies = ["a=1", "b=2"].map(|value| ("Cookie".to_owned(), value.into()));
    vector.request.as_mut().unwrap().headers.extend(cookies);
    ("A covered cookie, whose lines a comma joins", vector)
}
