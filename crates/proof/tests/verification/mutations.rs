//! Random changes in bulk, judged without the verifier's code. `BYZANTINE_FULL=1` makes a hundred
//! times as many.

use std::collections::BTreeMap;

use byzantine_proof::{Policy, TlogProof, decode_header, encode_header};
use fastrand::Rng;

use crate::catalogue::{answered, get, header, tenant};
use crate::generated::genuine;
use crate::service::{Exchange, transfer};
use crate::vector::{Fields, Vector};

const NAMES: &[&str] = &[
    "accept",
    "Accept",
    "authorization",
    "content-type",
    "content_type",
    "cookie",
    "if-match",
    "range",
    "user-agent",
    "x-tenant",
    "X-Tenant",
    "x_tenant",
    "x-tenant-id",
    "a",
    "-",
    "secret",
];

fn scaled(count: usize) -> usize {
    std::env::var_os("BYZANTINE_FULL").map_or(count, |_| 100 * count)
}

#[test]
fn no_mutation_of_what_is_certified_is_accepted() {
    let originals = [transfer(), get(), tenant()].map(|it| (answered("", &it), it));
    let policy = Policy::parse(&originals[0].0.policy).unwrap();
    let (mut random, mut endings) = (Rng::with_seed(1), BTreeMap::<_, usize>::new());
    for (original, exchange) in originals.iter().cycle().take(scaled(10_000)) {
        let mut vector = original.clone();
        mutate(&mut random, &mut vector);
        let ended = vector.verify_under(&policy);
        if ended.is_ok() {
            assert_eq!(ended, original.verify_under(&policy));
            assert!(shows(&vector, exchange), "{}", vector.to_json());
        }
        *endings
            .entry(ended.map_or_else(|it| it.name(), |_| "harmless"))
            .or_default() += 1;
    }
    println!("{} mutations: {endings:?}", endings.values().sum::<usize>());
    assert!(endings.len() >= 11, "some step was never reached");
}

/// Whether the wire has status, fields and content as the app sent them.
pub(crate) fn shows(vector: &Vector, exchange: &Exchange) -> bool {
    let mut names = exchange.fields.iter().map(|(name, _)| *name);
    let same =
        |name| name == "vary" || lines(&vector.headers, name) == lines(&exchange.fields, name);
    vector.status == exchange.status && vector.body == exchange.body && names.all(same)
}

fn lines<'a>(fields: &'a [(impl AsRef<str>, Vec<u8>)], name: &str) -> Vec<&'a [u8]> {
    let named = fields
        .iter()
        .filter(|it| it.0.as_ref().eq_ignore_ascii_case(name));
    named.map(|(_, value)| value.trim_ascii()).collect()
}

fn mutate(random: &mut Rng, vector: &mut Vector) {
    let place = random.usize(..vector.headers.len());
    match random.u8(..12) {
        0 => vector.status ^= random.u16(1..1024),
        1 => damage(random, &mut vector.body),
        2 | 3 => damage(random, &mut vector.headers[place].1),
        4 => damage_text(random, &mut vector.headers[place].0),
        5 => disorder(random, &mut vector.headers),
        6 | 7 => damage(random, header(vector, "byzantine-proof")),
        _ => mutate_proof(random, header(vector, "byzantine-proof")),
    }
}

/// Changes a part and encodes the proof anew, so that the change gets past the outer form.
fn mutate_proof(random: &mut Rng, value: &mut Vec<u8>) {
    let mut proof = TlogProof::parse(&decode_header(value).unwrap()).unwrap();
    let line = random.usize(..proof.note.signatures.len());
    match random.u8(..7) {
        0 => damage_text(random, &mut proof.leaf),
        1 => damage_text(random, &mut proof.fields),
        2 => proof.index ^= 1 << random.u8(..64),
        3 => disorder(random, &mut proof.path),
        4 => proof.note.checkpoint.size ^= 1 << random.u8(..64),
        5 => disorder(random, &mut proof.note.signatures),
        _ => damage(random, &mut proof.note.signatures[line].bytes),
    }
    *value = encode_header(&proof.to_text()).into_bytes();
}

fn damage(random: &mut Rng, bytes: &mut Vec<u8>) {
    let place = random.usize(..=bytes.len());
    match (random.u8(..3), bytes.get_mut(place)) {
        (0, Some(byte)) => *byte ^= 1 << random.u8(..8),
        (1, Some(_)) => drop(bytes.drain(place..=random.usize(place..bytes.len()))),
        _ => bytes.insert(place, random.u8(..128)),
    }
}

fn damage_text(random: &mut Rng, text: &mut String) {
    let mut bytes = std::mem::take(text).into_bytes();
    damage(random, &mut bytes);
    *text = String::from_utf8_lossy(&bytes).into_owned();
}

fn disorder<T: Clone>(random: &mut Rng, items: &mut Vec<T>) {
    let one = random.usize(..items.len());
    let other = (one + random.usize(1..items.len())) % items.len();
    match random.u8(..3) {
        0 => drop(items.remove(one)),
        1 => items.insert(other, items[one].clone()),
        _ => items.swap(one, other),
    }
}

#[test]
fn no_answer_to_other_header_fields_is_verified() {
    let (mut random, sets) = (Rng::with_seed(2), scaled(1_000));
    for _ in 0..sets {
        let request_headers = (0..random.u8(1..12)).map(|_| field(&mut random)).collect();
        let mut vector = genuine(&Exchange {
            request_headers,
            ..transfer()
        });
        let policy = Policy::parse(&vector.policy).unwrap();
        assert_eq!(
            vector
                .verify_under(&policy)
                .unwrap()
                .unchecked
                .iter()
                .count(),
            0
        );
        let name = change_one(&mut random, &mut vector.request.as_mut().unwrap().headers);
        let error = vector.verify_under(&policy).unwrap_err();
        assert_eq!(error.name(), "E_REQUEST");
        let first = ["authorization", "content-type"].contains(&name.as_str());
        assert!(
            first || error.received().unwrap().contains(&name),
            "{name}: {error}"
        );
    }
    println!("{sets} header sets: each verified as it was ordered, none with one field changed");
}

fn field(random: &mut Rng) -> (&'static str, Vec<u8>) {
    let value = (0..random.u8(..12))
        .map(|_| random.u8(b' '..=b'~'))
        .collect();
    (random.choice(NAMES).unwrap(), value)
}

/// Removes, adds or alters a line; returns its name.
fn change_one(random: &mut Rng, fields: &mut Fields) -> String {
    let (place, (name, value)) = (random.usize(..fields.len()), field(random));
    match random.u8(..3) {
        0 => return fields.remove(place).0.to_lowercase(),
        1 => fields.insert(place, (name.to_owned(), value)),
        _ => fields[place].1.push(random.u8(b'!'..=b'~')),
    }
    fields[place].0.to_lowercase()
}
