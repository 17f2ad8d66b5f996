//! Unordered reads: the vectors of `reads.jsonl`, and what becomes of altered proofs.

use byzantine_proof::tree::leaf_hash;
use byzantine_proof::{
    Origin, Policy, READ_HEADER, READ_PROOF_HEADER, ReadProof, ReplicaId, ResponseLeaf,
    VerifiedRead, encode_header, read_statement, verify_read,
};
use serde_json::{Value, json};

use crate::catalogue::{answered, four, get, gzip, header};
use crate::service::{Exchange, TIME_MS, secret};
use crate::vector::{Request, Vector, fields_to_json, latin1};

type Case = (&'static str, Vector);

fn signed_by(mut proof: ReadProof, signers: &[u8]) -> ReadProof {
    let statement = read_statement(&proof.origin, leaf_hash(proof.leaf.as_bytes()));
    let sign = |id: &u8| {
        (
            ReplicaId(*id),
            secret("cosigner", *id).sign(statement.as_bytes()),
        )
    };
    proof.signatures = signers.iter().map(sign).collect();
    proof
}

fn proof_of(exchange: &Exchange) -> ReadProof {
    let log = four();
    let (leaf, block) = log.certified(exchange);
    let proof = ReadProof {
        origin: log.membership.origin().clone(),
        leaf: ResponseLeaf {
            until_ms: 0,
            ..leaf
        }
        .to_text(),
        fields: block.to_text(),
        signatures: Vec::new(),
    };
    signed_by(proof, &[0, 2, 3])
}

fn own(vector: &mut Vector) -> &mut Request {
    vector.request.as_mut().unwrap()
}

/// The response to a request that asked for an unordered read.
fn read(about: &str, exchange: &Exchange) -> Vector {
    let mut vector = answered(about, exchange);
    let value = encode_header(&proof_of(exchange).to_text()).into_bytes();
    *vector.headers.last_mut().unwrap() = (READ_PROOF_HEADER.to_owned(), value);
    own(&mut vector)
        .headers
        .push((READ_HEADER.to_owned(), b"1".to_vec()));
    vector
}

fn altered(expect: &'static str, about: &str, change: impl FnOnce(&mut Vector)) -> Case {
    let mut vector = read(about, &get());
    change(&mut vector);
    (expect, vector)
}

fn with_text(expect: &'static str, about: &str, change: impl FnOnce(ReadProof) -> String) -> Case {
    let value = encode_header(&change(proof_of(&get()))).into_bytes();
    altered(expect, about, |it| *header(it, READ_PROOF_HEADER) = value)
}

fn genuine() -> Vec<Case> {
    let head = Exchange {
        method: "HEAD",
        body: Vec::new(),
        ..get()
    };
    vec![
        ("verified", read("An unordered GET.", &get())),
        ("verified", read("An unordered HEAD.", &head)),
        altered("verified", "The proof is given separately.", |it| {
            it.headers.pop();
            it.proof = Some(proof_of(&get()).to_text());
        }),
        altered("verified", "A proxy compressed the body.", |it| {
            it.body = gzip(&it.body);
            it.headers
                .push(("content-encoding".to_owned(), b"gzip".to_vec()));
        }),
    ]
}

fn unasked() -> Vec<Case> {
    let post = Exchange {
        method: "POST",
        ..get()
    };
    let none = "E_NO_PROOF";
    vec![
        altered(none, "The request did not ask.", |it| {
            drop(own(it).headers.pop());
        }),
        altered(none, "It has another value.", |it| {
            own(it).headers.last_mut().unwrap().1 = b"0".to_vec();
        }),
        altered(none, "The gateway chose the key.", |it| own(it).key = None),
        altered(none, "There is no own request.", |it| it.request = None),
        (none, read("A POST cannot ask.", &post)),
        altered(none, "There is no proof.", |it| drop(it.headers.pop())),
    ]
}

fn malformed() -> Vec<Case> {
    let edited = |about, from: &str, to: &str| {
        with_text("E_PROOF_FORMAT", about, |it| {
            it.to_text().replacen(from, to, 1)
        })
    };
    let signers = |expect, about, signers: &[u8]| {
        with_text(expect, about, |it| signed_by(it, signers).to_text())
    };
    vec![
        edited("Another version.", "read/v1", "read/v2"),
        edited("A Windows line end.", "\n", "\r\n"),
        edited("A leading zero.", "signature 2", "signature 02"),
        edited("Three digits.", "signature 3", "signature 103"),
        edited("A short signature.", "==\n", "\n"),
        edited("An empty line.", "==\n", "==\n\n"),
        edited("A plus in the origin.", "origin ", "origin +"),
        signers("E_PROOF_FORMAT", "No signature.", &[]),
        signers("E_PROOF_FORMAT", "Sixteen signatures.", &[0; 16]),
        signers("E_QUORUM", "Too few signatures.", &[0, 2]),
        signers("E_QUORUM", "Too many.", &[0, 1, 2, 3]),
        signers("E_QUORUM", "One replica twice.", &[0, 2, 2]),
        signers("E_QUORUM", "Out of order.", &[2, 0, 3]),
        signers("E_QUORUM", "An unknown replica.", &[0, 2, 4]),
        altered("E_PROOF_FORMAT", "Two proofs.", |it| {
            it.headers.push(it.headers.last().unwrap().clone());
        }),
        altered("E_PROOF_FORMAT", "A logged proof in this header.", |it| {
            let mut logged = answered("", &get());
            *header(it, READ_PROOF_HEADER) = header(&mut logged, "byzantine-proof").clone();
        }),
    ]
}

fn forged() -> Vec<Case> {
    let changed = |expect, about, change: fn(&mut ReadProof), signers: &[u8]| {
        with_text(expect, about, |mut it| {
            change(&mut it);
            if signers.is_empty() {
                it
            } else {
                signed_by(it, signers)
            }
            .to_text()
        })
    };
    let epoch: fn(&mut ReadProof) = |it| {
        it.origin = Origin::parse(&it.origin.as_str().replace("/0-", "/1-")).unwrap();
    };
    vec![
        changed("E_ORIGIN", "Another epoch.", epoch, &[0, 1, 2]),
        altered("E_EPOCH", "A recovery has ended the epoch.", |it| {
            it.policy += "# recovery-ended-epoch 0\n";
        }),
        changed(
            "E_SIGNATURE",
            "The leaf was altered.",
            |it| it.leaf.insert(0, 'x'),
            &[],
        ),
        changed(
            "E_SIGNATURE",
            "Another's signature.",
            |it| it.signatures[1].0.0 = 1,
            &[],
        ),
        changed(
            "E_LEAF",
            "No leaf.",
            |it| it.leaf.insert(0, 'x'),
            &[0, 1, 2],
        ),
        changed(
            "E_FIELDS",
            "Other fields.",
            |it| it.fields.push_str("z: 1\n"),
            &[],
        ),
        altered("E_REDIRECTED", "A redirect was followed.", |it| {
            it.redirected = true;
        }),
        altered("E_KEY", "The proof of an earlier read.", |it| {
            own(it).key = Some("a-later-key".to_owned());
        }),
        altered("E_REQUEST", "Another query.", |it| own(it).url.push('x')),
        altered("E_STATUS", "Another status.", |it| it.status = 404),
        altered("E_FIELDS", "Another field.", |it| {
            header(it, "etag").push(b'x');
        }),
        altered("E_BODY", "Another body.", |it| it.body[12] ^= 1),
        altered("E_STALE", "Too old.", |it| {
            it.max_age = Some((TIME_MS + 2, 1));
        }),
    ]
}

fn cases() -> Vec<Case> {
    [genuine(), unasked(), malformed(), forged()].concat()
}

fn ending(vector: &Vector) -> Result<VerifiedRead, &'static str> {
    let policy = Policy::parse(&vector.policy).unwrap();
    vector.run(&policy, verify_read).map_err(|it| it.name())
}

fn certified(read: &VerifiedRead) -> Value {
    let fields = read
        .fields
        .iter()
        .map(|it| (it.name.clone(), it.value.clone()));
    json!({
        "leaf": read.leaf.to_text(),
        "fields": fields_to_json(&fields.collect()),
        "body": latin1(&read.body),
        "signers": read.signers.iter().map(|it| it.0).collect::<Vec<_>>(),
        "unchecked": read.unchecked.iter().collect::<Vec<_>>(),
    })
}

/// The file, with the endings that this module states.
pub(crate) fn text() -> String {
    let line = |(expect, vector): Case| {
        let mut value = vector.to_json();
        value["expect"] = expect.into();
        value["certified"] = ending(&vector).ok().as_ref().map(certified).into();
        format!("{value}\n")
    };
    cases().into_iter().map(line).collect()
}

#[test]
fn every_read_ends_as_it_says_and_none_passes_for_a_logged_response() {
    for (expect, vector) in cases() {
        let ended = ending(&vector).err().unwrap_or("verified");
        assert_eq!(ended, expect, "{}", vector.about);
        assert!(vector.ending().is_err(), "{}", vector.about);
    }
}

#[test]
fn a_changed_proof_has_one_form_and_never_verifies() {
    let (genuine, mut vector) = (proof_of(&get()).to_text(), read("", &get()));
    let (mut random, mut parsed) = (fastrand::Rng::with_seed(1), 0);
    for _ in 0..500 {
        let (mut text, start) = (genuine.clone(), random.usize(..genuine.len()));
        let length = random.usize(..3);
        let characters = (0..length).map(|_| {
            random
                .choice("Aa0+/= \r\n\0%é".chars().collect::<Vec<_>>())
                .unwrap()
        });
        let inserted: String = characters.collect();
        text.replace_range(
            start..genuine.len().min(start + random.usize(..3)),
            &inserted,
        );
        if let Ok(proof) = ReadProof::parse(&text) {
            assert_eq!(proof.to_text(), text);
            parsed += 1;
        }
        let unchanged = text == genuine;
        vector.proof = Some(text);
        assert_eq!(ending(&vector).is_ok(), unchanged, "{:?}", vector.proof);
    }
    assert!(parsed > 50, "only {parsed} were parsed");
}
