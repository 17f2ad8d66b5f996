//! From observations to findings and warnings, each under its most likely cause.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use byzantine_resource::Determinism;

use super::call::Outcome;
use super::choice::Choice;
use super::comparison::Comparison;
use super::crash_safety::CrashSafety;
use super::examination::{Examination, Pair};
use super::finding::{Finding, Kind};
use super::instances::{Activity, HOME_PREFIX, Series};
use super::settings::Settings;
use super::warning::Warning;
use crate::app::options::StateOption;
use crate::exchange::Exchange;
use crate::outbound_advice::IF_BLOCKED;
use crate::output::summary;

/// A request that usually takes this long is reported.
const SLOW: Duration = Duration::from_secs(2);

/// What was found.
pub(super) struct Diagnosis {
    pub(super) host: String,
    /// Each request with its outcome in every round.
    pub(super) statuses: Vec<(String, Vec<String>)>,
    /// Between instances with their own clock and random numbers.
    pub(super) own: Vec<Finding>,
    /// Between instances with the agreed ones, if the app runs with those.
    pub(super) provided: Option<Vec<Finding>>,
    /// Between an instance and its replay, if there was one.
    pub(super) replayed: Option<Vec<Finding>>,
    /// What a restart point loses, if one was tried and the app stopped cleanly.
    pub(super) restart_point: Option<Vec<Finding>>,
    /// What an idle period changes, if one was tried.
    pub(super) idle: Option<Vec<Finding>>,
    pub(super) choice: Choice,
    /// Only for a `Directory` app.
    pub(super) crash_safety: Option<CrashSafety>,
    /// All that would fail under `byz run`.
    pub(super) findings: Vec<Finding>,
    pub(super) warnings: Vec<Warning>,
    /// What the app left in its private directory.
    pub(super) files: Vec<PathBuf>,
    /// Files that differ between replicas, and keep a directory's snapshots from being certified.
    pub(super) differing_files: Vec<PathBuf>,
    /// The values of `--state-logs` for the logs among them.
    pub(super) logs: BTreeSet<String>,
    /// The other services to which the app connected.
    pub(super) destinations: Vec<String>,
}

impl Diagnosis {
    pub(super) fn new(settings: &Settings, examination: &Examination) -> Self {
        let (exchanges, pair) = (&settings.exchanges, examination.replicas(settings));
        let rejections = pair.rejections.iter();
        let rejected =
            rejections.map(|(index, why)| Finding::rejected_host(&exchanges[*index], why));
        let mut findings: Vec<Finding> = rejected.collect();
        // Error pages often hold memory addresses, which say nothing about the app.
        let compare = |kind, outcomes| {
            let mut found = settings.comparison.findings(kind, exchanges, outcomes);
            found.retain(|finding| !has_request(&findings, finding));
            found
        };
        let own = compare(Kind::Difference, examination.own.outcomes());
        let provided = compare(Kind::Difference, examination.provided.outcomes());
        let [replayed, paused] = [&examination.replay, &examination.paused_replay].map(|replay| {
            let outcomes = [pair.outcomes()[0], &replay.as_ref()?.outcomes];
            Some(compare(Kind::Restart, outcomes))
        });
        let hurried = examination.replay.as_ref().map(|replay| {
            compare(
                Kind::WorkAfterResponse,
                [pair.outcomes()[0], &replay.outcomes],
            )
        });
        let differences = match settings.determinism {
            Determinism::Own => &own,
            Determinism::Provided => &provided,
        };
        findings.extend(with_likely_cause(differences, pair, examination));
        // What differs in a replay with the original pauses is due to the restart itself.
        for found in [paused, hurried] {
            let mut found = found.unwrap_or_default();
            found.retain(|finding| !has_request(&findings, finding));
            findings.extend(found);
        }
        for finding in &mut findings {
            finding.adapt_to(settings.state);
        }
        let mut diagnosis = Self {
            host: String::from_utf8_lossy(settings.host.as_bytes()).into_owned(),
            statuses: statuses(settings, &pair.series[0]),
            own,
            provided: (!examination.provided.has_failed).then_some(provided),
            replayed,
            restart_point: None,
            idle: None,
            choice: Choice::new(settings, examination),
            crash_safety: None,
            findings,
            warnings: warnings(settings, examination),
            files: pair.written.clone(),
            differing_files: pair.differing.clone(),
            logs: pair.logs.clone(),
            destinations: examination.destinations.clone(),
        };
        if settings.determinism == Determinism::Provided {
            diagnosis.add_generators(pair);
        }
        diagnosis.add_outbound(&exchanges[0], examination);
        diagnosis.add_idle_period(pair, examination);
        diagnosis.add_restart_point(pair, examination);
        diagnosis
    }

    /// Whether the app is shown to be crash-safe.
    pub(super) fn is_crash_safe(&self) -> bool {
        self.crash_safety.as_ref().is_some_and(|it| it.is_shown)
    }

    fn add_generators(&mut self, pair: &Pair) {
        if pair.unreached.is_none() && self.findings.iter().any(Finding::is_random) {
            let found = pair.code.generators().into_iter();
            self.warnings
                .extend(found.map(|(path, it)| Warning::random_source(path, it)));
        }
    }

    fn add_outbound(&mut self, first: &Exchange, examination: &Examination) {
        let destinations = self.destinations.iter();
        self.warnings
            .extend(destinations.map(|it| Warning::outbound_call(it)));
        if examination.blocked.is_empty() {
            return;
        }
        let blocked = summary(&examination.blocked);
        for finding in self
            .findings
            .iter_mut()
            .filter(|it| it.kind == Kind::Restart)
        {
            finding.advice = format!(
                "the likely cause is that the replay ran with --outbound-replays block, and could \
                 not connect to {blocked}: {IF_BLOCKED}"
            );
        }
        if examination.has_blocked_start {
            self.findings.push(Finding::blocked_start(first, &blocked));
        }
    }

    fn add_idle_period(&mut self, pair: &Pair, examination: &Examination) {
        let Some(idle) = &examination.idle else {
            return;
        };
        let mut changes = idle.changes.clone();
        changes.retain(|change| !has_request(&self.findings, change));
        self.findings.extend(changes);
        let late = pair.series[0].late.intersection(&pair.series[1].late);
        let reported: Vec<_> = late.map(|(_, activity)| activity).collect();
        let written = idle.written.iter();
        let new = written.filter(|&path| !reported.contains(&&Activity::Wrote(path.clone())));
        self.warnings.extend(new.map(|path| Warning::timer(path)));
        self.idle = Some(idle.changes.clone());
    }

    /// Its effects are problems only for a `Directory` app.
    fn add_restart_point(&mut self, pair: &Pair, examination: &Examination) {
        let Some(effects) = &examination.restart_point else {
            return;
        };
        let is_new = |request: &String| self.findings.iter().all(|it| it.request != *request);
        let mut losses = effects.losses.clone();
        losses.retain(|loss| is_new(&loss.request));
        if self.choice.state == StateOption::Directory {
            let redrawn = effects.redrawn.iter().filter(|request| is_new(request));
            let redrawn = redrawn.map(|request| Warning::start_up_randomness(request));
            let unclean = effects.has_unclean_stop.then(Warning::unclean_stop);
            self.warnings.extend(redrawn.chain(unclean));
            self.findings.extend(losses);
            self.crash_safety = Some(CrashSafety::new(&pair.storage, examination.survives_kill));
        }
        self.restart_point = (!effects.has_unclean_stop).then(|| effects.losses.clone());
    }
}

fn has_request(findings: &[Finding], finding: &Finding) -> bool {
    findings
        .iter()
        .any(|known| known.request == finding.request)
}

/// Puts a cause that was observed before the advice, which is guessed from the differing values.
fn with_likely_cause(found: &[Finding], pair: &Pair, examination: &Examination) -> Vec<Finding> {
    let [first, second] = &pair.series;
    let cause = if !examination.provided.shared.is_empty() || !examination.own.shared.is_empty() {
        "a file that the instances share"
    } else if pair.unreached.is_some() {
        "that the app has its own clock and random numbers"
    } else if !first.late.is_disjoint(&second.late) {
        "work after a response"
    } else {
        return found.to_vec();
    };
    let mut found = found.to_vec();
    for finding in found.iter_mut().filter(|one| one.is_difference()) {
        let guess = &finding.advice;
        finding.advice = format!("the likely cause is {cause} (see the warnings). If not: {guess}");
    }
    found
}

fn statuses(settings: &Settings, series: &Series) -> Vec<(String, Vec<String>)> {
    let exchanges = settings.exchanges.iter().enumerate();
    let statuses = exchanges.map(|(index, exchange)| {
        let outcomes = series.of(index, settings.exchanges.len());
        let labels = outcomes.map(|outcome| outcome.label().to_owned());
        (exchange.to_string(), labels.collect())
    });
    statuses.collect()
}

fn warnings(settings: &Settings, examination: &Examination) -> Vec<Warning> {
    let pair = examination.replicas(settings);
    let mut warnings = Vec::from_iter(pair.unreached.as_ref().map(Warning::unreached));
    // A file that is created once is written by the first pair only.
    let shared = &examination.provided.shared | &examination.own.shared;
    warnings.extend(shared.iter().map(|path| Warning::shared_file(path)));
    let left = examination
        .provided
        .left_outside
        .iter()
        .chain(&examination.own.left_outside);
    let left: BTreeSet<_> = left.filter(|path| !shared.contains(*path)).collect();
    warnings.extend(left.into_iter().map(|path| Warning::outside_file(path)));
    let in_home = pair.written.iter().find(|it| it.starts_with(HOME_PREFIX));
    warnings.extend(in_home.map(|path| Warning::home_file(path)));
    // What only one instance did is more likely a delay on a busy machine.
    let late = pair.series[0].late.intersection(&pair.series[1].late);
    let exchanges = &settings.exchanges;
    warnings.extend(late.map(|(index, what)| Warning::late_work(&exchanges[*index], what)));
    if examination
        .replay
        .as_ref()
        .is_some_and(|it| it.has_unclean_stop)
    {
        warnings.push(Warning::unclean_stop());
    }
    warnings.extend(response_warnings(settings, pair));
    warnings.extend(slow_requests(settings, examination));
    warnings
}

/// What is slow in only some of the four instances is more likely a delay on a busy machine.
fn slow_requests(settings: &Settings, examination: &Examination) -> Vec<Warning> {
    let exchanges = settings.exchanges.iter().enumerate();
    let slow = exchanges.filter_map(|(index, exchange)| {
        let pairs = [&examination.own, &examination.provided];
        let series = pairs.into_iter().flat_map(|pair| &pair.series);
        let durations = series.map(|it| it.usual_duration(index, settings.exchanges.len()));
        let least = durations.min().filter(|least| *least >= SLOW)?;
        Some(Warning::slow(exchange, least))
    });
    slow.collect()
}

/// Responses that are equal everywhere but of no use.
fn response_warnings(settings: &Settings, pair: &Pair) -> Vec<Warning> {
    let recorded_status = |exchange: &Exchange| Some(exchange.recorded.as_ref()?.status);
    let mut statuses = settings.exchanges.iter().filter_map(recorded_status);
    let has_success = statuses.any(|status| status < 400);
    let limited = Comparison::new(&[], settings.max_body_bytes);
    let exchanges = settings.exchanges.iter().enumerate();
    let accepted = exchanges.filter(|(index, _)| !pair.rejections.contains_key(index));
    let warnings = accepted.filter_map(|(index, exchange)| {
        let outcomes = pair.series[0].of(index, settings.exchanges.len());
        let responses: Vec<_> = outcomes.filter_map(Outcome::response).collect();
        let best = responses.iter().map(|response| response.status).min()?;
        if settings.health.as_ref() == Some(exchange) && !best.is_success() {
            return Some(Warning::unhealthy(exchange, best.as_u16()));
        }
        if best.as_u16() >= 400 {
            // Clients ask for what does not exist, or try without credentials first.
            let is_usual = has_success && recorded_status(exchange) == Some(best.as_u16());
            return (!is_usual).then(|| Warning::error_status(exchange, best.as_u16()));
        }
        let mut responses = responses.into_iter();
        let why = responses.find_map(|response| limited.refusal(exchange, response))?;
        Some(Warning::refused(exchange, &why))
    });
    warnings.collect()
}
