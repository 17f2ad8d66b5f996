//! Tells from a replica's files which other paths than those of databases are its app's data.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use byzantine_store::directory_snapshots::Exclude;

use super::super::store::digest_of;
use super::super::tree::{Content, Tree};
use super::databases::has_database_name;

/// The most entries of a replica's directory that are looked at.
const MAX_ENTRIES: usize = 1_000_000;

/// A shorter word of hexadecimal digits, such as `db`, is no identifier.
const SHORTEST_ID: usize = 4;

/// The files of one replica's app, and what they started from.
pub(super) struct Written<'a> {
    root: &'a Path,
    /// Otherwise they may be those of an unfinished restore, of any earlier project.
    has_served: bool,
    /// The project of the last start, and that of the last one that served.
    recorded: [&'a Tree; 2],
    exclude: &'a Exclude,
    /// The [`pattern`] of each file that the app has created, and of its new, numbered directories.
    patterns: BTreeSet<Pattern>,
    /// The directories in or below which it has created files, and the project had none. True for
    /// those that hold such a file themselves.
    directories: BTreeMap<PathBuf, bool>,
}

/// A directory, the words of a name without its numbers, and an extension.
type Pattern = (PathBuf, Vec<String>, Option<OsString>);

impl<'a> Written<'a> {
    pub(super) fn read(
        (root, has_served): (&'a Path, bool),
        recorded: [&'a Tree; 2],
        project: &Tree,
        exclude: &'a Exclude,
    ) -> Self {
        let mut written = Self {
            root,
            has_served,
            recorded,
            exclude,
            patterns: BTreeSet::new(),
            directories: BTreeMap::new(),
        };
        let relative = |it: &Path| it.strip_prefix(root).unwrap_or(it).to_owned();
        let entries = crate::walk(root)
            .min_depth(1)
            .into_iter()
            .filter_entry(|it| !exclude.covers(&relative(it.path()), it.file_type().is_dir()));
        let entries = entries.take(MAX_ENTRIES).flatten();
        let files = entries.filter(|it| it.file_type().is_file());
        let is_new = |path: &Path| recorded.iter().all(|it| it.entry(path).is_none());
        for file in files.map(|it| relative(it.path())) {
            // Code may lie beside a database.
            if !is_new(&file)
                || has_database_name(&file)
                || (!has_served && written.is_as_in(project, &file))
            {
                continue;
            }
            let created = file.ancestors().skip(1).take_while(|it| is_new(it));
            let numbered = created
                .filter_map(pattern)
                .filter(|it| it.1.concat().contains('0'));
            written.patterns.extend(numbered.chain(pattern(&file)));
            for (height, above) in file.ancestors().skip(1).enumerate() {
                *written.directories.entry(above.to_owned()).or_default() |= height == 0;
            }
        }
        written.directories.remove(Path::new(""));
        for (path, entry) in recorded[1].entries() {
            // A file such as `.gitkeep` only holds the directory's place.
            let name = path.file_name().unwrap_or_default().as_encoded_bytes();
            if entry.content != Content::Directory && !name.starts_with(b".") {
                for above in path.ancestors() {
                    written.directories.remove(above);
                }
            }
        }
        written
    }

    /// Whether the app has written this path, its directory, or others that are numbered like it.
    pub(super) fn is_data(&self, path: &Path, is_directory: bool) -> bool {
        let is_numbered_alike = |it| pattern(it).is_some_and(|it| self.patterns.contains(&it));
        // A file beside the directories of the app's files may be code, as in `static/`.
        let holds = |(height, above): (usize, &Path)| {
            let has_files = self.directories.get(above);
            has_files.is_some_and(|it| *it || height > 1)
        };
        // The project's own `404.html` is code, although the app writes `1.html` beside it.
        let is_code = self.recorded[1].entry(path).is_some() && path.iter().count() == 1;
        !self.exclude.covers(path, is_directory)
            && (path.ancestors().enumerate().any(holds)
                || (!is_code && path.ancestors().any(is_numbered_alike))
                || self.has_changed(path))
    }

    /// Whether it has changed or deleted a file of the project.
    fn has_changed(&self, path: &Path) -> bool {
        let is_file = |tree: &&Tree| {
            let entry = tree.entry(path);
            entry.is_some_and(|it| matches!(it.content, Content::File(_)))
        };
        self.has_served
            && self.recorded.iter().all(is_file)
            && !self.recorded.iter().any(|it| self.is_as_in(it, path))
    }

    fn is_as_in(&self, tree: &Tree, path: &Path) -> bool {
        let file = self.root.join(path);
        tree.entry(path).is_some_and(|entry| {
            // Opening a pipe would wait for a writer.
            file.is_file() && digest_of(&file).is_ok_and(|it| Content::File(it) == entry.content)
        })
    }
}

/// What `note-7.json` shares with `note-12.json`, and with a UUID in the place of the number.
fn pattern(path: &Path) -> Option<Pattern> {
    let stem = path.file_stem()?.to_string_lossy();
    // A word such as `feed` is an identifier only in a name with a digit.
    let has_id = stem.bytes().any(|it| it.is_ascii_digit());
    let word = |word: &str| {
        if has_id && word.len() >= SHORTEST_ID && word.bytes().all(|it| it.is_ascii_hexdigit()) {
            return "0".to_owned();
        }
        let digit = |it: char| if it.is_ascii_digit() { '0' } else { it };
        let mut letters: Vec<char> = word.chars().map(digit).collect();
        letters.dedup_by(|one, other| (*one, *other) == ('0', '0'));
        letters.into_iter().collect()
    };
    let words = stem.split_inclusive(['-', '_', '.']).flat_map(|it| {
        let bare = it.trim_end_matches(['-', '_', '.']);
        [word(bare), it[bare.len()..].to_owned()]
    });
    let extension = path.extension().map(ToOwned::to_owned);
    Some((path.parent()?.to_owned(), words.collect(), extension))
}
