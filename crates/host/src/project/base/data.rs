//! Keeps edits of the project out of the data of a `Directory` app.
//!
//! A snapshot has only what the app has changed, and is laid over the project. The files of another
//! run would mix with the app's own: `SQLite` applies any write-ahead log that it finds.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::is_empty;
use byzantine_store::directory_snapshots::Exclude;

use super::super::tree::{Content, Tree};
use super::super::{DATA, PROJECT};
use super::databases::{self, has_database_name};
use super::written::Written;

/// Gives each path of the app's data the entry with which the service last served, and returns the
/// paths that this changes. `recorded` has the tree of the last start and that of the last one that
/// served, and `known` what the last start has left out. Each replica's directory comes with
/// whether its app has served from those files.
pub(super) fn revert_edits(
    project: &mut Tree,
    (recorded, known): ([&Tree; 2], &BTreeSet<PathBuf>),
    replicas: impl Iterator<Item = (PathBuf, bool)>,
    exclude: &Exclude,
) -> Vec<PathBuf> {
    let [last, served] = recorded;
    let content = |tree: &Tree, path: &Path| tree.entry(path).map(|it| it.content.clone());
    let differs = |tree, path: &Path| content(project, path) != content(tree, path);
    let paths = project.entries().chain(served.entries()).map(|it| it.0);
    let edited: BTreeSet<_> = paths.filter(|it| differs(served, it)).collect();
    if edited.is_empty() {
        return Vec::new();
    }
    let roots: Vec<_> = replicas.filter_map(working_directory).collect();
    let shows_all_writes = roots.iter().any(|it| it.1);
    let witnesses = roots.iter().filter(|it| it.1 == shows_all_writes);
    let witnesses: Vec<_> = witnesses
        .map(|it| Written::read((&it.0, it.1), recorded, project, exclude))
        .collect();
    let is_data = |path: &&Path| {
        let is_directory = content(project, path) == Some(Content::Directory);
        let votes = witnesses.iter().filter(|it| it.is_data(path, is_directory));
        // One replica may have been edited by hand, or have missed the last starts.
        votes.count() * 3 > witnesses.len()
            || roots.iter().any(|it| databases::is_written(&it.0, path, recorded))
            // After a recovery, a restore or a failed replay, any database may have been written.
            || (!shows_all_writes
                && differs(last, path)
                && (has_database_name(path) || known.contains(*path)))
    };
    let data = edited.into_iter().filter(is_data);
    let data: Vec<_> = data.map(Path::to_owned).collect();
    for path in &data {
        project.revert(path, served);
    }
    // A directory that came with nothing but data is no edit either.
    for above in data.iter().flat_map(|it| it.ancestors().skip(1)) {
        if served.entry(above).is_none() && !project.has_below(above) {
            project.revert(above, served);
        }
    }
    data
}

fn working_directory((replica, has_served): (PathBuf, bool)) -> Option<(PathBuf, bool)> {
    let mut places = [PROJECT, DATA].into_iter().map(|it| replica.join(it));
    let root = places.find(|it| it.is_dir()).filter(|it| !is_empty(it))?;
    Some((root, has_served))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::super::store::digest_of;
    use super::super::super::tree::Entry;
    use super::*;

    type Files<'a> = &'a [(&'a str, &'a str)];

    fn write(root: &Path, files: Files<'_>) {
        fs::create_dir_all(root).unwrap();
        for (path, text) in files {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), text).unwrap();
        }
    }

    fn tree(files: Files<'_>) -> Tree {
        let (place, mut tree) = (tempfile::tempdir().unwrap(), Tree::default());
        write(place.path(), files);
        let paths = files.iter().flat_map(|it| Path::new(it.0).ancestors());
        for path in paths.chain([Path::new("")]) {
            let digest = digest_of(&place.path().join(path)).ok();
            let entry = Entry {
                content: digest.map_or(Content::Directory, Content::File),
                mode: 0o755,
                modified: (0, 0),
            };
            tree.insert(path.to_owned(), entry);
        }
        tree
    }

    fn exclude() -> Exclude {
        Exclude::new(&["built".to_owned()]).unwrap()
    }

    /// The project that the replicas get, if one has the files `replica`.
    fn taken(recorded: Files<'_>, replica: Option<Files<'_>>, project: Files<'_>) -> Tree {
        let place = tempfile::tempdir().unwrap();
        replica.inspect(|it| write(&place.path().join(DATA), it));
        let (recorded, mut project) = (tree(recorded), tree(project));
        let replicas = [(place.path().to_owned(), true)].into_iter();
        revert_edits(
            &mut project,
            ([&recorded; 2], &BTreeSet::new()),
            replicas,
            &exclude(),
        );
        project
    }

    #[test]
    fn another_database_is_left_out_and_the_code_arrives() {
        let sqlite = "SQLite format 3\0own";
        let cases: [(Files<'_>, Files<'_>); 5] = [
            (
                &[("a.duckdb", "own")],
                &[("a.duckdb", "x"), ("a.duckdb.wal", "x")],
            ),
            (
                &[("a.db", "own")],
                &[("a.db", "x"), ("a.db-wal", "x"), ("a.db-shm", "x")],
            ),
            (
                &[("store", sqlite)],
                &[("store", "x"), ("store-journal", "x")],
            ),
            (
                &[("kv/CURRENT", "own"), ("kv/LOCK", "")],
                &[
                    ("kv/CURRENT", "x"),
                    ("kv/000009.log", "x"),
                    ("kv/LOG.old", "x"),
                ],
            ),
            (
                &[("pg/PG_VERSION", "15")],
                &[("pg/base/1/9", "x"), ("pg/postmaster.pid", "x")],
            ),
        ];
        for (own, other) in cases {
            let replica = [own, &[("app.py", "old")]].concat();
            let project = [other, &[("app.py", "new")]].concat();
            let taken = taken(&[("app.py", "old")], Some(&replica), &project);
            assert_eq!(taken, tree(&[("app.py", "new")]), "{own:?}");
        }
    }

    #[test]
    fn plain_data_is_left_out_and_code_beside_it_arrives() {
        // What the project had, what the app has now, and the path of an edit.
        let cases: [(&[&str], &[&str], &str, bool); 19] = [
            (&[], &["data.json"], "data.json", true),
            (&["data.json"], &["data.json"], "data.json", true),
            (&[], &["data.json"], "package.json", false),
            (&[], &["up/a.png"], "up/new/b.txt", true),
            (&["up/.gitkeep"], &["up/a.png"], "up/b.txt", true),
            (&["n/1.json"], &["n/2.json"], "n/13.json", true),
            (&["n/1.json"], &["n/2.json"], "n/1.json", true),
            (&["404.html"], &["1.html"], "404.html", false),
            (&[], &["cafe.json"], "feed.json", false),
            (&[], &["static/up/a.png"], "static/style.css", false),
            (&[], &["blobs/ab/file"], "blobs/cd/other", true),
            (&["n/1.json"], &["n/2.json"], "n/schema.json", false),
            (&[], &["n-0af3-bbce.txt"], "n-77c1-1234.txt", true),
            (&["u/index"], &["u/7/photo"], "u/8/other", true),
            (
                &["static/a.js"],
                &["static/bundle.js"],
                "static/b.js",
                false,
            ),
            (&[], &["instance/a.db"], "instance/config.py", false),
            (&["m/.keep"], &["m/__pycache__/a.pyc"], "m/a.py", false),
            (&["built/a.js"], &["built/a.js"], "built/a.js", false),
            (&[], &["built/a.js"], "built/b.js", false),
        ];
        for (had, own, edit, is_data) in cases {
            let recorded: Vec<_> = had.iter().map(|it| (*it, "first")).collect();
            let own: Vec<_> = own.iter().map(|it| (*it, "own")).collect();
            let replica = [&recorded[..], &own].concat();
            let project = [&recorded[..], &[(edit, "edited")]].concat();
            let recorded = [&recorded[..], &[("app.py", "")]].concat();
            let [replica, project] =
                [replica, project].map(|it| [&it[..], &[("app.py", "")]].concat());
            let expected = tree(if is_data { &recorded } else { &project });
            assert_eq!(
                taken(&recorded, Some(&replica), &project),
                expected,
                "{own:?}, {edit}"
            );
        }
    }

    #[test]
    fn a_file_that_the_app_has_deleted_is_data() {
        let recorded = &[("app.py", ""), ("job", "first")];
        let project = &[("app.py", ""), ("job", "edited")];
        assert_eq!(
            taken(recorded, Some(&recorded[..1]), project),
            tree(recorded)
        );
        assert_eq!(taken(recorded, Some(&[]), project), tree(project));
    }

    #[test]
    fn one_replica_with_other_code_keeps_no_edit_out() {
        let place = tempfile::tempdir().unwrap();
        let replicas = ["stale", "old", "old", "old"].into_iter().enumerate();
        let replicas = replicas.map(|(number, code)| {
            let replica = place.path().join(number.to_string());
            write(&replica.join(DATA), &[("app.py", code)]);
            (replica, true)
        });
        let [recorded, mut project] = ["old", "new"].map(|it| tree(&[("app.py", it)]));
        let earlier = ([&recorded; 2], &BTreeSet::new());
        assert!(revert_edits(&mut project, earlier, replicas, &exclude()).is_empty());
    }

    #[test]
    fn without_the_files_of_a_replica_what_was_left_out_stays_out() {
        let (recorded, mut project) = (tree(&[]), tree(&[("data.json", "x"), ("app.py", "new")]));
        let earlier = ([&recorded; 2], &BTreeSet::from(["data.json".into()]));
        revert_edits(&mut project, earlier, std::iter::empty(), &exclude());
        assert_eq!(project, tree(&[("app.py", "new")]));
    }

    #[test]
    fn a_database_stays_under_the_log_that_has_its_writes() {
        let recorded = &[("data/a.db", "first")];
        let replica = &[("data/a.db", "first"), ("data/a.db-wal", "writes")];
        for project in [&[("data/a.db", "migrated")][..], &[], &[("data", "a file")]] {
            assert_eq!(taken(recorded, Some(replica), project), tree(recorded));
        }
    }

    #[test]
    fn a_database_that_the_app_only_reads_is_updated() {
        let replica = &[
            ("geo.db", "first"),
            ("geo.db-wal", ""),
            ("geo.db-shm", "index"),
        ];
        let project = &[("geo.db", "second")];
        assert_eq!(
            taken(&[("geo.db", "first")], Some(replica), project),
            tree(project)
        );
    }

    #[test]
    fn code_beside_the_files_of_leveldb_is_updated() {
        let replica = &[
            ("db/CURRENT", "own"),
            ("db/LOCK", ""),
            ("db/schema.py", "old"),
        ];
        let project = &[("db/schema.py", "new")];
        assert_eq!(taken(&replica[2..], Some(replica), project), tree(project));
    }

    /// The replica's files are those of a replay that has not finished.
    fn after_a_failed_start(last: &str, replica: &str, project: &str) -> Tree {
        let place = tempfile::tempdir().unwrap();
        write(&place.path().join(DATA), &[("a.db", replica)]);
        let [last, served, mut project] = [last, "served", project].map(|it| tree(&[("a.db", it)]));
        let replicas = [(place.path().to_owned(), false)].into_iter();
        revert_edits(
            &mut project,
            ([&last, &served], &BTreeSet::new()),
            replicas,
            &exclude(),
        );
        project
    }

    #[test]
    fn a_failed_start_neither_admits_another_database_nor_prevents_a_return() {
        for (last, replica, project, expected) in [
            ("served", "served", "local", "served"),
            ("second", "second, written", "served", "served"),
            ("second", "second", "second", "second"),
        ] {
            let taken = after_a_failed_start(last, replica, project);
            assert_eq!(taken, tree(&[("a.db", expected)]), "{last}, {project}");
        }
    }

    #[test]
    fn without_the_files_of_a_replica_no_database_is_taken() {
        let project = &[("a.db", "x"), ("a.db-wal", "x"), ("app.py", "new")];
        assert_eq!(taken(&[], None, project), tree(&[("app.py", "new")]));
    }
}
