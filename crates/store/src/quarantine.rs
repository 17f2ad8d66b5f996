//! Quarantines a corrupt ledger, so that its replica starts again with nothing but its keys.
//!
//! The other replicas have what it held. The journal and the snapshots go with it: they depend on
//! it, and a replica without a journal knows that it has lost its votes. A crash on the way leaves
//! either the corrupt ledger, which is found again, or a journal that begins after the ledger's end.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_base::error::SidecarError;
use byzantine_proof::{Membership, ReplicaId};

use crate::directory::{JOURNAL, LEDGER};
use crate::ledger::{Ledger, LedgerError};

/// Where the last corrupt ledger is kept, so that the cause can be found.
const ASIDE: &str = "damaged";

/// A ledger up to this length is checked before the replica starts, which takes about 50 ms.
const CHECKED_FIRST_BYTES: u64 = 64 << 20;

/// Opens the ledger in `data`; an empty one in place of a corrupt one, unless it is the only copy.
pub fn ledger(
    data: &Path,
    membership: &Arc<Membership>,
    replica: ReplicaId,
    is_only_copy: bool,
    compacts: bool,
) -> Result<Ledger, SidecarError> {
    // The only copy is never written to before it is checked, and compaction moves every page.
    let checks_first = is_only_copy || compacts;
    let foreground = if checks_first {
        u64::MAX
    } else {
        CHECKED_FIRST_BYTES
    };
    let file = data.join(LEDGER);
    let open = || Ledger::open_checking(&file, Arc::clone(membership), replica, foreground);
    match open() {
        Err(LedgerError::Damaged { path, what }) if is_only_copy => {
            let what = format!("the ledger is corrupt, since {what}");
            Err(SidecarError::OnlyCopyLost { path, what })
        }
        Err(LedgerError::Damaged { what, .. }) => {
            let aside = set_aside(data)?;
            tracing::error!(
                what,
                aside = %aside.display(),
                "this replica's ledger is corrupt and was quarantined; the replica fetches \
                 it from the others. Check its disk"
            );
            Ok(open()?)
        }
        opened => Ok(opened?),
    }
}

/// Only one is kept: recurring corruption must not fill the disk.
fn set_aside(data: &Path) -> Result<PathBuf, SidecarError> {
    let aside = data.join(ASIDE);
    let failed = |source| SidecarError::SetAside {
        path: data.to_owned(),
        source,
    };
    byzantine_files::ignore_missing(fs::remove_dir_all(&aside)).map_err(failed)?;
    fs::create_dir(&aside).map_err(failed)?;
    for name in [LEDGER, JOURNAL, "snapshots", "blobs"] {
        let moved = fs::rename(data.join(name), aside.join(name));
        byzantine_files::ignore_missing(moved).map_err(failed)?;
    }
    Ok(aside)
}
