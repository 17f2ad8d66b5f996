//! Writes the entries of a listing into a new or empty directory.
//!
//! A parsed listing reaches each path through its own directories, and every entry is created
//! exclusively, so nothing is overwritten and no link is followed. All is written to a subdirectory
//! first, which exists until the export is complete.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::{self, write_error};
use byzantine_cli_base::output::foreign::line;
use byzantine_store::directory_snapshots::{Listing, Node};

use crate::error::CliError;

const OWNER_ALL: u32 = 0o700;

/// The first of these roots that an app has goes into the directory itself.
const MAIN_ROOTS: [&str; 2] = ["app", "data"];

const INCOMPLETE: &str = "byzantine-incomplete";

/// An export that is being written. Unless it is finished, dropping it removes what it has written.
pub(super) struct Destination<'a> {
    directory: &'a Path,
    staging: PathBuf,
    listing: &'a Listing,
    has_times: bool,
    /// The subdirectory of each root; empty for the main one.
    places: BTreeMap<String, String>,
    /// The files that still lack content, with their lengths, the last one first.
    pending: Vec<(PathBuf, u64)>,
    /// The last of those, and how much it has.
    open: Option<(File, u64)>,
    /// What to remove after a failure.
    made: Vec<PathBuf>,
    is_new: bool,
}

/// Fails unless `directory` is empty, or can be created.
pub(super) fn check(directory: &Path) -> Result<(), CliError> {
    if directory.symlink_metadata().is_ok() {
        return check_entries(directory, 0);
    }
    let parent = Path::new(".").join(directory.parent().unwrap_or(directory));
    parent.is_dir().then_some(()).ok_or(CliError::Usage {
        problem: format!("the parent of {} does not exist", line(directory.display())),
        next: "create it, or name another directory",
    })
}

fn check_entries(directory: &Path, allowed: usize) -> Result<(), CliError> {
    let is_free = fs::read_dir(directory).is_ok_and(|mut it| it.nth(allowed).is_none());
    is_free.then_some(()).ok_or_else(|| CliError::Usage {
        problem: format!(
            "{} exists, and is not an empty directory",
            line(directory.display())
        ),
        next: "name a new directory; an export overwrites nothing",
    })
}

impl<'a> Destination<'a> {
    /// Creates the directories, and every file as an empty one.
    pub(super) fn create(
        directory: &'a Path,
        listing: &'a Listing,
        has_times: bool,
    ) -> Result<Self, CliError> {
        check(directory)?;
        let (places, staging) = lay_out(listing);
        let is_new = match DirBuilder::new().mode(OWNER_ALL).create(directory) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => false,
            created => created.map(|()| true).map_err(write_error(directory))?,
        };
        let mut destination = Self {
            directory,
            staging: directory.join(staging),
            listing,
            has_times,
            places,
            pending: Vec::new(),
            open: None,
            made: Vec::new(),
            is_new,
        };
        let private = fs::set_permissions(directory, Permissions::from_mode(OWNER_ALL));
        private.map_err(write_error(directory))?;
        make_directory(&destination.staging).map_err(write_error(&destination.staging))?;
        destination.made.push(destination.staging.clone());
        check_entries(directory, 1)?;
        destination.create_entries()?;
        Ok(destination)
    }

    pub(super) const fn places(&self) -> &BTreeMap<String, String> {
        &self.places
    }

    /// Takes the next chunk, in the order of the listing.
    pub(super) fn write(&mut self, chunk: &[u8]) -> Result<(), CliError> {
        let (path, length) = self.pending.last().expect("each chunk is of a listed file");
        let failed = write_error(path);
        let (file, offset) = match self.open.take() {
            Some(open) => open,
            None => (File::options().write(true).open(path).map_err(&failed)?, 0),
        };
        // A sparse file stays sparse.
        if chunk.iter().any(|byte| *byte != 0) {
            file.write_all_at(chunk, offset).map_err(&failed)?;
        }
        let end = offset + chunk.len() as u64;
        if end < *length {
            self.open = Some((file, end));
        } else {
            file.set_len(end).map_err(failed)?;
            self.pending.pop();
        }
        Ok(())
    }

    /// Sets modes and times, and moves everything into the directory.
    pub(super) fn finish(mut self) -> Result<(), CliError> {
        assert!(self.pending.is_empty(), "every chunk was written");
        for (_, path, node) in self.entries() {
            settle(&path, node, self.has_times).map_err(write_error(&path))?;
        }
        let failed = write_error(self.directory);
        let entries = fs::read_dir(&self.staging).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        for entry in entries.map_err(&failed)? {
            let target = self.directory.join(entry.file_name());
            if target.symlink_metadata().is_ok() {
                return Err(write_error(&target)(ErrorKind::AlreadyExists.into()).into());
            }
            fs::rename(entry.path(), &target).map_err(write_error(&target))?;
            self.made.push(target);
        }
        File::open(self.directory)
            .and_then(|it| Ok(nix::unistd::syncfs(it)?))
            .and_then(|()| fs::remove_dir(&self.staging))
            .map_err(failed)?;
        self.made.clear();
        self.is_new = false;
        Ok(())
    }

    fn create_entries(&mut self) -> Result<(), CliError> {
        for place in self.places.values().filter(|it| !it.is_empty()) {
            let root = self.staging.join(place);
            make_directory(&root).map_err(write_error(&root))?;
        }
        let mut pending = Vec::new();
        for (root, path, node) in self.entries() {
            let created = match node {
                Node::Directory { .. } => make_directory(&path),
                Node::File { content, .. } => {
                    pending.extend((content.bytes > 0).then(|| (path.clone(), content.bytes)));
                    File::create_new(&path).map(drop)
                }
                Node::HardLink { target } => {
                    fs::hard_link(root.join(OsStr::from_bytes(target)), &path)
                }
                Node::Symlink { target, .. } => symlink(OsStr::from_bytes(target), &path),
                Node::Removed | Node::Fifo { .. } => Ok(()),
            };
            created.map_err(write_error(&path))?;
        }
        pending.reverse();
        self.pending = pending;
        Ok(())
    }

    /// Each entry after the staged directory of its root and its own staged path.
    fn entries(&self) -> impl Iterator<Item = (PathBuf, PathBuf, &Node)> {
        self.listing.0.iter().flat_map(|(name, tree)| {
            let root = self.staging.join(&self.places[name]);
            let entries = tree.iter();
            entries.map(move |(path, it)| (root.clone(), root.join(OsStr::from_bytes(path)), it))
        })
    }
}

impl Drop for Destination<'_> {
    fn drop(&mut self) {
        // The sign of an incomplete export goes last, and stays if anything else does.
        let removed = self
            .made
            .iter()
            .rev()
            .try_for_each(|it| files::remove_all(it));
        removed.unwrap_or_else(byzantine_cli_base::output::warn);
        if self.is_new {
            let _ = fs::remove_dir(self.directory);
        }
    }
}

/// Returns the subdirectory of each root, and that for staging. None has the name of another entry.
fn lay_out(listing: &Listing) -> (BTreeMap<String, String>, String) {
    let main = MAIN_ROOTS
        .into_iter()
        .find(|it| listing.0.contains_key(*it));
    let mut taken: Vec<String> = Vec::new();
    let mut free = |mut name: String| {
        let is_listed =
            |it: &str| main.is_some_and(|main| listing.0[main].contains_key(it.as_bytes()));
        while is_listed(&name) || taken.contains(&name) {
            name.push('_');
        }
        taken.push(name.clone());
        name
    };
    let staging = free(INCOMPLETE.to_owned());
    let places = listing.0.keys().map(|name| {
        let place = (main != Some(name.as_str())).then(|| free(format!("byzantine-{name}")));
        (name.clone(), place.unwrap_or_default())
    });
    (places.collect(), staging)
}

fn make_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(OWNER_ALL).create(path)
}

/// A directory stays open to its owner, who can then move and delete it.
fn settle(path: &Path, node: &Node, has_times: bool) -> io::Result<()> {
    match node {
        Node::Directory { mode } => byzantine_files::set_mode(path, mode | OWNER_ALL)?,
        Node::File { mode, .. } => byzantine_files::set_mode(path, *mode)?,
        _ => {}
    }
    match node {
        Node::File { modified, .. } | Node::Symlink { modified, .. } if has_times => {
            byzantine_files::set_times(path, modified.seconds, modified.nanoseconds.into())
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Digest;
    use byzantine_store::directory_snapshots::{Content, FileTime, Tree};

    use super::*;

    fn file(mode: u32) -> Node {
        let chunks = vec![Digest::of(b"new")];
        Node::File {
            mode,
            modified: FileTime::default(),
            content: Content { bytes: 3, chunks },
        }
    }

    fn names(directory: &Path) -> Vec<String> {
        let entries = walkdir::WalkDir::new(directory).min_depth(1);
        let entries = entries.sort_by_file_name().into_iter().map(Result::unwrap);
        let name = |it: &Path| it.strip_prefix(directory).unwrap().display().to_string();
        entries.map(|it| name(it.path())).collect()
    }

    #[test]
    fn the_files_have_their_names_only_when_all_are_complete() {
        let home = tempfile::tempdir().unwrap();
        let out = home.path().join("out");
        let tree = |name: &str| Tree::from([(name.into(), file(0o644))]);
        let roots = [("app", "byzantine-home"), ("home", "b")];
        let listing = Listing(roots.map(|(root, it)| (root.to_owned(), tree(it))).into());
        let begin = || {
            let mut destination = Destination::create(&out, &listing, true).unwrap();
            destination.write(b"new").unwrap();
            assert!(names(&out).iter().all(|it| it.starts_with(INCOMPLETE)));
            destination
        };
        drop(begin());
        assert!(!out.exists());
        let mut destination = begin();
        assert!(Destination::create(&out, &listing, true).is_err());
        destination.write(&[0; 3]).unwrap();
        destination.finish().unwrap();
        let expected = ["byzantine-home", "byzantine-home_", "byzantine-home_/b"];
        assert_eq!(names(&out), expected);
        assert_eq!(fs::read(out.join(expected[2])).unwrap(), [0; 3]);
    }

    #[test]
    fn no_listing_changes_anything_outside_the_directory() {
        let home = tempfile::tempdir().unwrap();
        let [out, outside] = ["out", "outside"].map(|it| home.path().join(it));
        fs::create_dir(&outside).unwrap();
        fs::write(outside.join("a"), "old").unwrap();
        let about = || {
            let about = outside.join("a").metadata().unwrap();
            (about.permissions(), about.modified().unwrap())
        };
        let (before, mut random, mut written) = (about(), fastrand::Rng::with_seed(1), 0);
        let paths = ["a", "b", "a/a", "b/a", INCOMPLETE, "../../outside/a"];
        for _ in 0..150 {
            let mut tree = Tree::new();
            for _ in 0..random.usize(1..4) {
                let target = random.choice([outside.clone(), outside.join("a"), "a".into()]);
                let target = target.unwrap().as_os_str().as_bytes().to_vec();
                let modified = FileTime::default();
                let node = match random.u8(..7) {
                    0 | 1 => Node::Symlink { modified, target },
                    2 => Node::HardLink { target },
                    3 => Node::Directory { mode: 0 },
                    4 => file(0o4777),
                    _ => file(0),
                };
                tree.insert(random.choice(paths).unwrap().into(), node);
            }
            let root = random.choice(["app", "incomplete", ".."]).unwrap();
            let Ok(listing) = Listing::parse(&Listing([(root.into(), tree)].into()).encode())
            else {
                continue;
            };
            let mut destination = Destination::create(&out, &listing, true).unwrap();
            for _ in listing.contents() {
                destination.write(b"new").unwrap();
            }
            destination.finish().unwrap();
            files::remove_all(&out).unwrap();
            assert_eq!(names(home.path()), ["outside", "outside/a"]);
            assert_eq!(about(), before);
            written += 1;
        }
        assert!(written >= 5, "{written}");
    }
}
