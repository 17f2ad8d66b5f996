//! The verifying client behind `byz call` and `byz proxy`.
//!
//! A request goes to one gateway after the other, the same bytes under the same key, until an
//! answer is certified for exactly this request, in a log that continues the one seen so far.

mod agreed_time;
mod attempt;
mod comparisons;
mod continuity;
pub(crate) mod epochs;
pub(crate) mod error;
pub(crate) mod explanation;
mod failure;
mod following;
pub(crate) mod http_client;
pub(crate) mod identity;
pub(crate) mod input;
mod key;
mod largest;
mod offer;
pub(crate) mod pace;
mod proven;
mod refusal;
pub(crate) mod request;
mod retry_budget;
mod signing;
mod size;
mod standby;
mod traffic;

use std::fmt::Display;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use agreed_time::AgreedTime;
use byzantine_cli_base::files::spool::{Body, Quota};
use byzantine_cli_base::output;
use byzantine_cli_base::output::instant::now_ms;
use byzantine_proof::{Digest, Origin, Policy};
use clap::Args;
use comparisons::Comparisons;
use epochs::KnownEpochs;
pub(crate) use failure::CallFailure;
use failure::Failure;
use http::{Request, Uri};
use http_client::HttpClient;
pub(crate) use key::Key;
#[cfg(target_os = "linux")]
pub(crate) use key::fresh_key;
use largest::Largest;
pub(crate) use proven::Proven;
pub(crate) use refusal::Refusal;
use refusal::Tally;
use retry_budget::RetryBudget;
pub(crate) use signing::SignError;
use signing::Signer;

use crate::error::CliError;

/// The least time between two rounds.
const SHORTEST_PAUSE: Duration = Duration::from_millis(200);

/// The longest time that a gateway's `Retry-After` is waited for.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// How long a gateway that failed is asked last.
const DEPRIORITIZED_MS: u64 = 60_000;

/// What a client trusts and demands.
#[derive(Debug, Clone, Args)]
#[allow(clippy::doc_markdown, reason = "these are help texts")]
pub(crate) struct ClientOptions {
    /// The trusted policy, from `byz policy` or the data directory of `byz run` [default: that of
    /// the service in .byzantine that has these gateways; for NAME, that in its ConfigMap]
    #[arg(long, env = "BYZANTINE_POLICY", value_name = "FILE")]
    policy: Option<PathBuf>,
    /// The file that stores the latest checkpoint, to detect forks [default: the policy's path with
    /// .checkpoint appended]
    #[arg(long, env = "BYZANTINE_CHECKPOINT", value_name = "FILE")]
    checkpoint: Option<PathBuf>,
    /// If the gateways have pruned the hashes for the stored checkpoint, discard it provided that
    /// it has not advanced for this long, such as 7days; 0s discards any [default: never]
    #[arg(long, value_name = "DURATION")]
    discard_checkpoint_after: Option<humantime::Duration>,
    /// The file that stores the proofs of reconfigurations since the policy [default: the policy's
    /// path with .epochs appended]
    #[arg(long, env = "BYZANTINE_EPOCHS", value_name = "FILE")]
    epochs: Option<PathBuf>,
    /// Sign requests with this Ed25519 key, from `byz keygen --client`; the service must have
    /// client signatures on
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    /// Ask for GET and HEAD requests to be answered without ordering, which is faster; the response
    /// is as current, but is in no log. Needs the service's readOnlyPaths and a random key.
    /// Not with --identity, nor with -i or -D of `byz call`, which save a proof
    #[arg(long, conflicts_with = "identity")]
    unordered_reads: bool,
    /// How long a request waits if the service is paused for an app switch
    #[arg(long, default_value = "150s", value_name = "DURATION")]
    max_pause: humantime::Duration,
    /// The time limit for each attempt at a gateway. It restarts with every 256 KiB transferred,
    /// and an upload adds one second per MiB
    #[arg(long, default_value = "15s", value_name = "DURATION")]
    timeout: humantime::Duration,
    /// Reject a response older than this, such as 30s
    #[arg(long, value_name = "DURATION")]
    max_age: Option<humantime::Duration>,
    /// Do not report the verification or failed gateways on standard error
    #[arg(
        short,
        long,
        visible_short_alias = 's',
        visible_alias = "silent",
        overrides_with = "quiet"
    )]
    pub(crate) quiet: bool,
}

impl ClientOptions {
    /// These options, with this policy unless the command line names one. The environment's
    /// policy and checkpoint may be those of another service.
    pub(crate) fn or_policy(mut self, policy: PathBuf) -> Self {
        let inherited = |name| std::env::var_os(name).map(PathBuf::from);
        if self.policy == inherited("BYZANTINE_POLICY") || self.policy.is_none() {
            self.policy = Some(policy);
            self.checkpoint
                .take_if(|it| Some(&*it) == inherited("BYZANTINE_CHECKPOINT").as_ref());
        }
        self
    }

    pub(crate) fn names_policy(&self) -> bool {
        self.policy.is_some()
    }

    /// Whether they name a file that remembers the service's history.
    pub(crate) fn names_history(&self) -> bool {
        self.checkpoint.is_some() || self.epochs.is_some()
    }

    pub(crate) fn signs(&self) -> bool {
        self.identity.is_some()
    }
}

/// What stands in for a policy file.
pub(crate) struct Fetched {
    pub(crate) policy: Policy,
    /// The origin to sign for. Unlike the policy's, it is the same in every epoch.
    pub(crate) origin: Option<Origin>,
}

/// A verified response with its proof.
pub(crate) struct Certified {
    /// Everything but the body.
    pub(crate) verified: Proven,
    pub(crate) body: Body,
    /// The proof as the value of its header.
    pub(crate) proof: Vec<u8>,
    /// The policy of the response's epoch.
    pub(crate) policy: Policy,
}

/// A request with the digest of its body.
struct Hashed<'a> {
    request: &'a Request<Body>,
    content: Digest,
}

/// The client of one service; calls may run at the same time.
pub(crate) struct Client {
    pub(crate) epochs: KnownEpochs,
    options: ClientOptions,
    http: HttpClient,
    gateways: Vec<Gateway>,
    calls: AtomicUsize,
    in_progress: AtomicUsize,
    largest: Largest,
    comparisons: Comparisons,
    quota: Quota,
    shows_progress: bool,
    signer: Option<Signer>,
    agreed_time: AgreedTime,
}

struct Gateway {
    address: Uri,
    failed_at_ms: AtomicU64,
}

impl Client {
    /// `addresses` are those of the gateways, at least one.
    pub(crate) fn new(options: &ClientOptions, addresses: &[Uri]) -> Result<Self, CliError> {
        Self::over(HttpClient::of(addresses.iter())?, options, addresses, None)
    }

    /// With a `fetched` policy, `options` must name no files for the history.
    pub(crate) fn over(
        http: HttpClient,
        options: &ClientOptions,
        addresses: &[Uri],
        fetched: Option<Fetched>,
    ) -> Result<Self, CliError> {
        let (fetched, origin) = fetched.map(|it| (it.policy, it.origin)).unzip();
        let epochs = match fetched {
            Some(policy) => KnownEpochs::of(policy, None)?,
            None => KnownEpochs::open(options.policy.as_deref(), options.epochs.as_deref())?,
        };
        let file = options.policy.as_ref().filter(|path| path.is_file());
        let beside = file.map(|path| path.with_added_extension("checkpoint"));
        let gateway = |address: &Uri| Gateway {
            address: address.clone(),
            failed_at_ms: AtomicU64::new(0),
        };
        let secret = options
            .identity
            .as_deref()
            .map(identity::read)
            .transpose()?;
        let first = || epochs.get().first().origin().clone();
        let origin = origin.flatten().unwrap_or_else(first);
        Ok(Self {
            signer: secret.map(|secret| Signer { secret, origin }),
            agreed_time: AgreedTime::default(),
            largest: Largest::open(options.checkpoint.clone().or(beside))?,
            comparisons: Comparisons::default(),
            epochs,
            options: options.clone(),
            http,
            gateways: distinct(addresses).map(gateway).collect(),
            calls: AtomicUsize::new(0),
            in_progress: AtomicUsize::new(0),
            quota: Quota::unlimited(),
            shows_progress: false,
        })
    }

    /// The address of the gateway that gets the first request.
    pub(crate) fn first_gateway(&self) -> &Uri {
        &self.gateways[0].address
    }

    /// How many connections one call at a time may leave open: one to each gateway, or at one
    /// gateway those of an attempt and its standbys.
    pub(crate) fn most_connections(&self) -> usize {
        self.gateways.len().max(self.faults().max(1) + 1)
    }

    /// Limits the temporary space for responses.
    pub(crate) fn with_quota(self, quota: Quota) -> Self {
        Self { quota, ..self }
    }

    /// Shows the progress of long transfers on a terminal, for a client that makes one call.
    pub(crate) fn with_progress(self) -> Self {
        let shows_progress = output::is_watched() && !self.options.quiet;
        Self {
            shows_progress,
            ..self
        }
    }

    /// The certified response, or how the gateways failed.
    ///
    /// A gateway that does not respond is noted at once, and once. One that refuses or does not
    /// verify is noted only when another has served the request: until then the fault may be ours.
    #[expect(clippy::result_large_err, reason = "it ends a network call")]
    pub(crate) async fn call(
        &self,
        request: &Request<Body>,
        key: &mut Key,
    ) -> Result<Certified, CallFailure> {
        let _counted = self.begin_call();
        let content = request.body().content()?.digest;
        let (request, gateways) = (&Hashed { request, content }, self.in_turn());
        let mut failures: Vec<(Uri, Failure)> = Vec::new();
        let mut budget = RetryBudget::new(*self.options.max_pause);
        'rounds: loop {
            if let Some(pause) = failures.iter().map(|(_, it)| it.pause).max() {
                tokio::time::sleep(pause.clamp(SHORTEST_PAUSE, LONGEST_PAUSE)).await;
            }
            let earlier = std::mem::take(&mut failures);
            for (index, gateway) in gateways.iter().enumerate() {
                let failure = match self
                    .attempt_with_standbys(&gateways, index, request, key)
                    .await
                {
                    Ok(answer) => {
                        self.blame(&failures, earlier.get(index..).unwrap_or_default());
                        return Ok(answer);
                    }
                    Err(Failure {
                        local: Some(error), ..
                    }) => return Err((*error).into()),
                    Err(failure) => failure,
                };
                self.failed(gateway, &failure, earlier.get(index).map(|(_, it)| it));
                failures.push((gateway.address.clone(), failure));
                // A gateway that failed lately is not worth waiting for once the others refuse.
                let others_failed = gateways[index + 1..]
                    .iter()
                    .all(|it| it.has_failed_lately());
                if others_failed && self.tally(&failures).is_final() {
                    break 'rounds;
                }
            }
            if !self.goes_on(&mut budget, &failures) {
                break;
            }
        }
        let refusal = self.tally(&failures).agreed();
        Err(CallFailure {
            failures,
            refusal,
            local: None,
        })
    }

    fn goes_on(&self, budget: &mut RetryBudget, round: &[(Uri, Failure)]) -> bool {
        let announced = budget.wait().is_some();
        let goes_on = budget.allows_another(round, self.faults());
        if let Some(wait) = budget.wait().filter(|it| !announced && !it.is_zero()) {
            let wait = humantime::format_duration(wait);
            self.note(format_args!(
                "the service is paused for an app switch; retrying for up to {wait}"
            ));
        }
        goes_on
    }

    /// How many gateways may be faulty in the current epoch.
    fn faults(&self) -> usize {
        (self.epochs.get().current().cosigners().len() - 1) / 3
    }

    fn tally<'a>(&self, failures: &'a [(Uri, Failure)]) -> Tally<'a> {
        Tally {
            refusals: failures
                .iter()
                .filter_map(|(_, it)| it.refusal.as_deref())
                .collect(),
            gateways: self.gateways.len(),
            faults: self.faults(),
        }
    }

    /// Each call starts one gateway further; those that failed lately come last.
    fn in_turn(&self) -> Vec<&Gateway> {
        let mut gateways: Vec<&Gateway> = self.gateways.iter().collect();
        gateways.rotate_left(self.calls.fetch_add(1, Relaxed) % self.gateways.len());
        gateways.sort_by_cached_key(|gateway| gateway.has_failed_lately());
        gateways
    }

    fn failed(&self, gateway: &Gateway, failure: &Failure, earlier: Option<&Failure>) {
        if failure.refusal.is_none() {
            gateway.note_failure();
        }
        let is_own = !failure.may_be_ours() && !failure.paused;
        if is_own && earlier.is_none_or(|it| it.why != failure.why) {
            self.note(format_args!("{}: {}", gateway.address, failure.why));
        }
    }

    /// Another gateway has served the request, so these failures were the gateways' own.
    fn blame(&self, this_round: &[(Uri, Failure)], earlier: &[(Uri, Failure)]) {
        let failures = this_round.iter().chain(earlier);
        for (address, failure) in failures.filter(|(_, it)| it.may_be_ours()) {
            let gateway = self.gateways.iter().find(|it| it.address == *address);
            gateway.into_iter().for_each(Gateway::note_failure);
            self.note(format_args!("{address}: {}", failure.why));
        }
    }

    /// Writes a line to standard error, unless `--quiet` was given.
    pub(crate) fn note(&self, text: impl Display) {
        if !self.options.quiet {
            output::note(format_args!("byz:  {text}"));
        }
    }
}

/// A gateway that is named twice must not count twice.
fn distinct(addresses: &[Uri]) -> impl Iterator<Item = &Uri> {
    let first = |(index, address): &(usize, &Uri)| !addresses[..*index].contains(address);
    addresses
        .iter()
        .enumerate()
        .filter(first)
        .map(|(_, address)| address)
}

impl Gateway {
    /// `target` is a valid path and query.
    fn url(&self, target: &str) -> Uri {
        http_client::with_target(&self.address, target)
    }

    fn note_failure(&self) {
        self.failed_at_ms.store(now_ms(), Relaxed);
    }

    fn has_failed_lately(&self) -> bool {
        self.failed_at_ms.load(Relaxed).abs_diff(now_ms()) < DEPRIORITIZED_MS
    }
}
