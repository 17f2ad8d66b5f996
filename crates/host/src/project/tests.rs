//! Views of real directories. They are copies: mounts are covered by the acceptance tests.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{File, Permissions};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};

use byzantine_cli_base::files::FileError;
use tempfile::TempDir;

use super::arguments::ViewOption;
use super::*;

/// A project with its data directory inside.
struct Fixture {
    root: PathBuf,
    arguments: ProjectArguments,
    layout: Layout,
    _place: TempDir,
}

impl Fixture {
    fn new() -> Self {
        let place = tempfile::tempdir().unwrap();
        let root = place.path().canonicalize().unwrap().join("project");
        fs::create_dir_all(root.join("data")).unwrap();
        let arguments = ProjectArguments {
            project: Some(root.clone()),
            view: Some(ViewOption::Copy),
            ..ProjectArguments::default()
        };
        Self {
            root,
            arguments,
            layout: Layout::Combined,
            _place: place,
        }
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.root.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.root.join(path)).unwrap()
    }

    fn record(&self) -> Result<Arc<Base>, ProjectError> {
        Base::record(&self.arguments, &self.root.join("data"), self.layout)
    }

    /// The view of replica 0 in a new run.
    fn copy(&self) -> ProjectCopy {
        ProjectCopy::new(&self.record().unwrap(), &self.root.join("data/0"))
    }
}

/// Mode, modification time and content or link target of everything in a directory.
fn describe(root: &Path) -> BTreeMap<PathBuf, (u32, i64, i64, Vec<u8>)> {
    let (mut all, mut pending) = (BTreeMap::new(), vec![root.to_owned()]);
    while let Some(path) = pending.pop() {
        let about = fs::symlink_metadata(&path).unwrap();
        if about.is_dir() {
            let entries = fs::read_dir(&path).unwrap();
            pending.extend(entries.map(|entry| entry.unwrap().path()));
        }
        let target = fs::read_link(&path).map(|target| target.as_os_str().as_bytes().to_vec());
        let content = target.or_else(|_| fs::read(&path)).unwrap_or_default();
        let facts = (about.mode(), about.mtime(), about.mtime_nsec(), content);
        all.insert(path.strip_prefix(root).unwrap().to_owned(), facts);
    }
    all
}

fn names(directory: &Path) -> Vec<String> {
    let all = describe(directory).into_keys().skip(1);
    all.map(|path| path.display().to_string()).collect()
}

#[test]
fn every_reset_gives_the_modes_links_and_times_of_the_project() {
    let fixture = Fixture::new();
    fixture.write("bin/start", "#!/bin/sh");
    fixture.write("read only", "text");
    fs::write(fixture.root.join(OsStr::from_bytes(b"caf\xe9")), "").unwrap();
    symlink("bin/start", fixture.root.join("link")).unwrap();
    for (path, mode) in [("bin/start", 0o750), ("read only", 0o444)] {
        fs::set_permissions(fixture.root.join(path), Permissions::from_mode(mode)).unwrap();
    }
    let mut expected = describe(&fixture.root);
    expected.remove(Path::new("data"));
    for run in 0..3 {
        let copy = fixture.copy();
        copy.reset().unwrap();
        assert_eq!(describe(&copy.working_directory()), expected, "run {run}");
        fixture.write("data/0/app/bin/start", &format!("changed in run {run}"));
        fixture.write("data/0/app/new", "");
        // The same content with a new time is not an edit.
        fixture.write("bin/start", "#!/bin/sh");
    }
    let displaced = |name| fixture.read(&format!("data/0/app.{name}/bin/start"));
    assert_eq!(displaced("first"), "changed in run 0");
    assert_eq!(displaced("latest"), "changed in run 1");
}

#[test]
fn only_the_files_of_an_instance_that_served_replace_those_of_the_last_one() {
    let fixture = Fixture::new();
    fixture.write("app.py", "code");
    let copy = fixture.copy();
    // An earlier release has left these, and no record.
    fixture.write("data/0/app/rows", "oldest");
    for (rows, record) in [
        ("good", "equal\n"),
        ("half", ""),
        ("changed", byzantine_executor::SERVED_AFTER_DIFFERENCES),
        ("third", ""),
    ] {
        copy.reset_for_replay().unwrap();
        fixture.write("data/0/app/rows", rows);
        fixture.write(&format!("data/0/{SERVED_RECORD}"), record);
    }
    let kept = |name| fixture.read(&format!("data/0/app.{name}/rows"));
    copy.reset_for_replay().unwrap();
    let all = ["first", "latest", "differed", "unserved"].map(kept);
    assert_eq!(all, ["oldest", "good", "changed", "third"]);

    fixture.write("data/0/app/rows", "newer");
    fixture.write(&format!("data/0/{SERVED_RECORD}"), "equal\n");
    // `byz run` ends between the first reset and the start of the app.
    for _ in 0..2 {
        copy.reset_for_replay().unwrap();
    }
    assert_eq!(kept("latest"), "newer");
}

#[test]
fn the_base_logs_and_bytecode_do_not_count_as_written_files() {
    let fixture = Fixture::new();
    fixture.write("app.py", "code");
    let (copy, start) = (fixture.copy(), fixture.root.join("data/start"));
    copy.reset().unwrap();
    let started = File::create(&start).unwrap();
    started.set_modified(std::time::UNIX_EPOCH).unwrap();
    for name in ["app.log", "__pycache__/app.pyc"] {
        fixture.write(&format!("data/0/app/{name}"), "");
    }
    assert_eq!(copy.written_after(&start), None);
    fixture.write("data/0/app/db/rows", "");
    assert_eq!(copy.written_after(&start), Some("db/rows".into()));
}

#[test]
fn an_edit_reaches_the_next_run_but_not_a_restart_within_this_one() {
    let fixture = Fixture::new();
    fixture.write("app.py", "old");
    let copy = fixture.copy();
    fixture.write("app.py", "new");
    copy.reset().unwrap();
    assert_eq!(fixture.read("data/0/app/app.py"), "old");
    fixture.copy().reset().unwrap();
    assert_eq!(fixture.read("data/0/app/app.py"), "new");
    // A switch needs the old file until the edited app has been ready.
    assert_eq!(names(&fixture.root.join("data/base/files")).len(), 2);
    Base::confirm(&fixture.root.join("data")).unwrap();
    fixture.record().unwrap();
    assert_eq!(names(&fixture.root.join("data/base/files")).len(), 1);
}

#[test]
fn an_update_applies_edits_and_keeps_what_the_app_wrote() {
    let fixture = Fixture::new();
    for path in [
        "code",
        "database",
        "deleted",
        "old/code",
        "becomes-directory",
    ] {
        fixture.write(path, "1");
    }
    fixture.write("node_modules/x.js", "1");
    assert!(fixture.copy().update().unwrap().is_empty());
    for path in ["database", "old/upload", "taken"] {
        fixture.write(&format!("data/0/app/{path}"), "app");
    }
    for path in ["deleted", "old", "becomes-directory"] {
        remove_all(&fixture.root.join(path)).unwrap();
    }
    for path in ["code", "database", "taken", "becomes-directory/code"] {
        fixture.write(path, "2");
    }
    let copy = fixture.copy();
    let conflicts = copy.update().unwrap();
    assert_eq!(conflicts, ["database", "taken"].map(PathBuf::from));
    let expected = [
        ("becomes-directory/code", "2"),
        ("code", "2"),
        ("database", "app"),
        ("node_modules/x.js", "1"),
        ("old/upload", "app"),
        ("taken", "app"),
    ];
    for (path, text) in expected {
        assert_eq!(fixture.read(&format!("data/0/app/{path}")), text, "{path}");
    }
    assert_eq!(names(&copy.working_directory()).len(), expected.len() + 2);
    assert!(copy.update().unwrap().is_empty());
}

#[test]
fn the_seed_is_recorded_once_and_goes_where_the_app_keeps_its_data() {
    let mut fixture = Fixture::new();
    fixture.write("code", "");
    fixture.write("../seed/rows", "first");
    fixture.arguments.seed_dir = Some(fixture.root.join("../seed"));
    fixture.copy().reset().unwrap();
    assert_eq!(names(&fixture.root.join("data/0/app")), ["code", "rows"]);
    fixture.write("../seed/rows", "second");
    fixture.layout = Layout::SeparateData;
    let copy = fixture.copy();
    copy.reset().unwrap();
    assert_eq!(names(&copy.working_directory()), ["code"]);
    assert_eq!(names(&copy.data_directory()), ["rows"]);
    assert_eq!(fixture.read("data/0/app/rows"), "first");
}

#[test]
fn a_copy_that_does_not_match_its_digest_is_refused_and_the_next_run_repairs_it() {
    let fixture = Fixture::new();
    fixture.write("code", "right");
    let copy = fixture.copy();
    let stored = names(&fixture.root.join("data/base/files")).remove(0);
    fixture.write(&format!("data/base/files/{stored}"), "wrong");
    assert!(matches!(
        copy.reset(),
        Err(ProjectError::File(FileError::DamagedData { .. }))
    ));
    assert!(!copy.working_directory().exists());
    fixture.copy().reset().unwrap();
    assert_eq!(fixture.read("data/0/app/code"), "right");
}

#[test]
fn dependencies_are_linked_and_data_directories_are_left_out() {
    let fixture = Fixture::new();
    let linked = [
        ".git/HEAD",
        "cache/CACHEDIR.TAG",
        "env/pyvenv.cfg",
        "target/.rustc_info.json",
    ];
    let omitted = [".byzantine/x/secret", "d/service.json", "d/LOCK"];
    for path in linked.iter().chain(&omitted) {
        fixture.write(path, "text");
    }
    fixture.write("../outside", "beside");
    symlink("../outside", fixture.root.join("out")).unwrap();
    let copy = fixture.copy();
    copy.reset().unwrap();
    let expected = [".git", "cache", "env", "out", "target"];
    assert_eq!(names(&copy.working_directory()), expected);
    let directories = [".git", "cache", "env", "target"].map(Path::new);
    assert_eq!(fixture.record().unwrap().linked(), directories);
    assert_eq!(fixture.read("data/0/app/env/pyvenv.cfg"), "text");
    assert_eq!(fixture.read("data/0/app/out"), "beside");
}

#[test]
fn the_walk_follows_no_link_and_continues_after_what_it_leaves_out() {
    let fixture = Fixture::new();
    for path in ["a/__pycache__/x", "a/node_modules/x", "a/z", "b/x"] {
        fixture.write(path, "");
    }
    symlink("..", fixture.root.join("a/loop")).unwrap();
    nix::unistd::mkfifo(&fixture.root.join("a/pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    let (own, source) = (
        fixture.root.join("data"),
        scan::Source::Project { linked: &[] },
    );
    let listing = scan::list(&fixture.root, &own, &source).unwrap();
    let found: Vec<_> = listing.found.iter().map(|it| it.path.as_path()).collect();
    let expected = ["", "a", "a/loop", "a/node_modules", "a/z", "b", "b/x"];
    assert_eq!(found, expected.map(Path::new));
    assert_eq!(listing.skipped, [Path::new("a/pipe")]);
}

#[test]
fn a_project_over_the_limit_is_refused_until_its_large_part_is_linked() {
    let mut fixture = Fixture::new();
    fixture.write("models/weights", "");
    let weights = File::create(fixture.root.join("models/weights")).unwrap();
    weights.set_len(2 << 30).unwrap();
    let message = fixture.record().err().unwrap().to_string();
    assert!(message.contains("more than 1 GiB"), "{message}");
    assert!(message.contains("largest part is models"), "{message}");
    fixture.arguments.link.push("models".into());
    assert_eq!(fixture.record().unwrap().linked(), [Path::new("models")]);
}

#[test]
fn a_record_with_a_path_that_leaves_the_directory_is_corrupt() {
    let fixture = Fixture::new();
    fixture.write("code", "");
    fixture.record().unwrap();
    let record = fixture.read("data/base/record.json");
    for path in ["\"../code\"", "\"/code\"", "\"missing/code\""] {
        fixture.write("data/base/record.json", &record.replace("\"code\"", path));
        let refused = fixture.record();
        assert!(
            matches!(
                refused,
                Err(ProjectError::File(FileError::DamagedData { .. }))
            ),
            "{path}"
        );
    }
}

#[test]
fn an_update_leaves_a_database_and_its_journals_alone() {
    let fixture = Fixture::new();
    fixture.write("open.db", "1");
    fixture.write("closed.db", "1");
    fixture.copy().update().unwrap();
    fixture.write("data/0/app/open.db-wal", "app");
    fixture.write("data/0/app/closed.db", "app");
    fixture.write("open.db", "2");
    fixture.write("closed.db-wal", "2");
    let conflicts = fixture.copy().update().unwrap();
    assert_eq!(conflicts, ["closed.db-wal", "open.db"].map(PathBuf::from));
    assert_eq!(fixture.read("data/0/app/open.db"), "1");
    assert!(!fixture.root.join("data/0/app/closed.db-wal").exists());
}

#[test]
fn the_first_and_the_latest_content_of_an_edited_file_are_kept() {
    let fixture = Fixture::new();
    for content in ["1", "2", "3", "4"] {
        fixture.write("site/db", content);
        fixture.record().unwrap();
    }
    assert_eq!(fixture.read("data/base/replaced/first/site/db"), "1");
    assert_eq!(fixture.read("data/base/replaced/latest/site/db"), "3");
}

/// What the app of a new run finds at these paths.
fn seen<const N: usize>(fixture: &Fixture, paths: [&str; N]) -> [String; N] {
    let copy = fixture.copy();
    copy.reset().unwrap();
    paths.map(|it| fs::read_to_string(copy.working_directory().join(it)).unwrap_or_default())
}

#[test]
fn a_restored_service_has_each_recorded_file_until_the_user_edits_it() {
    let (fixture, paths) = (Fixture::new(), ["uploads/old", "rows.db", "code", "new"]);
    for path in &paths[..3] {
        fixture.write(path, "recorded");
    }
    fixture.record().unwrap();
    Base::mark_restored(&fixture.root.join("data")).unwrap();
    fs::remove_dir_all(fixture.root.join("uploads")).unwrap();
    for path in &paths[1..] {
        fixture.write(path, "checkout");
    }
    for _ in 0..2 {
        let expected = ["recorded", "recorded", "recorded", ""];
        assert_eq!(seen(&fixture, paths), expected);
    }
    assert!(!fixture.root.join("uploads").exists());
    for text in ["edited", "checkout"] {
        fixture.write("code", text);
        assert_eq!(seen(&fixture, paths), ["recorded", "recorded", text, ""]);
    }
    fs::remove_file(fixture.root.join("data/base/restored.json")).unwrap();
    assert_eq!(
        seen(&fixture, paths),
        ["", "checkout", "checkout", "checkout"]
    );
}

#[test]
fn a_restored_service_lacks_each_added_file_until_the_user_edits_it() {
    let (fixture, paths) = (Fixture::new(), ["tool", "steps/2", "steps/3", "web/page"]);
    fixture.write("tool", "recorded");
    fixture.record().unwrap();
    Base::mark_restored(&fixture.root.join("data")).unwrap();
    fs::remove_file(fixture.root.join("tool")).unwrap();
    for path in [&paths[1..], &["tool/main", "web/node_modules/a"]].concat() {
        fixture.write(path, "checkout");
    }
    for _ in 0..2 {
        assert_eq!(seen(&fixture, paths), ["recorded", "", "", ""]);
        assert_eq!(seen(&fixture, ["web/node_modules/a"]), ["checkout"]);
        assert!(!fixture.root.join("data/0/app/steps").exists());
    }
    fixture.write("steps/3", "edited");
    assert_eq!(seen(&fixture, paths), ["recorded", "", "edited", ""]);
}

#[test]
fn a_restored_service_does_not_start_without_a_project() {
    let mut fixture = Fixture::new();
    fixture.write("rows.db", "recorded");
    fixture.record().unwrap();
    Base::mark_restored(&fixture.root.join("data")).unwrap();
    let project = fixture.arguments.project.take();
    fixture.arguments.no_project = true;
    let refused = fixture.record().err();
    assert!(matches!(
        refused,
        Some(ProjectError::RestoredWithoutProject)
    ));
    (fixture.arguments.project, fixture.arguments.no_project) = (project, false);
    assert_eq!(seen(&fixture, ["rows.db"]), ["recorded"]);
    assert!(!fixture.root.join("data/base/restored.json").exists());
}
