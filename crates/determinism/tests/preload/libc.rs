//! Compiles the test apps for each C library.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// Names the root directory of glibc 2.28, with its headers.
const SYSROOT: &str = "BYZANTINE_OLD_GLIBC";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Libc {
    Host,
    OldGlibc,
    Musl,
}

impl Libc {
    /// The test app, linked with this C library.
    pub(crate) fn app(self) -> &'static Path {
        static BUILT: [OnceLock<PathBuf>; 3] = [const { OnceLock::new() }; 3];
        BUILT[self as usize].get_or_init(|| {
            let sources = [
                "main.c",
                "files.c",
                "identity.c",
                "machine.c",
                "randomness.c",
                "receiving.c",
                "threads.c",
                "timing.c",
                "waiting.c",
                "workers.c",
            ];
            compile(self.compiler(), &sources, &format!("app-{self:?}"))
        })
    }

    fn compiler(self) -> Command {
        let mut compiler = Command::new(if self == Self::Musl { "musl-gcc" } else { "cc" });
        if self == Self::OldGlibc {
            let root = std::env::var(SYSROOT).unwrap_or_else(|_| {
                panic!(
                    "set {SYSROOT} to the sysroot of conda-forge's sysroot_linux-64=2.28, as \
                     .ci/run does"
                )
            });
            compiler.args([
                format!("--sysroot={root}"),
                format!("-B{root}/usr/lib64"),
                format!("-L{root}/usr/lib64"),
                format!("-Wl,--dynamic-linker={root}/lib64/ld-linux-x86-64.so.2"),
                format!("-Wl,--disable-new-dtags,-rpath,{root}/lib64"),
            ]);
        }
        compiler
    }
}

/// A statically linked entrypoint.
pub(crate) fn launcher() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| {
        let mut compiler = Command::new("cc");
        compiler.arg("-static");
        compile(compiler, &["launcher.c"], "launcher")
    })
}

/// A program that stops at a memory error or undefined behavior.
pub(crate) fn sanitized(name: &str) -> PathBuf {
    let mut compiler = Command::new("cc");
    compiler.args(["-fsanitize=address,undefined", "-fno-sanitize-recover=all"]);
    compile(compiler, &[name], &name.replace(".c", "-sanitized"))
}

pub(crate) fn source(name: &str) -> PathBuf {
    let apps = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/preload/apps");
    apps.join(name)
}

pub(crate) fn compile(mut compiler: Command, sources: &[&str], name: &str) -> PathBuf {
    let output = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("preload-{name}"));
    // Another test process may be running the previous build.
    let fresh = output.with_extension(std::process::id().to_string());
    compiler.args([
        "-O1",
        "-w",
        "-D_GNU_SOURCE",
        "-U_FORTIFY_SOURCE",
        "-pthread",
        "-o",
    ]);
    compiler.arg(&fresh);
    let status = compiler.args(sources.iter().copied().map(source)).status();
    assert!(
        status.as_ref().is_ok_and(std::process::ExitStatus::success),
        "{compiler:?}: {status:?}; .ci/run installs the compilers"
    );
    std::fs::rename(fresh, &output).expect("the compiler wrote it");
    output
}
