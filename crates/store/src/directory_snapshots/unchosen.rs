//! Rule 85: saves a member's kept files for its administrator when the service continues from others.
//!
//! They may have values that clients were shown, and no replay reproduces them. The sidecar never
//! deletes them, and each such directory takes the approval of a quorum.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::symlink;
use std::path::Path;

use byzantine_proof::Digest;

use super::files::join;
use super::{DirectorySnapshots, Node, Summary, Topic};

const NOT_CHOSEN: &str = "not-chosen";

impl DirectorySnapshots {
    /// The members have adopted the files `chosen` after this call. A failure is only a warning, since
    /// the log has decided.
    pub fn save_unchosen(&self, call: u64, chosen: Digest) {
        let kept = self.kept().filter(|it| it.extent.finished <= call);
        let other = kept.filter(|it| it.summary.digest() != chosen);
        let directory = self.settings.displaced.join(NOT_CHOSEN);
        let directory = directory.join(call.to_string());
        let Some(kept) = other.filter(|_| !directory.exists()) else {
            return;
        };
        let partial = directory.with_extension("partial");
        let saved = byzantine_files::remove_all(&partial)
            .and_then(|()| self.unpack(&kept.summary, &partial))
            .and_then(|()| byzantine_files::rename_durably(&partial, &directory));
        if let Err(error) = saved {
            // The app needs the space.
            let _ = byzantine_files::remove_all(&partial);
            let warning = format!(
                "the service continues from another replica's files, and this replica's cannot be \
                 saved in {}: {error}",
                directory.display()
            );
            self.warn(Topic::Unchosen, warning);
        }
    }

    /// Writes what differs from the bases, without modes and times.
    fn unpack(&self, copy: &Summary, top: &Path) -> io::Result<()> {
        fs::create_dir_all(top)?;
        for (name, tree) in self.listing(copy).map_err(io::Error::other)?.0 {
            let root = top.join(name);
            fs::create_dir_all(&root)?;
            for (path, node) in tree {
                let to = join(&root, &path);
                match node {
                    Node::Directory { .. } => fs::create_dir(to)?,
                    Node::File { content, .. } => {
                        let mut file = byzantine_files::create_with_mode(&to, 0o600)?;
                        for chunk in &content.chunks {
                            file.write_all(&self.chunks.read(chunk).map_err(io::Error::other)?)?;
                        }
                    }
                    Node::HardLink { target } => fs::hard_link(join(&root, &target), to)?,
                    Node::Symlink { target, .. } => symlink(OsStr::from_bytes(&target), to)?,
                    Node::Removed | Node::Fifo { .. } => {}
                }
            }
        }
        Ok(nix::unistd::syncfs(File::open(top)?)?)
    }
}
