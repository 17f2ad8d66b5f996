//! The program in C, running.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::LazyLock;

use tempfile::TempDir;

/// Compiled once, beside the library.
static BUILT: LazyLock<TempDir> = LazyLock::new(|| {
    let directory = tempfile::tempdir().expect("a directory");
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/programs/probe.c");
    let mut compiler = Command::new("cc");
    let compiler = compiler
        .args(["-O2", "-pthread", "-o"])
        .arg(directory.path().join("probe"));
    assert!(
        compiler
            .arg(source)
            .status()
            .expect("a C compiler")
            .success()
    );
    byzantine_determinism::install(&library(&directory)).expect("a file");
    directory
});

fn library(directory: &TempDir) -> PathBuf {
    directory.path().join("libbyzantine.so")
}

/// The program, with that page or as it is.
pub(crate) fn command(page: Option<&Path>, what: &str) -> Command {
    let mut command = Command::new(BUILT.path().join("probe"));
    if let Some(page) = page {
        let provided = byzantine_determinism::environment(&library(&BUILT), page, None);
        command.envs(provided);
    }
    command.arg(what);
    command
}

/// What it says in a run without requests.
pub(crate) fn once(page: Option<&Path>, what: &str) -> String {
    let said = command(page, what)
        .output()
        .expect("the program runs")
        .stdout;
    String::from_utf8(said)
        .expect("it speaks ASCII")
        .trim()
        .to_owned()
}

/// One that answers each line that it gets, and is killed when it goes.
pub(crate) struct Program {
    child: Child,
    to: ChildStdin,
    from: BufReader<ChildStdout>,
}

impl Program {
    /// Gives what it says at its start, too.
    pub(crate) fn start(page: &Path) -> (Self, String) {
        let mut command = command(Some(page), "");
        let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().expect("the program starts");
        let to = child.stdin.take().expect("piped");
        let from = BufReader::new(child.stdout.take().expect("piped"));
        let mut program = Self { child, to, from };
        let first = program.answer();
        (program, first)
    }

    pub(crate) fn ask(&mut self, text: &str) -> String {
        self.to.write_all(text.as_bytes()).expect("it reads");
        self.answer()
    }

    fn answer(&mut self) -> String {
        let mut line = String::new();
        self.from.read_line(&mut line).expect("it answers");
        line.trim().to_owned()
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // Killed as apps are: nothing is left to it.
        let _ended = self.child.kill().and_then(|()| self.child.wait());
    }
}
