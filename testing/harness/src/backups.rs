//! Online backups of a service under `byz run`, encrypted to the identity of the fixtures.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::Service;
use crate::programs::{byz, repository};

/// The file with the identity.
pub fn identity() -> PathBuf {
    repository().join("testing/acceptance/fixtures/online-backup-1/identity")
}

pub fn recipient() -> String {
    let text = std::fs::read_to_string(identity()).expect("the fixture exists");
    let recipient = text.split_whitespace().find(|it| it.starts_with("age1"));
    recipient.expect("a comment names it").to_owned()
}

/// Backs up a replica beside the service's data directory, and returns the file.
pub async fn take(service: &Service, replica: u8) -> PathBuf {
    let (data, replica) = (service.data(), replica.to_string());
    let taken = tokio::task::spawn_blocking(move || {
        let (place, recipient) = (data.with_file_name(""), recipient());
        let words = ["online-backup", text(&place), "--data", text(&data)];
        report(&[&words[..], &["-r", &recipient, "--from", &replica]].concat())
    });
    let report = taken.await.expect("the backup is taken");
    report["file"].as_str().expect("it names its file").into()
}

/// Verifies a backup, unpacks it into a new directory, and returns the report.
pub fn unpack(file: &Path, policy: &Path, directory: &Path) -> Value {
    let identity = identity();
    let words = ["verify-backup", text(file), "-i", text(&identity)];
    report(
        &[
            &words[..],
            &["--policy", text(policy), "--unpack", text(directory)],
        ]
        .concat(),
    )
}

fn report(words: &[&str]) -> Value {
    let ran = byz(words.iter().copied().chain(["--output", "json"]));
    assert_eq!(ran.code, Some(0), "{ran:?}");
    serde_json::from_str(&ran.output).expect("byz prints JSON")
}

fn text(path: &Path) -> &str {
    path.to_str().expect("the path is text")
}
