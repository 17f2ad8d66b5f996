//! `byz exec`: applies a command to the files of a `Directory` app, on all replicas at one point.

use std::io::{self, IsTerminal as _, Read as _, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use byzantine_cli_base::output;
use byzantine_config::{Command, CommandError, CommandResult, Operation};
use byzantine_switch::{Attempt, Stage};
use clap::Args;

use super::snapshot;
use crate::error::CliError;
use crate::kubernetes::kubectl::{Kubectl, failure};
use crate::kubernetes::operation as cluster;
#[cfg(target_os = "linux")]
use crate::local::operation::{Desk, Request};
use crate::service::target::{Replicas, WholeService};

/// How long standard input may stay open before that is mentioned.
const INPUT_PATIENCE: Duration = Duration::from_secs(2);

/// The exit code while the outcome is unknown, which no command's own may pass for.
const UNDECIDED: u8 = 3;

/// Arguments of `byz exec`.
#[derive(Debug, Args)]
#[command(after_help = "\
After a snapshot, one replica tries the command twice, while the others serve. Then the service
pauses, the replicas run it on their files with the agreed time and randomness, and the app starts
on the result. It takes effect once, and only if it exits with 0 and leaves equal files on a quorum.

The command has the serving version's files, variables and working directory, also with --switch,
so pass a new script on standard input. That may have up to 512 KiB, and cannot be a terminal. Its
connections are blocked, and it may take a third of the longest pause. The first 1 MiB of its output
is shown when it has ended.

Exit codes: 0 it has taken effect, or its dry run has passed; 3 the outcome is not known yet. With
any other, nothing has changed: that is the command's own code if it has failed, and otherwise 1.

Examples:
  byz exec -- python manage.py shell < fix.py
  byz exec --dry-run -- sqlite3 db.sqlite3 'DELETE FROM session'
  byz exec --switch -- python manage.py migrate credits 0003
  byz exec credits -n shop --image credits:2 -- python manage.py migrate credits 0003")]
#[command(mut_args(|it| Kubectl::needing_name(it, ["data", "switch"])))]
pub(crate) struct ExecArguments {
    #[command(flatten)]
    service: WholeService,
    /// Stop after the trial, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Under `byz run`: after the command, start the app from the project as it is now
    #[arg(long, conflicts_with = "name")]
    switch: bool,
    /// On Kubernetes: after the command, start the app from this image
    #[arg(long, value_name = "IMAGE", requires = "name")]
    image: Option<String>,
    /// Run nothing, and show how the last command or purge has ended
    #[arg(long, conflicts_with_all = ["command", "dry_run", "switch", "image", "max_pause"])]
    last: bool,
    /// The command
    #[arg(last = true, value_name = "COMMAND", required_unless_present = "last")]
    command: Vec<String>,
}

pub(crate) async fn execute(arguments: ExecArguments) -> Result<ExitCode, CliError> {
    let replicas = arguments.service.replicas().await?;
    if arguments.service.name.is_some() {
        arguments.service.kubectl.note_place().await;
    }
    let command = if arguments.last {
        None
    } else {
        Some(command(&arguments.command).await?)
    };
    let (kubectl, image) = (&arguments.service.kubectl, arguments.image.as_deref());
    let attempt = match (&arguments.service.name, command) {
        (Some(name), Some(it)) => {
            snapshot::take_as_precaution(&replicas).await;
            Some(cluster::exec(kubectl, name, &it, arguments.dry_run, image).await?)
        }
        (Some(name), None) => cluster::last_attempt(kubectl, name).await?,
        (None, command) => locally(&arguments, &replicas, command).await?,
    };
    let is_operation =
        |it: &Attempt| it.version.is_empty() || Operation::of_label(&it.version).is_some();
    let attempt = attempt.filter(is_operation).ok_or_else(|| {
        failure(
            "the last switch had no command",
            "run `byz exec -- COMMAND`",
        )
    })?;
    let result = most_common(replicas.command_results().await, &attempt.version);
    result.iter().for_each(show);
    conclude(&attempt, result.map(|it| it.0), &arguments.command)
}

#[cfg(target_os = "linux")]
async fn locally(
    arguments: &ExecArguments,
    replicas: &Replicas,
    command: Option<Command>,
) -> Result<Option<Attempt>, CliError> {
    let desk = Desk::of(replicas.directory.as_deref().ok_or(CliError::NeedsLinux)?);
    if command.is_none() {
        return desk.last().await;
    }
    let request = Request {
        command,
        is_dry_run: arguments.dry_run,
        takes_project: arguments.switch,
        max_pause: arguments.service.max_pause,
    };
    let _turn = desk.reserve()?;
    snapshot::take_as_precaution(replicas).await;
    desk.ask(&request).await.map(Some)
}

#[cfg(not(target_os = "linux"))]
#[allow(
    clippy::unused_async,
    reason = "it has the signature of the one for Linux"
)]
async fn locally(
    _: &ExecArguments,
    _: &Replicas,
    _: Option<Command>,
) -> Result<Option<Attempt>, CliError> {
    Err(CliError::NeedsLinux)
}

async fn command(words: &[String]) -> Result<Command, CliError> {
    let mut salt = [0; 16];
    getrandom::fill(&mut salt).expect("every supported system has random bytes");
    let input = input().await?;
    if !input.is_empty() {
        output::note(format_args!(
            "the command gets all of standard input, {}; in a loop that reads it too, add \
             `< /dev/null`",
            output::counted(input.len() as u64, "byte", "bytes")
        ));
    }
    let command = Command::new(words.to_vec(), input, hex::encode(salt));
    command.map_err(|error| CliError::Usage {
        problem: error.to_string(),
        next: match error {
            CommandError::InputTooLong => "split it, or ship the data as a file with a switch",
            CommandError::TooLong => "pass the long part on standard input",
            _ => "name a program and its arguments after --",
        },
    })
}

async fn input() -> Result<Vec<u8>, CliError> {
    if io::stdin().is_terminal() {
        return Ok(Vec::new());
    }
    let mut reading = tokio::task::spawn_blocking(|| {
        let (mut bytes, limit) = (Vec::new(), Command::MAX_INPUT_BYTES as u64 + 1);
        io::stdin()
            .take(limit)
            .read_to_end(&mut bytes)
            .map(|_| bytes)
    });
    let read = if let Ok(read) = tokio::time::timeout(INPUT_PATIENCE, &mut reading).await {
        read
    } else {
        output::note(
            "waiting for the end of standard input; add `< /dev/null` if the command needs none",
        );
        reading.await
    };
    let read = read.unwrap_or_else(|error| Err(error.into()));
    read.map_err(|error| {
        failure(
            format!("cannot read standard input: {error}"),
            "redirect it from a file",
        )
    })
}

/// The result that most replicas have, and the numbers of those. One of the pause comes before that
/// of the trial.
fn most_common(
    mut all: Vec<(usize, CommandResult)>,
    label: &str,
) -> Option<(CommandResult, Vec<usize>)> {
    all.retain(|(_, it)| it.label == label);
    let alike = |one: &CommandResult| {
        let equal = all.iter().filter(|(_, it)| it == one);
        equal.map(|it| it.0).collect::<Vec<_>>()
    };
    let groups = all.iter().map(|(_, it)| (it, alike(it)));
    let best = groups
        .rev()
        .max_by_key(|(it, numbers)| (numbers.len(), !it.is_trial));
    best.map(|(it, numbers)| (it.clone(), numbers))
}

fn show((result, replicas): &(CommandResult, Vec<usize>)) {
    output::print_certified(&result.output);
    let errors = output::printable(String::from_utf8_lossy(&result.errors));
    // Nobody can be told if that fails.
    let _ = io::stderr().write_all(errors.as_bytes());
    if result.is_cut {
        output::warn("only the first 1 MiB of the output is shown; `byz export` writes all data");
    }
    if let [only] = replicas[..]
        && !(result.output.is_empty() && result.errors.is_empty())
    {
        let run = if result.is_trial { " in the trial" } else { "" };
        output::note(format_args!(
            "(that is the output of replica {only}{run}, which no other confirms)"
        ));
    }
}

fn conclude(
    attempt: &Attempt,
    result: Option<CommandResult>,
    words: &[String],
) -> Result<ExitCode, CliError> {
    let (label, detail) = (&attempt.version, &attempt.detail);
    if attempt.stage == Stage::Switched {
        let is_purge = Operation::of_label(label) == Some(Operation::Purge);
        if result.is_none() && !is_purge {
            output::warn("no replica has given the command's output; try `byz exec --last`");
        }
        let what = if is_purge { "the purge" } else { "the command" };
        output::note(format_args!("{what} has taken effect, in version {label}"));
        return Ok(ExitCode::SUCCESS);
    }
    if detail == Attempt::DRY_RUN_PASSED {
        output::note(detail);
        return Ok(ExitCode::SUCCESS);
    }
    let advice = advice(result.as_ref(), words);
    let (why, next) = detail
        .rsplit_once("\n  next: ")
        .unwrap_or((detail, &advice));
    let error = failure(format!("nothing has changed: {why}"), next);
    match result
        .and_then(|it| it.code)
        .filter(|it| ![0, UNDECIDED].contains(it))
    {
        Some(code) => {
            output::complain(&error);
            Ok(ExitCode::from(code))
        }
        None => Err(error),
    }
}

fn advice(result: Option<&CommandResult>, words: &[String]) -> String {
    let printed = result.map(|it| [&it.output[..], &it.errors].concat());
    let printed = String::from_utf8_lossy(printed.as_deref().unwrap_or_default());
    let is_missed = |it: &&String| printed.contains(*it) && std::path::Path::new(it).is_file();
    match (
        result.map(|it| it.code),
        words.iter().skip(1).rfind(is_missed),
    ) {
        (Some(None), _) => {
            "if it needs longer, raise --max-pause or spec.rollout.maxPause".to_owned()
        }
        (Some(Some(1..)), Some(file)) => format!(
            "correct the command. If {file} is newer than the serving version, pass it on standard input"
        ),
        (Some(Some(1..)), None) => "correct the command, and run it again".to_owned(),
        _ => "fix that, and run it again".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn result(label: &str, is_trial: bool, output: &str) -> CommandResult {
        let mut result = CommandResult::default();
        (result.label, result.is_trial) = (label.to_owned(), is_trial);
        result.output = output.into();
        result
    }

    #[test]
    fn one_replica_cannot_choose_the_output() {
        let (true_one, trial) = (result("v2", false, "1 row"), result("v2", true, "tried"));
        let all = [
            result("v2", false, "0 rows"),
            true_one.clone(),
            true_one.clone(),
            trial.clone(),
        ];
        let found = most_common(all.into_iter().enumerate().collect(), "v2");
        assert_eq!(found, Some((true_one, vec![1, 2])));

        let all = [
            result("v1", false, "old"),
            result("v1", false, "old"),
            trial.clone(),
        ];
        let found = most_common(all.into_iter().enumerate().collect(), "v2");
        assert_eq!(found, Some((trial, vec![2])));
    }
}
