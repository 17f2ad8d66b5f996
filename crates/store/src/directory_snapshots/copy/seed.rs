//! A replica's copy of the adopted data, which is the base of its snapshots.

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use super::super::anchored_path::AnchoredPath;
use super::super::files::{self, Unlocked, failed};
use super::super::hashes::Hashes;
use super::super::listing::{Node, Tree, parent};
use super::CopyError;
use super::receive::{receive, settle};
use super::source::{Inventory, Source};
use super::wire::Remote;

/// The directory that holds the copy in `files`, which is whole or absent.
pub struct Seed {
    home: PathBuf,
    digest: Digest,
}

impl Seed {
    /// Refers to the seed with `digest` in the directory `home`. Changes no file yet.
    pub fn new(home: &Path, digest: Digest) -> Self {
        let home = home.to_owned();
        Self { home, digest }
    }

    /// The copy, unless it is missing or damaged. Modes are repaired, because the kubelet changes
    /// them when it applies an `fsGroup`, and so are named pipes, which a backup leaves out.
    pub fn open(&self) -> Option<Source> {
        let root = self.home.join("files");
        let listed = Inventory::parse(fs::read(self.home.join("listing")).ok()?).ok()?;
        create_pipes(&root, &listed.tree).ok()?;
        settle(&root, &listed.tree).ok()?;
        let mut hashes = Hashes::load(self.home.join("hashes"));
        let source = Source::cached(&root, &mut hashes).ok()?;
        hashes.save();
        Some(source).filter(|it| it.digest() == self.digest)
    }

    /// Replaces the copy with the files of a source that has the seed's digest.
    pub fn fetch(&self, remote: &Remote) -> Result<(), CopyError> {
        let [root, new, listing] = ["files", "new", "listing"].map(|it| self.home.join(it));
        byzantine_files::remove_all(&new).map_err(failed(&new))?;
        if root.exists() {
            byzantine_files::rename_durably(&root, &new).map_err(failed(&root))?;
            byzantine_files::remove_all(&new).map_err(failed(&new))?;
        }
        receive(remote, &new, None)?;
        byzantine_files::write_atomically(&listing, &remote.inventory.encoded)
            .map_err(failed(&listing))?;
        Ok(byzantine_files::rename_durably(&new, &root).map_err(failed(&root))?)
    }
}

/// Creates the listed pipes that are missing, without their modes and times.
fn create_pipes(root: &Path, tree: &Tree) -> Result<(), SnapshotError> {
    let mut unlocked = Unlocked::new(root);
    let pipes = tree
        .iter()
        .filter(|(_, it)| matches!(it, Node::Fifo { .. }));
    for (path, _) in pipes {
        let place = AnchoredPath::new(root, path)?;
        if fs::symlink_metadata(&place).is_err() {
            let directory = parent(path).unwrap_or_default();
            unlocked.unlock(
                directory,
                &files::inspect(&AnchoredPath::new(root, directory)?)?,
            )?;
            mkfifo(&*place, Mode::S_IRUSR).map_err(|it| failed(&place)(it.into()))?;
        }
    }
    Ok(())
}
