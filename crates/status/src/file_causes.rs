//! Why a file differs between replicas, in the same words for the sidecar and `byz`.

use serde::{Deserialize, Serialize};

/// A file whose difference has a known form.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ExplainedFile {
    /// Its path from its root, without control characters. The app chose this text.
    pub path: String,
    /// How it differs.
    pub cause: FileCause,
}

/// How a file differs. The more exact causes come first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileCause {
    /// Only the order differs, and Python wrote the file during a start with a second thread.
    AddressOrder,
    /// It has the same parts in another order.
    FileOrder,
    /// Only its modification time differs.
    FileTime,
    /// Python wrote it during a start with a second thread, and its length is equal.
    ThreadedStart,
    /// A cause of a later release.
    #[default]
    #[serde(other)]
    Unknown,
}

/// Why only the order of parts differs, as a clause in lower case.
pub const ORDER_SOURCE: &str = "the likely source is a hash table or a set";

/// What to do about that.
pub const ORDER_ADVICE: &str = "make the app sort the entries before it writes them, or keep them \
    in an ordered map or a list";

impl FileCause {
    /// The cause of a difference between two contents of equal length.
    pub const fn of_content(is_reordered: bool, is_of_threaded_start: bool) -> Option<Self> {
        match (is_reordered, is_of_threaded_start) {
            (true, true) => Some(Self::AddressOrder),
            (true, false) => Some(Self::FileOrder),
            (false, true) => Some(Self::ThreadedStart),
            (false, false) => None,
        }
    }

    /// Whether the files are known to hold the same data.
    pub const fn has_equal_data(self) -> bool {
        matches!(self, Self::AddressOrder | Self::FileOrder | Self::FileTime)
    }

    /// What is wrong with these files, as a clause in lower case.
    pub fn problem(self, files: &str) -> String {
        match self {
            Self::AddressOrder => format!(
                "only the order of the content differs in {files}. Python wrote that during the \
                 app's start, as in a migration, while a second thread ran, which shifts the \
                 addresses of objects and so the order of sets"
            ),
            Self::FileOrder => {
                format!("only the order of the content differs in {files}; {ORDER_SOURCE}")
            }
            Self::FileTime => format!(
                "only the modification time differs in {files}; the likely cause is a timer that \
                 saves at another moment on each replica. That can prevent a switch, and before \
                 behavior version 8 a certified snapshot"
            ),
            Self::ThreadedStart => format!(
                "one possible cause for {files} is the order of a set, because Python wrote there \
                 during the app's start while a second thread ran; more than the order differs, \
                 though"
            ),
            Self::Unknown => format!("a later release of byz can say why {files} differs"),
        }
    }

    /// What prevents it, as a clause in lower case.
    pub const fn advice(self) -> &'static str {
        match self {
            Self::AddressOrder => {
                "for a new service, migrate beforehand: start the app once without byz, so that \
                 the project or the image has the finished database"
            }
            Self::FileOrder => ORDER_ADVICE,
            Self::FileTime => {
                "make the app save before it responds or only on SIGTERM, or let a request save, \
                 with --schedule or spec.schedules"
            }
            Self::ThreadedStart => {
                "to rule that out, start the app once without byz, and run `byz doctor` on the \
                 project with the finished files"
            }
            Self::Unknown => "upgrade byz",
        }
    }

    /// The step for a service whose files hold the same data. `service` is as for a [`Remedy`].
    ///
    /// [`Remedy`]: crate::Remedy
    pub fn repair(service: &str) -> String {
        format!(
            "to keep this service and its writes, run `byz recover{service} --from-files --replica \
             N` with any replica N that serves, and confirm that all replicas get its files"
        )
    }
}

impl ExplainedFile {
    /// Each cause with the list of its files, the most exact first.
    pub fn by_cause<'a>(files: impl IntoIterator<Item = &'a Self>) -> Vec<(FileCause, String)> {
        let mut all: Vec<_> = files.into_iter().map(|it| (it.cause, &*it.path)).collect();
        all.sort_unstable();
        all.dedup();
        let listed = |group: &[(FileCause, &str)]| {
            let paths: Vec<&str> = group.iter().map(|it| it.1).collect();
            (group[0].0, crate::inert(&paths.join(", ")))
        };
        let groups = all.chunk_by(|one, other| one.0 == other.0);
        groups.map(listed).collect()
    }
}
