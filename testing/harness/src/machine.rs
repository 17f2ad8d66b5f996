//! The sidecars' clocks, links and unsynced writes, through the preloaded library in `machine.c`.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::UNIX_EPOCH;

const REPLICAS: [u8; 4] = [0, 1, 2, 3];

/// One for each replica, and one for clients.
const CLOCKS: usize = REPLICAS.len() + 1;

/// One for each ordered pair of replicas. They follow the clocks in the same file.
const LINKS: usize = REPLICAS.len() * REPLICAS.len();

const LIBRARY: &str = "machine.so";

pub struct Machine {
    directory: PathBuf,
    /// Seconds ahead of the real time.
    shifts: [i64; CLOCKS],
}

pub fn compile(directory: &Path) -> Result<PathBuf, String> {
    let (source, library) = (directory.join("machine.c"), directory.join(LIBRARY));
    let mut command = Command::new("cc");
    command
        .args(["-shared", "-fPIC", "-O1", "-o"])
        .args([&library, &source]);
    command.args(["-ldl", "-lpthread"]);
    match fs::write(&source, include_str!("machine.c")).and_then(|()| command.status()) {
        Ok(status) if status.success() => Ok(library),
        other => Err(format!(
            "cannot compile machine.c: {other:?}; install a C compiler as `cc`"
        )),
    }
}

/// Preloads the library into a command and all that it starts.
pub fn install(
    command: &mut Command,
    library: &Path,
    directory: &Path,
    undo: bool,
) -> io::Result<()> {
    create_clocks(directory)?;
    command.envs(variables(library, directory));
    if undo {
        command.env("CHAOS_UNDO", "1");
        for replica in REPLICAS {
            fs::create_dir(directory.join(format!("undo-{replica}")))?;
        }
    }
    Ok(())
}

fn create_clocks(directory: &Path) -> io::Result<()> {
    fs::write(directory.join("clocks"), [0; (CLOCKS + LINKS) * 8])
}

fn variables(library: &Path, directory: &Path) -> [(&'static str, PathBuf); 2] {
    [
        ("LD_PRELOAD", library.into()),
        ("CHAOS_MACHINE", directory.into()),
    ]
}

/// The regular files below a directory, in a fixed order. What vanishes meanwhile is left out.
pub fn files_below(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => files.extend(files_below(&entry.path())),
            Ok(kind) if kind.is_file() => files.push(entry.path()),
            _ => {}
        }
    }
    files.sort();
    files
}

impl Machine {
    pub fn new(directory: &Path) -> Self {
        Self {
            directory: directory.to_owned(),
            shifts: [0; CLOCKS],
        }
    }

    /// A machine in an empty directory, for a service that is started [on it](crate::Launch::on).
    pub fn preloaded(directory: &Path) -> Self {
        compile(directory).expect("the machine's library compiles");
        create_clocks(directory).expect("the directory is writable");
        Self::new(directory)
    }

    pub(crate) fn variables(&self) -> [(&'static str, PathBuf); 2] {
        variables(&self.directory.join(LIBRARY), &self.directory)
    }

    /// Sets all clocks to so much after the one that is furthest ahead.
    pub fn advance(&mut self, seconds: i64) {
        self.shifts = [self.shifts.into_iter().max().unwrap_or(0) + seconds; CLOCKS];
        self.publish();
    }

    pub fn skew(&mut self, replicas: &[u8], seconds: i64) {
        for replica in replicas {
            self.shifts[usize::from(*replica)] += seconds;
        }
        self.publish();
    }

    /// Cuts exactly those links, from one replica to another, for which `port` gives the latter's.
    pub fn cut(&self, port: impl Fn(u8, u8) -> Option<u16>) {
        let ports = REPLICAS.map(|from| REPLICAS.map(|to| port(from, to).map_or(0, i64::from)));
        self.write(CLOCKS, ports.as_flattened());
    }

    fn publish(&self) {
        self.write(0, &self.shifts);
    }

    fn write(&self, place: usize, values: &[i64]) {
        let file = File::options()
            .write(true)
            .open(self.directory.join("clocks"));
        let bytes: Vec<_> = values.iter().flat_map(|it| it.to_ne_bytes()).collect();
        let written = file.and_then(|it| it.write_all_at(&bytes, 8 * place as u64));
        written.expect("the clocks' file is writable");
    }

    /// Returns each file of a stopped sidecar to what it held at its last sync.
    pub fn lose_unsynced(&self, replica: u8, ledger: &Path) -> io::Result<()> {
        let logs = self.directory.join(format!("undo-{replica}"));
        for path in files_below(ledger) {
            let about = fs::metadata(&path)?;
            let born = about
                .created()
                .ok()
                .and_then(|it| it.duration_since(UNIX_EPOCH).ok());
            let log = logs.join(format!(
                "{}-{}",
                about.ino(),
                born.unwrap_or_default().as_nanos()
            ));
            if about.len() > 0 && log.exists() {
                undo(&File::options().write(true).open(path)?, &fs::read(&log)?)?;
                fs::remove_file(log)?;
            }
        }
        Ok(())
    }
}

fn undo(file: &File, mut log: &[u8]) -> io::Result<()> {
    let entries: Vec<_> = std::iter::from_fn(|| next_entry(&mut log)).collect();
    for (size, offset, bytes) in entries.into_iter().rev() {
        file.write_all_at(bytes, offset)?;
        file.set_len(size)?;
    }
    Ok(())
}

/// The write of an entry that is cut off has not begun.
fn next_entry<'a>(log: &mut &'a [u8]) -> Option<(u64, u64, &'a [u8])> {
    let mut number = || Some(u64::from_ne_bytes(log.split_off(..8)?.try_into().ok()?));
    let (size, offset, length) = (number()?, number()?, number()?);
    Some((
        size,
        offset,
        log.split_off(..usize::try_from(length).ok()?)?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The library takes this script for a sidecar by its arguments.
    const SCRIPT: &str = "import os, sys, time
os.chdir(os.path.dirname(sys.argv[2]) + '/ledger')
kept, lost = (os.open(name, os.O_WRONLY | os.O_CREAT) for name in ('synced', 'unsynced'))
os.write(kept, b'first')
os.fdatasync(kept)
os.pwrite(kept, b'XY', 1)
os.write(kept, b' second')
os.pwrite(kept, b'Z', 2)
os.write(lost, b'never synced')
print(int(time.time()))";

    #[test]
    fn a_sidecar_has_a_shifted_clock_and_loses_only_unsynced_writes() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path().canonicalize().unwrap();
        let ledger = directory.join("data/replica-2/ledger");
        fs::create_dir_all(&ledger).unwrap();
        fs::write(directory.join("sidecar"), SCRIPT).unwrap();
        let mut command = Command::new("python3");
        command
            .args(["sidecar", "--config"])
            .arg(ledger.with_file_name("sidecar.json"));
        install(
            &mut command,
            &compile(&directory).unwrap(),
            &directory,
            true,
        )
        .unwrap();
        let mut machine = Machine::new(&directory);
        machine.skew(&[2], 1_000_000);
        let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
        let output = command.current_dir(&directory).output().unwrap();
        let seen: u64 = String::from_utf8_lossy(&output.stdout)
            .trim()
            .parse()
            .unwrap();
        assert!(seen >= now + 1_000_000);
        let read = |name| fs::read_to_string(ledger.join(name)).unwrap();
        assert_eq!(read("synced"), "fXZst second");
        machine.lose_unsynced(2, &ledger).unwrap();
        assert_eq!([read("synced"), read("unsynced")], ["first", ""]);
    }
}
