//! Compiles the library that is loaded into apps, and the launcher.

use std::path::{Path, PathBuf};
use std::process::Command;

/// The oldest supported version of GCC.
const GCC: u32 = 16;

/// Set by the Dockerfile and for releases, which are compiled on systems with an old glibc.
const OLDER: &str = "BYZANTINE_OLDER_CC";

/// In link order, which decides the order of the constructors and destructors. Do not sort the list:
/// for example, `entry/start.c` draws random bytes, so `random/streams.c` must have run before it.
const SOURCES: &[&str] = &[
    "runtimes/class_file.c",
    "time/clock.c",
    "time/deadlines.c",
    "random/devices.c",
    "files/directories.c",
    "runtimes/dotnet.c",
    "legacy/durations.c",
    "common/elf.c",
    "common/executable.c",
    "entry/exec.c",
    "random/hash_seeds.c",
    "files/inodes.c",
    "common/idle.c",
    "runtimes/java.c",
    "files/readdir.c",
    "runtimes/dlsym.c",
    "network/machine.c",
    "time/monotonic.c",
    "network/resolved_names.c",
    "entry/syscall.c",
    "process/callers.c",
    "files/open.c",
    "runtimes/openssl.c",
    "runtimes/openssl_config.c",
    "common/outbound.c",
    "common/owner.c",
    "common/page.c",
    "process/paths.c",
    "time/polling.c",
    "time/processor_time.c",
    "runtimes/python.c",
    "random/streams.c",
    "common/reader.c",
    "entry/read.c",
    "time/waits.c",
    "files/statfs.c",
    "entry/spawn.c",
    "files/file_times.c",
    "entry/start.c",
    "files/stat.c",
    "process/symbols.c",
    "files/temporary.c",
    "runtimes/threaded_start.c",
    "random/timer_threads.c",
    "common/upstreams.c",
    "process/workers.c",
    "files/write_log.c",
    "files/write.c",
    "common/ip_address.c",
    "network/accept.c",
    "process/real_clock.c",
    "process/shared_page.c",
    "random/getrandom.c",
    "time/python_lock.c",
    "common/refused_writes.c",
    "common/database_variables.c",
    "network/no_proxy.c",
    "common/emptying.c",
    "common/listing.c",
    "common/loopback.c",
    "process/fresh_tmp.c",
    "common/unix_sockets.c",
    "common/watchers.c",
    "timers/activity.c",
    "timers/scheduler.c",
    "timers/stops.c",
    "timers/timers.c",
    "timers/watcher.c",
];

const LAUNCHER_SOURCES: &[&str] = &[
    "../library/common/database_variables.c",
    "../library/common/elf.c",
    "../library/common/emptying.c",
    "../library/common/executable.c",
    "../library/common/idle.c",
    "../library/common/ip_address.c",
    "../library/common/listing.c",
    "../library/common/loopback.c",
    "../library/common/outbound.c",
    "../library/common/owner.c",
    "../library/common/page.c",
    "../library/common/reader.c",
    "../library/common/refused_writes.c",
    "../library/common/unix_sockets.c",
    "../library/common/upstreams.c",
    "../library/common/watchers.c",
    "agent/agent.c",
    "agent/agent_clock.c",
    "agent/agent_go.c",
    "agent/agent_waits.c",
    "agent/getrandom.c",
    "agent/inject.c",
    "agent/provide.c",
    "base.c",
    "command.c",
    "descendants.c",
    "go.c",
    "go_time.c",
    "launch.c",
    "locks.c",
    "main.c",
    "scratch.c",
    "supervise.c",
    "text.c",
];

fn main() {
    println!("cargo::rerun-if-changed=launcher");
    println!("cargo::rerun-if-changed=library");
    println!("cargo::rerun-if-env-changed={OLDER}");
    if std::env::var("CARGO_CFG_TARGET_OS").as_deref() != Ok("linux") {
        println!(
            "cargo::error=Replicas run only on Linux. On this system, `cargo install --locked \
             --path cli` builds the client commands, and `cargo xtask kind load` compiles the \
             images in a container."
        );
        return;
    }
    if !may_be_older() && compiler_version().is_some_and(|it| it < GCC) {
        println!(
            "cargo::error=The C compiler is older than GCC {GCC}. Put GCC {GCC} first on PATH as \
             `cc`, or name it in CC. To build with this one anyway, set {OLDER}=1."
        );
        return;
    }
    let output = PathBuf::from(std::env::var_os("OUT_DIR").expect("cargo sets it"));
    let library = output.join("libbyzantine.so");
    run(compiler(&library)
        .arg("-shared")
        .arg("-Wl,-z,relro,-z,now")
        // Its functions call each other, also in a program that has others of the same name.
        .arg("-Wl,-Bsymbolic")
        .args(SOURCES.iter().map(|name| Path::new("library").join(name))));
    // `library/common/system.h` refuses any other processor.
    let (processor, options): (_, &[_]) = match std::env::var("CARGO_CFG_TARGET_ARCH").as_deref() {
        // Go's signal handlers find the goroutine in this register, also while the launcher's code runs.
        Ok("aarch64") => ("launcher/arm64", &["-ffixed-x28"]),
        _ => ("launcher/x86_64", &[]),
    };
    let sources = LAUNCHER_SOURCES.iter();
    run(compiler(&output.join("byz-launch"))
        .args(["-static-pie", "-ffreestanding", "-Wl,-z,noexecstack"])
        // Go calls into the launcher's code, and expects the vector registers to be preserved.
        .arg("-mgeneral-regs-only")
        .args(options)
        .args(["-I", processor])
        .args(["code.c", "entries.S"].map(|name| Path::new(processor).join(name)))
        .args(sources.map(|name| Path::new("launcher").join(name))));
}

/// Whether this build is exempt from [`GCC`]. Debian's compilers for musl and arm64 are older.
fn may_be_older() -> bool {
    let is = |name, value| std::env::var(name).is_ok_and(|it| it == value);
    is(OLDER, "1") || is("CARGO_CFG_TARGET_ENV", "musl") || is("CARGO_CFG_TARGET_ARCH", "aarch64")
}

/// The C compiler's major version. A compiler that does not run is reported when it is used.
fn compiler_version() -> Option<u32> {
    let mut compiler = cc::Build::new().get_compiler().to_command();
    let version = String::from_utf8(compiler.arg("-dumpversion").output().ok()?.stdout).ok()?;
    version.trim().split('.').next()?.parse().ok()
}

/// The C compiler for the target, set to link no C library. The library finds glibc or musl in the
/// program that loads it, and the launcher needs none.
fn compiler(output: &Path) -> Command {
    let mut build = cc::Build::new();
    // Compilers before GCC 14 know C23 only by its provisional name.
    let standard = if may_be_older() { "gnu2x" } else { "gnu23" };
    build.opt_level(2).pic(true).debug(false).std(standard);
    build
        .flag("-fno-stack-protector")
        .flag("-fvisibility=hidden");
    build.define("_GNU_SOURCE", None);
    // On arm64 GCC would leave atomic operations to a library of its own.
    build.flag_if_supported("-mno-outline-atomics");
    let mut command = build.get_compiler().to_command();
    command.args(["-U_FORTIFY_SOURCE", "-nostdlib", "-o"]);
    command.arg(output);
    command
}

fn run(command: &mut Command) {
    let status = command.status();
    assert!(
        status.is_ok_and(|status| status.success()),
        "A C compiler is needed for the target, and has failed: {command:?}"
    );
}
