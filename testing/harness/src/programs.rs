//! Where the programs under test are: beside the tests, built by the same command.

use std::path::{Path, PathBuf};
use std::process::Command;

/// Names a directory whose programs are tried instead of those beside the tests.
pub const PROGRAMS_VARIABLE: &str = "BYZANTINE_PROGRAMS";

pub fn program(name: &str) -> PathBuf {
    let own = std::env::current_exe().expect("a running program has a path");
    let given = std::env::var_os(PROGRAMS_VARIABLE).map(PathBuf::from);
    let mut paths = given
        .into_iter()
        .chain(own.parent().map(Path::to_owned))
        .chain(profile_directory())
        .map(|directory| directory.join(name));
    let built = paths.find(|path| path.is_file());
    built.unwrap_or_else(|| {
        panic!("the program {name} is not built: run `cargo build --workspace --bins` first")
    })
}

/// The directory of the profile in which Cargo has built this program, such as `target/debug`.
pub fn profile_directory() -> Option<PathBuf> {
    let own = std::env::current_exe().expect("a running program has a path");
    let mut above = own.ancestors();
    let profile = above.find(|path| path.join(".cargo-lock").is_file());
    profile.map(Path::to_owned)
}

pub fn repository() -> &'static Path {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let root = package.ancestors().nth(2);
    root.expect("this package is in testing/ of its workspace")
}

/// What a run of `byz` printed, and how it ended.
#[derive(Debug)]
pub struct Ran {
    /// The exit code; none when a signal ended it.
    pub code: Option<i32>,
    pub output: String,
    pub errors: String,
}

pub fn byz<'a>(arguments: impl IntoIterator<Item = &'a str>) -> Ran {
    let mut command = Command::new(program("byz"));
    command.args(arguments).env("NO_COLOR", "1");
    let output = command.output().expect("byz starts");
    Ran {
        code: output.status.code(),
        output: String::from_utf8_lossy(&output.stdout).into_owned(),
        errors: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}
