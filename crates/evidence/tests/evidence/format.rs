//! The file: its saved forms, its limits, and what altering it does.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use byzantine_evidence::{Evidence, FormatError, MAX_EVIDENCE_BYTES, Trust};
use byzantine_proof::MAX_CONFIGURATION_BYTES;

use crate::service::Service;

/// `BYZANTINE_REWRITE=1` rewrites the vectors, which the tests of `byz evidence` use too.
/// Old data: the vectors are saved evidence.
#[test]
fn the_vectors_are_what_is_written_and_they_verify() {
    let (mut service, directory) = (Service::new(), Path::new(env!("CARGO_MANIFEST_DIR")));
    let mut http = service.chain.current().http().clone();
    http.behavior = 2;
    service.chain = byzantine_proof::Chain::new(service.membership().clone(), http);
    let chain = service.replacing(3, 4).chain;
    let mut files = vec![
        ("membership".to_owned(), service.membership().to_text()),
        ("epochs".to_owned(), chain.steps()[0].proof().to_text()),
    ];
    for (name, evidence) in service.files() {
        let text = evidence.to_text();
        assert_eq!(Evidence::parse(text.as_bytes()).as_ref(), Ok(&evidence));
        assert!(evidence.verify(&Trust::of_chain(&chain)).is_ok(), "{name}");
        files.push((format!("{name}.evidence"), text));
    }
    for (name, text) in files {
        let path = directory.join("vectors").join(&name);
        if std::env::var_os("BYZANTINE_REWRITE").is_some() {
            std::fs::write(&path, &text).unwrap();
        }
        assert_eq!(std::fs::read_to_string(path).unwrap(), text, "{name}");
    }
}

#[test]
fn what_editors_do_to_a_file_is_accepted() {
    let evidence = Service::new().equivocation(0);
    let text = format!("\u{feff}{}\r\n", evidence.to_text().replace('\n', "\r\n"));
    let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.as_bytes(), &wide] {
        assert_eq!(Evidence::parse(bytes).as_ref(), Ok(&evidence));
    }
}

#[test]
fn each_malformed_file_gets_its_cause() {
    let text = Service::new().equivocation(0).to_text();
    let cut = |line| text.split_inclusive('\n').take(line).collect::<String>();
    // A RESULT that announces 2^32 − 1 leaves.
    let endless = STANDARD.encode([&[1; 10][..], &[0xff; 4]].concat());
    let (line, name) = (4, "first");
    for (text, error) in [
        (String::new(), FormatError::Header),
        (text.replace("/v1", "/v2"), FormatError::Header),
        ("\0".repeat(9), FormatError::NotText),
        (text.replace("double-vote", "rumor"), FormatError::Kind),
        (cut(3), FormatError::Missing { line, name }),
        (cut(3) + "first *", FormatError::Value { line, name }),
        (
            cut(3) + "first " + &endless,
            FormatError::Value { line, name },
        ),
        (cut(5) + "culprit 1\n", FormatError::Trailing { line: 6 }),
        (
            cut(5) + &" ".repeat(MAX_EVIDENCE_BYTES),
            FormatError::TooLong,
        ),
    ] {
        assert_eq!(Evidence::parse(text.as_bytes()), Err(error));
    }
}

#[test]
fn the_longest_file_is_within_the_limit() {
    let service = Service::new();
    let results = ["a", "b"].map(|leaf| service.result(0, 7, &[leaf; 256]));
    let text = service.results(results).to_text();
    assert!(Evidence::parse(text.as_bytes()).is_ok());
    assert!(text.len() + MAX_CONFIGURATION_BYTES.div_ceil(3) * 4 < MAX_EVIDENCE_BYTES);
}

/// Alters the text, or the bytes behind one of its lines.
fn altered(text: &str, random: &mut fastrand::Rng) -> Vec<u8> {
    let (mut lines, place) = (text.lines().collect::<Vec<_>>(), random.usize(2..8));
    let part = lines.get(place).and_then(|it| it.split_once(' '));
    let mut bytes = part.map_or(text.into(), |(_, it)| STANDARD.decode(it).unwrap());
    let at = random.usize(..bytes.len());
    match random.u8(..6) {
        0 => bytes.truncate(at),
        1 => bytes.insert(at, random.u8(..)),
        _ => bytes[at] ^= 1 << random.u8(..8),
    }
    let Some((name, _)) = part else { return bytes };
    let line = format!("{name} {}", STANDARD.encode(bytes));
    lines[place] = &line;
    lines.join("\n").into()
}

#[test]
fn no_alteration_convicts_anybody_else_or_of_anything_else() {
    let (service, mut random) = (Service::new(), fastrand::Rng::with_seed(1));
    let trust = Trust::of_chain(&service.replacing(3, 4).chain);
    for (name, evidence) in service.files() {
        let (text, truth) = (evidence.to_text(), evidence.verify(&trust).unwrap());
        let mut rejected = 0;
        for _ in 0..600 {
            let Ok(read) = Evidence::parse(&altered(&text, &mut random)) else {
                continue;
            };
            assert_eq!(
                Evidence::parse(read.to_text().as_bytes()).as_ref(),
                Ok(&read)
            );
            let Ok(verdict) = read.verify(&trust) else {
                rejected += 1;
                continue;
            };
            assert_eq!(
                (verdict.offense, verdict.epoch),
                (truth.offense, truth.epoch)
            );
            assert!(
                verdict
                    .culprits
                    .iter()
                    .all(|it| truth.culprits.contains(it))
            );
        }
        assert!(
            rejected > 50,
            "{name}: only {rejected} reached the verifier"
        );
    }
}
