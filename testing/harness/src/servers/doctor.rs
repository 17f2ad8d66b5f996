//! Asks `byz doctor` about a server, with a recording of its client, and follows the advice.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use serde_json::Value;

use super::Server;
use super::catalog::Files;
use super::stages::{Outcome, ROUNDS};
use super::workspace::Workspace;
use crate::programs::program;

/// What the report advises if a recording is not valid with agreed timing.
const SECOND_TRY: &[&str] = &["--agreed-timing"];

impl Server {
    /// The options of the `byz run` command that the doctor prints; none if it is not installed and
    /// may be skipped.
    ///
    /// # Panics
    /// If the doctor rejects the server.
    pub fn ask_doctor(self) -> Option<Vec<String>> {
        for options in [&[], SECOND_TRY] {
            let workspace = Workspace::create(self)?;
            let report = examine(&workspace, options);
            if let Some(command) = report["command"].as_str() {
                // Each run shares the home directory of its own workspace.
                let shared = format!(" --shared-path {}", workspace.home().display());
                let command = command.replace(&shared, "");
                let words = command.split(' ').skip(2).take_while(|word| *word != "--");
                return Some(words.map(|word| word.replace('\'', "")).collect());
            }
            let findings = report["findings"].as_array().into_iter().flatten();
            for finding in findings {
                let [request, message] = ["request", "message"].map(|field| &finding[field]);
                eprintln!("{} with {options:?}: {request}: {message}", self.name);
            }
        }
        panic!("the doctor rejects {}", self.name);
    }

    /// As [`Server::check`], with the doctor's `options` in place of those in the catalog. Files
    /// that differ are only reported.
    ///
    /// # Panics
    /// When a client fails, the data are wrong, or the replicas do not agree.
    pub async fn check_advice(self, options: &[String], outcome: &mut Outcome) -> Option<()> {
        let options: Vec<_> = options.iter().map(String::as_str).collect();
        let (files, others) = match &options[..] {
            ["--state", "memory", others @ ..] => (None, others),
            ["--state", "directory", others @ ..] => {
                let read = self.files.expect("the catalog has a path to read").read;
                let (logs, differing) = (&[][..], &[""][..]);
                (
                    Some(Files {
                        read,
                        logs,
                        differing,
                    }),
                    others,
                )
            }
            _ => panic!("the options begin with no replayed state type: {options:?}"),
        };
        Self { files, ..self }.check_with(others, outcome).await
    }
}

/// Records the client's rounds, and returns the report.
fn examine(workspace: &Workspace, options: &[&str]) -> Value {
    let mut command = Command::new(program("byz"));
    command.args(["doctor", "--output=json", "--port=0", "--record"]);
    command.arg(workspace.project().with_file_name("requests.json"));
    command.arg("--shared-path").arg(workspace.home());
    command
        .args(options)
        .arg("--")
        .args(workspace.server_command());
    command
        .current_dir(workspace.project())
        .stdin(Stdio::piped());
    let doctor = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    let mut doctor = doctor.expect("byz starts");
    let notes = BufReader::new(doctor.stderr.take().expect("it is piped"));
    let mut notes = notes.lines().map_while(Result::ok);
    let mut said = Vec::new();
    let url = notes.find_map(|line| {
        let url = line.split(' ').find(|word| word.starts_with("http://"));
        let url = url
            .filter(|_| line.contains("recording:"))
            .map(str::to_owned);
        said.push(line);
        url
    });
    // A client that loses a race with the server ends the recording, which may still show why.
    let played = url.map(|url| (0..ROUNDS).try_for_each(|_| workspace.play(&url)));
    if let Some(Err(error)) = &played {
        eprintln!("the client failed while it was recorded: {error}");
    }
    drop(doctor.stdin.take());
    let rest = std::thread::spawn(move || notes.collect::<Vec<_>>());
    let output = doctor.wait_with_output().expect("byz can be waited for");
    said.extend(rest.join().expect("reading does not panic"));
    let report = serde_json::from_slice(&output.stdout);
    report.unwrap_or_else(|_| panic!("the doctor gave no report: {}", said.join("\n")))
}
