//! The verifying client behind `byz call` and `byz proxy`.
//!
//! A request goes to one gateway after the other, the same bytes under the same key, until an
//! answer is certified for exactly this request, in a log that continues the one seen so far.

mod attempt;
mod continuity;
mod key;
mod largest;

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use byzantine_proof::{Policy, Verified};
use clap::Args;
use http::{Request, Uri};

use crate::error::CliError;
use crate::http_client::HttpClient;
use crate::instant::now_ms;
use crate::{files, output};
pub(crate) use attempt::Failure;
pub(crate) use key::{Key, fresh_key};
use largest::Largest;

/// How often all gateways are tried before giving up.
const ROUNDS: usize = 3;

/// The least time between two rounds.
const SHORTEST_PAUSE: Duration = Duration::from_millis(200);

/// The longest time that a gateway's `Retry-After` is waited for.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// How long a gateway that failed is asked last.
const SHUNNED_MS: u64 = 60_000;

/// What a client trusts and demands.
#[derive(Debug, Clone, Args)]
pub(crate) struct ClientOptions {
    /// The trusted policy, from `byz policy` or the data directory of `byz run`
    #[arg(long, env = "BYZANTINE_POLICY", value_name = "FILE")]
    policy: Option<PathBuf>,
    /// Where the largest checkpoint seen is kept [default: the policy's name and .checkpoint]
    #[arg(long, env = "BYZANTINE_CHECKPOINT", value_name = "FILE")]
    checkpoint: Option<PathBuf>,
    /// How long one gateway may take
    #[arg(long, default_value = "15s", value_name = "DURATION")]
    timeout: humantime::Duration,
    /// The oldest answer to accept, such as 30s
    #[arg(long, value_name = "DURATION")]
    max_age: Option<humantime::Duration>,
    /// Do not say on standard error what was verified and which gateways failed
    #[arg(short, long)]
    pub(crate) quiet: bool,
}

/// The client of one service; calls may run at the same time.
pub(crate) struct Client {
    pub(crate) policy: Policy,
    options: ClientOptions,
    http: HttpClient,
    gateways: Vec<Gateway>,
    calls: AtomicUsize,
    largest: Largest,
}

struct Gateway {
    address: Uri,
    failed_at_ms: AtomicU64,
}

impl Client {
    /// `addresses` are those of the gateways, at least one.
    pub(crate) fn new(options: &ClientOptions, addresses: &[Uri]) -> Result<Self, CliError> {
        let policy = files::read_policy(options.policy.as_deref())?;
        let file = options.policy.as_ref().filter(|path| path.is_file());
        let beside = file.map(|path| path.with_added_extension("checkpoint"));
        let gateway = |address: &Uri| Gateway {
            address: address.clone(),
            failed_at_ms: AtomicU64::new(0),
        };
        Ok(Self {
            largest: Largest::open(options.checkpoint.clone().or(beside))?,
            policy,
            options: options.clone(),
            http: HttpClient::of(addresses.iter())?,
            gateways: addresses.iter().map(gateway).collect(),
            calls: AtomicUsize::new(0),
        })
    }

    /// The certified answer, or how each gateway failed in the last round.
    pub(crate) async fn call(
        &self,
        request: &Request<Bytes>,
        key: &mut Key,
    ) -> Result<Verified, Vec<Failure>> {
        let gateways = self.in_turn();
        let mut failures: Vec<Failure> = Vec::new();
        for _ in 0..ROUNDS {
            if let Some(pause) = failures.drain(..).map(|failure| failure.pause).max() {
                tokio::time::sleep(pause.clamp(SHORTEST_PAUSE, LONGEST_PAUSE)).await;
            }
            for gateway in &gateways {
                match self.attempt_under(gateway, request, key).await {
                    Ok(answer) => return Ok(answer),
                    Err(failure) => failures.push(self.noted(gateway, failure)),
                }
            }
        }
        Err(failures)
    }

    /// Each call starts one gateway further; those that failed lately come last.
    fn in_turn(&self) -> Vec<&Gateway> {
        let mut gateways: Vec<&Gateway> = self.gateways.iter().collect();
        gateways.rotate_left(self.calls.fetch_add(1, Relaxed) % self.gateways.len());
        gateways.sort_by_cached_key(|gateway| gateway.is_shunned());
        gateways
    }

    fn noted(&self, gateway: &Gateway, mut failure: Failure) -> Failure {
        gateway.shun();
        failure.why = format!("{}: {}", gateway.address, failure.why);
        if !self.options.quiet {
            output::note(format_args!("byz:  {}", failure.why));
        }
        failure
    }
}

impl Gateway {
    /// `target` is a valid path and query.
    fn url(&self, target: &str) -> Uri {
        let mut parts = self.address.clone().into_parts();
        parts.path_and_query = target.parse().ok();
        Uri::from_parts(parts).expect("scheme and host were there, and a path was added")
    }

    fn shun(&self) {
        self.failed_at_ms.store(now_ms(), Relaxed);
    }

    fn is_shunned(&self) -> bool {
        self.failed_at_ms.load(Relaxed).abs_diff(now_ms()) < SHUNNED_MS
    }
}
