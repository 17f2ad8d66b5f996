//! Policy files as editors, mail clients and Windows save them. All verifiers share these vectors.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use byzantine_proof::Policy;
use serde_json::{Value, json};

use crate::vector::directory;
use crate::vectors::rewrite_if_asked;

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

fn accepted(clean: &str) -> Vec<(&'static str, Vec<u8>)> {
    let ended = |end| clean.replace('\n', end);
    let windows = format!("\u{feff}{}", ended("\r\n"));
    let texts = [
        ("clean", clean.to_owned()),
        ("bom", format!("\u{feff}{clean}")),
        ("bom-then-comment", format!("\u{feff}# wallet\n{clean}")),
        ("bom-crlf", windows.clone()),
        ("crlf", ended("\r\n")),
        ("cr", ended("\r")),
        ("cr-crlf", ended("\r\r\n")),
        ("mixed-line-ends", clean.replacen('\n', "\r\n", 2)),
        ("comment-ended-by-cr", format!("# wallet\r{clean}")),
        ("no-final-newline", clean.trim_end().to_owned()),
        ("blank-lines", format!("\n \t\n{}", ended("\n\n"))),
        ("comments", ended("\n  # a comment\n")),
        ("non-ascii-comment", format!("# Zoë\u{a0}— 鍵 🔑\n{clean}")),
        (
            "line-separator-in-comment",
            format!("# a\u{2028}b\u{85}c\u{c}d\n{clean}"),
        ),
        ("indented", format!("\t {}", ended("\n\t "))),
        ("trailing-spaces", ended(" \t\n")),
        ("trailing-spaces-crlf", ended(" \r\n")),
        ("tabs-between-words", clean.replace(' ', "\t")),
    ];
    let commented = format!("\u{feff}# Zoë 🔑\n{clean}");
    let wide = [
        ("utf16le-bom", utf16(&windows, u16::to_le_bytes)),
        ("utf16be-bom", utf16(&windows, u16::to_be_bytes)),
        ("utf16le-bom-comment", utf16(&commented, u16::to_le_bytes)),
    ];
    let texts = texts.map(|(name, text)| (name, text.into_bytes()));
    texts.into_iter().chain(wide).collect()
}

/// Name, bytes, and a word of the message.
fn refused(clean: &str) -> Vec<(&'static str, Vec<u8>, &'static str)> {
    let swapped = |from, to| clean.replacen(from, to, 1).into_bytes();
    let no_break = clean.replacen("witness r1", "witness\u{a0}r1", 1);
    let no_break_crlf = no_break.replace('\n', "\r\n");
    let two_marks = format!("\u{feff}\u{feff}{clean}");
    vec![
        ("utf16le-no-bom", utf16(clean, u16::to_le_bytes), "utf-16"),
        ("utf16be-no-bom", utf16(clean, u16::to_be_bytes), "utf-16"),
        ("empty", Vec::new(), "empty"),
        ("whitespace-only", b" \t\r\n\n".to_vec(), "empty"),
        ("bom-only", "\u{feff}".into(), "empty"),
        ("utf16-bom-only", vec![0xff, 0xfe], "empty"),
        ("no-break-space", no_break.clone().into(), "u+00a0"),
        ("no-break-space-line", no_break.into(), "line 3"),
        ("no-break-space-line-crlf", no_break_crlf.into(), "line 3"),
        ("no-break-indent", swapped("group", "\u{a0}group"), "u+00a0"),
        ("no-break-at-end", swapped("\n", "\u{a0}\n"), "u+00a0"),
        ("zero-width-space", swapped("q 3", "q\u{200b} 3"), "u+200b"),
        ("en-dash", swapped("0-f9", "0\u{2013}f9"), "u+2013"),
        ("line-separator", swapped("\n", "\u{2028}"), "u+2028"),
        ("astral-character", swapped("\n", " 🔑\n"), "u+1f511"),
        (
            "utf16-second-bom",
            utf16(&two_marks, u16::to_le_bytes),
            "u+feff",
        ),
        ("second-bom", two_marks.into(), "u+feff"),
    ]
}

/// The contents of `policies/variants.json`.
pub(crate) fn variants(policy: &Policy) -> Value {
    let clean = policy.to_string();
    let same = accepted(&clean).into_iter().map(|(name, bytes)| {
        json!({ "name": name, "base64": BASE64_STANDARD.encode(bytes), "result": "same" })
    });
    let refused = refused(&clean).into_iter().map(|(name, bytes, word)| {
        let base64 = BASE64_STANDARD.encode(bytes);
        json!({ "name": name, "base64": base64, "result": "refused", "mentions": word })
    });
    same.chain(refused).collect()
}

fn read(name: &str) -> Vec<u8> {
    rewrite_if_asked();
    std::fs::read(directory().join(name)).unwrap()
}

#[test]
fn every_variant_gives_the_clean_policy_or_names_the_cause() {
    let clean = Policy::from_bytes(&read("policy.txt")).unwrap();
    let variants: Vec<Value> = serde_json::from_slice(&read("policies/variants.json")).unwrap();
    assert!(variants.len() > 30);
    for variant in variants {
        let bytes = BASE64_STANDARD.decode(variant["base64"].as_str().unwrap());
        let (name, bytes) = (&variant["name"], bytes.unwrap());
        let result = Policy::from_bytes(&bytes);
        if let Ok(text) = std::str::from_utf8(&bytes) {
            assert_eq!(Policy::parse(text), result, "{name}");
        }
        match variant["mentions"].as_str() {
            None => assert_eq!(result.as_ref(), Ok(&clean), "{name}"),
            Some(word) => {
                let message = result.unwrap_err().to_string().to_lowercase();
                assert!(message.contains(word), "{name}: {message}");
            }
        }
    }
}

#[test]
fn any_mix_of_padding_line_ends_and_encodings_gives_the_clean_policy() {
    let clean = Policy::from_bytes(&read("policy.txt")).unwrap();
    for seed in 0..200 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut pick = |choices: [&'static str; 3]| choices[random.usize(..3)];
        let mut text = String::from("\u{feff}");
        for line in clean.to_string().lines() {
            for content in [pick(["", "#", "# é"]), line] {
                let (before, after) = (pick(["", " ", "\t"]), pick(["", " ", "\t"]));
                text.extend([before, content, after, pick(["\n", "\r\n", "\r"])]);
            }
        }
        let files = [
            text.as_bytes().to_vec(),
            text.as_bytes()[3..].to_vec(),
            utf16(&text, u16::to_le_bytes),
            utf16(&text, u16::to_be_bytes),
        ];
        for bytes in files {
            assert_eq!(Policy::from_bytes(&bytes).as_ref(), Ok(&clean), "{seed}");
        }
    }
}

#[test]
fn invalid_encodings_are_named() {
    for (bytes, encoding) in [
        (&b"#\n# caf\xe9\n"[..], "valid UTF-8 in line 2"),
        (b"\xff\xfe\0\0l\0\0\0", "UTF-32"),
        (b"\xff\xfel\0o", "valid UTF-16"),
        (b"\xff\xfe\x00\xd8", "valid UTF-16"),
    ] {
        let message = Policy::from_bytes(bytes).unwrap_err().to_string();
        assert!(message.contains(encoding), "{message}");
    }
}
