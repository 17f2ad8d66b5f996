//! The machine and the build that a figure comes from.

use std::process::Command;

use nix::sys::statfs::{TMPFS_MAGIC, statfs};

use byzantine_harness::programs::program;

pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

/// Two sentences. Call it before the benchmark, so that the load average is that of other work.
pub(crate) fn describe() -> String {
    let read = |path| std::fs::read_to_string(path).unwrap_or_default();
    let (processors, memory) = (read("/proc/cpuinfo"), read("/proc/meminfo"));
    let processor = field(&processors, "model name").unwrap_or("an unknown processor");
    let mut flags = processors.split_whitespace();
    let has_sha = flags.any(|flag| matches!(flag, "sha_ni" | "sha2"));
    let kib = field(&memory, "MemTotal").and_then(|it| it.strip_suffix(" kB")?.parse().ok());
    let in_memory =
        statfs(&std::env::temp_dir()).is_ok_and(|it| it.filesystem_type() == TMPFS_MAGIC);
    format!(
        "Machine: {} cores of {processor} {} SHA extensions, {:.0} GiB of memory, Linux {}, data on \
         {}, and a load average of {} at the start. Build: {}.",
        cores(),
        if has_sha { "with" } else { "without" },
        kib.unwrap_or(f64::NAN) / 1024.0 / 1024.0,
        read("/proc/sys/kernel/osrelease")
            .split(['-', '\n'])
            .next()
            .unwrap_or_default(),
        if in_memory {
            "tmpfs, where syncs are free (set `TMPDIR`)"
        } else {
            "one disk"
        },
        read("/proc/loadavg").split(' ').next().unwrap_or_default(),
        build(),
    )
}

/// Cargo names the directory of a program after its profile.
fn build() -> String {
    let byz = program("byz");
    let directory = byz
        .parent()
        .and_then(|it| it.file_name())
        .unwrap_or_default();
    let generator = if cfg!(debug_assertions) {
        ", an unoptimized load generator"
    } else {
        ""
    };
    format!(
        "{} (`{}`){generator}, {}",
        first_line(Command::new(&byz).arg("--version")).unwrap_or_default(),
        directory.display(),
        first_line(Command::new("go").args(["env", "GOVERSION"])).unwrap_or_default(),
    )
}

/// The first line that a command prints; `None` if it cannot be started.
pub(crate) fn first_line(command: &mut Command) -> Option<String> {
    let output = command.output().ok()?.stdout;
    Some(String::from_utf8_lossy(&output).lines().next()?.to_owned())
}

/// The value in a line `name: value` of a file in `/proc`.
pub(crate) fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = text.lines().filter_map(|line| line.split_once(':'));
    Some(fields.find(|(key, _)| key.trim() == name)?.1.trim())
}
