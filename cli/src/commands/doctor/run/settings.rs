//! The checked arguments of `byz doctor`.

use std::time::Duration;

use byzantine_base::message::request::Hosts;
use byzantine_base::message::response::Responder;
use byzantine_cli_base::output::instant::now_ms;
use byzantine_config::ReadPaths;
use byzantine_executor::SoloApp;
use byzantine_host::app::command::Template;
use byzantine_host::app::launch::Variables;
use byzantine_host::app::options::{ConnectionsOption, StateOption};
use byzantine_host::executable;
use byzantine_resource::{Determinism, Outbound, OutboundReplays};
use http::uri::{Authority, Scheme};
use http::{HeaderMap, HeaderValue, header};

use super::outcall_log::OutcallLog;
use super::reader_options::ReaderOptions;
use super::recording::Recording;
use crate::client::request::parse_headers;
use crate::commands::doctor::DoctorArguments;
use crate::commands::doctor::comparison::Comparison;
use crate::error::CliError;
use crate::local::exchange::{self, Exchange, GATEWAY};
use crate::local::timing::TimingOption;

/// The number of rounds. One is not enough, because a random value may be equal by chance.
pub(crate) const ROUNDS: usize = 3;

/// The `Host` that a service of behavior version 1 sends.
pub(crate) const FIRST_VERSION: &str = "app.default";

/// Long enough for a job that runs every ten seconds. Its first run may count as missed, because the
/// requests before it move the agreed clock faster than real time.
const DEFAULT_IDLE: Duration = Duration::from_secs(25);
const MAX_IDLE: Duration = Duration::from_hours(24);

/// The default time limit without the idle period and the pauses, and the highest limit.
const DEFAULT_TIME: Duration = Duration::from_mins(15);
const MAX_TIME: Duration = Duration::from_hours(48);

/// How many runs of the rounds can have pauses in one examination.
const PAUSED_RUNS: usize = 5;

/// How long a health check may fail after the app has begun to listen. The shorter wait applies
/// once two instances have never passed it.
const HEALTHY_WITHIN: Duration = Duration::from_mins(1);
const UNHEALTHY_WAIT: Duration = Duration::from_secs(5);

/// What to run, and what to send to it.
#[derive(Clone)]
pub(crate) struct Settings {
    pub(crate) template: Template,
    pub(crate) state: StateOption,
    /// Whether the user chose the state type. If not, the app is checked as `state`, and the report
    /// may recommend another.
    pub(crate) is_state_given: bool,
    /// Where the state type was given, for the report.
    pub(crate) state_source: &'static str,
    /// Whether the user has declared the app crash-safe.
    pub(crate) is_crash_safe: bool,
    pub(crate) is_reuse_declared: bool,
    /// The source of time and randomness that `byz run` would give the app.
    pub(crate) determinism: Determinism,
    pub(crate) timing: TimingOption,
    /// The recorded requests, those of `--request`, and one for the health path and for each unordered
    /// path that has none.
    pub(crate) exchanges: Vec<Exchange>,
    pub(crate) health: Option<Exchange>,
    /// The agreed time of the first start, in milliseconds since 1970.
    start: u64,
    /// The agreed times of the recorded requests; none for a recording without them.
    times: Vec<u64>,
    /// The reads that are sent only once to each instance.
    slow: Vec<Exchange>,
    /// The read paths that were given, and the ones that a protocol implies.
    pub(crate) read_paths: Vec<String>,
    pub(crate) unordered_paths: Vec<String>,
    pub(crate) readers: ReaderOptions,
    pub(crate) responder: Responder,
    pub(crate) healthy_within: Duration,
    pub(crate) time_limit: Duration,
    pub(crate) host: HeaderValue,
    pub(crate) scheme: Scheme,
    pub(crate) max_body_bytes: usize,
    pub(crate) fields: HeaderMap,
    pub(crate) pause: Duration,
    /// The idle period; zero skips the check for timers.
    pub(crate) idle: Duration,
    pub(crate) timeout: Duration,
    pub(crate) comparison: Comparison,
    pub(crate) outbound: Outbound,
    pub(crate) outcalls: OutcallLog,
    /// The environment variables from the manifest.
    pub(crate) variables: Variables,
}

impl Settings {
    /// Whether a restarted app gets earlier requests again. If not, it keeps its files.
    pub(crate) const fn replays(&self) -> bool {
        matches!(self.state, StateOption::Memory | StateOption::Directory)
    }

    /// Whether the replicas' direct connections to other services would fail.
    pub(crate) fn refuses_direct(&self) -> bool {
        self.determinism == Determinism::Provided && !self.outbound.allows_direct()
    }

    /// Returns true if the replay cannot connect to other services. Recommended settings that allow
    /// direct calls then block replays too.
    pub(crate) fn blocks_replays(&self) -> bool {
        let can_block = self.replays() && self.determinism == Determinism::Provided;
        can_block && self.outbound.replays == OutboundReplays::Block
    }

    /// The agreed time of a request, if no idle period came before it.
    pub(crate) fn time(&self, ordinal: u64) -> u64 {
        let recorded = (1..=ordinal).zip(&self.times).last();
        let (last, time) = recorded.unwrap_or((0, &self.start));
        time + (exchange::time(ordinal) - exchange::time(last))
    }

    pub(crate) fn has_recorded_times(&self) -> bool {
        !self.times.is_empty()
    }

    /// Whether a read path covers this request.
    pub(crate) fn declares(&self, exchange: &Exchange) -> bool {
        let paths = ReadPaths::new(self.read_paths.clone());
        paths.declares(&exchange.method, &exchange.target, exchange.content())
    }

    pub(crate) fn is_read(&self, exchange: &Exchange) -> bool {
        exchange.is_read() || self.declares(exchange)
    }

    pub(crate) fn is_unordered(&self, exchange: &Exchange) -> bool {
        self.unordered_paths.iter().any(|it| it == exchange.path())
    }

    /// Returns the reason why this request is not sent as number `ordinal`, if it is omitted.
    pub(crate) fn omits(&self, exchange: &Exchange, ordinal: u64) -> Option<&'static str> {
        if self.is_unordered(exchange) {
            return Some("unordered");
        }
        let is_repeated = ordinal > self.exchanges.len() as u64;
        (is_repeated && self.slow.contains(exchange)).then_some("not repeated")
    }

    /// Sends the reads among these requests only once from now on.
    pub(crate) fn send_slow_reads_once(&mut self, slow: &[(usize, Duration)]) {
        let slow = slow.iter().map(|(index, _)| &self.exchanges[*index]);
        self.slow = slow.filter(|it| self.is_read(it)).cloned().collect();
    }

    pub(crate) const fn expect_no_health(&mut self) {
        self.healthy_within = UNHEALTHY_WAIT;
    }

    pub(crate) fn new(
        arguments: &DoctorArguments,
        recording: Option<&Recording>,
    ) -> Result<Self, CliError> {
        let template = Template::new(&arguments.command, &executable::directory())?;
        let health = arguments.health_path.as_deref().map(get).transpose()?;
        let mut exchanges = exchanges(&arguments.requests, recording)?;
        exchanges.extend(health.clone());
        let unordered_paths = unordered_paths(arguments, recording, &mut exchanges)?;
        let recorded = recording.map_or(GATEWAY, |it| &it.host);
        let given = arguments.host.as_deref().unwrap_or(recorded);
        let ((scheme, host), fields) = (host(given)?, fields(&arguments.headers)?);
        for exchange in &exchanges {
            exchange.customized(1, &scheme, &host, &fields)?;
        }
        arguments.readers.check()?;
        byzantine_host::app::opt_outs::OptOuts::refuse_variables()?;
        let is_crash_safe = arguments.crash_safe || arguments.readers.is_asked();
        let state = state(arguments, is_crash_safe)?;
        let manifest = arguments.given.as_ref();
        let mut outbound = manifest.map_or_else(Outbound::default, |it| it.outbound.clone());
        outbound.replays = OutboundReplays::Block;
        arguments.outbound.apply(&mut outbound);
        let determinism = arguments.determinism;
        let determinism = determinism.map_or(state.default_determinism(), Into::into);
        arguments.timing.check(determinism)?;
        Ok(Self {
            outbound,
            outcalls: OutcallLog::default(),
            variables: manifest.map_or_default(|it| it.variables.clone()),
            state,
            is_state_given: arguments.state.is_some() || is_crash_safe,
            state_source: manifest.map_or(
                "given with --state",
                |_| "given in the manifest or with --state",
            ),
            is_crash_safe,
            is_reuse_declared: arguments.connections == Some(ConnectionsOption::Reuse),
            determinism,
            timing: arguments.timing,
            template: template.with(arguments.opt_outs.clone()),
            time_limit: time_limit(arguments, exchanges.len())?,
            exchanges,
            health,
            start: recording.map_or_else(present, |it| it.start),
            times: recording.map_or_default(Recording::times),
            slow: Vec::new(),
            read_paths: arguments.reads.read_paths.clone(),
            unordered_paths,
            readers: arguments.readers.clone(),
            responder: responder(arguments, given)?,
            healthy_within: HEALTHY_WITHIN,
            host,
            scheme,
            max_body_bytes: arguments.max_body_bytes,
            fields,
            pause: *arguments.pause,
            idle: idle(arguments)?,
            timeout: timeout(arguments.timeout)?,
            comparison: Comparison::default(),
        })
    }
}

/// The present time in whole seconds. The agreed clock starts there, so that the user's tokens and
/// cookies are valid.
pub(crate) fn present() -> u64 {
    now_ms() / 1000 * 1000
}

fn get(path: &str) -> Result<Exchange, CliError> {
    Exchange::parse(&format!("GET {path}"))
}

fn state(arguments: &DoctorArguments, is_crash_safe: bool) -> Result<StateOption, CliError> {
    let implied = is_crash_safe.then_some(StateOption::Directory);
    let state = arguments.state.or(implied).unwrap_or(StateOption::Memory);
    if is_crash_safe && state != StateOption::Directory {
        let option = if arguments.crash_safe {
            "--crash-safe"
        } else {
            "--readers"
        };
        return Err(CliError::Usage {
            problem: format!("{option}: only an app whose state is a directory has this setting"),
            next: "use --state directory, or remove the option",
        });
    }
    Ok(state)
}

/// The unordered paths that were given or recorded. Each gets a request among the `exchanges`.
fn unordered_paths(
    arguments: &DoctorArguments,
    recording: Option<&Recording>,
    exchanges: &mut Vec<Exchange>,
) -> Result<Vec<String>, CliError> {
    let recorded = recording.into_iter().flat_map(|it| &it.unordered_paths);
    let mut paths: Vec<_> = recorded
        .chain(&arguments.unordered_paths)
        .cloned()
        .collect();
    paths.sort();
    paths.dedup();
    for path in &paths {
        let exchange = get(path).ok().filter(|it| it.path() == path);
        let exchange = exchange.ok_or_else(|| CliError::Option {
            option: "--unordered-path",
            given: path.clone(),
            why: "it is not a path".to_owned(),
            next: "write a whole path without a query, such as /events".to_owned(),
        })?;
        if exchanges.iter().all(|it| it.path() != path) {
            exchanges.push(exchange);
        }
    }
    Ok(paths)
}

/// The HTTP rules of a service with these options. They also admit the other hosts that the doctor
/// tries.
fn responder(arguments: &DoctorArguments, host: &str) -> Result<Responder, CliError> {
    let default = arguments.host.as_deref().unwrap_or("localhost");
    let listed = [default, host, FIRST_VERSION].map(str::to_ascii_lowercase);
    let hosts = Hosts::local(&listed).map_err(|_| invalid_host(host))?;
    let dropped = &arguments.drop_response_header;
    Ok(SoloApp::rules(hosts, arguments.max_body_bytes, dropped))
}

fn time_limit(arguments: &DoctorArguments, requests: usize) -> Result<Duration, CliError> {
    let Some(given) = arguments.time_limit else {
        let pauses = u32::try_from(requests * ROUNDS * PAUSED_RUNS).unwrap_or(u32::MAX);
        let pauses = arguments.pause.saturating_mul(pauses);
        let all = pauses.saturating_add(DEFAULT_TIME + idle(arguments)?);
        return Ok(Duration::from_mins(
            all.min(MAX_TIME).as_secs().div_ceil(60),
        ));
    };
    if (Duration::from_secs(1)..=MAX_TIME).contains(&*given) {
        return Ok(*given);
    }
    Err(CliError::Option {
        option: "--time-limit",
        given: given.to_string(),
        why: "the limit must be from 1s to 48h".to_owned(),
        next: "give a duration such as 30m".to_owned(),
    })
}

fn exchanges(texts: &[String], recording: Option<&Recording>) -> Result<Vec<Exchange>, CliError> {
    if texts.is_empty() && recording.is_none() {
        return Ok(vec![Exchange::parse("GET /")?]);
    }
    let recorded = recording.into_iter().flat_map(Recording::exchanges);
    let given = texts.iter().map(|text| Exchange::parse(text));
    recorded.map(Ok).chain(given).collect()
}

fn host(text: &str) -> Result<(Scheme, HeaderValue), CliError> {
    let (scheme, authority) = match text.strip_prefix("https://") {
        Some(authority) => (Scheme::HTTPS, authority),
        None => (Scheme::HTTP, text.strip_prefix("http://").unwrap_or(text)),
    };
    let is_host = authority.parse::<Authority>().is_ok() && !authority.contains('@');
    let value = authority.parse().ok().filter(|_| is_host);
    Ok((scheme, value.ok_or_else(|| invalid_host(text))?))
}

fn invalid_host(text: &str) -> CliError {
    CliError::Option {
        option: "--host",
        given: text.to_owned(),
        why: "it is not a host".to_owned(),
        next: "write a host without a path, such as shop.example or https://shop.example:8443"
            .to_owned(),
    }
}

fn fields(headers: &[String]) -> Result<HeaderMap, CliError> {
    let fields = parse_headers(headers)?;
    if fields.contains_key(header::HOST) {
        return Err(CliError::Option {
            option: "--header",
            given: "Host".to_owned(),
            why: "the host has its own option".to_owned(),
            next: "use --host".to_owned(),
        });
    }
    Ok(fields)
}

/// The idle period. Its default is zero with `--pause 0s`, because a user who skips the pauses does
/// not want to wait for timers either.
fn idle(arguments: &DoctorArguments) -> Result<Duration, CliError> {
    match arguments.idle {
        None if arguments.pause.is_zero() => Ok(Duration::ZERO),
        None => Ok(DEFAULT_IDLE),
        Some(given) if *given <= MAX_IDLE => Ok(*given),
        Some(given) => Err(CliError::Option {
            option: "--idle",
            given: given.to_string(),
            why: "the limit is 24h".to_owned(),
            next: "give twice the period of the app's slowest timer, such as 2m".to_owned(),
        }),
    }
}

fn timeout(given: humantime::Duration) -> Result<Duration, CliError> {
    if given.is_zero() {
        return Err(CliError::Option {
            option: "--timeout",
            given: given.to_string(),
            why: "the timeout must be longer than zero".to_owned(),
            next: "give a duration such as 30s".to_owned(),
        });
    }
    Ok(*given)
}
