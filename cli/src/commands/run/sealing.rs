//! Changes of the state type, the restart rule, the secret and the library: whether a switch can make them, and
//! the label and the secret of the version that has them.

use std::path::{Path, PathBuf};

use byzantine_base::error::SidecarError;
use byzantine_behavior::{Feature, LibraryVersion};
use byzantine_cli_base::files;
use byzantine_config::{Command, Operation, Seal, SecretName};
use byzantine_determinism::Secret;
use byzantine_proof::Configuration;
use byzantine_store::version_settings::secret_fingerprint;
use byzantine_switch::{Settings, Terms};

use super::creation;
use super::plan::Plan;
use crate::error::CliError;
use crate::local::versions::Description;

/// The secret that the service was created with.
pub(super) const SECRET_FILE: &str = "secret";

/// The file with the secret of the version that has this label.
pub(super) fn secret_file(directory: &Path, label: &str) -> PathBuf {
    named_file(directory, SecretName::of_label(label))
}

/// Refuses a secret generation below the `current` one.
pub(super) fn check_generation(plan: &Plan, current: u64) -> Result<(), CliError> {
    let given = plan.settings().secret_generation;
    if given >= current {
        return Ok(());
    }
    Err(CliError::Option {
        option: "--secret-generation",
        given: given.to_string(),
        why: "a service never returns to an earlier secret".to_owned(),
        next: format!("set it, or spec.app.secretGeneration, to at least {current}"),
    })
}

/// Refuses settings that no switch can give to a version after the `old` one.
pub(super) fn check(plan: &Plan, old: &Description) -> Result<(), CliError> {
    let new = plan.settings();
    let terms = Terms::between(&old.settings(), &new, &plan.service.spec);
    let created = creation::behavior(&plan.directory)?;
    let could_refuse =
        created.is_none_or(|it| it.library(&old.label).has(Feature::RefusedDirectCalls));
    let terms = terms.after_direct(old.allows_direct || !could_refuse, &plan.service.spec);
    match terms.allowing_replay().handover() {
        Ok(_) => Ok(()),
        Err(hold) => Err(CliError::Usage {
            problem: hold.to_string(),
            next: hold.next_step(),
        }),
    }
}

/// Refuses a confirmation that names another version than the serving one.
pub(super) fn check_confirmation(label: Option<&str>, serving: &str) -> Result<(), CliError> {
    match label.filter(|it| *it != serving) {
        None => Ok(()),
        Some(label) => Err(CliError::Option {
            option: "--confirm-conversion",
            given: label.to_owned(),
            why: format!("the serving version is {serving}"),
            next: "copy the label from `byz status`, or remove the option".to_owned(),
        }),
    }
}

/// The label for a new attempt with this name. A rotation gets a secret that no earlier attempt has shown to anybody.
pub(super) fn new_label(
    name: String,
    plan: &Plan,
    old: &Settings,
    current: &Configuration,
) -> Result<String, CliError> {
    let new = plan.settings();
    if !new.need_seal(old, current.app()) {
        return Ok(name);
    }
    let mut secret = SecretName::of_label(current.app());
    if new.rotates(old) {
        let epoch = current.membership().epoch();
        secret = Some(SecretName::new(new.secret_generation, epoch));
        let mut bytes = [0; 32];
        getrandom::fill(&mut bytes).expect("every supported system has random bytes");
        let file = named_file(&plan.directory, secret);
        files::write_private(&file, Secret::new(bytes).to_hex().as_bytes())?;
        byzantine_files::sync_directory(&plan.directory).map_err(files::write_error(&file))?;
    }
    let seal = seal(plan, secret)?.with_library_of(current.app());
    Ok(seal.label(&name, secret))
}

/// The label with the same name and secret, and a seal that states this library.
pub(super) fn with_library(
    label: &str,
    plan: &Plan,
    library: LibraryVersion,
) -> Result<String, CliError> {
    let name = label.split_once('.').map_or(label, |(name, _)| name);
    let secret = SecretName::of_label(label);
    let seal = seal(plan, secret)?.with_library(Some(library));
    Ok(seal.label(name, secret))
}

fn seal(plan: &Plan, secret: Option<SecretName>) -> Result<Seal, CliError> {
    let read = Secret::read(&named_file(&plan.directory, secret));
    let fingerprint = secret_fingerprint(&read.map_err(SidecarError::from)?);
    Ok(plan.settings().seal(&fingerprint))
}

/// The version's number, and a random part, since each attempt needs a label of its own.
pub(super) fn new_name(current: &Configuration) -> String {
    let random = getrandom::u32().expect("every supported system has random bytes");
    format!("{}-{random:08x}", stem(current))
}

/// The name of an attempt with this command, or else of one that purges. A purge leaves nothing behind
/// before its pause, which takes a configuration's number.
pub(super) fn operation_name(command: Option<&Command>, current: &Configuration) -> String {
    match command {
        Some(command) => command.name(&stem(current)),
        None => Operation::purge_name(&format!("{}-{}", stem(current), current.number())),
    }
}

fn stem(current: &Configuration) -> String {
    let number = current.app().trim_start_matches('v').split('-').next();
    let number: u32 = number.and_then(|it| it.parse().ok()).unwrap_or(1);
    format!("v{}", number.saturating_add(1))
}

fn named_file(directory: &Path, name: Option<SecretName>) -> PathBuf {
    directory.join(name.map_or_else(|| SECRET_FILE.to_owned(), SecretName::file))
}
