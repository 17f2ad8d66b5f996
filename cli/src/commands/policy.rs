//! `byz policy`: the trusted policy, or a gateway's copy for comparison.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use byzantine_cli_base::output;
use byzantine_proof::{Epochs, Policy};
use clap::Args;
use http::Uri;

use crate::client::epochs::{FollowError, KnownEpochs};
use crate::client::error::ClientError;
use crate::client::http_client::{HttpClient, parse_url, with_target};
use crate::client::input;
use crate::error::{CliError, CommandError};
use crate::kubernetes::cluster;
use crate::kubernetes::error::ClusterError;
use crate::kubernetes::kubectl::{Kubectl, is_service_name};
use crate::service::data;
use crate::signals;

mod recorded;
mod recovery;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Where a gateway shows its copy.
const WELL_KNOWN: &str = "/.well-known/byzantine/policy";

/// Arguments of `byz policy`.
#[derive(Debug, Args)]
#[command(after_help = "\
The policy lists the keys that a proof is checked against. Get it from the operator of the service.
Use a gateway's copy only for comparison, because a faulty gateway can serve a forged one.

Each change of members or keys begins an epoch with a new policy. Clients follow from any earlier
one. Only the policy of a saved response's epoch, or an earlier one, verifies that response.
No client follows a recovery from a lost quorum until its policy accepts it.

With NAME, kubectl reads the policy that the operator has published in a ConfigMap.

Examples:
  byz policy > policy
  byz policy wallet -n shop > policy
  byz policy --data .byzantine/wallet
  byz policy --epoch 0 > policy && byz policy --proofs > policy.epochs
  byz policy http://127.0.0.1:15080 --compare policy
  byz policy http://127.0.0.1:15080 --policy policy --accept-recovery DIGEST --receipt response")]
#[command(mut_args(|it| Kubectl::needing_name(it, ["data"])))]
pub(crate) struct PolicyArguments {
    /// The name of a service on Kubernetes, or the URL of a gateway whose copy to fetch
    #[arg(value_name = "NAME|URL", conflicts_with = "data")]
    name: Option<String>,
    #[command(flatten)]
    kubectl: Kubectl,
    /// The data directory of `byz run` [default: the only one in .byzantine]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Use the policy of this epoch [default: the current one]
    #[arg(long, value_name = "NUMBER")]
    epoch: Option<u64>,
    /// Print the proofs of all epoch changes instead, as an epochs file for offline verification
    #[arg(long, conflicts_with_all = ["epoch", "compare"])]
    proofs: bool,
    /// Check that the policy is this trusted one, or follows from it, instead of printing
    #[arg(long, value_name = "FILE")]
    compare: Option<PathBuf>,
    #[command(flatten)]
    recovery: recovery::RecoveryOptions,
}

pub(crate) async fn execute(arguments: PolicyArguments) -> Result<ExitCode, CliError> {
    let pinned = arguments.compare.as_deref();
    match arguments.name.as_deref() {
        Some(name) if is_service_name(name) => return of_cluster(&arguments, name).await,
        Some(address) => return of_gateway(&arguments, address).await,
        None => {}
    }
    let recorded = recorded::epochs(&data::find(arguments.data.as_deref())?)?;
    let policy = chosen(&recorded, arguments.epoch)?;
    if let Some(pinned) = pinned {
        let mut known = Epochs::new(input::read_policy(Some(pinned))?);
        let failure = known.load(recorded.as_text()).err();
        return Ok(compare(policy, &known, failure));
    }
    if arguments.proofs {
        output::print_bytes(recorded.as_text().as_bytes());
    } else {
        output::print_bytes(policy.to_string().as_bytes());
    }
    Ok(ExitCode::SUCCESS)
}

fn chosen(recorded: &Epochs, epoch: Option<u64>) -> Result<&Policy, CliError> {
    let Some(epoch) = epoch else {
        return Ok(recorded.current());
    };
    let mut policies = recorded.policies().iter();
    let found = policies.find(|it| it.origin().epoch() == Some(epoch));
    found.ok_or_else(|| CliError::Option {
        option: "--epoch",
        given: epoch.to_string(),
        why: format!("the service is at {}", recorded.current().origin()),
        next: "give an epoch that has begun, or omit --epoch".to_owned(),
    })
}

async fn of_cluster(arguments: &PolicyArguments, name: &str) -> Result<ExitCode, CliError> {
    signals::exit_with_kubectl()?;
    let kubectl = &arguments.kubectl;
    let gateway = || Box::pin(cluster::gateway(kubectl, name));
    if let Some(code) = arguments.recovery.accept(gateway).await? {
        return Ok(code);
    }
    let policy = cluster::policy(kubectl, name, arguments.epoch).await?;
    if let Some(pinned) = &arguments.compare {
        return compare_through(gateway, &policy, pinned).await;
    }
    if !arguments.proofs {
        output::print_bytes(policy.to_string().as_bytes());
        return Ok(ExitCode::SUCCESS);
    }
    let known = KnownEpochs::of(cluster::policy(kubectl, name, Some(0)).await?, None)?;
    if let Some(error) = follow(&known, gateway, &policy).await? {
        return Err(ClusterError::Unreachable {
            name: name.to_owned(),
            why: error.to_string(),
            next: "check the replicas with `byz status`. After a recovery, add --policy FILE \
                   --accept-recovery DIGEST in place of --proofs, which also stores the proofs",
        }
        .into());
    }
    output::print_bytes(known.get().as_text().as_bytes());
    Ok(ExitCode::SUCCESS)
}

async fn of_gateway(arguments: &PolicyArguments, address: &str) -> Result<ExitCode, CliError> {
    let url = parse_url(address)?;
    cluster::check_unused(&arguments.kubectl)?;
    if arguments.epoch.is_some() || arguments.proofs {
        return Err(CliError::Usage {
            problem: "--epoch and --proofs cannot be used with a gateway's URL".to_owned(),
            next: "give the name of a service on Kubernetes, or --data DIR, in place of the URL",
        });
    }
    let gateway =
        || async { Ok::<_, CliError>((HttpClient::of([&url].into_iter())?, url.clone())) };
    if let Some(code) = arguments.recovery.accept(gateway).await? {
        return Ok(code);
    }
    let policy = fetched(url.clone()).await?;
    let Some(pinned) = &arguments.compare else {
        output::warn(
            "a gateway can forge this copy; check it against a trusted one with --compare",
        );
        output::print_bytes(policy.to_string().as_bytes());
        return Ok(ExitCode::SUCCESS);
    };
    compare_through(gateway, &policy, pinned).await
}

async fn compare_through(
    gateway: impl AsyncFnOnce() -> Result<(HttpClient, Uri), CliError>,
    policy: &Policy,
    pinned: &Path,
) -> Result<ExitCode, CliError> {
    let known = KnownEpochs::open(Some(pinned), None)?;
    let failure = follow(&known, gateway, policy).await?;
    Ok(compare(policy, &known.get(), failure))
}

/// Fetches the proofs that lead to `policy`, if any are missing. Returns why some are still missing.
async fn follow(
    known: &KnownEpochs,
    gateway: impl AsyncFnOnce() -> Result<(HttpClient, Uri), CliError>,
    policy: &Policy,
) -> Result<Option<FollowError>, CliError> {
    if known.get().missing_before(policy.origin()).is_none() {
        return Ok(None);
    }
    let (http, url) = gateway().await?;
    let followed = known.follow(&http, &url, policy.origin(), ANSWER_TIMEOUT);
    Ok(followed.await.err())
}

async fn fetched(gateway: Uri) -> Result<Policy, CliError> {
    let url = with_target(&gateway, WELL_KNOWN);
    let failed = |why: String| NoPolicy {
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
        ))
        .into());
    }
    let text = String::from_utf8_lossy(answer.body());
    Ok(Policy::parse(&text).map_err(|source| ClientError::Policy {
        location: url.to_string(),
        source,
    })?)
}

/// `failure` is why no more epochs are known.
fn compare(policy: &Policy, known: &Epochs, failure: Option<impl Display>) -> ExitCode {
    let (pinned, found) = (known.first().origin(), policy.origin());
    if known.first() == policy {
        output::print("equal");
    } else if known.policies().contains(policy) {
        output::print(format_args!("{found} follows from the pinned {pinned}"));
    } else {
        let cause = failure.map_or_default(|it| format!("\n  {it}"));
        output::note(format_args!(
            "error: the policies differ: {pinned} is pinned, {found} was found{cause}\n  next: ask \
             the operator which one is current, without going through this gateway",
        ));
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

#[derive(Debug, thiserror::Error)]
#[error(
    "cannot fetch the policy from {url}: {why}\n  next: check that this is the address of a gateway"
)]
struct NoPolicy {
    url: String,
    why: String,
}

impl CommandError for NoPolicy {
    fn exit_code(&self) -> u8 {
        3
    }
}
