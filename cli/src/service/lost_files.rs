//! Explains a replica of `byz run` whose files are gone from the data directory.

use std::path::Path;

use byzantine_cli_base::files::is_empty;
use byzantine_cli_base::files::paths::ReplicaDirectory;

use super::admin::recorded_size;
use super::target::data_words;

/// What a replica has lost, and how it is repaired.
#[derive(Debug)]
pub(crate) struct Loss {
    pub(crate) cause: String,
    pub(crate) next: String,
    /// Whether that step works only while a quorum serves.
    pub(crate) needs_quorum: bool,
}

impl Loss {
    /// `None` if the replica has the files without which its sidecar cannot start. It fetches any
    /// others from its peers.
    pub(crate) fn of(service: &Path, replica: usize) -> Option<Self> {
        let (own, data) = (ReplicaDirectory::of(service, replica), data_words(service));
        let has_keys = |number: &usize| !is_empty(&ReplicaDirectory::of(service, *number).keys());
        if has_keys(&replica) {
            let file = own.configuration();
            return matches!(file.try_exists(), Ok(false)).then(|| Self {
                cause: format!("the file {} of replica {replica} is gone", file.display()),
                next: "stop `byz run`, and start it again; it writes that file anew".to_owned(),
                needs_quorum: false,
            });
        }
        let size = recorded_size(service)?;
        let is_replaceable = (0..size.members()).filter(has_keys).count() >= size.quorum();
        let next = if is_replaceable {
            format!(
                "run `byz reconfigure apply{data} --replace {replica}`; the new replica gets its \
                 data from the others"
            )
        } else {
            "too few replicas have their keys to admit a new one. Keep the remaining files, and \
             see docs/operations/recovery.md"
                .to_owned()
        };
        let what = if own.0.exists() { "keys" } else { "files" };
        let cause = format!(
            "the {what} of replica {replica} are gone from {}",
            own.0.display()
        );
        Some(Self {
            cause,
            next,
            needs_quorum: is_replaceable,
        })
    }
}
