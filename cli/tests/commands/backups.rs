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
