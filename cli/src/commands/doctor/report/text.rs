//! The report as text that fits on one screen.

use byzantine_cli_base::output::abridged;
use byzantine_host::app::options::StateOption;
use byzantine_resource::Determinism;

use super::recommendation::Recommendation;
use super::{Report, fields, names, requests};
use crate::commands::doctor::problem::{Kind, Problem};
use crate::commands::doctor::run::progress;
use crate::commands::doctor::run::settings::{ROUNDS, Settings};

/// The most items in one line of the text, and the most lines in one list. The JSON has all.
const IN_A_LINE: usize = 6;
const IN_A_LIST: usize = 20;

/// The most lines for one cause.
const OF_A_CAUSE: usize = 3;

pub(crate) fn render(
    settings: &Settings,
    report: &Report,
    recommended: Option<&Recommendation>,
) -> String {
    let (requests, host) = (summary(&requests(report)), &report.host);
    let mut lines = vec![format!(
        "requests   {requests}, {ROUNDS} times, as host {host}"
    )];
    let statuses = report.statuses.iter();
    lines.extend(
        statuses.map(|(request, rounds)| format!("status     {request}: {}", status(rounds))),
    );
    lines.extend(outcalls(settings, report));
    if !report.is_cut_short {
        lines.extend(comparisons(settings, report));
        lines.extend(trials(report));
    }
    let are_reset = settings.replays() && report.choice.state != StateOption::Directory;
    let files_are = if are_reset { "reset" } else { "kept" };
    let is_rejected = |problem: &Problem| problem.kind == Kind::RejectedHost;
    if report.problems.iter().any(is_rejected) {
        lines.push("           (responses that reject the host were not compared)".to_owned());
    }
    if !report.files.is_empty() {
        let files = abridged(&names(&report.files), IN_A_LINE);
        lines.push(format!(
            "wrote      {files} (private to each replica, {files_are} at a restart)"
        ));
    }
    lines.extend(differing_files(report));
    if !report.is_cut_short {
        lines.extend(state(report));
    }
    if report.reuse.is_advised() {
        lines.push(format!(
            "optional   --connections reuse is faster under load: {}",
            report.reuse.reason()
        ));
    }
    let time = progress::share(report.duration, settings.time_limit);
    lines.push(format!("time       {time}"));
    lines.extend(problems("problems", &report.problems));
    let warnings = report.warnings.iter();
    let warnings = warnings.map(|warning| (warning.to_string(), warning.advice.as_str()));
    lines.extend(list("warnings", &warnings.collect::<Vec<_>>()));
    let has_manifest = recommended.is_some_and(|it| it.changes.is_some());
    let next = format!("next       {}", next(settings, report, has_manifest));
    // The flags of the app's own command set no field.
    let command = recommended.and_then(|it| it.command.as_deref().ok()?.split(" -- ").next());
    let table = fields::table(&[&lines.join("\n"), command.unwrap_or(""), &next].join("\n"));
    lines.extend(recommended.into_iter().flat_map(recommendation));
    lines.extend(table);
    lines.push(next);
    byzantine_cli_base::output::lines(&lines, "\n")
}

/// The `outcalls` lines, which only an app with upstreams has.
fn outcalls(settings: &Settings, report: &Report) -> Vec<String> {
    if settings.outbound.upstreams.is_empty() {
        return Vec::new();
    }
    let callers = report.callers.iter().map(|caller| {
        let upstreams = Vec::from_iter(&caller.upstreams);
        format!(
            "{} calls {}",
            caller.request,
            abridged(&upstreams, IN_A_LINE)
        )
    });
    let note = if report.callers.is_empty() {
        "none in a write; add a request at one of spec.outbound.paths"
    } else {
        "each got a 504, so what the app does after a real response was not examined"
    };
    let all = callers.chain([note.to_owned()]);
    all.map(|it| format!("outcalls   {it}")).collect()
}

fn comparisons(settings: &Settings, report: &Report) -> Vec<String> {
    let restart = if settings.replays() {
        "after a restart and replay"
    } else {
        "after a restart"
    };
    let line = |title: &str, found: &Option<Vec<Problem>>, absent: &str| {
        let result = found.as_deref().map_or(absent.to_owned(), places);
        format!("{title:<33}{result}")
    };
    let mut lines = vec![
        format!("unchanged  {}", places(&report.own)),
        line(
            "with agreed time and randomness",
            &report.provided,
            "does not run",
        ),
        line(restart, &report.replayed, "not tried"),
        line(
            "with errors, HEAD, concurrency",
            &report.added,
            "not judged",
        ),
    ];
    let timing = |helps| {
        if helps {
            "used above; responses differ without it"
        } else {
            "no better"
        }
    };
    let title = "with --agreed-timing";
    lines.extend(
        report
            .timing_helps
            .map(|it| format!("{title:<33}{}", timing(it))),
    );
    lines
}

fn trials(report: &Report) -> impl Iterator<Item = String> {
    let trials = [
        ("after the unordered requests", &report.unordered),
        ("after an idle period", &report.idle),
        ("after a restart point", &report.restart_point),
    ];
    let line = |(title, found): (&str, &Option<Vec<Problem>>)| {
        Some(format!("{title:<33}{}", places(found.as_ref()?)))
    };
    trials.into_iter().filter_map(line)
}

fn recommendation(recommended: &Recommendation) -> Vec<String> {
    let (command, mut lines) = (&recommended.command, Vec::new());
    match (&recommended.changes, &recommended.manifest) {
        (Some(changes), _) => {
            let title = if changes.is_empty() {
                "needs no change"
            } else {
                "set these fields first:"
            };
            lines.push(format!("manifest   {title}"));
            lines.extend(
                changes
                    .iter()
                    .map(|(field, value)| format!("  {field}: {value}")),
            );
        }
        (None, Ok(text)) => {
            lines.push("manifest   for Kubernetes, or for `byz run -f`:".to_owned());
            lines.extend(text.lines().map(|line| format!("  {line}")));
        }
        (None, Err(why)) if command.is_ok() => lines.push(format!("manifest   none: {why}")),
        (None, Err(_)) => {}
    }
    lines.push(match command {
        Ok(line) => format!("run        {line}"),
        Err(why) => format!("run        no command: {why}"),
    });
    lines
}

/// The lines about the state type, crash safety, history and readers. If `Directory` was tried and
/// rejected, they say why.
fn state(report: &Report) -> Vec<String> {
    let choice = &report.choice;
    let mut lines = vec![format!("state      {}: {}", choice.name(), choice.reason)];
    let safety = report.crash_safety.as_ref();
    lines.extend(safety.map(|it| format!("crash-safe {}", it.reason)));
    if report.problems.is_empty() {
        let history = &report.history;
        lines.push(format!("history    {}: {}", history.name(), history.reason));
    }
    if let Some(test) = &report.readers {
        lines.push(format!("readers    {}", test.reason()));
        if !test.is_asked {
            lines.extend(problems("only with --readers", &test.problems));
        }
    }
    if choice.state != StateOption::Directory {
        let losses = report.restart_point.as_deref().unwrap_or_default();
        lines.extend(problems("only with --state directory", losses));
    }
    lines
}

fn problems(title: &str, found: &[Problem]) -> Vec<String> {
    let items = found.iter().map(|it| (it.to_string(), it.advice.as_str()));
    list(title, &items.collect::<Vec<_>>())
}

fn differing_files(report: &Report) -> Vec<String> {
    let mut lines = Vec::new();
    if !report.differing_files.is_empty() {
        let files = abridged(&names(&report.differing_files), IN_A_LINE);
        let effect = if report.has_differing_data {
            "with --state directory, the history is then never pruned; name logs with --state-logs \
             and disposable files with --state-exclude, but never the app's data; if that holds \
             durations, try --agreed-timing"
        } else {
            "only logs, which the options in the next line leave out of snapshots"
        };
        lines.push(format!("differing  {files} ({effect})"));
    }
    if !report.logs.is_empty() {
        let options = report.logs.iter().map(|it| format!("--state-logs {it}"));
        let options = options.collect::<Vec<_>>().join(" ");
        lines.push(format!(
            "logs       {options} (if the app never reads them: a new replica starts without them; \
             a pattern's / is the top of the project or of {{data}}, not of the machine)"
        ));
    }
    lines
}

/// Names up to three requests, and otherwise counts them. The `status` lines name each one.
fn summary(requests: &[&str]) -> String {
    match requests.len() {
        ..=3 => requests.join(", "),
        count => format!("{count} requests"),
    }
}

/// Summarizes the statuses of all rounds, as in `200` or `201, then 409`.
fn status(rounds: &[String]) -> String {
    let mut changes = rounds.to_vec();
    changes.dedup();
    if changes.is_empty() {
        return "not sent".to_owned();
    }
    changes.join(", then ")
}

/// Returns `equal`, or each differing place with the request that showed it.
fn places(found: &[Problem]) -> String {
    let differences = found.iter().filter(|problem| problem.is_difference());
    let places: Vec<_> = differences.map(Problem::place).collect();
    match (places.is_empty(), found.is_empty()) {
        (true, true) => "equal".to_owned(),
        (true, false) => "incomplete: a request got no complete response".to_owned(),
        (false, _) => format!("differs in {}", abridged(&places, IN_A_LINE)),
    }
}

/// Lists messages grouped by their advice, since equal advice implies a common cause.
fn list(title: &str, items: &[(String, &str)]) -> Vec<String> {
    let mut lines = Vec::from_iter((!items.is_empty()).then(|| title.to_owned()));
    let mut rest: Vec<_> = items.iter().collect();
    while let Some(&(_, advice)) = rest.first() {
        if lines.len() > IN_A_LIST {
            lines.push(format!("  and {} more: --output json", rest.len()));
            break;
        }
        let group: Vec<_> = rest.extract_if(.., |it| it.1 == *advice).collect();
        let shown = group.iter().take(OF_A_CAUSE);
        lines.extend(shown.map(|(message, _)| format!("  - {message}")));
        if let more @ 1.. = group.len().saturating_sub(OF_A_CAUSE) {
            lines.push(format!("    and {more} more of this kind: --output json"));
        }
        lines.push(format!("    next: {advice}"));
    }
    lines
}

fn next(settings: &Settings, report: &Report, has_manifest: bool) -> &'static str {
    let is_own = settings.determinism == Determinism::Own;
    if is_own && !report.own.is_empty() && report.provided.as_ref().is_some_and(Vec::is_empty) {
        "the responses are equal with the agreed time and randomness: add --determinism provided, \
         here and in `byz run`"
    } else if report.timing_helps == Some(true) && !report.problems.is_empty() {
        "fix the problems above and run `byz doctor` again with --agreed-timing; if a recorded token \
         is refused, record again with that option"
    } else if report.timing_helps == Some(true) {
        "check the warnings above, and run it with all of the settings shown, including \
         --agreed-timing"
    } else if report.readers.is_some() && !report.problems.is_empty() && settings.readers.is_asked()
    {
        "fix the problems above and run `byz doctor` again, or do without --readers"
    } else if !is_own
        && !settings.timing.agreed_timing
        && report.timing_helps.is_none()
        && report.problems.iter().any(Problem::is_difference)
    {
        "fix the problems above and run `byz doctor` again; if the app measures durations, or works \
         on after its start or a response, add --agreed-timing"
    } else if !report.problems.is_empty() {
        "fix the problems above and run `byz doctor` again"
    } else if !report.warnings.is_empty() {
        "no response differed, but check the warnings above before you rely on that"
    } else if has_manifest {
        "run it with the command above; only these requests were checked, so add a write and a read \
         for each kind of state"
    } else if report.choice.state == StateOption::Directory {
        "run it with `byz run` and --state directory; a restart point loses what is only in \
         memory, and only these requests were checked, so add a write and a read for each kind of \
         state"
    } else if is_own || settings.state != StateOption::Memory {
        "run it with `byz run` and the same --state and --determinism; only these requests were \
         checked, so add more with --request, especially writes"
    } else if report.own.is_empty() {
        "run it with `byz run`; only these requests were checked, so add more with --request, \
         especially writes"
    } else {
        "run it with `byz run`, which provides the agreed time and randomness by default; with \
         --state none or durable, add --determinism provided"
    }
}
