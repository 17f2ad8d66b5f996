//! Running other programs, from the root of the workspace.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::Done;

/// What `cargo run` says to this program about its own package. Build scripts that look at these
/// would run again, and all that rests on them, whenever cargo is called here and then by hand.
const OF_ANOTHER_PACKAGE: [&str; 2] = ["CARGO_MANIFEST_", "CARGO_PKG_"];

/// Builds all programs.
pub(crate) const BUILD_ALL: &str = "cargo build --locked --workspace --bins --examples";

/// The root of the workspace: the directory above this crate's.
pub(crate) fn root() -> &'static Path {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.parent().unwrap_or(package)
}

/// A program that `cargo build` made: it lies beside this one.
pub(crate) fn built(name: &str) -> PathBuf {
    let own = std::env::current_exe().unwrap_or_else(|_| root().join("target/debug/xtask"));
    own.with_file_name(name)
}

/// Cargo's target directory, wherever it is configured to be: this program is in `debug` below it.
pub(crate) fn target() -> PathBuf {
    let own = built("xtask");
    let directory = own.ancestors().nth(2);
    directory.map_or_else(|| root().join("target"), Path::to_owned)
}

/// A command from its words, to be run in the root of the workspace.
pub(crate) fn command(line: &str) -> Command {
    let mut words = line.split_whitespace();
    let program = words.next().unwrap_or_default();
    let mut command = match program {
        "cargo" => Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into())),
        program => Command::new(program),
    };
    command.args(words).current_dir(root());
    for (name, _) in std::env::vars_os() {
        let name = name.to_string_lossy();
        if OF_ANOTHER_PACKAGE
            .iter()
            .any(|start| name.starts_with(start))
        {
            command.env_remove(&*name);
        }
    }
    command
}

/// Runs a command whose output the reader sees.
pub(crate) fn run(command: &mut Command) -> Done {
    let status = command.status().map_err(|error| {
        format!(
            "cannot start `{}`: {error}\nIs it installed?",
            typed(command)
        )
    })?;
    if status.success() {
        return Ok(());
    }
    Err(format!(
        "`{}` failed ({status})\nIts own output is above.",
        typed(command)
    ))
}

/// Prints a command and runs it.
pub(crate) fn shown(command: &mut Command) -> Done {
    println!("$ {}", typed(command));
    run(command)
}

/// Prints a command, runs it, and prints and returns its standard output.
pub(crate) fn shown_output(command: &mut Command) -> Result<String, String> {
    let line = typed(command);
    println!("$ {line}");
    let ended = command.stderr(Stdio::inherit()).output();
    let ended = ended.map_err(|error| format!("cannot start `{line}`: {error}"))?;
    let text = String::from_utf8_lossy(&ended.stdout).trim_end().to_owned();
    println!("{text}");
    if ended.status.success() {
        return Ok(text);
    }
    let status = ended.status;
    Err(format!(
        "`{line}` failed ({status})\nIts own output is above."
    ))
}

/// Repeats a check every second until it succeeds.
pub(crate) fn eventually(what: &str, limit: Duration, check: impl Fn() -> Done) -> Done {
    let started = Instant::now();
    while let Err(last) = check() {
        if started.elapsed() > limit {
            let seconds = limit.as_secs();
            return Err(format!(
                "waited {seconds} s until {what}; last seen:\n{last}"
            ));
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    Ok(())
}

/// A word as one types it into a POSIX shell.
pub(crate) fn quoted(word: &OsStr) -> String {
    let word = word.to_string_lossy();
    let plain = |it: char| it.is_ascii_alphanumeric() || "._-/:=,@+%".contains(it);
    if !word.is_empty() && word.chars().all(plain) {
        return word.into_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// A command as one types it.
fn typed(command: &Command) -> String {
    let program = Path::new(command.get_program()).file_name();
    let words = program.into_iter().chain(command.get_args());
    let words: Vec<_> = words.map(quoted).collect();
    words.join(" ")
}

/// What a command prints, if it can be started and succeeds.
pub(crate) fn output(command: &mut Command) -> Result<String, String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command
        .output()
        .map_err(|error| format!("{program} cannot be started ({error})"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    let last = said.lines().last().unwrap_or("without a word");
    Err(format!("{program} does not work ({last})"))
}

/// The files that match git's patterns, are there and are not ignored, relative to the root.
pub(crate) fn files(patterns: &str) -> Result<Vec<String>, String> {
    let line = format!("git ls-files --cached --others --exclude-standard {patterns}");
    let listed = output(&mut command(&line))?;
    let there = listed.lines().filter(|file| root().join(file).is_file());
    Ok(there.map(str::to_owned).collect())
}

/// The text of a file of the workspace.
pub(crate) fn read(file: &str) -> Result<String, String> {
    std::fs::read_to_string(root().join(file)).map_err(|error| format!("{file}: {error}"))
}

/// Fails with a list of what is wrong, unless it is empty.
pub(crate) fn unless_any(heading: &str, wrong: &[String]) -> Done {
    if wrong.is_empty() {
        return Ok(());
    }
    Err(format!("{heading}:\n  {}", wrong.join("\n  ")))
}
