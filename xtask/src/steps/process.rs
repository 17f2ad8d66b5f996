//! A running step: its process, its log and its time limit.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use super::excerpt;
use super::outcome::{Outcome, Verdict};
use super::step::{Lane, Step};
use crate::command::{command, output, root};

/// Runs the command `$1`, and writes its user and system time to the file `$2`.
const TIMED: &str = r#"TIMEFORMAT='%0U %0S'; { time bash -c "$1" 2>&1; } 2>"$2""#;

/// Marks the processes of a step. A process group would not receive the terminal's Ctrl-C, and
/// tests create their own groups.
const MARK: &str = "XTASK_STEP";

/// How often the processes of a step are listed and killed: they may start others meanwhile.
const KILL_ROUNDS: usize = 20;

/// The summary repeats the lines that begin like this. Benchmarks print them.
const NOTE: &str = "missed goal: ";

pub(super) struct Process {
    step: Step,
    child: Child,
    started: Instant,
    log: PathBuf,
}

impl Process {
    pub(super) fn start(step: Step, line: &str, logs: &Path) -> io::Result<Self> {
        let log = logs.join(format!("{}.log", step.name));
        let mut shell = command(match step.lane {
            Lane::Main | Lane::Side => "bash",
            // A test that wakes up preempts a process of the idle class at once, but not a nice one.
            Lane::Idle if output(&mut command("chrt --idle 0 true")).is_ok() => {
                "chrt --idle 0 bash"
            }
            Lane::Idle => "nice -n 19 bash",
        });
        shell.args(["-c", TIMED, "bash", line]);
        shell.arg(log.with_extension("time")).env(MARK, mark(&step));
        shell.env("CARGO_INSTALL_ROOT", root().join("target/installed"));
        // With it, tests would overwrite the files that they must compare.
        shell.env_remove("BYZANTINE_REWRITE");
        shell.stdin(Stdio::null()).stdout(File::create(&log)?);
        Ok(Self {
            step,
            child: shell.spawn()?,
            started: Instant::now(),
            log,
        })
    }

    pub(super) const fn lane(&self) -> Lane {
        self.step.lane
    }

    /// The outcome, once the step has ended or has been killed at its limit.
    pub(super) fn poll(&mut self) -> Option<Outcome> {
        let verdict = match self.child.try_wait() {
            Ok(None) if self.started.elapsed() < self.step.limit => return None,
            Ok(None) => {
                self.kill();
                Verdict::Failed(format!("killed at its time limit of {:?}", self.step.limit))
            }
            Ok(Some(status)) if !status.success() => Verdict::Failed(status.to_string()),
            Ok(Some(_)) if selects_no_test(&self.output()) => {
                Verdict::Failed("its filter matches no test".to_owned())
            }
            Ok(Some(_)) => Verdict::Passed,
            Err(error) => Verdict::Failed(error.to_string()),
        };
        let times = fs::read_to_string(self.log.with_extension("time")).unwrap_or_default();
        let seconds = times.split_whitespace().flat_map(str::parse::<u64>);
        let output = self.output();
        let notes = output.lines().filter(|line| line.starts_with(NOTE));
        let has_failed = verdict != Verdict::Passed;
        Some(Outcome {
            name: self.step.name,
            excerpt: excerpt::of(if has_failed { &output } else { "" }),
            verdict,
            elapsed: self.started.elapsed(),
            processor: Duration::from_secs(seconds.sum()),
            notes: notes.map(str::to_owned).collect(),
        })
    }

    pub(super) fn output(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// The step's age and its latest line.
    pub(super) fn progress(&self) -> String {
        let (output, seconds) = (self.output(), self.started.elapsed().as_secs());
        let last = output.trim_end().lines().next_back().unwrap_or_default();
        format!("{} ({seconds} s): {:.120}", self.step.name, last.trim())
    }

    fn kill(&mut self) {
        let variable = format!("{MARK}={}", mark(&self.step));
        for _ in 0..KILL_ROUNDS {
            let ids = processes_with(&variable);
            if ids.is_empty() {
                break;
            }
            // Some of them may have ended by now.
            let mut kill = command("bash -c");
            let _ = output(kill.args([r#"kill -KILL "$@""#, "bash"]).args(ids));
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn mark(step: &Step) -> String {
    format!("{}-{}", std::process::id(), step.name)
}

/// The ids of the processes whose environment has this `NAME=VALUE`.
fn processes_with(variable: &str) -> Vec<String> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let names = entries.flat_map(|entry| entry.file_name().into_string());
    let ids = names.filter(|name| name.parse::<u32>().is_ok());
    ids.filter(|id| {
        let environment = fs::read(format!("/proc/{id}/environ")).unwrap_or_default();
        let mut variables = environment.split(|byte| *byte == 0);
        variables.any(|one| one == variable.as_bytes())
    })
    .collect()
}

/// `cargo test` succeeds if its filter matches nothing, for example after a test was renamed.
fn selects_no_test(output: &str) -> bool {
    let results = output.lines().filter(|it| it.starts_with("test result: "));
    let mut results = results.peekable();
    results.peek().is_some() && results.all(|line| line.contains(" 0 passed;"))
}
