//! The app's directories: reads their changes, and puts them into a given state.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use byzantine_base::config::StateDirectory;
use byzantine_base::config::limits::DIRECTORY_DEPTH;
use byzantine_base::error::SnapshotError;
use byzantine_proof::Digest;
use nix::sys::statfs::{TMPFS_MAGIC, statfs};

use super::anchored_path::{AnchoredPath, Child, shown};
use super::apply::{Apply, Leftovers};
use super::base::Base;
use super::chunks::{Chunks, Staging};
use super::exclude::Exclude;
use super::files::{self, Unlocked, failed};
use super::hashes::{Hashes, hash};
use super::listing::{FileTime, Listing, Node, Tree, is_too_deep};
use super::logs::Logs;
use super::omitted::Omitted;
use super::record::Record;
use super::scan::{describe, walk};
use super::summary::RestartPoint;
use super::times::Times;

/// The file in the store that caches the hashes of the bases' files.
pub(super) const BASE_HASHES: &str = "base-hashes";

/// All roots of one app.
pub(super) struct Roots {
    all: Vec<Root>,
    exclude: Exclude,
    logs: Logs,
    hashes: Hashes,
    base_hashes: PathBuf,
    /// The file with the trees of the bases of the last restore.
    restored_bases: PathBuf,
    has_bases: bool,
    /// The restart point at which the app last started.
    started_at: Option<RestartPoint>,
}

struct Root {
    name: String,
    path: PathBuf,
    base_path: Option<PathBuf>,
    base: Base,
}

impl Roots {
    /// The caches of file hashes are kept in `store`.
    pub(super) fn new(settings: &StateDirectory, store: &Path) -> Result<Self, SnapshotError> {
        let roots = settings.roots.iter().map(|root| Root {
            name: root.name.clone(),
            // With the final dot, a root that is a symbolic link is treated as its target.
            path: root.path.join("."),
            base_path: root.base.clone(),
            base: Base::default(),
        });
        Ok(Self {
            all: roots.collect(),
            exclude: Exclude::new(&settings.exclude)?,
            logs: Logs::new(&settings.logs)?,
            hashes: Hashes::load(store.join("root-hashes")),
            base_hashes: store.join(BASE_HASHES),
            restored_bases: store.join("restored-bases"),
            has_bases: false,
            started_at: None,
        })
    }

    /// Must precede each capture and restore. Reads the bases the first time, or if `reread`,
    /// which a restore must be.
    pub(super) fn prepare(&mut self, reread: bool) -> Result<(), SnapshotError> {
        if reread || !self.has_bases {
            let mut hashes = Hashes::load(self.base_hashes.clone());
            for root in &mut self.all {
                if let Some(path) = &root.base_path {
                    root.base = Base::read(path, &mut hashes)?;
                }
            }
            hashes.save();
            self.has_bases = true;
        }
        if reread {
            self.record_bases();
        }
        for Root { path, .. } in &self.all {
            let directory = path.components().as_path();
            fs::create_dir_all(directory).map_err(failed(directory))?;
            // A write through a memory map need not change any time on tmpfs.
            if statfs(path).is_ok_and(|about| about.filesystem_type() == TMPFS_MAGIC) {
                self.hashes.forget_device(files::inspect(path)?.dev());
            }
        }
        Ok(())
    }

    /// Makes the next listing one of the changes to the bases of the last restore. If a base was
    /// edited since, its former files would otherwise pass for the app's own.
    pub(super) fn use_restored_bases(&mut self) {
        let mut trees = self.recorded_bases().get().clone();
        for root in &mut self.all {
            if let Some(tree) = trees.remove(&root.name) {
                root.base = Base::former(tree);
            }
        }
        self.has_bases = false;
    }

    /// Makes the next listing independent of the bases' files.
    pub(super) fn list_bases(&mut self) {
        for root in &mut self.all {
            root.base.list_unchanged();
        }
        self.has_bases = false;
    }

    /// All entries of the bases.
    pub(super) fn bases(&self) -> Listing {
        let trees = self.all.iter();
        Listing(
            trees
                .map(|it| (it.name.clone(), it.base.tree().clone()))
                .collect(),
        )
    }

    fn record_bases(&self) {
        if self.recorded_bases().set(self.bases().0).is_err() {
            // The present bases are a better guess than those of an earlier restore.
            let _ = fs::remove_file(&self.restored_bases);
        }
    }

    fn recorded_bases(&self) -> Record<BTreeMap<String, Tree>> {
        Record::load_or_default(self.restored_bases.clone(), "the present bases are used")
    }

    /// Lists the changes to the bases. `sink` gets the chunks of the files that had to be read,
    /// unless they may be unchanged files of a base.
    pub(super) fn list(
        &mut self,
        point: RestartPoint,
        omitted: &mut Omitted,
        sink: &mut dyn FnMut(Digest, &[u8]),
    ) -> Result<Listing, SnapshotError> {
        let times = Times::new(point, self.started_at.replace(point));
        let mut listing = Listing::default();
        for root in &self.all {
            let found = root.scan(
                &self.exclude,
                &self.logs,
                &times,
                &mut self.hashes,
                omitted,
                sink,
            )?;
            let changes = root.base.changes_in(found, &self.exclude);
            if !changes.is_empty() {
                listing.0.insert(root.name.clone(), changes);
            }
        }
        Ok(listing)
    }

    /// Refuses a listing that earlier releases cannot have at a restart point. They leave the roots
    /// as they are then, and a replay must do the same.
    pub(super) fn check_depth(&self, listing: &Listing) -> Result<(), SnapshotError> {
        let deep = self.all.iter().find_map(|root| {
            let path = listing
                .0
                .get(&root.name)?
                .keys()
                .find(|it| is_too_deep(it))?;
            Some(files::join(root.path.components().as_path(), path))
        });
        let limit = format!("is deeper than {DIRECTORY_DEPTH} levels");
        deep.map_or(Ok(()), |path| Err(SnapshotError::Limit { path, limit }))
    }

    /// Stages the listed content that the store still lacks.
    pub(super) fn stage(
        &self,
        listing: &Listing,
        staging: &mut Staging,
    ) -> Result<(), SnapshotError> {
        for root in &self.all {
            let mut unlocked = Unlocked::new(&root.path);
            for (path, node) in listing.0.get(&root.name).into_iter().flatten() {
                if node.is_directory() {
                    unlocked.unlock(
                        path,
                        &files::inspect(&AnchoredPath::new(&root.path, path)?)?,
                    )?;
                }
                let Some(content) = node.content() else {
                    continue;
                };
                if content.chunks.iter().all(|digest| staging.has(digest)) {
                    continue;
                }
                let place = AnchoredPath::new(&root.path, path)?;
                let mut stored = Ok(());
                let read = hash(&place, &mut |digest, bytes| {
                    if stored.is_ok() {
                        stored = staging.put(digest, bytes);
                    }
                });
                if read.map_err(failed(&place))? != *content {
                    return Err(SnapshotError::Changing {
                        path: shown(&place),
                    });
                }
                stored?;
            }
        }
        Ok(())
    }

    /// Makes the roots equal to their bases with the changes of `listing`.
    pub(super) fn apply(
        &mut self,
        listing: &Listing,
        point: Option<RestartPoint>,
        chunks: &Chunks,
        mut leftovers: Leftovers<'_>,
    ) -> Result<(), SnapshotError> {
        let time = FileTime::from_millis(point.map_or(0, |point| point.time));
        self.started_at = point;
        for root in &self.all {
            let apply = Apply {
                name: &root.name,
                root: &root.path,
                base: &root.base,
                exclude: &self.exclude,
                logs: &self.logs,
                chunks,
                hashes: &mut self.hashes,
                leftovers: leftovers.reborrow(),
            };
            apply.run(listing.0.get(&root.name).unwrap_or(&Tree::new()), time)?;
        }
        Ok(())
    }

    /// Makes the next listing independent of earlier ones.
    pub(super) fn forget(&mut self) {
        self.hashes.clear();
        self.forget_start();
    }

    /// Makes its times independent of whether this process has started the app.
    pub(super) const fn forget_start(&mut self) {
        self.started_at = None;
    }

    /// Must follow each capture and restore, before the app starts.
    pub(super) fn finish(&mut self) {
        self.hashes.save();
    }
}

impl Root {
    fn scan(
        &self,
        exclude: &Exclude,
        logs: &Logs,
        times: &Times,
        hashes: &mut Hashes,
        omitted: &mut Omitted,
        sink: &mut dyn FnMut(Digest, &[u8]),
    ) -> Result<Tree, SnapshotError> {
        let (mut tree, mut unlocked) = (Tree::new(), Unlocked::new(&self.path));
        let mut linked: HashMap<(u64, u64), Vec<Vec<u8>>> = HashMap::new();
        let top = files::inspect(&self.path)?;
        unlocked.unlock(b"", &top)?;
        omitted.inspect(&self.name, b"", &self.path, &top);
        walk(&self.path, |Child { path, place, about }| {
            if exclude.matches(path, about.is_dir()) || logs.has_file(path, about) {
                return Ok(false);
            }
            omitted.inspect(&self.name, path, place, about);
            let mut modified = files::modified(about);
            if !self.base.has_time(modified) {
                modified = times.agreed(modified, files::changed(about));
            }
            if about.is_dir() {
                unlocked.unlock(path, about)?;
            } else if about.is_file() && about.nlink() > 1 {
                linked
                    .entry((about.dev(), about.ino()))
                    .or_default()
                    .push(path.clone());
            }
            let wanted = !self.base.may_have(path, about.len());
            let mut sink = |digest, bytes: &[u8]| {
                if wanted {
                    sink(digest, bytes);
                }
            };
            let node = describe(place, about, modified, || {
                hashes.content(place, about, &mut sink)
            })?;
            tree.extend(node.map(|node| (path.clone(), node)));
            Ok(true)
        })?;
        for mut names in linked.into_values() {
            names.sort_unstable();
            let target = names.remove(0);
            let link = Node::HardLink { target };
            tree.extend(names.into_iter().map(|name| (name, link.clone())));
        }
        logs.remove_directories(&mut tree);
        Ok(tree)
    }
}
