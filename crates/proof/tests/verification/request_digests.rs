//! Both digests of a request, against texts that were written by hand from the specification.

use byzantine_proof::{Digest, FieldNames, IdempotencyKey, ProofError, RequestBase, RequestParts};

use crate::catalogue::{answered, tenant};

fn base(path: &str) -> Result<RequestBase, ProofError> {
    let sent = tenant().request_headers;
    let headers: Vec<_> = sent.iter().map(|(name, it)| (*name, &it[..])).collect();
    let parts = RequestParts {
        method: "POST",
        path,
        query: Some("a=1"),
        key: &IdempotencyKey::parse("k").unwrap(),
        content: Digest::of(b"{}"),
        headers: &headers,
    };
    parts.base(&FieldNames::new(["X-Debug"]).unwrap())
}

#[test]
fn the_digests_are_those_of_the_specification() {
    let first = "\"@method\": POST\n\"@path\": /a\n\"@query\": ?a=1\n\"idempotency-key\": \"k\"\n\
        \"content-digest\": sha-256=:RBNvo1WzZ4oRRq0W9+hknpT7T8If536DEMBg9hyq/4o=:\n\
        \"authorization\": Bearer x\n\"content-type\": application/json\n\
        \"@signature-params\": (\"@method\" \"@path\" \"@query\" \"idempotency-key\" \
        \"content-digest\" \"authorization\" \"content-type\");tag=\"byzantine-request\"";
    let (base, first) = (base("/a").unwrap(), Digest::of(first.as_bytes()));
    assert_eq!(base.digest, first, "{}", base.text);
    let fields = "accept: text/plain, */*\ncookie: a=1; b=2\nx-tenant: acme\n";
    let second = format!(
        "byzantine-request-fields/v1\n{}\n{fields}",
        first.to_base64()
    );
    assert_eq!(base.fields.digest, Digest::of(second.as_bytes()));
}

fn base_with(headers: &[(&str, &[u8])]) -> Result<RequestBase, ProofError> {
    let parts = RequestParts {
        method: "GET",
        path: "/",
        query: None,
        key: &IdempotencyKey::parse("a:b").unwrap(),
        content: Digest::of(b""),
        headers,
    };
    parts.base(&FieldNames::default())
}

#[test]
fn bytes_above_127_are_digested_without_loss() {
    let base = base_with(&[
        ("authorization", b"\xff"),
        ("content-type", b"a/b"),
        ("cookie", b"a=\xfe"),
    ]);
    let first = "\"@method\": GET\n\"@path\": /\n\"@query\": ?\n\"idempotency-key\": \"a:b\"\n\
        \"content-digest\": sha-256=:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=:\n\
        \"authorization\";bs: :/w==:\n\"content-type\": a/b\n\
        \"@signature-params\": (\"@method\" \"@path\" \"@query\" \"idempotency-key\" \
        \"content-digest\" \"authorization\";bs \"content-type\");tag=\"byzantine-request\"";
    let base = base.unwrap();
    assert_eq!(base.text, first);
    let start = format!("byzantine-request-fields/v1\n{}\n", base.digest.to_base64());
    let second = [start.as_bytes(), b"cookie: a=\xfe\n"].concat();
    assert_eq!(base.fields.digest, Digest::of(&second));
    for control in [b"\n", b"\0", b"\x7f"] {
        let refused = base_with(&[("x", control)]);
        assert!(matches!(refused, Err(ProofError::RequestField { .. })));
    }
}

#[test]
fn what_no_gateway_takes_has_no_digest() {
    for path in "*|a|/a b|/a/../b|/%2E%2e/b|/./|/ä|/a#b|/a?b|/a\n".split('|') {
        assert!(
            matches!(base(path), Err(ProofError::Target { .. })),
            "{path}"
        );
    }
}

#[test]
fn an_error_shows_no_credentials() {
    let mut vector = answered("", &tenant());
    vector.request.as_mut().unwrap().body.clear();
    let error = vector.verify().unwrap_err().to_string();
    assert!(
        error.contains("authorization") && !error.contains("Bearer"),
        "{error}"
    );
    let own = vector.request.as_mut().unwrap();
    own.headers[2].1 = b"\xffsecret".to_vec();
    let error = vector.verify().unwrap_err().to_string();
    assert!(!error.contains("/3NlY3JldA=="), "{error}");
}
