//! `byz status`: what the replicas say about themselves and each other.

mod adoption;
mod advice;
mod configuration;
mod convictions;
mod differences;
mod findings;
mod held_data;
mod kubernetes;
mod ledgers;
mod operator;
mod outbound;
mod outcalls;
mod page;
mod repairs;
mod replicas;
mod reports;
mod schedules;
mod table;
mod verdict;
mod warnings;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::output::instant::now_ms;
use byzantine_cli_base::output::{self, OutputFormat};
use byzantine_status::{EXCERPTS_FILE, Reports, Status};
use clap::Args;
use http::Uri;
use page::Page;
use serde_json::{Value, json};

use crate::client::http_client::{HttpClient, parse_url};
use crate::error::{CliError, CommandError};
use crate::kubernetes::error::ClusterError;
use crate::kubernetes::kubectl::{Kubectl, resource};
use crate::service::activity::has_no_sidecar;
use crate::service::admin::{ask, recorded_size};
use crate::service::data::{self, ServiceRecord};
use crate::service::last_copies;
use crate::service::lost_files::Loss;
use crate::service::target::data_words;
use crate::signals;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

const PERIOD: Duration = Duration::from_secs(1);

/// Arguments of `byz status`.
#[derive(Debug, Args)]
#[command(after_help = "\
Prints whether the service serves, the most urgent next step, and what the replicas have found.
A replica is reported as faulty only with proof, or by a peer that observed the fault itself. A
replica that does not respond is shown as unreachable; the cause may be the replica or the network.

Exit codes: 0 the service serves, is paused for an app switch, or too few replicas reported to tell;
1 the reports show that requests fail; 3 no replica responds.

Examples:
  byz status
  byz status --watch --data .byzantine/wallet
  byz status --admin http://127.0.0.1:15082 --output json
  byz status -n shop wallet")]
#[command(mut_args(|it| Kubectl::needing_name(it, ["data", "admin"])))]
pub(crate) struct StatusArguments {
    #[command(flatten)]
    target: kubernetes::Target,
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR", conflicts_with = "admin")]
    data: Option<PathBuf>,
    /// Admin addresses to query instead of those in the data directory; may be repeated
    #[arg(long, value_name = "URL", num_args = 1..)]
    admin: Vec<String>,
    /// Refresh every second
    #[arg(short, long)]
    watch: bool,
    /// Also show consensus details, past delays, the ledgers' growth, and advice for each finding
    #[arg(short, long)]
    verbose: bool,
    /// The output format
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
}

pub(crate) async fn execute(arguments: StatusArguments) -> Result<ExitCode, CliError> {
    if let Some(name) = &arguments.target.name {
        return on_kubernetes(&arguments, name).await;
    }
    let own = arguments.admin.is_empty();
    let directory = own.then(|| data::find(arguments.data.as_deref()));
    let directory = directory.transpose()?;
    let addresses = addresses(&arguments, directory.as_deref())?;
    let client = HttpClient::of(addresses.iter())?;
    let named: Vec<String> = addresses.iter().map(Uri::to_string).collect();
    loop {
        let mut answers = ask(&client, &addresses, ANSWER_TIMEOUT).await;
        let mut losses = Vec::new();
        let answers = match &directory {
            Some(directory) => {
                check_against(directory, &mut answers);
                losses.extend((0..answers.len()).filter_map(|number| Loss::of(directory, number)));
                Reports::new(recorded_size(directory), answers.into_iter().enumerate())
            }
            None => Reports::of_addresses(answers),
        };
        let convictions = convictions::of(&answers, directory.as_deref());
        let page = Page {
            addresses: &named,
            answers: &answers,
            convictions: &convictions,
            losses: &losses,
            operator: operator::Report::default(),
            service: &service_words(&arguments),
            now_ms: now_ms(),
        };
        if answers.present().next().is_none() && !arguments.watch {
            let attempts = format!("  {}", named.join("\n  "));
            return Err(NoStatus { attempts }.into());
        }
        match arguments.output {
            OutputFormat::Json => output::print_json(&as_json(&page)),
            OutputFormat::Text => print(&arguments, &page),
        }
        if !arguments.watch {
            return Ok(verdict::exit_code(&answers));
        }
        if output::is_lost() {
            return Ok(ExitCode::SUCCESS);
        }
        tokio::time::sleep(PERIOD).await;
    }
}

async fn on_kubernetes(arguments: &StatusArguments, name: &str) -> Result<ExitCode, CliError> {
    signals::exit_with_kubectl()?;
    loop {
        let survey = arguments.target.survey(name).await?;
        let stale_for = resource::stale_for(survey.resource.checked_at.as_deref());
        let page = Page {
            addresses: &survey.pods,
            answers: &survey.answers,
            convictions: &convictions::of(&survey.answers, None),
            losses: &[],
            operator: operator::Report {
                conditions: &survey.resource.conditions,
                members: &survey.resource.members,
                stale_for,
            },
            service: &service_words(arguments),
            now_ms: now_ms(),
        };
        if arguments.output == OutputFormat::Json {
            let mut document = as_json(&page);
            document["conditions"] = json!(survey.resource.conditions);
            document["checkedAt"] = json!(survey.resource.checked_at);
            document["stale"] = json!(stale_for.is_some());
            output::print_json(&document);
        } else {
            print(arguments, &page);
        }
        if arguments.watch {
            if output::is_lost() {
                return Ok(ExitCode::SUCCESS);
            }
            tokio::time::sleep(PERIOD).await;
        } else if survey.answers.present().next().is_none() {
            return Err(ClusterError::NoStatus {
                why: "no replica responds".to_owned(),
                next: "see the operator's report above; if it shows ready pods, check that you \
                       may create pods/portforward",
            }
            .into());
        } else {
            return Ok(verdict::exit_code(&survey.answers));
        }
    }
}

fn addresses(arguments: &StatusArguments, directory: Option<&Path>) -> Result<Vec<Uri>, CliError> {
    let named = match directory {
        Some(directory) => ServiceRecord::read(directory)?.admins(),
        None => arguments.admin.clone(),
    };
    let page = |address: &String| parse_url(&format!("{}/status", address.trim_end_matches('/')));
    named.iter().map(page).collect()
}

/// Corrects the answers by what the replicas' own files say.
fn check_against(directory: &Path, answers: &mut [Option<Status>]) {
    let created = ServiceRecord::read(directory).map_or(0, |it| it.created);
    for (replica, answer) in answers.iter_mut().enumerate() {
        let ledger = ReplicaDirectory::of(directory, replica).ledger();
        // Another service may have taken the ports of a stopped one.
        answer.take_if(|_| has_no_sidecar(&ledger));
        if let Some(answer) = answer {
            held_data::add_local(answer, directory, replica, created);
        }
        // What differing answers said stands in a file that only the replicas' owner reads. A
        // replica has written it before it answered.
        let excerpts = std::fs::read(ledger.join(EXCERPTS_FILE)).ok();
        let excerpts = excerpts.and_then(|text| output::foreign::document(&text).ok());
        if let (Some(answer), Some(excerpts)) = (answer, excerpts) {
            answer.divergences = excerpts;
        }
    }
}

fn print(arguments: &StatusArguments, page: &Page<'_>) {
    if arguments.watch {
        output::print_bytes(b"\x1b[H\x1b[2J");
    }
    output::print(page.text(arguments.verbose));
}

/// The arguments with which an advised command finds the same service, each after a space.
fn service_words(arguments: &StatusArguments) -> String {
    if let Some(words) = arguments.target.words() {
        return words;
    }
    if !arguments.admin.is_empty() {
        // An admin address does not tell where the sidecar's files are.
        return " --config FILE".to_owned();
    }
    let directory = arguments.data.clone().or_else(|| data::find(None).ok());
    directory.as_deref().map_or_default(data_words)
}

fn as_json(page: &Page<'_>) -> Value {
    let replicas = page.addresses.iter().zip(page.answers.asked());
    let replica = |(address, (_, answer))| json!({"admin": address, "status": answer});
    let replicas: Vec<Value> = replicas.map(replica).collect();
    let mut document = json!({
        "state": page.answers.verdict(), "faultsLeft": page.answers.faults_left(),
        "replicas": replicas, "convictions": page.convictions,
        "doNotRestart": last_copies::replicas(page.answers),
        "oldestData": held_data::Oldest::of(page.answers, page.now_ms),
        "differences": differences::Agreed::of(page.answers),
    });
    let is_calling = |it: &Status| it.calling.is_some() || !it.outcalls.is_empty();
    if page.answers.present().any(is_calling) {
        document["outcalls"] = outcalls::as_json(page.answers);
    }
    document
}

#[derive(Debug, thiserror::Error)]
#[error(
    "no replica responds on its admin port:\n{attempts}\n  next: start the \
         service with `byz run`, or give an address with --admin http://127.0.0.1:15082"
)]
struct NoStatus {
    attempts: String,
}

impl CommandError for NoStatus {
    fn exit_code(&self) -> u8 {
        3
    }
}

#[cfg(test)]
mod tests {
    use clap::{Command, FromArgMatches as _};

    use super::*;

    #[test]
    fn the_advised_command_is_for_the_same_service() {
        for (given, expected) in [
            ("", ""),
            ("--data,it's here", r" --data 'it'\''s here'"),
            (
                "-n,shop,wallet,--context,eu",
                " wallet -n shop --context eu",
            ),
            ("--admin,http://127.0.0.1:15082", " --config FILE"),
        ] {
            let command = StatusArguments::augment_args(Command::new("status"));
            let command = command.no_binary_name(true);
            let matches = command.try_get_matches_from(given.split_terminator(','));
            let arguments = StatusArguments::from_arg_matches(&matches.unwrap()).unwrap();
            assert_eq!(service_words(&arguments), expected);
        }
    }
}
