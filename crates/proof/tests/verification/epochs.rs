//! The vectors in `vectors/epochs/`, and what clients make of reconfiguration proofs.

use byzantine_proof::tree::consistency_path;
use byzantine_proof::{
    Change, Configuration, Digest, EpochError, Epochs, HttpSettings, MAX_EPOCHS_BYTES, Policy,
    ReceivedResponse, Reconfiguration, SeenCheckpoint, TlogProof, claimed_origin, decode_header,
};
use serde_json::{Value, json};

use crate::catalogue::received;
use crate::history::{History, members, resized};
use crate::service::transfer;
use crate::vector::{Vector, directory};
use crate::vectors::{published_http, rewrite_if_asked};

/// A description, a proof of the end of epoch 1, and a part of the error; empty if it is valid.
type Case = (&'static str, String, &'static str);

/// Size, f and replaced members of epochs 1 to 5.
const CHANGES: [(u8, u8, &[usize]); 5] = [
    (4, 1, &[]),
    (4, 1, &[2]),
    (7, 2, &[]),
    (6, 1, &[]),
    (4, 1, &[]),
];

/// The service in each of its six epochs, with a response of that epoch.
fn lifetime() -> Vec<(History, Vector)> {
    let (mut history, mut epochs) = (
        History::with(members(0, 4, 1, 3), published_http()),
        Vec::new(),
    );
    for change in CHANGES.into_iter().map(Some).chain([None]) {
        let about = format!("A response of epoch {}", epochs.len());
        let proof = history.answer(&transfer());
        let response = received(&about, &history.log, &transfer(), &proof);
        epochs.push((history.clone(), response));
        if let Some((n, f, replaced)) = change {
            history.resize(n, f, replaced);
        }
    }
    epochs
}

fn policy(history: &History) -> Policy {
    Policy::of(&history.log.membership)
}

fn next_text(history: &History) -> String {
    let change = resized(&history.configuration, 4, 1, &[2]);
    history.configuration.successor(change).unwrap().to_text()
}

/// Proofs that somebody without a quorum's keys can make.
fn forgeries(history: &History) -> Vec<Case> {
    let (text, mut ended) = (next_text(history), history.clone());
    let genuine = TlogProof::parse(&ended.order(&text).to_text()).unwrap();
    let mut impostor = history.clone();
    impostor.log.generation = 2;
    let (id, last) = ended.cosignatures()[3];
    let last = ended
        .log
        .membership
        .cosigner(id)
        .unwrap()
        .note_signature(&last);
    let other = text.replace("member 2 1", "member 2 2");
    let altered = |about, error, alter: &dyn Fn(&mut TlogProof)| {
        let mut proof = genuine.clone();
        alter(&mut proof);
        (about, proof.to_text(), error)
    };
    let (invalid, outside) = ("a signature is invalid", "not the last leaf");
    let impostor = impostor.order(&text).to_text();
    vec![
        altered("The genuine proof", "", &|_| {}),
        altered("More than k cosignatures", "", &|it| {
            it.note.signatures.push(last.clone());
        }),
        ("Forged: signed with the new keys", impostor, invalid),
        altered("Forged: another text", "does not order", &|it| {
            it.fields = other.clone();
        }),
        altered("Forged: another text and leaf", outside, &|it| {
            let own = history.clone().order(&other);
            (it.leaf, it.fields) = (own.leaf().to_text(), other.clone());
        }),
        altered("Forged: another root", invalid, &|it| {
            it.note.checkpoint.root = Digest::of(b"");
        }),
        altered("Forged: another path", outside, &|it| {
            it.path[0] = Digest::of(b"");
        }),
        altered("Too few cosignatures", "has 2 cosignatures", &|it| {
            it.note.signatures.pop();
        }),
        altered("One cosignature twice", invalid, &|it| {
            it.note.signatures[3] = it.note.signatures[2].clone();
        }),
        altered("Cosignatures out of order", invalid, &|it| {
            it.note.signatures.swap(1, 2);
        }),
        altered("An extra line of an unknown key", invalid, &|it| {
            it.note.signatures.push(last.clone());
            it.note.signatures[4].name.push('0');
        }),
        altered("An altered log signature", invalid, &|it| {
            it.note.signatures[0].bytes[40] ^= 1;
        }),
    ]
}

/// Texts that a quorum has ordered.
fn ordered(history: &History) -> Vec<Case> {
    let text = next_text(history);
    let keys = members(2, 4, 1, 3).members().to_vec();
    let (key, other) = (keys[3].cosigner.to_base64(), keys[0].vote.to_base64());
    let weak = "AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
    let (wrong, long) = ("not the next epoch", "x".repeat(49_000));
    let edits = [
        ("A line of a later release", "app ", "new 1\napp ", ""),
        ("An epoch is left out", "epoch 2", "epoch 3", wrong),
        ("The epoch stays", "epoch 2", "epoch 1", wrong),
        ("Another service", "service wallet", "service shop", wrong),
        ("No membership", "membership/v1", "membership/v2", wrong),
        ("A quorum below 2f+1", "quorum 3", "quorum 2", "quorum of 2"),
        ("A quorum above n-f", "quorum 3", "quorum 4", "quorum of 4"),
        ("Too few members", "faults 1", "faults 2", "cannot tolerate"),
        ("A padded number", "epoch 2", "epoch 02", "expected epoch"),
        (
            "A wrong number",
            "replica 3",
            "replica 4",
            "found replica 4",
        ),
        ("One key twice", &key, &other, "duplicate key"),
        ("A key of small order", &other, weak, "small order"),
        ("More than 64 KiB", "initial", &long, "at most 65536"),
    ];
    let case = |(about, old, new, error): (_, &str, &str, _)| {
        assert!(text.contains(old), "{about}");
        let proof = history.clone().order(&text.replacen(old, new, 1));
        (about, proof.to_text(), error)
    };
    edits.into_iter().map(case).collect()
}

/// Genuine proofs of something else.
fn misplaced(history: &History, ends: &[String]) -> Vec<Case> {
    let settings = HttpSettings {
        max_body_bytes: 9,
        ..published_http()
    };
    let within = history.clone().change(Change::Http(settings)).to_text();
    let response = history.clone().answer(&transfer()).to_text();
    let mut grown = history.clone();
    let ended = grown.order(&next_text(history));
    let mut early = TlogProof::parse(&ended.to_text()).unwrap();
    grown.log.append(b"a later leaf\n");
    let (tree, log) = (grown.log.checkpoint(), &grown.log);
    let path = byzantine_proof::tree::inclusion_path(early.index, tree.size, |l, i| log.node(l, i));
    (early.path, early.note) = (path.unwrap(), log.cosigned(&[0, 1, 2]).note().clone());
    vec![
        ("Replayed: it ends epoch 0", ends[0].clone(), "signed as"),
        ("Skipped: it ends epoch 2", ends[2].clone(), "signed as"),
        ("It ends no epoch", within, "not the next epoch"),
        ("The proof of a response", response, "batch leaf, line 1"),
        ("The log goes on", early.to_text(), "not the last leaf"),
        ("Truncated", ends[1][..ends[1].len() - 1].into(), "line"),
        ("Empty", String::new(), "line 1"),
    ]
}

fn verdict(result: &Result<(), EpochError>, epochs: &Epochs) -> String {
    match result {
        Ok(()) => epochs.current().to_string(),
        Err(_) => "E_EPOCH".to_owned(),
    }
}

fn proof_vectors(lifetime: &[(History, Vector)]) -> Value {
    let (history, ends) = (&lifetime[1].0, &lifetime[5].0.ends);
    let cases = [
        forgeries(history),
        ordered(history),
        misplaced(history, ends),
    ];
    let vector = |(about, proof, error): Case| {
        let mut epochs = Epochs::new(policy(history));
        let result = epochs.extend(&proof);
        match &result {
            Ok(()) => assert_eq!(error, "", "{about}"),
            Err(found) => {
                let named = !error.is_empty() && found.to_string().contains(error);
                assert!(named, "{about}: {found}");
                assert_eq!(epochs, Epochs::new(policy(history)));
            }
        }
        let (policy, expect) = (policy(history).to_string(), verdict(&result, &epochs));
        json!({"about": about, "policy": policy, "proof": proof, "expect": expect})
    };
    cases.into_iter().flatten().map(vector).collect()
}

fn file_vectors(lifetime: &[(History, Vector)]) -> Value {
    let ends = &lifetime[5].0.ends;
    let of = |epochs: &[usize]| -> String { epochs.iter().map(|it| ends[*it].as_str()).collect() };
    let forged = of(&[0]) + &forgeries(&lifetime[1].0)[2].1;
    let edited = format!("\u{feff}{}", of(&[0, 1]).replace('\n', "\r\n"));
    let cases = [
        ("Five reconfigurations", 0, ends.concat(), Some(5)),
        ("Empty", 0, String::new(), Some(0)),
        ("Earlier proofs are skipped", 1, of(&[0, 1]), Some(2)),
        ("No proof ends the policy's epoch", 0, of(&[1]), Some(0)),
        ("A byte order mark and CRLF", 0, edited, Some(2)),
        ("A forged proof", 0, forged, None),
        ("A skipped proof", 0, of(&[0, 2]), None),
        ("A replayed proof", 0, of(&[0, 0]), None),
        ("A return to the first epoch", 0, of(&[0, 1, 0]), None),
        ("Truncated", 0, of(&[0]) + &ends[1][..100], None),
        ("Not a proof", 0, "404 Not Found\n".to_owned(), None),
    ];
    let vector = |(about, first, file, last): (&str, usize, String, Option<usize>)| {
        let policy_in = |epoch: usize| policy(&lifetime[epoch].0);
        let mut epochs = Epochs::new(policy_in(first));
        let expect = last.map_or("E_EPOCH".to_owned(), |it| policy_in(it).to_string());
        assert_eq!(verdict(&epochs.load(&file), &epochs), expect, "{about}");
        let policy = policy_in(first).to_string();
        json!({"about": about, "policy": policy, "epochs": file, "expect": expect})
    };
    cases.into_iter().map(vector).collect()
}

/// The names and contents of the vector files.
pub(crate) fn files() -> Vec<(&'static str, String)> {
    let lifetime = lifetime();
    let pretty = |value: Value| serde_json::to_string_pretty(&value).unwrap() + "\n";
    let responses = lifetime.iter().map(|(_, it)| it.to_json()).collect();
    let configuration = lifetime[2].0.configuration.to_text();
    vec![
        ("epochs/configuration.txt", configuration),
        ("epochs/policy.epochs", lifetime[5].0.ends.concat()),
        ("epochs/proofs.json", pretty(proof_vectors(&lifetime))),
        ("epochs/files.json", pretty(file_vectors(&lifetime))),
        ("epochs/responses.json", pretty(responses)),
    ]
}

fn read(name: &str) -> String {
    rewrite_if_asked();
    std::fs::read_to_string(directory().join(name)).unwrap()
}

fn followed() -> Epochs {
    let mut epochs = Epochs::new(Policy::parse(&read("policy.txt")).unwrap());
    epochs.load(&read("epochs/policy.epochs")).unwrap();
    epochs
}

#[test]
fn the_first_policy_verifies_a_saved_response_of_each_epoch() {
    let (epochs, mut live) = (followed(), Vec::new());
    assert_eq!(epochs.as_text(), read("epochs/policy.epochs"));
    let responses: Vec<Value> = serde_json::from_str(&read("epochs/responses.json")).unwrap();
    for response in responses.iter().map(Vector::from_json) {
        let header = response.headers.iter().find(|it| it.0 == "byzantine-proof");
        let proof = decode_header(&header.unwrap().1).unwrap();
        let empty = ReceivedResponse {
            status: 200,
            headers: &[],
            body: &[],
        };
        let origin = claimed_origin(&empty, Some(&proof)).unwrap();
        let policy = epochs.policy_of(&origin).unwrap();
        assert!(response.verify_under(policy).is_ok());
        let unknown = Epochs::new(epochs.first().clone()).missing_before(&origin);
        assert_eq!(unknown, (policy != epochs.first()).then_some(0));
        assert_eq!(epochs.missing_before(&origin), None);
        live.push(response.verify_under(epochs.current()).is_ok());
    }
    assert_eq!(live, [false, false, false, false, false, true]);
}

#[test]
fn the_log_continues_across_known_epochs() {
    let lifetime = lifetime();
    let (old, log) = (lifetime[1].0.log.checkpoint(), &lifetime[4].0.log);
    let mut new = log.checkpoint();
    let path = consistency_path(old.size, new.size, |level, index| log.node(level, index));
    let seen = SeenCheckpoint {
        checkpoint: &old,
        path: &path.unwrap(),
    };
    assert_eq!(followed().check_continuity(&new, seen), Ok(()));
    let unaware = Epochs::new(policy(&lifetime[1].0));
    assert!(unaware.check_continuity(&new, seen).is_err());
    new.root = Digest::of(b"a fork");
    assert!(followed().check_continuity(&new, seen).is_err());
}

#[test]
fn an_overlong_file_is_refused_unread() {
    let file = " ".repeat(MAX_EPOCHS_BYTES + 1);
    assert_eq!(followed().load(&file), Err(EpochError::TooLong));
}

pub(crate) fn mutated(random: &mut fastrand::Rng, text: &str) -> String {
    let mut characters: Vec<char> = text.chars().collect();
    let start = random.usize(..characters.len());
    let end = characters.len().min(start + random.usize(..3));
    let count = random.usize(..3);
    let inserted =
        (0..count).filter_map(|_| random.choice("aA019 -,=:\n\r\0é".chars().collect::<Vec<_>>()));
    characters.splice(start..end, inserted);
    characters.into_iter().collect()
}

#[test]
fn mutated_texts_have_one_form_and_lead_nowhere_else() {
    let (mut random, mut parsed) = (fastrand::Rng::with_seed(41), 0);
    let configuration = read("epochs/configuration.txt");
    for _ in 0..2000 {
        let text = mutated(&mut random, &configuration);
        if let Ok(configuration) = Configuration::parse(&text) {
            assert_eq!(configuration.to_text(), text);
            parsed += 1;
        }
    }
    assert!((100..1000).contains(&parsed), "{parsed}");
    let mut history = History::with(members(0, 4, 1, 3), published_http());
    let (first, genuine) = (policy(&history), history.resize(4, 1, &[]).to_text());
    for _ in 0..1000 {
        let text = mutated(&mut random, &genuine);
        if let Ok(proof) = Reconfiguration::parse(&text) {
            assert_eq!(proof.to_text(), text);
            assert_eq!(proof.next_policy(&first).is_ok(), text == genuine);
        }
    }
}
