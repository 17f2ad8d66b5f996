//! Describes invalid and changed settings by their flags, for users who wrote no manifest.

use std::path::PathBuf;

use byzantine_resource::{ByzantineService, Problem, ResourceError, Spec, StateType};

use crate::error::CliError;
use crate::local::settings::{Condition, Form, SETTINGS, Setting, word};
use crate::local::timing;
use crate::service::data::Difference;

const OWN_DETERMINISM: &str = "add --determinism own if the app uses neither the clock nor random \
                               numbers, or remove the option";

/// Checks a service to which the flags have been applied.
pub(super) fn check(service: &ByzantineService, has_manifest: bool) -> Result<(), CliError> {
    let problems = service.problems();
    if problems.is_empty() {
        return Ok(());
    }
    Err(refusal(&service.spec, problems, has_manifest))
}

/// The error for broken rules.
pub(super) fn refusal(spec: &Spec, problems: Vec<Problem>, has_manifest: bool) -> CliError {
    let explained = problems
        .first()
        .and_then(|it| explain(spec, it, has_manifest));
    explained.unwrap_or_else(|| CliError::Manifest {
        path: PathBuf::from("with the given options"),
        source: Box::new(ResourceError::Invalid { problems }),
    })
}

/// The error for a field that has a flag.
fn explain(spec: &Spec, problem: &Problem, has_manifest: bool) -> Option<CliError> {
    let (setting, state) = (Setting::of_field(&problem.path)?, &spec.app.state);
    let given = match setting.form {
        Some(Form::Word) => problem.given.to_lowercase(),
        _ => problem.given.clone(),
    };
    let (why, is_directory) = (problem.why.as_str(), state.kind == StateType::Directory);
    let needs_directory = matches!(
        setting.condition,
        Some(Condition::Directory | Condition::Readers)
    );
    let (why, next) = match setting.flag {
        // The flag has a check of its own, so the manifest has set the field.
        timing::FLAG => return None,
        "--replicas" if spec.replica_count() < spec.fewest_replicas() => {
            return Some(too_few_replicas(spec));
        }
        "--tentative-execution" => return Some(tentative_execution(state.kind, why, has_manifest)),
        "--archive" => return Some(error("--history", "keep", why, "add --no-archive")),
        "--applied-path" if state.applied_path.is_none() => {
            let why = "a durable app must report the last request that it has stored";
            let next = "add --applied-path PATH, where the app returns {\"ordinal\": N}, or use \
                        --state memory";
            return Some(error("--state", "durable", why, next));
        }
        "--applied-path" if state.kind != StateType::Durable => (
            "only a durable app has this path",
            "add --state durable, or remove the option",
        ),
        "--read-only-path" if why.contains("determinism") => (why, OWN_DETERMINISM),
        "--read-only-path" if why.starts_with("only readers") => {
            (why, "add --readers N, or list only the other paths")
        }
        "--readers" if !has_manifest && !is_directory => (
            why,
            "add --state directory --crash-safe, or remove the option",
        ),
        "--readers" if !has_manifest && why.contains("acknowledged") => (
            why,
            "add --crash-safe if they do, which `byz doctor` tests, or remove the option",
        ),
        "--read-only-path" | "--readers" => (why, problem.next_step.as_str()),
        "--replay" => ("a stateless app is never replayed", "remove the option"),
        "--max-body-bytes" => (
            "the limit is out of range",
            "choose a size from 1 byte to 1GiB",
        ),
        "--outbound-direct" => (why, "add --determinism provided, or remove the option"),
        "--outbound-replays" => (
            why,
            "use --outbound-replays allow; blocking needs --determinism provided and --replay strict",
        ),
        "--history" => (why, "use --history keep"),
        _ if needs_directory && !is_directory => (
            "only an app whose state is a directory has this setting",
            "add --state directory, or remove the option",
        ),
        _ => (why, problem.next_step.as_str()),
    };
    Some(error(setting.flag, &given, why, next))
}

fn error(option: &'static str, given: &str, why: &str, next: &str) -> CliError {
    CliError::Option {
        option,
        given: given.to_owned(),
        why: why.to_owned(),
        next: next.to_owned(),
    }
}

fn tentative_execution(state: StateType, why: &str, has_manifest: bool) -> CliError {
    let next = match state {
        StateType::None => OWN_DETERMINISM,
        _ if has_manifest => {
            "set spec.app.state.type to None if the app is stateless, or remove the option"
        }
        _ => "use --state none if the app is stateless, or remove the option",
    };
    CliError::Usage {
        problem: format!("--tentative-execution: {why}"),
        next,
    }
}

fn too_few_replicas(spec: &Spec) -> CliError {
    let fewest = spec.fewest_replicas();
    let (faulty, alternative) = match spec.fault_tolerance {
        0 => ("no faulty replica".to_owned(), "omit the option"),
        1 if spec.replica_count() == 1 => {
            let single = "add --faults 0 for a single provider";
            ("1 faulty replica".to_owned(), single)
        }
        1 => ("1 faulty replica".to_owned(), "omit the option"),
        faults => (format!("{faults} faulty replicas"), "lower --faults"),
    };
    CliError::Option {
        option: "--replicas",
        given: spec.replica_count().to_string(),
        why: format!("tolerating {faulty} requires at least {fewest} replicas (3f+1)"),
        next: format!("use --replicas {fewest}, or {alternative}"),
    }
}

/// Describes a changed setting, with its earlier and its current value.
pub(super) fn changed(difference: &Difference, has_manifest: bool) -> String {
    let (name, earlier, now) = (&difference.setting, &difference.earlier, &difference.now);
    // The record names a setting by the end of its path.
    let end = match name.as_str() {
        "state" => ".state.type".to_owned(),
        name => format!(".{}", name.trim_end_matches(" (--host)")),
    };
    match SETTINGS.iter().find(|it| it.field.ends_with(&end)) {
        Some(Setting { flag, form, .. }) if !has_manifest => {
            let [earlier, now] = [earlier, now].map(|it| match form {
                Some(Form::Word) => word(it.trim_matches('"')),
                _ => it.trim_matches('"').to_lowercase(),
            });
            format!("{flag} was {earlier}, now it is {now}")
        }
        _ => format!("{name} was {earlier}, now it is {now}"),
    }
}
