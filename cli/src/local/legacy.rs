//! Migrates the data directory that `byz run` of release `ab6b100` wrote.
//!
//! `service.json` is converted last, so a directory with an old one is migrated again.

use std::fs;
use std::path::Path;

use byzantine_cli_base::files::FileError;
use byzantine_cli_base::files::paths::{ReplicaDirectory, SERVICE_FILE};
use byzantine_cli_base::files::write_error;
use byzantine_cli_base::{files, output};
use byzantine_determinism::Secret;
use byzantine_migration::{KEPT, Migrated, ReplicaPaths, Settings, migrate_service};
use byzantine_proof::{FieldNames, Policy};
use byzantine_resource::{Determinism, Http, Spec};
use serde_json::{Value, json};

use crate::error::CliError;
use crate::service::data::{self, ServiceRecord, is_old_record};
use crate::service::membership;

/// Returns whether `directory` held data of the old release. `report` receives the summary.
pub(crate) fn migrate_if_old(directory: &Path, report: fn(&str)) -> Result<bool, CliError> {
    let old_text = || {
        let text = files::read_text(&directory.join(SERVICE_FILE)).ok();
        text.filter(|text| is_old_record(text))
    };
    if old_text().is_none() {
        return Ok(false);
    }
    let _lock = data::lock(directory)?;
    let Some(text) = old_text() else {
        return Ok(false);
    };
    let (mut record, settings) = converted(&text).ok_or_else(|| FileError::DamagedData {
        path: directory.join(SERVICE_FILE),
        why: "it is not a valid record of release ab6b100".to_owned(),
    })?;
    let kept = directory.join(KEPT);
    let is_kept = kept.join("membership").exists();
    let old = membership::read(if is_kept { &kept } else { directory })?;
    let replicas = (0..old.n()).map(|replica| {
        let replica = ReplicaDirectory::of(directory, replica);
        let (data, keys) = (replica.ledger(), replica.keys());
        ReplicaPaths { data, keys }
    });
    let result = migrate_service(replicas.collect(), &old, &settings, &|it| output::note(it))?;
    fs::create_dir_all(&kept).map_err(write_error(&kept))?;
    let (old_policy, policy) = (kept.join("policy"), directory.join("policy"));
    let texts = [
        (kept.join(SERVICE_FILE), text),
        (old_policy.clone(), Policy::of(&old).to_string()),
        (kept.join("membership"), old.to_text()),
        (policy.clone(), Policy::of(&result.membership).to_string()),
        (directory.join("membership"), result.membership.to_text()),
    ];
    write_secret(directory)?;
    for (path, text) in texts {
        files::write_atomically(&path, text.as_bytes())?;
    }
    // A preloaded library starts the app's clock here, and a replay must not set it back.
    record.created = result.first_call_time.unwrap_or(record.created);
    record.write(directory)?;
    let originals = directory.join("replica-*/ledger").join(KEPT);
    report(&summary(&result, [&policy, &old_policy, &originals]));
    Ok(true)
}

/// Lets the first start after a migration choose the two settings whose defaults have changed
/// since the old release, so that an unchanged manifest or command still matches the data.
pub(crate) fn adopt_defaults(directory: &Path, spec: &Spec) -> Result<(), CliError> {
    if !directory.join(KEPT).exists() {
        return Ok(());
    }
    let mut record = ServiceRecord::read(directory)?;
    let journal = |replica| {
        ReplicaDirectory::of(directory, replica)
            .ledger()
            .join("journal")
    };
    let has_run = (0..record.identity.replicas).any(|replica| journal(replica).exists());
    let http = serde_json::from_str::<Http>(&record.identity.http).ok();
    let Some(mut http) = http.filter(|_| !has_run) else {
        return Ok(());
    };
    if http.key_retention != spec.http.key_retention {
        output::warn(format_args!(
            "new idempotency keys are remembered for {}, and release ab6b100 remembered them for \
             {}; spec.http.keyRetention sets this",
            spec.http.key_retention.as_str(),
            http.key_retention.as_str()
        ));
    }
    http.key_retention = spec.http.key_retention.clone();
    record.identity.http = json_text(&http);
    record.identity.determinism = spec.app.determinism();
    record.write(directory)
}

/// The record in the current form, and the settings in it.
fn converted(text: &str) -> Option<(ServiceRecord, Settings)> {
    let mut record: Value = serde_json::from_str(text).ok()?;
    let identity = record.get_mut("identity")?.as_object_mut()?;
    let mut http: Value = serde_json::from_str(identity.get("http")?.as_str()?).ok()?;
    // Proofs now cover all request headers.
    http.as_object_mut()?.remove("coveredRequestHeaders");
    let http: Http = serde_json::from_value(http).ok()?;
    identity.insert("http".to_owned(), json!(json_text(&http)));
    identity.insert("determinism".to_owned(), json!(Determinism::Own));
    record["created"] = json!(jiff::Timestamp::now().as_millisecond());
    let dropped = http.drop_request_headers.iter().map(String::as_str);
    let settings = Settings {
        key_retention: http.key_retention.duration()?,
        dropped_request_headers: FieldNames::new(dropped).ok()?,
    };
    Some((serde_json::from_value(record).ok()?, settings))
}

fn json_text(http: &Http) -> String {
    serde_json::to_string(http).expect("strings and numbers always serialize")
}

/// The old release had no secret. The seeds of migrated calls do not depend on it.
fn write_secret(directory: &Path) -> Result<(), CliError> {
    let (path, mut bytes) = (directory.join("secret"), [0; 32]);
    getrandom::fill(&mut bytes).expect("every supported system has random bytes");
    Ok(files::write_private(
        &path,
        Secret::new(bytes).to_hex().as_bytes(),
    )?)
}

/// What a migration did. `paths` are the new policy, the old one and the original files.
pub(crate) fn summary(result: &Migrated, paths: [&Path; 3]) -> String {
    let [policy, old_policy, originals] = paths.map(Path::display);
    format!(
        "migrated {} sequences with {} app calls from release ab6b100\n  \
         new policy  {policy} (give it to every client)\n  \
         old policy  {old_policy} (verifies the proofs that were saved before)\n  \
         originals   {originals}",
        result.sequences, result.calls
    )
}
