//! `byz evidence` on the vectors, and on what is not evidence.

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};

fn command(arguments: &[&str]) -> Command {
    let vectors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/evidence/vectors");
    let mut command = Command::new(env!("CARGO_BIN_EXE_byz"));
    command.current_dir(vectors).env("NO_COLOR", "1");
    command.arg("evidence").args(arguments);
    command
}

fn outcome(output: Output) -> (i32, String) {
    let text = String::from_utf8([output.stdout, output.stderr].concat());
    (output.status.code().unwrap(), text.unwrap())
}

fn run(file: &str, options: &[&str]) -> (i32, String) {
    let mut command = command(&["--membership", "membership", file]);
    outcome(command.args(options).output().unwrap())
}

#[track_caller]
fn assert_ends((code, text): (i32, String), expected: i32, words: &str) {
    assert!(code == expected && text.contains(words), "{code}: {text}");
}

#[test]
fn each_kind_is_verified_with_the_membership_alone() {
    for (file, finding) in [
        (
            "two-batches",
            "replica 0 signed two batches for view 0, sequence 7",
        ),
        ("two-results", "replica 2 signed two results for sequence 9"),
        (
            "two-logs",
            "replicas 1, 2 cosigned two logs that end at sequence 2",
        ),
        (
            "fork",
            "the service certified a log of 4 leaves, and one of 7 that does not extend it",
        ),
    ] {
        let expected = format!("convicted: {finding}\n  in wallet.default.cluster.local, epoch 0");
        assert_ends(run(&format!("{file}.evidence"), &[]), 0, &expected);
    }
}

#[test]
fn a_later_members_key_needs_the_reconfiguration_proofs() {
    let file = "next-epoch.evidence";
    assert_ends(run(file, &[]), 3, "--epochs");
    let (code, text) = run(file, &["--epochs", "epochs", "--output", "json"]);
    let document: Value = serde_json::from_str(&text).unwrap();
    let found = ["/proven", "/epoch", "/convicted/0/replica"].map(|it| document.pointer(it));
    assert_eq!((code, json!(found)), (0, json!([true, 1, 3])));
    assert_ends(run(file, &["--epochs", "membership"]), 3, "E_EPOCH");
}

#[test]
fn an_altered_or_malformed_file_convicts_nobody() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("file");
    let text = include_str!("../../../crates/evidence/vectors/two-batches.evidence");
    let second = text.find("second ").unwrap() + 40;
    let mut altered = text.to_owned();
    altered.replace_range(second..second + 4, "AAAA");
    for (contents, code, words) in [
        (
            &altered[..],
            1,
            "not proven: a signature of replica 0 is invalid",
        ),
        (
            &text[..second],
            3,
            "`second` in line 5 is truncated or malformed\n  next: ",
        ),
        ("\u{1b}[2Jconvicted", 3, "does not start with the line"),
        ("", 3, "does not start with the line"),
    ] {
        fs::write(&path, contents).unwrap();
        let ran = run(path.to_str().unwrap(), &[]);
        assert!(!ran.1.contains("convicted"), "{ran:?}");
        assert_ends(ran, code, words);
    }
    assert_ends(run("missing", &[]), 3, "cannot read missing");
    let policy = [
        "--membership",
        "../../proof/vectors/policy.txt",
        "fork.evidence",
    ];
    let ran = outcome(command(&policy).output().unwrap());
    assert_ends(ran, 3, "is not a membership");
}

#[test]
fn endless_input_is_refused_without_being_read() {
    let mut command = command(&["--membership", "membership", "-"]);
    let piped = command.stdin(Stdio::piped()).stderr(Stdio::piped());
    let mut child = piped.spawn().unwrap();
    let mut input = child.stdin.take().unwrap();
    let taken = (0..8192).take_while(|_| input.write_all(&[b'A'; 8 << 10]).is_ok());
    assert!(taken.count() < 512, "it read 4 MiB or more");
    let ran = outcome(child.wait_with_output().unwrap());
    assert_ends(ran, 3, "it is larger than 131072 bytes");
}
