//! Starts a test or a program again under `unshare`: a process with threads cannot enter a user
//! namespace.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

/// Mounts that only one process and its descendants see, and that end with them.
///
/// The user keeps their id and gets the capabilities to mount, so for root this equals
/// `--map-root-user`. If another user were mapped to root, `byz` would need root's mount point
/// `/tmp/byzantine-0`, which only one of the two can own.
pub const MOUNTS: Namespace = Namespace {
    options: &["--map-current-user", "--keep-caps", "--mount"],
    inside_variable: "BYZANTINE_IN_OWN_MOUNTS",
    advice: "small volumes need a kernel that allows user namespaces",
};

/// A kind of namespace.
pub struct Namespace {
    /// The options of `unshare`.
    pub(crate) options: &'static [&'static str],
    /// Tells a process that it is the copy in the new namespace.
    pub(crate) inside_variable: &'static str,
    /// For a machine on which `unshare` fails.
    pub(crate) advice: &'static str,
}

impl Namespace {
    /// Runs the calling test in a new namespace, and returns `true` once it has passed there. In
    /// that copy it returns `false`, and the test goes on.
    #[must_use]
    pub fn ran_test(&self) -> bool {
        if self.is_entered() {
            return false;
        }
        self.check().unwrap_or_else(|error| panic!("{error}"));
        let thread = std::thread::current();
        let test = thread.name().expect("a test's thread has its name");
        let mut copy = self.this_program();
        copy.args(["--exact", "--include-ignored", "--nocapture", test]);
        let output = copy.output().expect("unshare starts");
        let printed = [output.stdout, output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed);
        print!("{printed}");
        assert!(output.status.success(), "{test} failed in its namespace");
        assert!(printed.contains("1 passed"), "there is no test {test}");
        true
    }

    /// Starts this program again in a new namespace, with the same arguments, unless it is in one.
    pub fn enter(&self) -> Result<(), String> {
        if self.is_entered() {
            return Ok(());
        }
        self.check()?;
        let error = self.this_program().args(std::env::args_os().skip(1)).exec();
        Err(format!("cannot run `unshare`: {error}"))
    }

    /// A command that runs `program` in a new namespace.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("unshare");
        command.args(self.options).arg(program);
        command.env(self.inside_variable, "1");
        command
    }

    /// Fails if this machine cannot create such a namespace.
    pub fn check(&self) -> Result<(), String> {
        let cause = match self.command("true").output() {
            Ok(output) if output.status.success() => return Ok(()),
            Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
            Err(error) => format!("cannot run `unshare`: {error}"),
        };
        Err(format!("{cause}; {}", self.advice))
    }

    fn is_entered(&self) -> bool {
        std::env::var_os(self.inside_variable).is_some()
    }

    fn this_program(&self) -> Command {
        self.command(std::env::current_exe().expect("a running program has a path"))
    }
}
