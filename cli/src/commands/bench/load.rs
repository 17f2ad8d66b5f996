//! Sending requests and measuring how long answers take.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use byzantine_proof::READ_PROOF_HEADER;
use http::HeaderMap;
use serde_json::json;
use tokio::sync::Mutex;
use tokio::task::JoinSet;

use super::sample::Sample;
use super::statuses::Statuses;
use crate::client::error::ClientError;
use crate::client::http_client::{HttpClient, header};
use crate::error::CliError;
use crate::local::exchange::Exchange;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

const START_THE_SERVICE: &str = "start the service with `byz run` and check `byz status`";

/// Where requests go.
#[derive(Clone)]
pub(super) struct Target {
    client: HttpClient,
    addresses: Arc<Vec<String>>,
    /// Makes requests distinct; an app alone takes it for `Byzantine-Ordinal`.
    number: Arc<AtomicU64>,
    stamps: bool,
    /// An app alone gets one request at a time, as ordinals want it; so does one behind a sidecar.
    turn: Arc<Mutex<()>>,
    /// The user's header fields, which replace those of the same name.
    fields: Arc<HeaderMap>,
    statuses: Arc<Mutex<Statuses>>,
}

impl Target {
    /// The gateways of a service.
    pub(super) fn service(addresses: Vec<String>, fields: HeaderMap) -> Self {
        Self::new(addresses, false, fields)
    }

    /// An app alone, which gets the stamps that a sidecar would give.
    pub(super) fn bare(port: u16, fields: HeaderMap) -> Self {
        Self::new(vec![format!("http://127.0.0.1:{port}")], true, fields)
    }

    fn new(addresses: Vec<String>, stamps: bool, fields: HeaderMap) -> Self {
        let number = Arc::new(AtomicU64::new(if stamps { 0 } else { run_number() }));
        Self {
            client: HttpClient::new(),
            addresses: Arc::new(addresses),
            number,
            stamps,
            turn: Arc::default(),
            fields: Arc::new(fields),
            statuses: Arc::default(),
        }
    }

    /// The statuses of the responses since the last call.
    pub(super) async fn take_statuses(&self) -> Statuses {
        std::mem::take(&mut *self.statuses.lock().await)
    }

    /// Sends a request by the gateway of this place and waits for the whole answer.
    ///
    /// # Errors
    /// [`ClientError::NoAnswer`] when there is none, or none with a proof.
    pub(super) async fn send(
        &self,
        request: &Exchange,
        place: usize,
    ) -> Result<Duration, CliError> {
        let start = Instant::now();
        let _turn = if self.stamps {
            Some(self.turn.lock().await)
        } else {
            None
        };
        let number = self.number.fetch_add(1, Ordering::Relaxed) + 1;
        let address = &self.addresses[place % self.addresses.len()];
        let mut request = if self.stamps {
            request.stamped(address, number)?
        } else {
            request.request(address, number)?
        };
        request.headers_mut().extend(HeaderMap::clone(&self.fields));
        let answer = self.client.send(&request, ANSWER_TIMEOUT).await;
        let took = start.elapsed();
        let failed = |why: String, next: &str| ClientError::NoAnswer {
            attempts: format!("  {}: {why}", request.uri()),
            next: next.to_owned(),
            refused: false,
        };
        let answer = answer.map_err(|error| failed(error.to_string(), START_THE_SERVICE))?;
        let proofs = ["byzantine-proof", READ_PROOF_HEADER, "link"];
        if self.stamps || proofs.iter().any(|name| header(&answer, name).is_some()) {
            self.statuses.lock().await.count(answer.status());
            Ok(took)
        } else {
            let body = byzantine_cli_base::output::quoted(&String::from_utf8_lossy(answer.body()));
            let why = format!("{} without a proof: {body}", answer.status());
            let next = if answer.status().is_client_error() {
                "correct the request or its headers, as the response says"
            } else {
                START_THE_SERVICE
            };
            Err(failed(why, next).into())
        }
    }
}

/// So that two runs of the measurement do not send the same `{i}` to one service.
fn run_number() -> u64 {
    byzantine_cli_base::output::instant::now_ms() * 1000
}

/// What many clients got.
pub(super) struct Throughput {
    pub(super) latency: Sample,
    pub(super) failed: u64,
    took: Duration,
}

impl Throughput {
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
    pub(super) fn per_second(&self) -> f64 {
        self.latency.count() as f64 / self.took.as_secs_f64().max(f64::EPSILON)
    }

    pub(super) fn to_json(&self) -> serde_json::Value {
        json!({
            "requestsPerSecond": self.per_second(),
            "failed": self.failed,
            "latency": self.latency.to_json(),
        })
    }
}

/// Lets clients send one request after the other, through all gateways, for `duration`.
pub(super) async fn throughput(
    target: &Target,
    request: &Exchange,
    clients: u32,
    duration: Duration,
) -> Throughput {
    let (start, mut tasks) = (Instant::now(), JoinSet::new());
    for place in 0..clients as usize {
        let (target, request) = (target.clone(), request.clone());
        tasks.spawn(async move {
            let (mut latencies, mut failed) = (Vec::new(), 0_u64);
            while start.elapsed() < duration {
                match target.send(&request, place).await {
                    Ok(took) => latencies.push(took),
                    Err(_) => failed += 1,
                }
            }
            (latencies, failed)
        });
    }
    let (mut all, mut failed) = (Vec::new(), 0);
    while let Some(done) = tasks.join_next().await {
        let (latencies, missed) = done.unwrap_or_default();
        all.extend(latencies);
        failed += missed;
    }
    Throughput {
        latency: Sample::new(all),
        failed,
        took: start.elapsed(),
    }
}
