//! Rule 84: the files of a survivor's `Directory` app, as a kept copy in its data directory.

use std::path::Path;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::error::SnapshotError;
use byzantine_config::Config;
use byzantine_proof::Digest;
use byzantine_store::directory_snapshots::{CHUNKS, DirectorySnapshots, Kept, STORE};
use byzantine_store::serving_record::{Extent, Held, ServingRecord};
use byzantine_store::versions;

use super::{Result, files, snapshots};

/// What a survivor says about the files of its app.
#[derive(Debug, Clone, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct AppFiles {
    /// The intact ones, at most one for each app version.
    pub(super) copies: Vec<FileCopy>,
    /// Why the files from which its app served are not among them.
    pub(super) failure: Option<String>,
}

/// Describes a kept copy.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct FileCopy {
    /// The app version.
    pub(super) label: String,
    pub(super) digest: Digest,
    /// Equal for copies that differ only in what is not data, such as times.
    pub(super) data: Digest,
    pub(super) extent: Extent,
    pub(super) is_crash_safe: bool,
}

impl AppFiles {
    /// Changes nothing in the data directory.
    pub(super) fn read(data: &Path) -> Result<Self> {
        let mut copies = Vec::new();
        for label in snapshots::labels(data)? {
            let store = versions::directory(data, &label).join(STORE);
            copies.extend(Kept::read_from(&store)?.and_then(|kept| {
                Some(FileCopy {
                    data: kept.examine(&store)?.1,
                    digest: kept.summary.digest(),
                    extent: kept.extent,
                    is_crash_safe: kept.is_crash_safe,
                    label,
                })
            }));
        }
        Ok(Self {
            copies,
            failure: None,
        })
    }
}

impl FileCopy {
    /// Makes it the kept copy in the new data directory `target`. False unless `source` has it.
    ///
    /// Only a source that `is_trusted` can say that the app had stopped in order at a restart point.
    pub(super) fn install(&self, source: &Path, target: &Path, is_trusted: bool) -> Result<bool> {
        let [from, to] = [source, target].map(|it| versions::directory(it, &self.label));
        let (from, to) = (from.join(STORE), to.join(STORE));
        let found = Kept::read_from(&from)?.filter(|it| it.summary.digest() == self.digest);
        let is_snapshot = is_trusted
            && found
                .as_ref()
                .is_some_and(|kept| kept.is_snapshot_in(&from));
        let found = found.and_then(|it| Some((it.examine(&from)?, it.summary)));
        let Some(((chunks, _), summary)) = found.filter(|((_, data), _)| *data == self.data) else {
            return Ok(false);
        };
        files::create(&to.join(CHUNKS))?;
        for name in chunks
            .iter()
            .map(|it| Path::new(CHUNKS).join(it.to_string()))
        {
            if !to.join(&name).exists() {
                files::copy(&from.join(&name), &to.join(name))?;
            }
        }
        let kept = Kept {
            summary,
            extent: self.extent,
            is_crash_safe: self.is_crash_safe,
        };
        kept.write_to(&to, is_snapshot)?;
        Ok(true)
    }
}

/// Copies the app's directories into the data directory `data`, as the replica's next start would.
/// What `config` has beside its own data directory is looked for beside that one. `covered` is the
/// last call in a snapshot that needs no copy beside it.
pub(super) fn keep(
    config: &Config,
    data: &Path,
    (covered, time): (u64, u64),
) -> std::result::Result<(), SnapshotError> {
    let (Some(mut settings), label) = (config.directory.clone(), config.app.label()) else {
        return Ok(());
    };
    for root in &mut settings.roots {
        for path in root.base.iter_mut().chain([&mut root.path]) {
            let inner = config
                .data
                .parent()
                .and_then(|it| path.strip_prefix(it).ok());
            if let Some(inner) = inner.filter(|_| data != config.data) {
                *path = data.with_file_name(inner);
            }
        }
    }
    let version = versions::directory(data, label);
    let earlier = Kept::read_from(&version.join(STORE))?.map(|it| it.extent);
    let extent = match (ServingRecord::open(data, label).held(), earlier) {
        (Held::Served(own), Some(kept)) if own.is_outvoted && !kept.is_outvoted => return Ok(()),
        (Held::Served(extent), _) if extent.begun.is_none_or(|it| it > covered) => extent,
        (Held::Unknown, None) => Extent::default(),
        _ => return Ok(()),
    };
    // Without one of its directories, the rest is not the app's state.
    if !settings.roots.iter().all(|it| it.path.is_dir()) {
        return Ok(());
    }
    let store = DirectorySnapshots::open(&version, &settings)?;
    store.keep(extent, time, settings.crash_safe).map(drop)
}
