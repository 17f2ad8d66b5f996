//! Policies, keys, signatures and trees.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use byzantine_proof::tree::consistency_path;
use byzantine_proof::{Cosignature, Digest, TlogProof};
use sha2::{Digest as _, Sha512};

use super::{Lines, VERIFIED, genuine, misshapen, proved, single, swapped};
use crate::catalogue::{answered, received};
use crate::service::{TIME_MS, secret, transfer};
use crate::vector::Vector;

/// The five y of small order, three that are not reduced, and one off the curve.
const BAD_KEYS: [&str; 9] = [
    "0000000000000000000000000000000000000000000000000000000000000000",
    "0100000000000000000000000000000000000000000000000000000000000000",
    "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05",
    "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a",
    "ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
    "edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
    "eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
    "f0ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
    "0200000000000000000000000000000000000000000000000000000000000000",
];

/// L, the order of the group, little-endian.
const ORDER: &str = "edd3f55c1a631258d69cf7a2def9de1400000000000000000000000000000010";

const POLICIES: &[(&str, &str, &str)] = &[
    ("log ", "\n \t# a comment\n\t log \t", VERIFIED),
    ("\nwitness r0", " https://log.example\nwitness r0", VERIFIED),
    ("\ngroup", " anything \ngroup", VERIFIED),
    ("quorum q\n", "quorum q", VERIFIED),
    ("q 3", "q any", "E_QUORUM"),
    ("q 3", "q all", "E_QUORUM"),
    ("q 3", "q 0", "E_POLICY"),
    ("q 3", "q 5", "E_POLICY"),
    ("q 3", "q 03", "E_POLICY"),
    ("log ", "log x", "E_POLICY"),
    ("log ", "#log ", "E_POLICY"),
    ("\ngroup", " two words\ngroup", "E_POLICY"),
    ("witness r1", "witness r2", "E_POLICY"),
    ("witness r3", "#", "E_POLICY"),
    ("/r1+", "/r2+", "E_POLICY"),
    ("+d490fadb+", "+d490fadc+", "E_POLICY"),
    ("+d490fadb+", "+D490FADB+", "E_POLICY"),
    (" r2 r3\n", " r2\n", "E_POLICY"),
    (" r2 r3\n", " r3 r2\n", "E_POLICY"),
    (" r2 r3\n", " r2 r2\n", "E_POLICY"),
    ("group q", "group p", "E_POLICY"),
    ("quorum q", "quorum none", "E_POLICY"),
    ("quorum q", "quorum q # why", "E_POLICY"),
    ("quorum q", "quorum q\r", VERIFIED),
    ("quorum q", "quorum q\nquorum q", "E_POLICY"),
    ("quorum q", "", "E_POLICY"),
];

pub(super) fn add(lines: &mut Lines) {
    policies(lines);
    signatures(lines);
    proofs(lines);
    for before in [1, 2, 5] {
        trees(lines, before);
    }
}

fn policies(lines: &mut Lines) {
    let (four, one) = (answered("", &transfer()), genuine(&transfer()));
    for (from, to, expect) in POLICIES {
        let policy = swapped(&four.policy, from, to);
        lines.add(
            &format!("Policy: {to:?} for {from:?}"),
            expect,
            Vector {
                policy,
                ..four.clone()
            },
        );
    }
    for (y, sign) in BAD_KEYS.iter().flat_map(|y| [(y, 0), (y, 0x80)]) {
        let mut key = hex::decode(y).unwrap();
        key[31] |= sign;
        lines.add(
            &format!("Policy: key {}", hex::encode(&key)),
            "E_POLICY",
            rekeyed(&one, 1, 4, &key),
        );
    }
    let key = *secret("cosigner", 0).public_key().as_bytes();
    for (about, line, kind, expect) in [
        ("Policy: the same key", 1, 4, VERIFIED),
        ("Policy: another type of key", 1, 1, "E_POLICY"),
        ("Policy: one key twice", 2, 4, "E_POLICY"),
        ("Policy: another log key", 0, 1, "E_POLICY"),
    ] {
        lines.add(about, expect, rekeyed(&four, line, kind, &key));
    }
}

/// Another key in a line of the policy, with the right key id.
fn rekeyed(vector: &Vector, line: usize, kind: u8, key: &[u8]) -> Vector {
    let (_, old) = vector
        .policy
        .lines()
        .nth(line)
        .unwrap()
        .rsplit_once(' ')
        .unwrap();
    let ((name, _), key) = (old.split_once('+').unwrap(), [&[kind], key].concat());
    let id = Digest::of_parts(&[name.as_bytes(), b"\n", &key]).to_string();
    let new = format!("{name}+{}+{}", &id[..8], BASE64_STANDARD.encode(key));
    Vector {
        policy: swapped(&vector.policy, old, &new),
        ..vector.clone()
    }
}

fn signatures(lines: &mut Lines) {
    let mut add = |about: &str, expect, change: &dyn Fn(&mut TlogProof)| {
        lines.add(about, expect, proved(&transfer(), |proof, _| change(proof)));
    };
    for line in 0..2 {
        let mut bytes = |how, expect, change: fn(&mut Vec<u8>)| {
            add(&format!("Signature {line}: {how}"), expect, &|proof| {
                change(&mut proof.note.signatures[line].bytes);
            });
        };
        bytes("S + L", "E_SIGNATURE", |bytes| add_order(bytes));
        bytes("too long", "E_SIGNATURE", |bytes| bytes.push(0));
        bytes("too short", "E_SIGNATURE", |bytes| bytes.truncate(1));
        bytes("a key id alone", "E_PROOF_FORMAT", Vec::clear);
    }
    for (time, expect) in [
        (0, VERIFIED),
        ((1 << 63) - 1, VERIFIED),
        (1 << 63, "E_SIGNATURE"),
    ] {
        add(&format!("Cosigned at {time}"), expect, &|proof| {
            let cosigned =
                Cosignature::cosign(&secret("cosigner", 0), &proof.note.checkpoint, time);
            proof.note.signatures[1].bytes = cosigned.to_bytes().into();
        });
    }
    for (count, expect) in [
        (0, "E_PROOF_FORMAT"),
        (1, "E_QUORUM"),
        (16, "E_QUORUM"),
        (17, "E_PROOF_FORMAT"),
    ] {
        add(&format!("{count} signature lines"), expect, &|proof| {
            let last = proof.note.signatures[1].clone();
            proof.note.signatures.resize(count, last);
        });
    }
    add("R is of small order", "E_SIGNATURE", &sign_without_nonce);
    add("Another key id", "E_QUORUM", &|proof| {
        proof.note.signatures[1].id.0[0] ^= 1;
    });
}

fn add_order(signature: &mut [u8]) {
    let (scalar, mut carry) = (signature.last_chunk_mut::<32>().unwrap(), 0);
    for (byte, order) in scalar.iter_mut().zip(hex::decode(ORDER).unwrap()) {
        [*byte, carry] = (u16::from(*byte) + u16::from(order) + u16::from(carry)).to_le_bytes();
    }
}

/// R is the neutral element and S = H(R, A, M) · a: the equation holds, so lax libraries agree.
fn sign_without_nonce(proof: &mut TlogProof) {
    let key = ed25519_dalek::SigningKey::from_bytes(&secret("cosigner", 0).seed());
    let (neutral, public) = (hex::decode(BAD_KEYS[1]).unwrap(), key.verifying_key());
    let message = format!(
        "cosignature/v1\ntime {}\n{}",
        TIME_MS / 1000,
        proof.note.checkpoint
    );
    let hash = Sha512::digest([&neutral[..], public.as_bytes(), message.as_bytes()].concat());
    let doubled = std::iter::successors(Some(key.to_scalar()), |a| Some(a + a));
    let terms = (0..512)
        .zip(doubled)
        .filter(|(bit, _)| hash[bit / 8] >> (bit % 8) & 1 == 1);
    let product = terms
        .map(|(_, term)| term)
        .reduce(|sum, term| sum + term)
        .unwrap();
    let bytes = [&neutral[..], product.as_bytes()].concat();
    let signature = ed25519_dalek::Signature::from_slice(&bytes).unwrap();
    ed25519_dalek::Verifier::verify(&public, message.as_bytes(), &signature).unwrap();
    proof.note.signatures[1].bytes[8..].copy_from_slice(&bytes);
}

fn proofs(lines: &mut Lines) {
    let text = single(0).answer(&transfer(), &[0]).to_text();
    let swaps = [
        ("\n2\n", "\n02\n"),
        ("\n\n—", "\nextension\n\n—"),
        ("—", "-"),
        ("— ", "—  "),
        ("/r0 ", "/r+ "),
        ("@v1", "@v2"),
    ];
    let swaps = swaps.map(|(from, to)| (format!("{to:?} for {from:?}"), swapped(&text, from, to)));
    for (how, proof) in misshapen(&text, 3).into_iter().chain(swaps) {
        let vector = Vector {
            proof: Some(proof),
            ..genuine(&transfer())
        };
        lines.add(
            &format!("Proof given apart, beside a good one: {how}"),
            "E_PROOF_FORMAT",
            vector,
        );
    }
    for (count, expect) in [
        (0, "E_INCLUSION"),
        (63, "E_INCLUSION"),
        (64, "E_PROOF_FORMAT"),
    ] {
        let vector = proved(&transfer(), |proof, _| {
            proof.path.resize(count, Digest::of(b""));
        });
        lines.add(&format!("A path of {count} hashes"), expect, vector);
    }
    for index in [1, 2, 1 << 32, 1 << 62] {
        lines.add(
            &format!("Index {index}"),
            "E_INCLUSION",
            proved(&transfer(), |proof, _| proof.index = index),
        );
    }
}

/// An answer behind `before` leaves, with every smaller tree as the one seen, and larger ones.
fn trees(lines: &mut Lines, before: u64) {
    let mut log = single(before);
    let proof = log.answer(&transfer(), &[0]);
    let mut heads: Vec<_> = (0..=before).map(|size| single(size).checkpoint()).collect();
    for _ in 0..3 {
        heads.push(log.checkpoint());
        log.append(b"later leaf\n");
    }
    for mut head in heads {
        let (seen, size) = (head.size, before + 2);
        let path = consistency_path(seen.min(size), seen.max(size), |level, index| {
            log.node(level, index)
        })
        .unwrap_or_default();
        let mut add = |how, expect, text, path| {
            let vector = Vector {
                seen: Some((text, path)),
                ..received("", &log, &transfer(), &proof)
            };
            lines.add(&format!("Size {size}, seen {seen}{how}"), expect, vector);
        };
        add(
            "",
            if seen == 0 { "E_ROLLBACK" } else { VERIFIED },
            head.to_text(),
            path.clone(),
        );
        add(
            ", a hash too many",
            "E_ROLLBACK",
            head.to_text(),
            [&path[..], &[head.root]].concat(),
        );
        head.root = Digest::of(b"another past");
        add(", forked", "E_ROLLBACK", head.to_text(), path);
    }
}
