//! Leaves and field blocks that a quorum did sign, so that only their readers can refuse them.

use byzantine_proof::tree::inclusion_path;
use byzantine_proof::{Digest, TlogProof};

use super::{Lines, VERIFIED, misshapen, proved, single, swapped};
use crate::service::transfer;
use crate::vector::Vector;

const BAD_NUMBERS: [&str; 8] = [
    "",
    "01",
    "+1",
    "-1",
    "1e3",
    "1_0",
    "１",
    "9223372036854775808",
];

const BAD_LEAF_LINES: &[&str] = &[
    "service other.bank.byzantine.example",
    "service wallet.bank.byzantine",
    "service wallet.bank.byzantine.example/0",
    "service Wallet.bank.byzantine.example",
    "seq 1",
    "seq 1  0",
    "seq 1 0 0",
    "seq 1 4294967296",
    "kind App",
    "kind apps",
    "kind limit",
    "kind ",
    "status 199",
    "status 1000",
    "status 0201",
    "content 65",
    "state ",
    "state --",
    "id -",
    "until -",
];

const GOOD_LEAF_LINES: &[&str] = &[
    "seq 0 4294967295",
    "seq 9223372036854775807 0",
    "time 0",
    "time 9223372036854775807",
    "until 0",
    "until 9223372036854775807",
    "kind late",
    "kind verdict",
];

const BAD_NAMES: [&str; 8] = [" b a", " a a", " A", " a  b", " a:b", " ä", "\ta", "a"];

/// `vary` is not compared with the wire, so only the form of these lines counts.
const BAD_FIELDS: &[&str] = &[
    "vary:a\n",
    "vary:\n",
    "vary:  a\n",
    "vary: a \n",
    "vary : a\n",
    "varY: a\n",
    "vary: a",
    "vary: a\r\n",
    "vary: a\tb\n",
    "vary: ü\n",
    "vary: \x7f\n",
    "vary;bs: YQ==\n",
    "vary;bs: \n",
    "vary;bs: w7w\n",
    "vary;bs: w7x=\n",
    "vary;bs: YQpi\n",
    "vary;bs: IP8=\n",
    "vary;bs: fw==\n",
    "vary;sf: a\n",
    "content-encoding: gzip\n",
    "\n",
];

const GOOD_FIELDS: &[&str] = &[
    "vary: \n",
    "vary: a\nvary: a\n",
    "vary: b\nvary: a\n",
    "vary: a: b\n",
    "vary;bs: YQli\n",
    "vary;bs: /w==\nvary: a\n",
    "vary;bs: oGGg\n",
];

pub(super) fn add(lines: &mut Lines) {
    let proof = single(0).answer(&transfer(), &[0]);
    for (how, leaf) in misshapen(&proof.leaf, 13) {
        lines.add(
            &format!("Leaf: {how}"),
            "E_LEAF",
            signed(&leaf, &proof.fields),
        );
    }
    let marked = signed(&format!("\u{feff}{}", proof.leaf), &proof.fields);
    lines.add("Leaf: behind a byte order mark", "E_LEAF", marked);
    leaf_lines(lines, &proof);
    blocks(lines, &proof);
}

fn leaf_lines(lines: &mut Lines, proof: &TlogProof) {
    let mut add = |expect, line: &str| {
        let vector = signed(&with_line(&proof.leaf, line), &proof.fields);
        lines.add(&format!("Leaf: {line:?}"), expect, vector);
    };
    for (expect, table) in [("E_LEAF", BAD_LEAF_LINES), (VERIFIED, GOOD_LEAF_LINES)] {
        for line in table {
            add(expect, line);
        }
    }
    for line in ["seq $ 0", "seq 1 $", "time $", "until $"] {
        for number in BAD_NUMBERS {
            add("E_LEAF", &line.replace('$', number));
        }
    }
    for word in ["key", "id", "request", "fields", "content 65", "state"] {
        for end in ["A", "B=", "==", "AA"] {
            add("E_LEAF", &format!("{word} {}{end}", "A".repeat(42)));
        }
    }
    let content = Digest::of(&transfer().body).to_base64();
    add("E_BODY", &format!("content 66 {content}"));
}

fn blocks(lines: &mut Lines, TlogProof { leaf, fields, .. }: &TlogProof) {
    let mut add = |expect, how: &str, block: String| {
        let named = format!("fields {}", Digest::of(block.as_bytes()).to_base64());
        lines.add(
            &format!("Field block: {how:?}"),
            expect,
            signed(&with_line(leaf, &named), &block),
        );
    };
    for (how, block) in misshapen(fields, 3) {
        add("E_FIELDS", &how, block);
    }
    for (expect, table) in [("E_FIELDS", BAD_FIELDS), (VERIFIED, GOOD_FIELDS)] {
        for line in table {
            add(expect, line, format!("{fields}{line}"));
        }
    }
    for names in BAD_NAMES {
        let dropped = format!("dropped{names}");
        add("E_FIELDS", names, swapped(fields, " accept", names));
        add("E_FIELDS", &dropped, swapped(fields, "dropped", &dropped));
    }
    for (expect, length) in [(VERIFIED, 4096), (VERIFIED, 98_304), ("E_FIELDS", 98_305)] {
        let value = "x".repeat(length - fields.len() - "vary: \n".len());
        add(
            expect,
            &format!("{length} bytes"),
            format!("{fields}vary: {value}\n"),
        );
    }
}

/// The leaf with `line` in place of the one that begins with the same word.
pub(crate) fn with_line(leaf: &str, line: &str) -> String {
    let same = |old: &&str| old.split(' ').next() == line.split(' ').next();
    swapped(leaf, leaf.lines().find(same).unwrap(), line)
}

pub(crate) fn signed(leaf: &str, fields: &str) -> Vector {
    proved(&transfer(), |proof, log| {
        log.append(leaf.as_bytes());
        *proof = TlogProof {
            leaf: leaf.to_owned(),
            fields: fields.to_owned(),
            index: 2,
            path: inclusion_path(2, 3, |level, index| log.node(level, index)).unwrap(),
            note: log.cosigned(&[0]).note().clone(),
        };
    })
}
