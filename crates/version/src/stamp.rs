//! Finds the commit that is being built.

use std::path::{Path, PathBuf};
use std::process::Command;

/// This package's directory in the repository.
const PACKAGE: &str = "crates/version/";

/// The number of hexadecimal digits that are printed.
const DIGITS: usize = 8;

/// The commit of a build, if it is known.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Stamp {
    commit: Option<String>,
    /// Files and directories, one of which changes whenever the commit does.
    pub(crate) watched: Vec<PathBuf>,
}

impl Stamp {
    pub(crate) fn text(&self, version: &str) -> String {
        match &self.commit {
            Some(commit) => format!("{version} ({commit:.DIGITS$})"),
            None => version.to_owned(),
        }
    }
}

/// Uses `given` unless it is empty. Otherwise only release builds ask Git, because a new stamp
/// recompiles every crate that depends on this one. Cargo also reports `dist` as `release`.
pub(crate) fn find(package: &Path, profile: &str, given: &str) -> Result<Stamp, String> {
    if given.is_empty() {
        let stamp = (profile == "release").then(|| checked_out(package));
        return Ok(stamp.flatten().unwrap_or_default());
    }
    if !given.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(format!(
            "BYZANTINE_COMMIT is {given:?}, which is not a commit hash. Set it to the output of \
             `git rev-parse HEAD`, or unset it."
        ));
    }
    Ok(Stamp {
        commit: Some(given.to_owned()),
        watched: Vec::new(),
    })
}

fn checked_out(package: &Path) -> Option<Stamp> {
    // A copy inside another repository must not report that repository's commit.
    let tracked = git(package, &["ls-files", "--full-name", "Cargo.toml"])?;
    if tracked.strip_suffix("Cargo.toml") != Some(PACKAGE) {
        return None;
    }
    // A packed branch has no file until its next commit, so its directory is watched. Cargo would
    // treat a missing path as changed in every build.
    let watched = ["HEAD", "refs/heads", "reftable"]
        .iter()
        .filter_map(|name| git(package, &["rev-parse", "--git-path", name]))
        .filter_map(|path| package.join(path).canonicalize().ok());
    Some(Stamp {
        commit: git(package, &["rev-parse", "--verify", "HEAD"]),
        watched: watched.collect(),
    })
}

fn git(directory: &Path, arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    // A Git hook that starts the build sets these for its own repository.
    for name in ["GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE"] {
        git.env_remove(name);
    }
    let output = git.args(arguments).current_dir(directory).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tempfile::TempDir;

    use super::*;

    /// A repository with one commit, which has a package in `directory`.
    fn repository(directory: &str) -> (TempDir, PathBuf) {
        let root = TempDir::new().unwrap();
        let package = root.path().join(directory);
        fs::create_dir_all(&package).unwrap();
        fs::write(package.join("Cargo.toml"), "").unwrap();
        let commit = "-c user.name=test -c user.email=test@example.com commit --no-gpg-sign -m a";
        for line in ["init", "add .", commit] {
            git(root.path(), &line.split(' ').collect::<Vec<_>>()).unwrap();
        }
        (root, package)
    }

    #[test]
    fn a_release_build_reports_and_watches_the_commit() {
        let (root, package) = repository(PACKAGE);
        let head = git(&package, &["rev-parse", "HEAD"]).unwrap();
        let stamp = find(&package, "release", "").unwrap();
        assert_eq!(stamp.text("1.2.3"), format!("1.2.3 ({})", &head[..8]));
        for name in [".git/HEAD", ".git/refs/heads"] {
            let path = root.path().join(name).canonicalize().unwrap();
            assert!(stamp.watched.contains(&path), "{stamp:?}");
        }
    }

    #[test]
    fn a_dev_build_does_not_depend_on_the_commit() {
        let (_root, package) = repository(PACKAGE);
        assert_eq!(find(&package, "debug", ""), Ok(Stamp::default()));
    }

    #[test]
    fn a_copy_in_another_repository_has_no_commit() {
        for directory in ["vendor/byzantine-version", "byzantine/crates/version"] {
            let (_root, package) = repository(directory);
            assert_eq!(find(&package, "release", ""), Ok(Stamp::default()));
        }
    }

    #[test]
    fn an_archive_reports_only_the_version() {
        let package = TempDir::new().unwrap();
        let stamp = find(package.path(), "release", "").unwrap();
        assert_eq!(stamp.text("1.2.3"), "1.2.3");
    }

    #[test]
    fn a_given_commit_is_used_in_every_profile() {
        let (_root, package) = repository(PACKAGE);
        for profile in ["debug", "release"] {
            let stamp = find(&package, profile, "0123456789abcdef").unwrap();
            assert_eq!(stamp.text("1.2.3"), "1.2.3 (01234567)");
        }
    }

    #[test]
    fn a_given_commit_must_be_a_hash() {
        let error = find(Path::new("."), "release", "main").unwrap_err();
        assert!(error.contains("not a commit hash"), "{error}");
    }
}
