//! A diagnosis as text on one screen, or as JSON.

use byzantine_resource::Determinism;

use super::recommendation::Recommendation;
use super::{Diagnosis, fields, names, requests};
use crate::commands::doctor::problem::{Finding, Kind};
use crate::commands::doctor::run::progress;
use crate::commands::doctor::run::settings::{ROUNDS, Settings};
use crate::host::app::options::StateOption;
use crate::output::abridged;

/// The most items in one line of the text, and the most lines in one list. The JSON has all.
const IN_A_LINE: usize = 6;
const IN_A_LIST: usize = 20;

/// The most lines for one cause.
const OF_A_CAUSE: usize = 3;

pub(crate) fn render(
    settings: &Settings,
    diagnosis: &Diagnosis,
    recommended: Option<&Recommendation>,
) -> String {
    let (requests, host) = (summary(&requests(diagnosis)), &diagnosis.host);
    let mut lines = vec![format!(
        "requests   {requests}, {ROUNDS} times, as host {host}"
    )];
    let statuses = diagnosis.statuses.iter();
    lines.extend(
        statuses.map(|(request, rounds)| format!("status     {request}: {}", status(rounds))),
    );
    lines.extend(outcalls(settings, diagnosis));
    if !diagnosis.is_cut_short {
        lines.extend(comparisons(settings, diagnosis));
        lines.extend(trials(diagnosis));
    }
    let are_reset = settings.replays() && diagnosis.choice.state != StateOption::Directory;
    let files_are = if are_reset { "reset" } else { "kept" };
    let is_rejected = |finding: &Finding| finding.kind == Kind::RejectedHost;
    if diagnosis.findings.iter().any(is_rejected) {
        lines.push("           (responses that reject the host were not compared)".to_owned());
    }
    if !diagnosis.files.is_empty() {
        let files = abridged(&names(&diagnosis.files), IN_A_LINE);
        lines.push(format!(
            "wrote      {files} (private to each replica, {files_are} at a restart)"
        ));
    }
    lines.extend(differing_files(diagnosis));
    if !diagnosis.is_cut_short {
        lines.extend(state(diagnosis));
    }
    if diagnosis.reuse.is_advised() {
        lines.push(format!(
            "optional   --connections reuse is faster under load: {}",
            diagnosis.reuse.reason()
        ));
    }
    let time = progress::share(diagnosis.duration, settings.time_limit);
    lines.push(format!("time       {time}"));
    lines.extend(findings("problems", &diagnosis.findings));
    let warnings = diagnosis.warnings.iter();
    let warnings = warnings.map(|warning| (warning.to_string(), warning.advice));
    lines.extend(list("warnings", &warnings.collect::<Vec<_>>()));
    let has_manifest = recommended.is_some_and(|it| it.changes.is_some());
    let next = format!("next       {}", next(settings, diagnosis, has_manifest));
    // The flags of the app's own command set no field.
    let command = recommended.and_then(|it| it.command.as_deref().ok()?.split(" -- ").next());
    let table = fields::table(&[&lines.join("\n"), command.unwrap_or(""), &next].join("\n"));
    lines.extend(recommended.into_iter().flat_map(recommendation));
    lines.extend(table);
    lines.push(next);
    crate::output::lines(&lines, "\n")
}

/// Nothing for an app without upstreams.
fn outcalls(settings: &Settings, diagnosis: &Diagnosis) -> Vec<String> {
    if settings.outbound.upstreams.is_empty() {
        return Vec::new();
    }
    let callers = diagnosis.callers.iter().map(|caller| {
        let upstreams = Vec::from_iter(&caller.upstreams);
        format!(
            "{} calls {}",
            caller.request,
            abridged(&upstreams, IN_A_LINE)
        )
    });
    let note = if diagnosis.callers.is_empty() {
        "none in a write; add a request at one of spec.outbound.paths"
    } else {
        "each got a 504, so what the app does after a real response was not examined"
    };
    let all = callers.chain([note.to_owned()]);
    all.map(|it| format!("outcalls   {it}")).collect()
}

fn comparisons(settings: &Settings, diagnosis: &Diagnosis) -> Vec<String> {
    let restart = if settings.replays() {
        "after a restart and replay"
    } else {
        "after a restart"
    };
    let line = |title: &str, found: &Option<Vec<Finding>>, absent: &str| {
        let result = found.as_deref().map_or(absent.to_owned(), places);
        format!("{title:<33}{result}")
    };
    let mut lines = vec![
        format!("unchanged  {}", places(&diagnosis.own)),
        line(
            "with agreed time and randomness",
            &diagnosis.provided,
            "does not run",
        ),
        line(restart, &diagnosis.replayed, "not tried"),
        line(
            "with errors, HEAD, concurrency",
            &diagnosis.added,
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
        diagnosis
            .timing_helps
            .map(|it| format!("{title:<33}{}", timing(it))),
    );
    lines
}

fn trials(diagnosis: &Diagnosis) -> impl Iterator<Item = String> {
    let trials = [
        ("after the unordered requests", &diagnosis.unordered),
        ("after an idle period", &diagnosis.idle),
        ("after a restart point", &diagnosis.restart_point),
    ];
    let line = |(title, found): (&str, &Option<Vec<Finding>>)| {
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

/// The state type, and what speaks against `Directory` if that was tried in vain.
fn state(diagnosis: &Diagnosis) -> Vec<String> {
    let choice = &diagnosis.choice;
    let mut lines = vec![format!("state      {}: {}", choice.name(), choice.reason)];
    let safety = diagnosis.crash_safety.as_ref();
    lines.extend(safety.map(|it| format!("crash-safe {}", it.reason)));
    if diagnosis.findings.is_empty() {
        let history = &diagnosis.history;
        lines.push(format!("history    {}: {}", history.name(), history.reason));
    }
    if let Some(test) = &diagnosis.readers {
        lines.push(format!("readers    {}", test.reason()));
        if !test.is_asked {
            lines.extend(findings("only with --readers", &test.findings));
        }
    }
    if choice.state != StateOption::Directory {
        let losses = diagnosis.restart_point.as_deref().unwrap_or_default();
        lines.extend(findings("only with --state directory", losses));
    }
    lines
}

fn findings(title: &str, found: &[Finding]) -> Vec<String> {
    let items = found.iter().map(|it| (it.to_string(), it.advice.as_str()));
    list(title, &items.collect::<Vec<_>>())
}

fn differing_files(diagnosis: &Diagnosis) -> Vec<String> {
    let mut lines = Vec::new();
    if !diagnosis.differing_files.is_empty() {
        let files = abridged(&names(&diagnosis.differing_files), IN_A_LINE);
        let effect = if diagnosis.has_differing_data {
            "with --state directory, the history is then never pruned; name logs with --state-logs \
             and disposable files with --state-exclude, but never the app's data; if that holds \
             durations, try --agreed-timing"
        } else {
            "only logs, which the options in the next line leave out of snapshots"
        };
        lines.push(format!("differing  {files} ({effect})"));
    }
    if !diagnosis.logs.is_empty() {
        let options = diagnosis.logs.iter().map(|it| format!("--state-logs {it}"));
        let options = options.collect::<Vec<_>>().join(" ");
        lines.push(format!(
            "logs       {options} (if the app never reads them: a new replica starts without them; \
             a pattern's / is the top of the project or of {{data}}, not of the machine)"
        ));
    }
    lines
}

/// A recording has too many to name; the statuses show each.
fn summary(requests: &[&str]) -> String {
    match requests.len() {
        ..=3 => requests.join(", "),
        count => format!("{count} requests"),
    }
}

/// `200`, or `201, then 409`.
fn status(rounds: &[String]) -> String {
    let mut changes = rounds.to_vec();
    changes.dedup();
    if changes.is_empty() {
        return "not sent".to_owned();
    }
    changes.join(", then ")
}

/// `equal`, or each place once, with the request that showed it.
fn places(found: &[Finding]) -> String {
    let differences = found.iter().filter(|finding| finding.is_difference());
    let places: Vec<_> = differences.map(Finding::place).collect();
    match (places.is_empty(), found.is_empty()) {
        (true, true) => "equal".to_owned(),
        (true, false) => "incomplete: a request got no complete response".to_owned(),
        (false, _) => format!("differs in {}", abridged(&places, IN_A_LINE)),
    }
}

/// Messages by their advice, which stands for their cause.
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

fn next(settings: &Settings, diagnosis: &Diagnosis, has_manifest: bool) -> &'static str {
    let is_own = settings.determinism == Determinism::Own;
    if is_own && !diagnosis.own.is_empty() && diagnosis.provided.as_ref().is_some_and(Vec::is_empty)
    {
        "the responses are equal with the agreed time and randomness: add --determinism provided, \
         here and in `byz run`"
    } else if diagnosis.timing_helps == Some(true) && !diagnosis.findings.is_empty() {
        "fix the problems above and run `byz doctor` again with --agreed-timing; if a recorded token \
         is refused, record again with that option"
    } else if diagnosis.timing_helps == Some(true) {
        "check the warnings above, and run it with all of the settings shown, including \
         --agreed-timing"
    } else if diagnosis.readers.is_some()
        && !diagnosis.findings.is_empty()
        && settings.readers.is_asked()
    {
        "fix the problems above and run `byz doctor` again, or do without --readers"
    } else if !is_own
        && !settings.timing.agreed_timing
        && diagnosis.timing_helps.is_none()
        && diagnosis.findings.iter().any(Finding::is_difference)
    {
        "fix the problems above and run `byz doctor` again; if the app measures durations, or works \
         on after its start or a response, add --agreed-timing"
    } else if !diagnosis.findings.is_empty() {
        "fix the problems above and run `byz doctor` again"
    } else if !diagnosis.warnings.is_empty() {
        "no response differed, but check the warnings above before you rely on that"
    } else if has_manifest {
        "run it with the command above; only these requests were checked, so add a write and a read \
         for each kind of state"
    } else if diagnosis.choice.state == StateOption::Directory {
        "run it with `byz run` and --state directory; a restart point loses what is only in \
         memory, and only these requests were checked, so add a write and a read for each kind of \
         state"
    } else if is_own || settings.state != StateOption::Memory {
        "run it with `byz run` and the same --state and --determinism; only these requests were \
         checked, so add more with --request, especially writes"
    } else if diagnosis.own.is_empty() {
        "run it with `byz run`; only these requests were checked, so add more with --request, \
         especially writes"
    } else {
        "run it with `byz run`, which provides the agreed time and randomness by default; with \
         --state none or durable, add --determinism provided"
    }
}
