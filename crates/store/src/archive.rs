//! The contents of a stopped replica's volume as a tar stream.

mod times;

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Component, Path, PathBuf};

use sha2::{Digest as _, Sha256};

/// The file system's own directory, which only root can read.
const LOST_AND_FOUND: &str = "lost+found";

/// Holds what is unpacked until all of it is known to be intact.
const STAGING: &str = ".byzantine-restore";

/// Writes the files, directories and links under `root`. Returns the stream's SHA-256 in
/// hexadecimal.
///
/// # Errors
/// If a file cannot be read, or the stream cannot be written.
pub fn export(root: &Path, output: impl Write) -> io::Result<String> {
    let mut archive = tar::Builder::new(Hashed::new(output));
    archive.follow_symlinks(false);
    let top = contents(root)?.into_iter();
    let mut pending: Vec<_> = top.map(PathBuf::from).collect();
    let mut linked = HashMap::new();
    while let Some(name) = pending.pop() {
        let path = root.join(&name);
        let named = |error: io::Error| at(&path, &error);
        let metadata = fs::symlink_metadata(&path).map_err(named)?;
        let kind = metadata.file_type();
        // The digest of a snapshot covers its hard links.
        if kind.is_file() && metadata.nlink() > 1 {
            let first = linked.entry(metadata.ino()).or_insert_with(|| name.clone());
            if *first != name {
                let mut header = tar::Header::new_gnu();
                header.set_metadata(&metadata);
                header.set_entry_type(tar::EntryType::Link);
                header.set_size(0);
                archive
                    .append_link(&mut header, &name, first)
                    .map_err(named)?;
                continue;
            }
        }
        // Sockets and pipes hold no data.
        if kind.is_dir() || kind.is_file() || kind.is_symlink() {
            times::append(&mut archive, &metadata).map_err(named)?;
            archive.append_path_with_name(&path, &name).map_err(named)?;
        }
        if kind.is_dir() {
            pending.extend(entries(&path)?.into_iter().map(|it| name.join(it)));
        }
    }
    let mut output = archive.into_inner()?;
    output.flush()?;
    Ok(output.digest())
}

/// Unpacks a stream with that SHA-256 into an empty `root`. A stream with another digest leaves it
/// empty.
pub fn import(root: &Path, input: impl Read, sha256: &str) -> io::Result<()> {
    if let Some(name) = contents(root)?.first() {
        let why = format!("it is not empty: it holds {}", name.display());
        return Err(io::Error::new(ErrorKind::AlreadyExists, why));
    }
    let staging = root.join(STAGING);
    fs::create_dir(&staging)?;
    if let Err(error) = unpack(&staging, input, sha256) {
        // The cause matters more than a failure to clean up.
        let _ = fs::remove_dir_all(&staging);
        return Err(error);
    }
    let volume = File::open(root)?;
    nix::unistd::syncfs(&volume)?;
    for name in entries(&staging)? {
        fs::rename(staging.join(&name), root.join(&name))?;
    }
    fs::remove_dir(&staging)?;
    volume.sync_all()
}

/// Unpacks in place, and leaves what it has written after an error.
pub fn unpack(directory: &Path, input: impl Read, sha256: &str) -> io::Result<()> {
    if receive(directory, input)? == sha256 {
        return Ok(());
    }
    let why = "the stream is truncated or corrupt: its SHA-256 differs";
    Err(io::Error::new(ErrorKind::InvalidData, why))
}

/// Unpacks in place, and returns the stream's SHA-256 for the caller to compare.
pub fn receive(directory: &Path, input: impl Read) -> io::Result<String> {
    let mut archive = tar::Archive::new(Hashed::new(input));
    archive.set_preserve_permissions(true);
    let mut directories = Vec::new();
    for entry in archive.entries()? {
        let entry = entry?;
        if entry.header().entry_type().is_dir() {
            directories.push(entry);
        } else {
            unpack_entry(directory, entry)?;
        }
    }
    // A directory gets its mode and time after everything in it.
    directories.sort_by(|one, other| other.path_bytes().cmp(&one.path_bytes()));
    for entry in directories {
        unpack_entry(directory, entry)?;
    }
    let mut rest = archive.into_inner();
    io::copy(&mut rest, &mut io::sink())?;
    Ok(rest.digest())
}

/// Copies what is under `from` into the directory `to`, as an export and an import would.
pub fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let (input, output) = io::pipe()?;
    std::thread::scope(|scope| {
        let exporting = scope.spawn(|| export(from, io::BufWriter::new(output)));
        let received = receive(to, input);
        let exported = exporting.join().expect("an export does not panic");
        received.and(exported).map(drop)
    })
}

fn unpack_entry(directory: &Path, mut entry: tar::Entry<'_, impl Read>) -> io::Result<()> {
    let time = times::recorded(&mut entry)?;
    let is_unpacked = entry.unpack_in(directory)?;
    let Some(time) = time.filter(|_| is_unpacked) else {
        return Ok(());
    };
    // The library has used the same components, and has checked that they stay in the directory.
    let name = entry.path()?;
    let parts = name
        .components()
        .filter(|it| matches!(it, Component::Normal(_)));
    let path = directory.join(parts.collect::<PathBuf>());
    byzantine_files::set_times(&path, time.tv_sec(), time.tv_nsec())
        .map_err(|error| at(&path, &error))
}

/// What a volume holds at its top.
fn contents(root: &Path) -> io::Result<Vec<OsString>> {
    let mut names = entries(root)?;
    names.retain(|name| name != LOST_AND_FOUND);
    Ok(names)
}

fn entries(directory: &Path) -> io::Result<Vec<OsString>> {
    let names = fs::read_dir(directory).and_then(|all| {
        all.map(|entry| Ok(entry?.file_name()))
            .collect::<io::Result<Vec<_>>>()
    });
    let mut names = names.map_err(|error| at(directory, &error))?;
    names.sort();
    Ok(names)
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// A stream that hashes what passes through it.
struct Hashed<T> {
    stream: T,
    hasher: Sha256,
}

impl<T> Hashed<T> {
    fn new(stream: T) -> Self {
        let hasher = Sha256::new();
        Self { stream, hasher }
    }

    fn digest(self) -> String {
        hex::encode(self.hasher.finalize())
    }
}

impl<T: Read> Read for Hashed<T> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.stream.read(buffer)?;
        self.hasher.update(&buffer[..count]);
        Ok(count)
    }
}

impl<T: Write> Write for Hashed<T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.stream.write(bytes)?;
        self.hasher.update(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt as _, symlink};
    use std::os::unix::net::UnixListener;

    use nix::fcntl::AT_FDCWD;
    use nix::sys::stat::{UtimensatFlags, utimensat};
    use nix::sys::time::TimeSpec;

    use super::*;

    fn exported() -> (Vec<u8>, String) {
        let volume = tempfile::tempdir().unwrap();
        let path = |name: &str| volume.path().join(name);
        for directory in ["keys", "data/empty", LOST_AND_FOUND] {
            fs::create_dir_all(path(directory)).unwrap();
        }
        fs::write(path("keys/vote.key"), "private").unwrap();
        fs::set_permissions(path("keys/vote.key"), fs::Permissions::from_mode(0o600)).unwrap();
        let sparse = File::create(path("data/sparse")).unwrap();
        sparse.set_len(1 << 20).unwrap();
        symlink("/elsewhere", path("link")).unwrap();
        fs::hard_link(path("data/sparse"), path("data/twin")).unwrap();
        let _socket = UnixListener::bind(path("socket")).unwrap();
        let mut stream = Vec::new();
        let sha256 = export(volume.path(), &mut stream).unwrap();
        (stream, sha256)
    }

    #[test]
    fn a_volume_comes_back_with_modes_and_links() {
        let ((stream, sha256), volume) = (exported(), tempfile::tempdir().unwrap());
        let path = |name: &str| volume.path().join(name);
        import(volume.path(), &stream[..], &sha256).unwrap();
        assert_eq!(entries(volume.path()).unwrap(), ["data", "keys", "link"]);
        assert_eq!(fs::read(path("keys/vote.key")).unwrap(), b"private");
        let mode = fs::metadata(path("keys/vote.key")).unwrap().permissions();
        assert_eq!(mode.mode() & 0o777, 0o600);
        assert_eq!(fs::read(path("data/sparse")).unwrap(), vec![0; 1 << 20]);
        assert_eq!(
            fs::read_link(path("link")).unwrap(),
            Path::new("/elsewhere")
        );
        assert!(path("data/empty").is_dir());
        let inode = |name: &str| fs::metadata(path(name)).unwrap().ino();
        assert_eq!(inode("data/twin"), inode("data/sparse"));

        let error = import(volume.path(), &stream[..], &sha256).unwrap_err();
        assert_eq!(error.to_string(), "it is not empty: it holds data");
    }

    /// Seconds and nanoseconds.
    type Time = (i64, i64);

    /// Entries of each kind, with their times.
    fn dated() -> (tempfile::TempDir, Vec<(String, Time)>) {
        let (volume, long) = (tempfile::tempdir().unwrap(), "n".repeat(200));
        let path = |name: &str| volume.path().join(name);
        fs::create_dir_all(path("top/inner")).unwrap();
        symlink("file", path("link")).unwrap();
        for name in ["file", "top/inner/file", "zero", "early", "whole", &long] {
            fs::write(path(name), name).unwrap();
        }
        File::create(path("sparse"))
            .unwrap()
            .set_len(1 << 20)
            .unwrap();
        let times = [
            ("file", (1_700_000_000, 123_000_000)),
            ("link", (1_700_000_001, 1)),
            ("top", (1_700_000_002, 999_999_999)),
            ("top/inner", (1_700_000_003, 30)),
            ("top/inner/file", (1_700_000_004, 400)),
            ("sparse", (1_700_000_005, 5)),
            (&long, (1_700_000_006, 6)),
            ("whole", (1_700_000_007, 0)),
            ("zero", (0, 0)),
            ("early", (-1, 250_000_000)),
        ];
        for (name, (seconds, nanoseconds)) in times {
            let (time, flags) = (
                TimeSpec::new(seconds, nanoseconds),
                UtimensatFlags::NoFollowSymlink,
            );
            utimensat(AT_FDCWD, &path(name), &time, &time, flags).unwrap();
        }
        let times = times.map(|(name, time)| (name.to_owned(), time));
        (volume, times.into())
    }

    fn modified(path: &Path) -> Time {
        let about = fs::symlink_metadata(path).unwrap();
        (about.mtime(), about.mtime_nsec())
    }

    #[test]
    fn modification_times_come_back_exactly() {
        let ((volume, times), mut stream) = (dated(), Vec::new());
        let sha256 = export(volume.path(), &mut stream).unwrap();
        let restored = tempfile::tempdir().unwrap();
        import(restored.path(), &stream[..], &sha256).unwrap();
        for (name, time) in times {
            assert_eq!(modified(&restored.path().join(&name)), time, "{name}");
        }
    }

    /// Earlier releases write and read with the library's own functions.
    #[test]
    fn streams_are_exchanged_with_earlier_releases_in_whole_seconds() {
        let ((volume, times), mut new) = (dated(), Vec::new());
        export(volume.path(), &mut new).unwrap();
        let mut old = tar::Builder::new(Vec::new());
        old.follow_symlinks(false);
        old.append_dir_all("", volume.path()).unwrap();
        let old = old.into_inner().unwrap();

        let [by_old, by_new] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        tar::Archive::new(&new[..]).unpack(&by_old).unwrap();
        import(by_new.path(), &old[..], &hex::encode(Sha256::digest(&old))).unwrap();
        for restored in [by_old.path(), by_new.path()] {
            assert_eq!(entries(restored).unwrap(), entries(volume.path()).unwrap());
            for (name, (seconds, _)) in times.iter().filter(|(_, time)| time.0 > 0) {
                assert_eq!(modified(&restored.join(name)), (*seconds, 0), "{name}");
            }
        }
    }

    #[test]
    fn a_truncated_or_changed_stream_leaves_the_volume_empty() {
        let ((stream, sha256), mut random) = (exported(), fastrand::Rng::with_seed(1));
        let volume = tempfile::tempdir().unwrap();
        fs::create_dir(volume.path().join(LOST_AND_FOUND)).unwrap();
        for round in 0..100 {
            let (mut broken, place) = (stream.clone(), random.usize(..stream.len()));
            match round % 3 {
                0 => broken.truncate(place),
                1 => broken.truncate(place / 512 * 512),
                _ => broken[place] ^= random.u8(1..),
            }
            import(volume.path(), &broken[..], &sha256).unwrap_err();
            assert_eq!(entries(volume.path()).unwrap(), [LOST_AND_FOUND]);
        }
    }
}
