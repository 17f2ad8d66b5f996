//! The machine and the build that a figure comes from.

use std::process::Command;
use std::time::{Duration, Instant};

use nix::sys::statfs::{TMPFS_MAGIC, statfs};

use byzantine_harness::programs::program;

use super::float;

/// `USER_HZ`, the unit of `/proc/stat`.
const TICKS_PER_SECOND: f64 = 100.0;

pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

/// Two sentences, on the machine and on the build.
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
        "Machine: {} cores of {processor} {} SHA extensions, {:.0} GiB of memory, Linux {}, and data on \
         {}. Build: {}.",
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
        build(),
    )
}

/// The share of the cores' time that is in use during the next `window`.
///
/// The load average would not do: it lags by a minute, so it still counts the benchmark's own build.
pub(crate) fn utilization(window: Duration) -> Result<f64, String> {
    let read = || {
        let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
        busy_ticks(&stat).ok_or("cannot read the processors' times in /proc/stat")
    };
    let (started, before) = (Instant::now(), read()?);
    std::thread::sleep(window);
    let seconds = (read()? - before) / TICKS_PER_SECOND;
    Ok(seconds / started.elapsed().as_secs_f64() / float(cores()))
}

/// The first line has user, nice, system, idle, iowait, irq, softirq and steal.
fn busy_ticks(stat: &str) -> Option<f64> {
    let ticks: Vec<_> = stat.lines().next()?.split_whitespace().skip(1).collect();
    let tick = |column: usize| ticks.get(column)?.parse::<f64>().ok();
    [0, 1, 2, 5, 6, 7].map(tick).into_iter().sum()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_time_and_waits_for_the_disk_are_not_busy() {
        let stat = "cpu  1 2 4 800 900 8 16 32 1 1\ncpu0 1 2 4 800 900 8 16 32 1 1\n";
        assert_eq!(busy_ticks(stat), Some(63.0));
        assert_eq!(busy_ticks("cpu  1 2"), None);
    }
}
