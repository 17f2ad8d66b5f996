//! Turns the observations into problems and warnings, each under its most likely cause.

mod fields;
pub(super) mod json;
mod manifest;
pub(super) mod recommendation;
pub(super) mod text;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use byzantine_cli_base::output::summary;
use byzantine_host::app::options::StateOption;
use byzantine_resource::Determinism;

use super::checks::crash_safety::CrashSafety;
use super::checks::history::History;
use super::checks::outcalls::{self, Caller};
use super::checks::readers::ReaderTest;
use super::checks::reused_connections::Reuse;
use super::checks::state_type::StateChoice;
use super::checks::two_instances::Pair;
use super::checks::{concurrent_clients, other_services, reads_by_post};
use super::problem::{Kind, Problem};
use super::response::{Outcome, Response};
use super::run::instance::Activity;
use super::run::private_files::HOME_PREFIX;
use super::run::rounds::Rounds;
use super::run::settings::Settings;
use super::steps::Observations;
use super::warning::Warning;
use crate::local::exchange::Exchange;
use crate::service::outbound_advice::IF_BLOCKED;

const SLOW_START: &str = "this was the app's first request: if it listens before it can serve, add \
    --health-path, here and in `byz run`";

/// The result of an examination, from which the text and the JSON are rendered.
pub(super) struct Report {
    pub(super) host: String,
    /// Each request with its outcome in every round.
    pub(super) statuses: Vec<(String, Vec<String>)>,
    /// The differences between instances with their own clock and random numbers.
    pub(super) own: Vec<Problem>,
    /// The differences between instances with the agreed time and randomness, if the app runs with
    /// those.
    pub(super) provided: Option<Vec<Problem>>,
    /// The differences between an instance and its replay, if there was one.
    pub(super) replayed: Option<Vec<Problem>>,
    /// What a restart point loses, if one was tried and the app stopped cleanly.
    pub(super) restart_point: Option<Vec<Problem>>,
    /// What an idle period changes, if one was tried.
    pub(super) idle: Option<Vec<Problem>>,
    /// The problems of the added requests, if no earlier problem was found.
    pub(super) added: Option<Vec<Problem>>,
    /// What requests to unordered paths do, if any were sent.
    pub(super) unordered: Option<Vec<Problem>>,
    /// Whether agreed timing ends the differences, if it was tried. If true, the other fields
    /// describe the app with agreed timing.
    pub(super) timing_helps: Option<bool>,
    /// Whether a warm-up or the time limit has ended the examination.
    pub(super) is_cut_short: bool,
    /// Whether the health check never passed.
    pub(super) is_unready: bool,
    pub(super) duration: Duration,
    pub(super) choice: StateChoice,
    pub(super) history: History,
    /// The advice on crash safety, for a `Directory` app.
    pub(super) crash_safety: Option<CrashSafety>,
    /// The test of readers, for a `Directory` app that has no other problem.
    pub(super) readers: Option<ReaderTest>,
    pub(super) reuse: Reuse,
    /// Everything that would fail under `byz run`.
    pub(super) problems: Vec<Problem>,
    pub(super) warnings: Vec<Warning>,
    /// What the app left in its private directory.
    pub(super) files: Vec<PathBuf>,
    /// Files that differ between replicas, and keep a directory's snapshots from being certified.
    pub(super) differing_files: Vec<PathBuf>,
    /// The values of `--state-logs` for the logs among the differing files.
    pub(super) logs: BTreeSet<String>,
    /// Whether a file other than those logs differs.
    pub(super) has_differing_data: bool,
    /// The other services to which the app connected.
    pub(super) destinations: Vec<String>,
    /// The requests that made outcalls.
    pub(super) callers: Vec<Caller>,
}

impl Report {
    pub(super) fn new(settings: &Settings, observations: &Observations) -> Self {
        let (exchanges, pair) = (&settings.exchanges, observations.replicas(settings));
        let choice = observations.choice(settings);
        let mut report = Self {
            host: String::from_utf8_lossy(settings.host.as_bytes()).into_owned(),
            statuses: statuses(settings, &pair.rounds[0]),
            own: Vec::new(),
            provided: None,
            replayed: None,
            restart_point: None,
            idle: None,
            added: None,
            unordered: observations.unordered.clone(),
            timing_helps: observations.timing_helps,
            is_cut_short: observations.unfinished.is_some(),
            is_unready: pair.rounds.iter().any(|it| it.is_unready),
            duration: observations.duration,
            history: observations.history(choice.state, settings),
            choice,
            crash_safety: None,
            readers: None,
            reuse: Reuse::default(),
            problems: Vec::new(),
            warnings: Vec::new(),
            files: pair.written.clone(),
            differing_files: pair.differing.clone(),
            logs: pair.logs.clone(),
            has_differing_data: pair.has_differing_data,
            destinations: Vec::from_iter(
                observations
                    .destinations
                    .iter()
                    .map(|it| it.address.clone()),
            ),
            callers: outcalls::callers(settings),
        };
        // A warm-up may explain all other observations, so nothing else is reported.
        if let Some((index, status)) = observations.warm_up(settings) {
            report.problems = vec![Problem::warm_up(&exchanges[index], status)];
            (report.is_cut_short, report.differing_files) = (true, Vec::new());
            return report;
        }
        report.warnings = warnings(settings, observations);
        report.add_comparisons(settings, observations);
        report.add_recorded_status(settings, pair);
        report.add_concurrent_clients(settings, observations);
        report.add_causes(settings, observations);
        if settings.determinism == Determinism::Provided {
            report.add_generators(pair);
        }
        report.add_outbound(settings, observations);
        report.add_unordered(settings);
        report.add_idle_period(pair, observations);
        report.add_restart_point(settings, observations);
        report.add_snapshots(settings, observations);
        report.problems.extend(outcalls::problems(settings));
        let unfinished = observations.unfinished.iter();
        let unfinished = unfinished.map(|step| Problem::unfinished(&exchanges[0], step));
        report.problems.extend(unfinished);
        report.add_readers(settings, observations);
        report.add_reuse(settings, observations);
        report
    }

    fn add_comparisons(&mut self, settings: &Settings, observations: &Observations) {
        let (exchanges, pair) = (&settings.exchanges, observations.replicas(settings));
        let rejections = pair.rejections.iter();
        let rejected = rejections.map(|(index, why)| why.problem(&exchanges[*index]));
        let rejected: Vec<Problem> = rejected.collect();
        // Error pages often hold memory addresses, which say nothing about the app.
        let compare = |kind, outcomes: [&[Outcome]; 2]| {
            let mut found = settings.comparison.problems(kind, exchanges, outcomes);
            found.retain(|problem| !has_request(&rejected, problem));
            found
        };
        let replay = |kind, replay: &Option<Rounds>| {
            Some(compare(
                kind,
                [pair.outcomes()[0], &replay.as_ref()?.outcomes],
            ))
        };
        self.own = compare(Kind::Difference, observations.own.outcomes());
        let provided = compare(Kind::Difference, observations.provided.outcomes());
        self.provided = observations.provided.has_run().then_some(provided);
        self.replayed = replay(Kind::Restart, &observations.replay);
        self.problems.clone_from(&rejected);
        self.problems
            .extend(compare(Kind::Difference, pair.outcomes()));
        // What differs in a replay with the original pauses is due to the restart itself.
        for found in [
            replay(Kind::Restart, &observations.paused_replay),
            replay(Kind::WorkAfterResponse, &observations.replay),
        ] {
            let mut found = found.unwrap_or_default();
            found.retain(|problem| !has_request(&self.problems, problem));
            self.problems.extend(found);
        }
        for problem in &mut self.problems {
            problem.adapt_to(settings.state);
        }
        self.add_refusals(&exchanges[0], pair);
    }

    /// Many apps only try a log or a cache, so of the refused writes only a database is a problem.
    fn add_refusals(&mut self, exchange: &Exchange, pair: &Pair) {
        for refusal in &pair.refused {
            if refusal.is_database() {
                let (kind, advice) = (Kind::SharedDatabase, refusal.advice());
                let problem = Problem::without_values(kind, exchange, refusal.problem(), advice);
                self.problems.insert(0, problem);
            } else {
                self.warnings.push(Warning::refused_write(refusal));
            }
        }
    }

    /// Returns true if no problem has been found that could cause others.
    fn is_sound(&self) -> bool {
        self.problems.iter().all(|it| it.kind == Kind::EventStream)
    }

    /// Reports the first request whose status differs from the recorded one. Later differences may
    /// follow from it.
    fn add_recorded_status(&mut self, settings: &Settings, pair: &Pair) {
        let mut first_round = settings.exchanges.iter().zip(pair.outcomes()[0]);
        let changed = first_round.find_map(|(exchange, outcome)| {
            let response = outcome.response().filter(|it| it.refusal().is_none())?;
            let (recorded, status) = (exchange.recorded_status()?, response.status.as_u16());
            (recorded != status).then_some((exchange, recorded, status))
        });
        let Some((exchange, recorded, status)) = changed.filter(|_| self.is_sound()) else {
            return;
        };
        if settings.has_recorded_times() {
            let problem = Problem::recorded_status(exchange, recorded, status);
            self.problems.push(problem);
        } else {
            let warning = Warning::recorded_status(exchange, recorded, status);
            self.warnings.push(warning);
        }
    }

    fn add_concurrent_clients(&mut self, settings: &Settings, observations: &Observations) {
        let [first, second] = &observations.replicas(settings).rounds;
        if !self.is_sound() || first.added.is_empty() {
            return;
        }
        let others = [second].into_iter().chain(&observations.replay);
        let mut found =
            others.map(|it| concurrent_clients::problems(settings, [&first.added, &it.added]));
        let found = found.find(|it| !it.is_empty()).unwrap_or_default();
        self.problems.extend_from_slice(&found);
        self.added = Some(found);
    }

    /// Prefixes the advice, which is guessed from the differing values, with a cause that was
    /// observed.
    fn add_causes(&mut self, settings: &Settings, observations: &Observations) {
        let pair = observations.replicas(settings);
        let [first, second] = &pair.rounds;
        let is_shared = [&observations.own, &observations.provided].map(|it| !it.shared.is_empty());
        let observed = if is_shared.contains(&true) {
            Some("a file that the instances share")
        } else if pair.unreached.is_some() {
            Some("that the app has its own clock and random numbers")
        } else if pair.has_workers {
            Some("that the app has several worker processes")
        } else {
            (!first.late.is_disjoint(&second.late)).then_some("work after a response")
        };
        let all = [first, second].into_iter().chain(&observations.replay);
        let mut firsts = all.filter_map(|it| it.outcomes.first());
        if firsts.any(|it| matches!(it, Outcome::TimedOut(_))) && settings.health.is_none() {
            for problem in self
                .problems
                .iter_mut()
                .filter(|it| it.kind == Kind::NoResponse)
            {
                problem.advice = format!("{SLOW_START}. If not: {}", problem.advice);
            }
        }
        let unsteady = observations.unsteady_reads(settings);
        for problem in self.problems.iter_mut().filter(|it| it.is_difference()) {
            let observed = observed.filter(|_| problem.kind == Kind::Difference);
            let observed = observed.map(|it| format!("{it} (see the warnings)"));
            let cause = problem.drift.map(|it| format!("that {it}")).or(observed);
            if let Some(cause) = cause {
                problem.advice = format!("the likely cause is {cause}. If not: {}", problem.advice);
            }
            let read = unsteady.iter().find(|it| it.to_string() == problem.request);
            if let Some(pattern) = read.and_then(|it| reads_by_post::pattern(it)) {
                problem.advice = format!(
                    "if this request only reads, add --read-path '{pattern}', here and in `byz \
                     run`. If not: {}",
                    problem.advice
                );
            }
        }
    }

    fn add_unordered(&mut self, settings: &Settings) {
        let Some(found) = &self.unordered else {
            return;
        };
        self.problems.extend_from_slice(found);
        if found.is_empty() && settings.determinism == Determinism::Provided {
            let first = settings
                .exchanges
                .iter()
                .find(|it| settings.is_unordered(it));
            self.warnings.extend(first.map(Warning::unordered_path));
        }
    }

    /// Whether the app is shown to be crash-safe.
    pub(super) fn is_crash_safe(&self) -> bool {
        self.crash_safety.as_ref().is_some_and(|it| it.is_shown)
    }

    /// Adds the test of readers. Its failures are problems only if the user gave `--readers`.
    fn add_readers(&mut self, settings: &Settings, observations: &Observations) {
        if !self.is_sound() || self.choice.state != StateOption::Directory {
            return;
        }
        self.readers.clone_from(&observations.readers);
        if settings.readers.is_asked() {
            let problems = ReaderTest::problems(self.readers.as_ref(), &settings.exchanges[0]);
            self.problems.extend(problems);
            let unwatched = self
                .readers
                .as_ref()
                .filter(|it| it.is_unwatched && it.problems.is_empty());
            self.warnings
                .extend(unwatched.map(|_| Warning::unwatched_readers()));
        }
    }

    fn add_reuse(&mut self, settings: &Settings, observations: &Observations) {
        if self.problems.is_empty() {
            self.reuse = observations.reuse.clone();
        }
        if settings.is_reuse_declared && !self.reuse.is_advised() {
            let warning = Warning::reused_connections(&self.reuse.reason());
            self.warnings.push(warning);
        }
    }

    fn add_generators(&mut self, pair: &Pair) {
        if pair.unreached.is_none() && self.problems.iter().any(Problem::is_random) {
            let found = pair.code.generators().into_iter();
            self.warnings
                .extend(found.map(|(path, it)| Warning::random_source(path, it)));
        }
    }

    fn add_outbound(&mut self, settings: &Settings, observations: &Observations) {
        let unreached = other_services::unreached(settings, observations.replicas(settings));
        self.problems.extend(unreached);
        for it in &observations.destinations {
            let pairs = [&observations.own, &observations.provided];
            match other_services::refusal(settings, pairs, it) {
                Some(problem) => self.problems.push(problem),
                None => self
                    .warnings
                    .push(Warning::outbound_call(it, settings.refuses_direct())),
            }
        }
        if observations.blocked.is_empty() {
            return;
        }
        let blocked = summary(&observations.blocked);
        for problem in self
            .problems
            .iter_mut()
            .filter(|it| it.kind == Kind::Restart)
        {
            problem.advice = format!(
                "the likely cause is that the replay ran with --outbound-replays block, and could \
                 not connect to {blocked}: {IF_BLOCKED}"
            );
        }
        if observations.has_blocked_start {
            self.problems
                .push(Problem::blocked_start(&settings.exchanges[0], &blocked));
        }
    }

    fn add_idle_period(&mut self, pair: &Pair, observations: &Observations) {
        let Some(idle) = &observations.idle else {
            return;
        };
        let mut changes = idle.changes.clone();
        changes.retain(|change| !has_request(&self.problems, change));
        self.problems.extend(changes);
        let late = pair.rounds[0].late.intersection(&pair.rounds[1].late);
        let reported: Vec<_> = late.map(|(_, activity)| activity).collect();
        let written = idle.written.iter();
        let new = written.filter(|&path| !reported.contains(&&Activity::Wrote(path.clone())));
        self.warnings.extend(new.map(|path| Warning::timer(path)));
        (self.warnings).extend(idle.trouble.map(Warning::failing_timer));
        self.idle = Some(idle.changes.clone());
    }

    fn add_snapshots(&mut self, settings: &Settings, observations: &Observations) {
        let mut causes = observations.replicas(settings).causes.clone();
        if let Some(snapshots) = &observations.snapshots {
            let known: BTreeSet<_> = self.differing_files.drain(..).collect();
            self.differing_files.extend(&known | &snapshots.differing);
            self.logs.extend(snapshots.logs.iter().cloned());
            self.has_differing_data |= snapshots.has_differing_data;
            causes.extend(snapshots.causes.clone());
            for (index, statuses) in &snapshots.unrepeated {
                let warning = Warning::unrepeated_write(&settings.exchanges[*index], *statuses);
                self.warnings.push(warning);
            }
        }
        let causes = causes.iter();
        self.warnings
            .extend(causes.map(|(path, cause)| Warning::differing_file(path, *cause)));
    }

    /// Adds the effects of the restart point. They are problems only for a `Directory` app.
    fn add_restart_point(&mut self, settings: &Settings, observations: &Observations) {
        let Some(effects) = &observations.restart_point else {
            return;
        };
        let is_new = |request: &String| self.problems.iter().all(|it| it.request != *request);
        let mut losses = effects.losses.clone();
        losses.retain(|loss| is_new(&loss.request));
        if self.choice.state == StateOption::Directory {
            let redrawn = effects.redrawn.iter().filter(|request| is_new(request));
            let redrawn = redrawn.map(|request| Warning::start_up_randomness(request));
            self.warnings.extend(redrawn);
            let restarted = effects.restarted.iter().filter(|it| is_new(&it.request));
            self.warnings
                .extend(restarted.map(Warning::restarted_counter));
            self.problems.extend(losses);
            let (survives, is_declared) = (observations.survives_kill, settings.is_crash_safe);
            let storage = &observations.replicas(settings).storage;
            self.crash_safety = Some(CrashSafety::new(storage, survives, is_declared));
            if is_declared && survives == Some(false) {
                let first = &settings.exchanges[0];
                self.problems.push(Problem::not_crash_safe(first));
            }
        }
        let failed_stop = effects.failed_stop.as_deref();
        self.warnings.extend(failed_stop.map(Warning::unclean_stop));
        self.restart_point = failed_stop.is_none().then(|| effects.losses.clone());
    }
}

fn has_request(problems: &[Problem], problem: &Problem) -> bool {
    problems
        .iter()
        .any(|known| known.request == problem.request)
}

fn statuses(settings: &Settings, rounds: &Rounds) -> Vec<(String, Vec<String>)> {
    let exchanges = settings.exchanges.iter().enumerate();
    let statuses = exchanges.map(|(index, exchange)| {
        let outcomes = rounds.of(index, settings.exchanges.len());
        let labels = outcomes.map(|outcome| outcome.label().to_owned());
        (exchange.to_string(), labels.collect())
    });
    statuses.collect()
}

fn warnings(settings: &Settings, observations: &Observations) -> Vec<Warning> {
    let pair = observations.replicas(settings);
    let mut warnings = Vec::from_iter(pair.unreached.as_ref().map(Warning::unreached));
    warnings.extend((observations.timing_helps == Some(true)).then(Warning::agreed_timing));
    warnings.extend(pair.has_workers.then(Warning::workers));
    let has_needed_checks = pair.rounds.iter().any(|it| it.has_needed_checks);
    let checked = settings.health.as_ref().filter(|_| has_needed_checks);
    let checked = checked.filter(|_| settings.determinism != Determinism::Own);
    warnings.extend(checked.map(Warning::several_checks));
    // A file that is created once is written by the first pair only.
    let shared = &observations.provided.shared | &observations.own.shared;
    warnings.extend(shared.iter().map(|path| Warning::shared_file(path)));
    let left = observations
        .provided
        .left_outside
        .iter()
        .chain(&observations.own.left_outside);
    let left: BTreeSet<_> = left.filter(|path| !shared.contains(*path)).collect();
    warnings.extend(left.into_iter().map(|path| Warning::outside_file(path)));
    let in_home = pair.written.iter().find(|it| it.starts_with(HOME_PREFIX));
    warnings.extend(in_home.map(|path| Warning::home_file(path)));
    // What only one instance did is more likely a delay on a busy machine.
    let late = pair.rounds[0].late.intersection(&pair.rounds[1].late);
    let exchanges = &settings.exchanges;
    warnings.extend(late.map(|(index, what)| Warning::late_work(&exchanges[*index], what)));
    let replay = observations.replay.as_ref();
    let failed_stop = replay.and_then(|it| it.failed_stop.as_deref());
    warnings.extend(failed_stop.map(Warning::unclean_stop));
    warnings.extend(response_warnings(settings, pair, observations));
    let slow = observations.slow_requests(settings).into_iter();
    warnings.extend(slow.map(|(index, least)| Warning::slow(&exchanges[index], least)));
    let mut excused: Vec<_> = settings.comparison.excused.iter().collect();
    excused.dedup_by_key(|it| it.to_string());
    warnings.extend(excused.into_iter().map(Warning::unsteady_read));
    warnings
}

/// Warns of responses that all instances agree on but that are errors, or that a replica would
/// refuse.
fn response_warnings(
    settings: &Settings,
    pair: &Pair,
    observations: &Observations,
) -> Vec<Warning> {
    let has_refusal = settings.refuses_direct() && !observations.destinations.is_empty();
    let mut statuses = settings
        .exchanges
        .iter()
        .filter_map(Exchange::recorded_status);
    let has_success = statuses.any(|status| status < 400);
    let exchanges = settings.exchanges.iter().enumerate();
    let accepted = exchanges.filter(|(index, _)| !pair.rejections.contains_key(index));
    let warnings = accepted.filter_map(|(index, exchange)| {
        let outcomes = pair.rounds[0].of(index, settings.exchanges.len());
        let responses: Vec<_> = outcomes.filter_map(Outcome::response).collect();
        let best = responses.iter().map(|response| response.status).min()?;
        if settings.health.as_ref() == Some(exchange) && !best.is_success() {
            return Some(Warning::unhealthy(exchange, best.as_u16()));
        }
        // The 504 of an outcall explains an error.
        if best.as_u16() >= 400 && responses.iter().all(|it| it.outcalls.is_empty()) {
            let mut unchanged = observations.own.rounds[0].of(index, settings.exchanges.len());
            if exchange.recorded.is_none() && !has_refusal && unchanged.any(Outcome::is_success) {
                return Some(Warning::agreed_error(exchange, best.as_u16()));
            }
            // Clients ask for what does not exist, or try without credentials first.
            let is_usual = has_success && exchange.recorded_status() == Some(best.as_u16());
            return (!is_usual).then(|| Warning::error_status(exchange, best.as_u16()));
        }
        let mut responses = responses.into_iter();
        let why = responses.find_map(Response::refusal)?;
        Some(Warning::refused(exchange, &why))
    });
    warnings.collect()
}

fn requests(report: &Report) -> Vec<&str> {
    let statuses = report.statuses.iter();
    statuses.map(|(request, _)| request.as_str()).collect()
}

fn names(files: &[PathBuf]) -> Vec<String> {
    let files = files.iter();
    files.map(|path| path.display().to_string()).collect()
}
