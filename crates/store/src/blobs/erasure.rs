//! Rule 95: leaves no byte of a body that nothing names.

use std::collections::BTreeSet;
use std::{fs, io};

use byzantine_base::runtime::tasks::lock;
use byzantine_proof::Digest;

use super::BlobStore;
use super::pack_file;
use super::recent::Recent;

impl BlobStore {
    /// Has the next sweeps remove the bodies that the ledger does not name, unless something else
    /// does. Returns them.
    pub fn sweep_unnamed(
        &self,
        in_ledger: impl Fn(&Digest) -> bool,
    ) -> io::Result<BTreeSet<Digest>> {
        *lock(&self.recent) = Recent::default();
        let mut unnamed: BTreeSet<Digest> = lock(&self.state).packs.digests().copied().collect();
        for file in fs::read_dir(&self.directory)? {
            let path = file?.path();
            let name = path.file_stem().and_then(|name| name.to_str());
            unnamed.extend(name.and_then(Digest::from_hex));
        }
        unnamed.retain(|it| !in_ledger(it));
        let mut state = lock(&self.state);
        for digest in &unnamed {
            // As at a start, it may be a response that the executor has not reported.
            state.need(*digest).made = true;
        }
        Ok(unnamed)
    }

    /// Whether a sweep has yet to decide on a body.
    pub fn awaits_sweep(&self, digest: &Digest) -> bool {
        lock(&self.state).needed.contains_key(digest)
    }

    /// Overwrites the removed bodies in all packs, and makes every removal durable.
    pub fn erase_removed(&self) -> io::Result<()> {
        for path in pack_file::paths(&self.directory)? {
            lock(&self.state).packs.erase_unused(&path)?;
        }
        lock(&self.state).packs.remove_damaged()?;
        byzantine_files::sync_directory(&self.directory)
    }
}
