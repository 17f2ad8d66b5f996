//! Where the files of a data directory of `byz run` are.

use std::path::{Path, PathBuf};

/// The record's file name.
pub const SERVICE_FILE: &str = "service.json";

/// Where `byz run` keeps services unless told otherwise.
pub const DEFAULT_PARENT: &str = ".byzantine";

/// Held while a run uses the directory.
pub const LOCK_FILE: &str = "LOCK";

/// Makes git ignore the directory that has it.
pub const GIT_IGNORE: &str = ".gitignore";

/// The project's path and files. Only the owner can read its directory, since digests reveal short
/// secrets.
pub const PROJECT_RECORD: &str = "base/record.json";

/// Describes the version of the app that serves.
pub const SERVING_FILE: &str = "versions/serving.json";

/// Exists from the start of a switch until one succeeds, or the project is started in place.
pub const UNPROVEN_FILE: &str = "versions/unproven";

/// Names the last attempt of `byz exec --switch`, until it succeeds or its edits are decided otherwise.
pub const ACCOMPANIED_FILE: &str = "versions/accompanied";

/// Describes the version that a switch leads to, until that has ended.
pub const NEXT_VERSION_FILE: &str = "versions/next.json";

/// The settings of the last run that no other record has, and `--archive`; absent if no run had any.
pub const LAST_RUN_FILE: &str = "options.json";

/// Marks the directory of `--archive`.
pub const ARCHIVE_MARK: &str = "BYZANTINE-ARCHIVE";

/// Holds the copies and reports of `byz recover` while it works.
pub const RECOVERY_DIRECTORY: &str = "recovery";

/// Exists from the consent to a recovery until that is complete.
pub const RECOVERY_REPORTS: &str = "recovery/reports";

/// In a replica's directory: the label of the version that its app's files belong to.
pub const LABEL_FILE: &str = "version";

/// In the data directory and in a replica's: the label of the last purge that is complete there.
pub const PURGED_FILE: &str = "purged";

/// Whether the purge with this label is complete in the data directory, or in a replica's.
pub fn is_purged(directory: &Path, label: &str) -> bool {
    std::fs::read(directory.join(PURGED_FILE)).is_ok_and(|it| it == label.as_bytes())
}

/// `DIR/replica-I`.
#[derive(Debug, Clone)]
pub struct ReplicaDirectory(pub PathBuf);

impl ReplicaDirectory {
    /// The directory `replica-N` in the data directory `service`. Creates nothing.
    pub fn of(service: &Path, replica: usize) -> Self {
        Self(service.join(format!("replica-{replica}")))
    }

    /// Where the replica's keys are stored.
    pub fn keys(&self) -> PathBuf {
        self.0.join("keys")
    }

    /// Where the replica's ledger is stored.
    pub fn ledger(&self) -> PathBuf {
        self.0.join("ledger")
    }

    /// The app's own directory.
    pub fn app(&self) -> PathBuf {
        self.0.join("app")
    }

    /// The JSON file that configures the replica's sidecar.
    pub fn configuration(&self) -> PathBuf {
        self.0.join("sidecar.json")
    }

    /// The version that its app's files belong to.
    pub fn active_label(&self) -> String {
        let label = std::fs::read_to_string(self.0.join(LABEL_FILE)).ok();
        let label = label.filter(|label| byzantine_proof::is_version_label(label));
        label.unwrap_or_else(|| byzantine_proof::INITIAL_VERSION.to_owned())
    }

    /// Tells the app time and randomness.
    pub fn page(&self) -> PathBuf {
        self.0.join("page")
    }

    /// Changes with every start of the app.
    pub fn instance(&self) -> PathBuf {
        self.0.join("instance")
    }
}
