//! What the tests share.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::OnceLock;

use byzantine_determinism::Behavior;
use byzantine_test_support::eventually;

use crate::replica::Replica;

pub(crate) const IS_ARM64: bool = cfg!(target_arch = "aarch64");

/// That behavior version, or on arm64 the first in which the launcher serves programs.
/// Old data: services of earlier versions exist on both architectures.
pub(crate) fn served(behavior: Behavior) -> Behavior {
    if IS_ARM64 {
        behavior.max(Behavior::V7)
    } else {
        behavior
    }
}

pub(crate) fn launcher() -> &'static Path {
    static PATH: OnceLock<PathBuf> = OnceLock::new();
    PATH.get_or_init(|| {
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("byz-launch");
        byzantine_determinism::install_launcher(&path).unwrap();
        path
    })
}

pub(crate) fn source(name: &str) -> PathBuf {
    let apps = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/launcher/apps");
    apps.join(name)
}

/// Runs a compiler, to which `-o FILE` and then the sources are added.
pub(crate) fn build(mut compiler: Command, name: &str, sources: &[&str]) -> PathBuf {
    // A process that is forked while the launcher is being written would keep it busy.
    let output = launcher().with_file_name(format!("launcher-{name}"));
    compiler.current_dir(source("")).arg("-o").arg(&output);
    let status = compiler.args(sources).status();
    assert!(
        status.as_ref().is_ok_and(std::process::ExitStatus::success),
        "{compiler:?}: {status:?}; .ci/run installs the compilers"
    );
    output
}

/// A command that starts a program through the launcher, with the replica's environment.
pub(crate) fn launched(replica: &Replica, program: impl AsRef<Path>) -> Command {
    let mut command = replica.command(launcher());
    command.arg("--").arg(program.as_ref());
    command
}

/// The same as a restricted pod would run it, or in a pod whose seccomp profile denies a call.
pub(crate) fn confined(replica: &Replica, profile: &str, program: &Path) -> Command {
    static CONFINE: OnceLock<PathBuf> = OnceLock::new();
    let confine = CONFINE.get_or_init(|| {
        let mut compiler = Command::new("cc");
        compiler.arg("-static");
        build(compiler, "confine", &["confine.c"])
    });
    // The target directory may be closed to the other user.
    fs::set_permissions(replica.path(""), Permissions::from_mode(0o755)).unwrap();
    let mut command = replica.command(confine);
    let (launcher, app) = (replica.path("byz-launch"), replica.path("app"));
    let mut copy = Command::new("sh");
    copy.args(["-c", "cp \"$0\" \"$1\" && cp \"$2\" \"$3\""]);
    copy.args([self::launcher(), &launcher, program, &app]);
    assert!(copy.status().unwrap().success());
    command.arg(profile).arg(launcher).arg("--").arg(app);
    command
}

/// The exit code and standard error of a program that gets no input.
pub(crate) fn outcome(command: &mut Command) -> (Option<i32>, String) {
    let output = command.output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    (output.status.code(), stderr)
}

/// The warning that the launcher has left for the sidecar.
pub(crate) fn recorded(replica: &Replica) -> String {
    fs::read_to_string(replica.path("page.warning")).unwrap()
}

/// A child that is killed when the test ends.
pub(crate) struct Process(pub(crate) Child);

impl Process {
    pub(crate) fn exit_code(&mut self) -> Option<i32> {
        eventually("the exit", || self.0.try_wait().unwrap()).code()
    }

    pub(crate) fn terminate(&self) {
        let script = format!("kill -TERM {}", self.0.id());
        let status = Command::new("sh").args(["-c", &script]).status();
        assert!(status.unwrap().success());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}
