//! `byz policy`: the trusted policy, or a gateway's copy for comparison.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use byzantine_proof::Policy;
use clap::Args;
use http::Uri;

use crate::data;
use crate::error::CliError;
use crate::files;
use crate::http_client::{HttpClient, parse_url};
use crate::membership;
use crate::output;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Where a gateway shows its copy.
const WELL_KNOWN: &str = "/.well-known/byzantine/policy";

/// Arguments of `byz policy`.
#[derive(Debug, Args)]
#[command(after_help = "\
The policy lists the keys that a proof is checked against. Get it from the operator of the service.
Use a gateway's copy only for comparison, because a faulty gateway can serve a forged one.

Examples:
  byz policy > policy
  byz policy --data .byzantine/wallet
  byz policy http://127.0.0.1:15080 --compare policy")]
pub(crate) struct PolicyArguments {
    /// Fetch this gateway's copy of the policy instead
    #[arg(conflicts_with = "data")]
    url: Option<String>,
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Compare with this trusted policy instead of printing
    #[arg(long, value_name = "FILE")]
    compare: Option<PathBuf>,
}

pub(crate) async fn execute(arguments: PolicyArguments) -> Result<ExitCode, CliError> {
    let policy = if let Some(url) = &arguments.url {
        fetched(url).await?
    } else {
        let directory = data::find(arguments.data.as_deref())?;
        Policy::of(&membership::read(&directory)?)
    };
    if let Some(pinned) = &arguments.compare {
        return compare(&policy, pinned);
    }
    if arguments.url.is_some() {
        output::warn(
            "a gateway can forge this copy; check it against a trusted one with --compare",
        );
    }
    output::print_bytes(policy.to_string().as_bytes());
    Ok(ExitCode::SUCCESS)
}

async fn fetched(address: &str) -> Result<Policy, CliError> {
    let mut parts = parse_url(address)?.into_parts();
    parts.path_and_query = Some(http::uri::PathAndQuery::from_static(WELL_KNOWN));
    let url = Uri::from_parts(parts).expect("scheme and host were there, and a path was added");
    let failed = |why: String| CliError::NoPolicy {
        url: url.to_string(),
        why,
    };
    let answer = HttpClient::of([&url].into_iter())?
        .get(&url, ANSWER_TIMEOUT)
        .await;
    let answer = answer.map_err(|error| failed(error.to_string()))?;
    if answer.status() != 200 {
        return Err(failed(format!(
            "the response has status {}",
            answer.status().as_u16()
        )));
    }
    let text = String::from_utf8_lossy(answer.body());
    Policy::parse(&text).map_err(|source| CliError::Policy {
        place: url.to_string(),
        source,
    })
}

fn compare(policy: &Policy, pinned: &Path) -> Result<ExitCode, CliError> {
    let pinned = files::read_policy(Some(pinned))?;
    if pinned == *policy {
        output::print("equal");
        return Ok(ExitCode::SUCCESS);
    }
    output::note(format_args!(
        "error: the policies differ: {} is pinned, {} was found\n  next: ask the operator which \
         one is current, without going through this gateway",
        pinned.origin(),
        policy.origin(),
    ));
    Ok(ExitCode::FAILURE)
}
