use std::fs::{self, Permissions};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

use byzantine_consensus::Sequence;
use byzantine_proof::Digest;
use nix::sys::stat::Mode;
use serde_json::json;
use tempfile::{TempDir, tempdir};

use super::super::{DirectorySnapshots, RestartPoint};
use super::*;
use crate::archive;

fn token() -> Token {
    Token::new(b"secret", Digest::of(b"subject"))
}

fn directory(files: &[(&str, &str)]) -> TempDir {
    let root = tempdir().unwrap();
    for (path, text) in files {
        let path = root.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    root
}

fn digest(root: &Path) -> Digest {
    Source::directory(root).unwrap().digest()
}

fn served(source: Source) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || serve(&listener, source, token()));
    address
}

fn remote(root: &Path) -> Remote {
    Remote::open(served(Source::directory(root).unwrap()), token()).unwrap()
}

#[test]
fn a_seed_is_copied_whole_and_damage_is_noticed() {
    let large = "x".repeat(1_200_000);
    let origin = directory(&[("a/b/large", &large), ("empty", ""), ("small", "1")]);
    symlink("/etc/passwd", origin.path().join("link")).unwrap();
    let (home, wanted) = (tempdir().unwrap(), digest(origin.path()));
    let seed = Seed::new(home.path(), wanted);
    assert!(seed.open().is_none());
    seed.fetch(&remote(origin.path())).unwrap();
    assert_eq!(digest(&home.path().join("files")), wanted);

    let small = home.path().join("files/small");
    fs::set_permissions(&small, Permissions::from_mode(0o666)).unwrap();
    assert!(seed.open().is_some(), "a mode is repaired");
    fs::write(&small, "2").unwrap();
    assert!(seed.open().is_none());
    seed.fetch(&remote(origin.path())).unwrap();
    assert!(seed.open().is_some());
}

#[test]
fn a_seed_with_named_pipes_is_intact_after_a_backup_and_a_restore() {
    let origin = directory(&[("locked/file", "1")]);
    for pipe in ["pipe", "locked/pipe"] {
        nix::unistd::mkfifo(&origin.path().join(pipe), Mode::S_IRWXU).unwrap();
    }
    fs::set_permissions(origin.path().join("locked"), Permissions::from_mode(0o555)).unwrap();
    let (home, wanted) = (tempdir().unwrap(), digest(origin.path()));
    let seed = Seed::new(home.path(), wanted);
    seed.fetch(&remote(origin.path())).unwrap();

    let (mut stream, restored) = (Vec::new(), tempdir().unwrap());
    let sha256 = archive::export(home.path(), &mut stream).unwrap();
    archive::import(restored.path(), &stream[..], &sha256).unwrap();
    assert!(Seed::new(restored.path(), wanted).open().is_some());
    assert_eq!(digest(&restored.path().join("files")), wanted);
}

#[test]
fn a_source_responds_only_to_its_token() {
    let origin = directory(&[("a", "1")]);
    let address = served(Source::directory(origin.path()).unwrap());
    let other_copy = Token::new(b"secret", Digest::of(b"another subject"));
    assert!(Remote::open(address, other_copy).is_err());
    for seed in 0..50 {
        let mut random = fastrand::Rng::with_seed(seed);
        let bytes: Vec<u8> = (0..32).map(|_| random.u8(..)).collect();
        let mut stream = TcpStream::connect(address).unwrap();
        stream.write_all(&bytes).unwrap();
        assert_eq!(stream.read(&mut [0]).unwrap(), 0, "seed {seed}");
    }
    assert!(Remote::open(address, token()).is_ok());
}

#[test]
fn a_failed_download_leaves_the_volume_as_it_was() {
    let (volume, new) = (directory(&[("a", "old")]), directory(&[("a", "new")]));
    let (original, remote) = (digest(volume.path()), remote(new.path()));
    fs::write(new.path().join("a"), "bad").unwrap();
    let replacement = Replacement::new(volume.path());
    let error = replacement.run(&remote, original).unwrap_err();
    assert!(error.to_string().contains("a differs"), "{error}");
    assert!(!replacement.resume().unwrap());
    assert_eq!(fs::read(volume.path().join("a")).unwrap(), b"old");
}

#[test]
fn a_replacement_completes_after_an_interruption_at_any_step() {
    let new = directory(&[("both", "new"), ("d/added", "1"), ("gone/now", "a file")]);
    for steps in 0.. {
        let volume = directory(&[("both", "old"), ("d/removed", "2"), ("gone", "3")]);
        let original = digest(volume.path());
        let first = Replacement::new(volume.path());
        assert!(first.stage(&remote(new.path()), original).unwrap());
        let unfinished = (0..steps).all(|_| first.step().unwrap());

        let second = Replacement::new(volume.path());
        if !second.resume().unwrap() {
            assert!(!second.stage(&remote(new.path()), original).unwrap());
        }
        assert_eq!(digest(volume.path()), digest(new.path()), "after {steps}");
        if !unfinished {
            assert_eq!(steps, 9);
            break;
        }
    }
}

#[test]
fn files_that_changed_after_the_adoption_are_kept() {
    let (volume, new) = (directory(&[("a", "old")]), directory(&[("a", "new")]));
    let original = digest(volume.path());
    fs::write(volume.path().join("stray"), "write").unwrap();
    let kept = format!(
        ".byzantine-original-{:.8}",
        digest(volume.path()).to_string()
    );
    let replacement = Replacement::new(volume.path());
    replacement.run(&remote(new.path()), original).unwrap();
    assert!(!replacement.stage(&remote(new.path()), original).unwrap());
    let read = |path: &str| fs::read_to_string(volume.path().join(path)).unwrap();
    assert_eq!(
        [read("a"), read(&format!("{kept}/stray"))],
        ["new", "write"]
    );
}

#[test]
fn a_snapshot_is_served_on_top_of_its_base() {
    let (base, home) = (
        directory(&[("kept", "1"), ("removed", "2")]),
        directory(&[]),
    );
    let state = home.path().join("state");
    let settings = json!({
        "roots": [{"name": "data", "path": state, "base": base.path()}],
        "control": home.path().join("control"),
        "displaced": home.path().join("displaced"),
    });
    let settings = serde_json::from_value(settings).unwrap();
    let store = DirectorySnapshots::open(home.path(), &settings).unwrap();
    store.restore().unwrap();
    fs::remove_file(state.join("removed")).unwrap();
    fs::write(state.join("added"), "3").unwrap();
    let point = RestartPoint {
        sequence: Sequence(1),
        ordinal: 1,
        time: 1000,
    };
    let snapshot = store.export(point).unwrap().digest();

    let open = |digest| Source::snapshot(Source::directory(base.path())?, home.path(), digest);
    assert!(matches!(open(Digest::of(b"")), Err(CopyError::NoSnapshot)));
    let remote = Remote::open(served(open(snapshot).unwrap()), token()).unwrap();
    let replacement = Replacement::new(base.path());
    replacement.run(&remote, digest(base.path())).unwrap();
    let read = |path: &str| fs::read_to_string(base.path().join(path)).ok();
    let found = ["kept", "removed", "added"].map(read);
    assert_eq!(found, [Some("1".to_owned()), None, Some("3".to_owned())]);
}
