//! Rule 94: runs an administrator's command in place of a replica's app, when its sidecar asks for that.

use std::io::{self, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use byzantine_executor::CommandFiles;
use byzantine_host::app::command::Template;
use byzantine_host::app::control::{Control, Session};
use byzantine_host::executable;
use byzantine_host::project::Layout;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::net::unix::pipe;

use super::launch;
use super::version::Version;

/// As a shell tells of a command that it cannot find.
const NOT_STARTED: u8 = 127;

/// The app in whose place a command runs.
pub(super) struct Place {
    pub(super) version: Version,
    pub(super) replica: usize,
    pub(super) port: u16,
}

/// Kills a process group when it is dropped.
struct Group(Pid);

impl Drop for Group {
    fn drop(&mut self) {
        // Nobody is left in most cases.
        let _ = killpg(self.0, Signal::SIGKILL);
    }
}

impl Place {
    /// Returns when the command has ended, or the sidecar has given up on it.
    pub(super) async fn run(&self, control: &Control, mut session: Session) {
        let files = CommandFiles::beside(control.socket());
        let [Ok(output), Ok(errors)] = files.outputs.each_ref().map(|it| open_output(it)) else {
            return;
        };
        let code = tokio::select! {
            code = self.execute(&files, control, (output, &errors)) => code,
            _ = session.stop_wanted() => return,
        };
        let code = code.unwrap_or_else(|error| {
            let _ = writeln!(
                std::fs::File::from(errors),
                "cannot run the command: {error}"
            );
            NOT_STARTED
        });
        control.end_app().await;
        if control.settle_files() {
            session.reply_exit(code).await;
        }
    }

    async fn execute(
        &self,
        files: &CommandFiles,
        control: &Control,
        (output, errors): (OwnedFd, &OwnedFd),
    ) -> io::Result<u8> {
        let mut version = self.version.clone();
        let plan = &mut version.plan;
        let text = std::fs::read_to_string(&files.words)?;
        let template = template(&text, plan.command.layout(), plan.project.directory())
            .map_err(io::Error::other)?;
        plan.command = template.with(plan.command.opt_outs().clone());
        let own = launch::app(&version, self.port, self.replica, None);
        let own = own.map_err(|error| io::Error::other(error.to_string()))?;
        let shared = own.with_shared_port();
        let launch = shared.as_ref().map_or(&own, |(it, _)| it);
        control.set_input(&std::fs::read(&files.input)?)?;
        let table = launch.refusals.renew();
        let mut guard = launch.command();
        guard
            .stdout(output)
            .stderr(errors.try_clone()?)
            .stdin(Stdio::piped());
        let mut guard = guard.spawn()?;
        let id = guard.id().and_then(|it| i32::try_from(it).ok());
        let _group = id.map(|it| Group(Pid::from_raw(it)));
        // The guard ends the command when its input ends.
        let _input = guard.stdin.take();
        let status = guard.wait().await?;
        for refusal in table.map_or_default(|it| it.read()) {
            let text = format!("warning: {}\n", refusal.explain());
            // The sidecar may have gone.
            let _ = nix::unistd::write(errors, text.as_bytes());
        }
        let code = status.code().or(status.signal().map(|it| 128 + it));
        Ok(code.and_then(|it| u8::try_from(it).ok()).unwrap_or(1))
    }
}

/// Fails instead of waiting if the sidecar has gone.
fn open_output(path: &Path) -> io::Result<OwnedFd> {
    pipe::OpenOptions::new()
        .open_sender(path)?
        .into_blocking_fd()
}

fn template(text: &str, layout: Layout, project: Option<&Path>) -> Result<Template, String> {
    let words: Vec<String> = text
        .split_terminator('\0')
        .map(|it| escaped(it, layout))
        .collect();
    let program = text.split('\0').next().unwrap_or_default();
    match Template::in_project(&words, &executable::directory(), project) {
        // It may exist only among the files of the serving version.
        Err(_) if program.contains('/') => Ok(Template::recorded(PathBuf::from(program), words)),
        found => found.map_err(|error| error.to_string()),
    }
}

/// A command is often a program's text or a user's data. So the only placeholder is `{data}` as a path,
/// for an app whose own command has it.
fn escaped(word: &str, layout: Layout) -> String {
    let escape = |part: &str| part.replace('{', "{{").replace('}', "}}");
    match layout {
        Layout::Combined => escape(word),
        Layout::SeparateData if word == "{data}" => word.to_owned(),
        Layout::SeparateData => word
            .split("{data}/")
            .map(escape)
            .collect::<Vec<_>>()
            .join("{data}/"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_path_in_a_separate_data_directory_is_replaced() {
        for (word, layout, template) in [
            ("{data}/db", Layout::Combined, "{{data}}/db"),
            ("{data}", Layout::SeparateData, "{data}"),
            (
                "{port} {data}/db",
                Layout::SeparateData,
                "{{port}} {data}/db",
            ),
            ("'Hi {data}'", Layout::SeparateData, "'Hi {{data}}'"),
        ] {
            assert_eq!(escaped(word, layout), template);
        }
    }
}
