//! `byz restore` and `byz backup` refuse bad input before they run `kubectl`.

#![cfg(target_os = "linux")]

use std::fs;
use std::path::Path;
use std::process::Command;

use byzantine_proof::Digest;
use serde_json::json;

/// What the commands say once their input is accepted, since the PATH is empty.
const ACCEPTED: &str = "cannot run kubectl";

const LEDGER: &str = "replica-0-ledger.tar";

pub(crate) fn backup() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        fs::write(directory.path().join(name), text).unwrap();
        json!({"bytes": text.len(), "sha256": Digest::of(text.as_bytes()).to_string()})
    };
    let resource = json!({
        "kind": "ByzantineService", "metadata": {"name": "wallet"}, "spec": {"proofs": {}},
    });
    write("resource.json", &resource.to_string());
    let catalog = json!({
        "format": "byzantine-backup/1", "name": "wallet", "namespace": "bank", "time": "noon",
        "continued": true, "genesis": "ab", "configMaps": [],
        "replicas": [{
            "ordinal": 0, "labels": {}, "pod": {}, "image": "sidecar", "resources": {},
            "volumes": [{"role": "ledger", "claim": {}, "securityContext": {}}],
        }],
        "files": {LEDGER: write(LEDGER, "the volume"), "secret.json": write("secret.json", "{}")},
    });
    write("backup.json", &catalog.to_string());
    directory
}

fn failure(directory: &Path, words: &[&str]) -> String {
    let mut byz = Command::new(env!("CARGO_BIN_EXE_byz"));
    byz.env("PATH", directory).current_dir(directory);
    let output = byz.args(words).arg("--namespace=bank").output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn a_rollback_must_be_accepted() {
    let backup = backup();
    let refused = failure(backup.path(), &["restore", "."]);
    assert!(
        refused.contains("ran on after this backup of noon"),
        "{refused}"
    );
    let accepted = failure(backup.path(), &["restore", ".", "--accept-rollback"]);
    assert!(accepted.contains(ACCEPTED), "{accepted}");
}

#[test]
fn truncated_incomplete_and_foreign_backups_are_refused() {
    let other =
        r#"{"kind": "ByzantineService", "metadata": {"name": "x"}, "spec": {"proofs": {}}}"#;
    for (file, text, cause) in [
        (LEDGER, Some("the"), "truncated to 3 of 10 bytes"),
        (LEDGER, Some("THE VOLUME"), "belongs to another backup"),
        (LEDGER, None, "No such file"),
        ("secret.json", Some("[]"), "belongs to another backup"),
        ("resource.json", Some(other), "not the resource wallet"),
        ("resource.json", Some("7"), "not the resource wallet"),
        ("backup.json", Some(r#"{"format": "#), "EOF"),
        ("backup.json", Some("[1]"), "its format is not"),
        ("backup.json", None, "No such file"),
    ] {
        let backup = backup();
        let path = backup.path().join(file);
        text.map_or_else(|| fs::remove_file(&path), |it| fs::write(&path, it))
            .unwrap();
        let said = failure(backup.path(), &["restore", ".", "--accept-rollback"]);
        assert!(said.contains(&format!("cannot use ./{file}")), "{said}");
        assert!(said.contains(cause), "{said}");
    }
}

/// The commands that `byz restore` advises for a file with this name in `directory`.
fn advised(directory: &Path, file: &str) -> Vec<String> {
    let mut byz = Command::new(env!("CARGO_BIN_EXE_byz"));
    byz.args([
        "restore",
        "-n",
        "bank",
        "--context=e u",
        "--image=mine",
        "--",
        file,
    ]);
    let output = byz.current_dir(directory).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    let said = String::from_utf8(output.stderr).unwrap();
    let commands = said.lines().filter(|line| line.starts_with("    byz "));
    commands.map(|line| line.trim().to_owned()).collect()
}

#[test]
fn an_online_backup_gets_the_commands_that_restore_it() {
    let directory = tempfile::tempdir().unwrap();
    for (file, name) in [
        ("my-own-shop.age", "my-own-shop"),
        ("my-shop-20270109T143053.120Z-0a1b2c3d.age", "my-shop"),
        ("Backup.age", "NAME"),
    ] {
        fs::write(directory.path().join(file), "age-encryption.org/v1\n").unwrap();
        let backup = format!("--backup {file} --identity identity --policy policy");
        let commands = [
            format!("byz recover {name} -n bank --context 'e u' --image mine {backup}"),
            format!("byz recover --data .byzantine/{name} {backup}"),
        ];
        assert_eq!(advised(directory.path(), file), commands);
    }
    fs::write(
        directory.path().join("other.age"),
        "a file of some other kind",
    )
    .unwrap();
    assert!(advised(directory.path(), "other.age").is_empty());
}

#[test]
fn a_shell_runs_the_advised_commands_on_the_backup() {
    let directory = tempfile::tempdir().unwrap();
    let fixtures = "../testing/acceptance/fixtures/online-backup-1";
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join(fixtures);
    let file = "-it's $HOME/wallet.age";
    fs::create_dir(directory.path().join("-it's $HOME")).unwrap();
    for (from, to) in [
        ("durable.age", file),
        ("other-identity", "identity"),
        ("durable.policy", "policy"),
    ] {
        fs::copy(fixtures.join(from), directory.path().join(to)).unwrap();
    }
    let commands = advised(directory.path(), file);
    assert_eq!(commands.len(), 2);
    for command in commands {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &command]).current_dir(&directory);
        let programs = Path::new(env!("CARGO_BIN_EXE_byz")).parent().unwrap();
        let said = shell.env("PATH", programs).output().unwrap().stderr;
        // Only the file's contents can show that it is for another identity.
        let said = String::from_utf8(said).unwrap();
        assert!(
            said.contains("not encrypted to this identity"),
            "{command}: {said}"
        );
    }
}

#[test]
fn a_backup_overwrites_nothing_and_leaves_nothing_when_it_fails() {
    let backup = backup();
    let said = failure(backup.path(), &["backup", "wallet", "."]);
    assert!(said.contains("exists already"), "{said}");
    assert!(backup.path().join(LEDGER).exists());
    let said = failure(backup.path(), &["backup", "wallet", "new"]);
    assert!(said.contains(ACCEPTED), "{said}");
    assert!(!backup.path().join("new").exists());
}
