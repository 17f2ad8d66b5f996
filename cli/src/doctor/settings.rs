//! The checked arguments of `byz doctor`.

use std::time::Duration;

use byzantine_resource::{Determinism, Outbound, OutboundReplays};
use byzantine_sidecar::config::MAX_BODY_LIMIT;
use http::uri::{Authority, Scheme};
use http::{HeaderMap, HeaderValue, header};

use super::DoctorArguments;
use super::comparison::Comparison;
use super::recording::Recording;
use crate::app::command::Template;
use crate::app::options::StateOption;
use crate::error::CliError;
use crate::exchange::{self, Exchange, GATEWAY};
use crate::executable;
use crate::request::parse_headers;
use crate::timing::TimingOption;

/// Long enough for a job that runs every ten seconds. Its first run may count as missed, because the
/// requests before it move the agreed clock faster than real time.
const DEFAULT_IDLE: Duration = Duration::from_secs(25);
const MAX_IDLE: Duration = Duration::from_hours(24);

/// What to run, and what to send to it.
pub(super) struct Settings {
    pub(super) template: Template,
    pub(super) state: StateOption,
    /// If not, `state` is what is checked, and the diagnosis may choose another.
    pub(super) is_state_given: bool,
    /// What `byz run` would give the app.
    pub(super) determinism: Determinism,
    pub(super) timing: TimingOption,
    /// The recorded requests, those of `--request`, and one for the health path.
    pub(super) exchanges: Vec<Exchange>,
    pub(super) health: Option<Exchange>,
    /// The agreed time of the first start, in milliseconds since 1970.
    start: u64,
    pub(super) host: HeaderValue,
    pub(super) scheme: Scheme,
    pub(super) max_body_bytes: usize,
    pub(super) fields: HeaderMap,
    pub(super) pause: Duration,
    /// Zero if timers are not looked for.
    pub(super) idle: Duration,
    pub(super) timeout: Duration,
    pub(super) comparison: Comparison,
    pub(super) outbound: Outbound,
}

impl Settings {
    /// Whether a restarted app gets earlier requests again. If not, it keeps its files.
    pub(super) const fn replays(&self) -> bool {
        matches!(self.state, StateOption::Memory | StateOption::Directory)
    }

    /// The agreed time of a request, if no idle period came before it.
    pub(super) fn time(&self, ordinal: u64) -> u64 {
        self.start + (exchange::time(ordinal) - exchange::time(0))
    }

    pub(super) fn new(
        arguments: &DoctorArguments,
        recording: Option<&Recording>,
    ) -> Result<Self, CliError> {
        let template = Template::new(&arguments.command, &executable::directory())?;
        let health = arguments.health_path.as_ref();
        let health = health.map(|path| Exchange::parse(&format!("GET {path}")));
        let health = health.transpose()?;
        let mut exchanges = exchanges(&arguments.requests, recording)?;
        exchanges.extend(health.clone());
        let recorded = recording.map_or(GATEWAY, |it| &it.host);
        let given = arguments.host.as_deref().unwrap_or(recorded);
        let ((scheme, host), fields) = (host(given)?, fields(&arguments.headers)?);
        for exchange in &exchanges {
            exchange.customized(1, &scheme, &host, &fields)?;
        }
        let state = arguments.state.unwrap_or(StateOption::Memory);
        let mut outbound = Outbound::default();
        outbound.replays = OutboundReplays::Block;
        arguments.outbound.apply(&mut outbound);
        let determinism = arguments.determinism;
        let determinism = determinism.map_or(state.default_determinism(), Into::into);
        arguments.timing.check(determinism)?;
        Ok(Self {
            outbound,
            state,
            is_state_given: arguments.state.is_some(),
            determinism,
            timing: arguments.timing,
            template,
            exchanges,
            health,
            start: recording.map_or(exchange::time(0), |it| it.start),
            host,
            scheme,
            max_body_bytes: arguments.max_body_bytes,
            fields,
            pause: *arguments.pause,
            idle: idle(arguments)?,
            timeout: timeout(arguments.timeout)?,
            comparison: Comparison::new(&arguments.drop_response_header, MAX_BODY_LIMIT),
        })
    }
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
    value
        .map(|host| (scheme, host))
        .ok_or_else(|| CliError::Option {
            option: "--host",
            given: text.to_owned(),
            why: "it is not a host".to_owned(),
            next: "write a host without a path, such as shop.example or https://shop.example:8443"
                .to_owned(),
        })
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

/// A user who turns off the watch for background work does not want to wait for timers either.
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
