//! Which of a replica's files a backup has, and under which paths.
//!
//! The lists name what is included, so that no key, vote or approval gets into a backup, or out of
//! a forged one.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use byzantine_config::Config;
use byzantine_status::BackupRequest;
use byzantine_store::versions;

use super::Result;
use super::error::{failed, refused};

pub(super) const KEYS: &str = "keys";
pub(super) const DATA: &str = "data";
pub(super) const SHARED: &str = "shared";
pub(super) const SEED: &str = "seed";
pub(super) const BASES: &str = "bases";

const BESIDE_KEYS: [&str; 4] = ["behavior", "start", "secret-fingerprint", "restart-at-most"];
const IN_DATA: [&str; 4] = [
    "FORMAT",
    "first-seal",
    "confirmed-conversion",
    "reader-paths",
];
const IN_VERSION: [&str; 3] = [
    "directory-snapshots/reader-paths",
    "directory-snapshots/restart-rule",
    "directory-snapshots/skipped-points",
];
const BESIDE_SECRET: [&str; 6] = [
    "secret",
    "behavior",
    "start",
    "replaces",
    "restart-at-most",
    "base-digests",
];

/// Begins the names of the secrets that rotations have created.
const LATER_SECRET: &str = "secret-g";

/// Stands for any other name of the configured secret, so that a backup cannot choose one.
const OTHER_SECRET: &str = "configured-secret";

/// What describes a service. `shared` becomes the data directory of `byz run` in a restore.
const DESCRIPTIONS: [&str; 13] = [
    "sidecar.json",
    "resource.json",
    "configmaps.json",
    "replicas.json",
    "service.json",
    "options.json",
    "versions/serving.json",
    "versions/next.json",
    "versions/unproven",
    "base/record.json",
    "base/fallback.json",
    "base/served.json",
    "base/next.json",
];

/// Has the files of a recorded project.
const STORE: &str = "base/files";

/// A request may name these in place of their files.
const SHARED_DIRECTORIES: [&str; 3] = ["versions", "base", STORE];

const MAX_PATH_BYTES: usize = 1024;

/// By their paths in the backup, the files that it includes if they exist.
pub(super) fn files(config: &Config, request: &BackupRequest) -> Result<BTreeMap<String, PathBuf>> {
    let mut files = BTreeMap::new();
    let mut add = |place: &str, root: &Path, name: &str| {
        files.insert(format!("{place}/{name}"), root.join(name));
    };
    for name in BESIDE_KEYS {
        add(KEYS, &config.keys, name);
    }
    for name in in_data(config.app.label()) {
        add(DATA, &config.data, &name);
    }
    let shared = Path::new(".").join(config.app.secret.with_file_name(""));
    let mut names = Vec::from(BESIDE_SECRET.map(str::to_owned));
    // A sidecar may be allowed to read its secret, and not to list the directory.
    let beside = files_in(&shared).unwrap_or_default();
    names.extend(beside.into_iter().filter(|it| it.starts_with(LATER_SECRET)));
    let asked = request.files.iter();
    let asked = asked.filter(|it| !SHARED_DIRECTORIES.contains(&it.as_str()));
    for name in asked.chain(request.documents.keys()) {
        if !is_shared(name) {
            let why = format!("{name:?} is not a file that a backup may have");
            return Err(refused(why, "use `byz online-backup`"));
        }
    }
    for name in &request.files {
        let path = shared.join(name);
        if path.is_dir() {
            names.extend(files_in(&path)?.iter().map(|it| format!("{name}/{it}")));
        } else {
            names.push(name.clone());
        }
    }
    names.retain(|it| is_shared(it) && !request.documents.contains_key(it));
    for name in names {
        add(SHARED, &shared, &name);
    }
    let secret = format!("{SHARED}/{}", secret_name(config));
    files.insert(secret, config.app.secret.clone());
    Ok(files)
}

/// The directories from which a `Directory` app's snapshots differ, by their paths in the backup.
pub(super) fn trees(config: &Config, request: &BackupRequest) -> BTreeMap<String, PathBuf> {
    let roots = config.directory.iter().flat_map(|it| &it.roots);
    let seed = config.data.with_file_name(SEED);
    let bases = roots.filter(|_| !request.has_bases).filter_map(|root| {
        Some(match root.base.as_ref()? {
            base if config.enrolment.is_some() && base.starts_with(&seed) => {
                (SEED.to_owned(), seed.clone())
            }
            base => (format!("{BASES}/{}", root.name), base.clone()),
        })
    });
    bases.collect()
}

/// The name of the configured secret in a backup.
pub(super) fn secret_name(config: &Config) -> String {
    let name = config.app.secret.file_name().unwrap_or_default();
    let name = name.to_str().filter(|it| is_secret(it));
    name.unwrap_or(OTHER_SECRET).to_owned()
}

/// Whether a backup of the app version `label` may have a file at this path.
pub(super) fn admits_file(path: &str, label: &str) -> bool {
    match path.split_once('/').filter(|_| is_relative(path)) {
        Some((KEYS, name)) => BESIDE_KEYS.contains(&name),
        Some((DATA, name)) => in_data(label).any(|it| it == name),
        Some((SHARED, name)) => is_shared(name),
        _ => false,
    }
}

/// No such path is below another one, so none leads through a symbolic link of a tree.
pub(super) fn admits_tree(path: &str) -> bool {
    let is_base = matches!(path.split_once('/'), Some((BASES, name)) if !name.contains('/'));
    path == SEED || (is_base && is_relative(path))
}

fn is_shared(name: &str) -> bool {
    let is_stored = matches!(name.rsplit_once('/'), Some((STORE, _)));
    let is_listed = BESIDE_SECRET.contains(&name) || DESCRIPTIONS.contains(&name);
    is_relative(name) && (is_listed || is_stored || is_secret(name))
}

fn is_secret(name: &str) -> bool {
    let is_later = name.starts_with(LATER_SECRET) && !name.contains('/');
    is_later || matches!(name, "secret" | OTHER_SECRET)
}

fn in_data(label: &str) -> impl Iterator<Item = String> {
    let version = versions::directory(Path::new(""), label);
    let own = IN_VERSION.map(|it| version.join(it).to_string_lossy().into_owned());
    IN_DATA.map(str::to_owned).into_iter().chain(own)
}

fn is_relative(path: &str) -> bool {
    let is_name = |it: &str| !matches!(it, "" | "." | "..") && !it.contains('\0');
    path.len() <= MAX_PATH_BYTES && path.split('/').all(is_name)
}

fn files_in(directory: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory).map_err(failed(directory))? {
        let entry = entry.map_err(failed(directory))?;
        let name = entry.file_name().into_string().ok();
        names.extend(name.filter(|_| entry.path().is_file()));
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_has_only_secrets_and_descriptions() {
        let admits = |name: &str| admits_file(&format!("shared/{name}"), "");
        let admitted = "secret secret-g1e0 configured-secret restart-at-most behavior start \
            replaces base-digests sidecar.json service.json options.json resource.json \
            configmaps.json versions/serving.json base/record.json base/files/ab";
        for name in admitted.split(' ') {
            assert!(admits(name), "{name}");
        }
        let refused = "replica-1/keys/recovery/a.key recovery/reports/0 policy recoveries \
            starting membership secret-g1e0/a base/files base/files/a/b base/files/.. versions/a";
        for name in refused.split(' ') {
            assert!(!admits(name), "{name}");
        }
    }

    #[test]
    fn no_path_leaves_the_directory_or_plants_a_key_or_an_approval() {
        let skipped = "data/versions/v2/directory-snapshots/skipped-points";
        for path in ["keys/start", "data/FORMAT", "shared/base/files/ab", skipped] {
            assert!(admits_file(path, "v2"), "{path}");
        }
        let refused = "keys/approved keys/has-voted keys/configurations/0 data/ledger.redb \
            data/void-approved membership shared shared/ shared/../keys/approved /shared/a \
            shared//a seed/files/a bases/app/a";
        for path in refused.split(' ') {
            assert!(!admits_file(path, "v2"), "{path}");
        }
        assert!(admits_tree("seed") && admits_tree("bases/app"));
        for path in ["bases", "bases/", "bases/..", "bases/a/b", "data", "seed/a"] {
            assert!(!admits_tree(path), "{path}");
        }
    }
}
