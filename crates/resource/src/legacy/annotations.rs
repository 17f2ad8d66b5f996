//! The annotations that held an app's settings before those had fields.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use crate::application::{Application, StateType};
use crate::format::MAX_PATHS;
use crate::problem::{Problem, excerpt};
use crate::service::ByzantineService;
use crate::state_logs;
use crate::text::DurationText;
use crate::whole_spec::Additions;

/// The earlier form of `spec.app.state.crashSafe`: `true` or `false`.
pub const CRASH_SAFE_ANNOTATION: &str = "byzantine.dev/crash-safe";

/// The earlier form of `spec.app.local.command`, quoted as in a shell.
pub const LOCAL_COMMAND_ANNOTATION: &str = "byzantine.dev/local-command";

/// The earlier form of `spec.app.state.quietTime`.
pub const QUIET_TIME_ANNOTATION: &str = "byzantine.dev/quiet-time";

/// The earlier form of `spec.app.state.logs`, separated by commas or line breaks.
pub const STATE_LOGS_ANNOTATION: &str = "byzantine.dev/state-logs";

/// The earlier form of `spec.app.state.stopGrace`.
pub const STOP_GRACE_ANNOTATION: &str = "byzantine.dev/stop-grace";

/// The earlier form of `spec.app.writablePaths`, separated by commas or line breaks.
pub const WRITABLE_PATHS_ANNOTATION: &str = "byzantine.dev/writable-paths";

const QUIET_TIME: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_hours(1);
const GRACE: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_mins(10);

type Annotations = BTreeMap<String, String>;

impl Additions {
    /// These additions, with each field that is not set taken from its annotation.
    #[must_use]
    pub fn or_annotations(&self, annotations: &Annotations) -> Self {
        let (mut all, earlier) = (self.clone(), read(annotations));
        all.crash_safe = all.crash_safe.or(earlier.crash_safe);
        all.quiet_time = all.quiet_time.or(earlier.quiet_time);
        all.stop_grace = all.stop_grace.or(earlier.stop_grace);
        for (list, fallback) in [
            (&mut all.local.command, earlier.local.command),
            (&mut all.state_logs, earlier.state_logs),
            (&mut all.writable_paths, earlier.writable_paths),
        ] {
            if list.is_empty() {
                *list = fallback;
            }
        }
        all
    }
}

impl ByzantineService {
    /// The text of [`LOCAL_COMMAND_ANNOTATION`], not yet split into words.
    pub fn local_command(&self) -> Option<&str> {
        let command = self.metadata.annotations.get(LOCAL_COMMAND_ANNOTATION);
        command.map(String::as_str)
    }

    /// Replaces the annotations of a valid `Directory` app by their fields, so that a caller can
    /// change those without a conflict.
    pub fn move_directory_annotations(&mut self) {
        let all = self.additions().or_annotations(&self.metadata.annotations);
        self.additions_mut().copy_directory_settings(&all);
        for name in [
            CRASH_SAFE_ANNOTATION,
            QUIET_TIME_ANNOTATION,
            STATE_LOGS_ANNOTATION,
            STOP_GRACE_ANNOTATION,
        ] {
            self.metadata.annotations.remove(name);
        }
    }
}

/// The directories in [`WRITABLE_PATHS_ANNOTATION`], each once. `/tmp` is always writable, and left
/// out.
pub fn writable_paths(annotations: &Annotations) -> Vec<&str> {
    let mut paths = Vec::new();
    for given in items(annotations, WRITABLE_PATHS_ANNOTATION) {
        let path = given.strip_suffix('/').filter(|it| !it.is_empty());
        let path = path.unwrap_or(given);
        if path != "/tmp" && !paths.contains(&path) && paths.len() <= MAX_PATHS {
            paths.push(path);
        }
    }
    paths
}

/// Annotations that are invalid, or that contradict their fields.
pub(crate) fn problems(service: &ByzantineService) -> Vec<Problem> {
    let (annotations, state) = (&service.metadata.annotations, service.spec.app.state.kind);
    let mut all = invalid_values(annotations, state);
    let logs: Vec<_> = items(annotations, STATE_LOGS_ANNOTATION).collect();
    all.extend(state_logs::problem(
        &place(STATE_LOGS_ANNOTATION),
        &logs,
        state,
    ));
    all.extend(conflicts(service.additions(), annotations));
    all
}

/// The problem of an annotation that only pods use.
pub(crate) fn pod_problem(annotations: &Annotations, app: &Application) -> Option<Problem> {
    let paths = writable_paths(annotations);
    crate::writable_paths::problem(&place(WRITABLE_PATHS_ANNOTATION), &paths, app)
}

fn place(annotation: &str) -> String {
    format!("metadata.annotations[{annotation}]")
}

fn items<'a>(annotations: &'a Annotations, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let text = annotations.get(name).map_or("", String::as_str);
    let items = text.split([',', '\n']).map(str::trim);
    items.filter(|it| !it.is_empty())
}

/// The fields that the annotations stand for.
fn read(annotations: &Annotations) -> Additions {
    let text = |name: &str| annotations.get(name);
    let logs = items(annotations, STATE_LOGS_ANNOTATION);
    let paths = writable_paths(annotations).into_iter();
    let mut additions = Additions {
        crash_safe: text(CRASH_SAFE_ANNOTATION).map(|it| it == "true"),
        quiet_time: text(QUIET_TIME_ANNOTATION).map(DurationText::new),
        stop_grace: text(STOP_GRACE_ANNOTATION).map(DurationText::new),
        state_logs: logs.map(str::to_owned).collect(),
        writable_paths: paths.map(str::to_owned).collect(),
        ..Additions::default()
    };
    let command = text(LOCAL_COMMAND_ANNOTATION).and_then(|it| shlex::split(it));
    additions.local.command = command.unwrap_or_default();
    additions
}

/// The spelling of a duration and the order of the writable paths make no difference.
fn conflicts(fields: &Additions, annotations: &Annotations) -> Vec<Problem> {
    let earlier = read(annotations);
    let duration = |field: Option<&DurationText>, other: Option<&DurationText>| {
        let field = field.filter(|it| it.duration() != other.and_then(DurationText::duration));
        field.map(ToString::to_string)
    };
    let list = |field: &[String], is_equal: bool| {
        (!field.is_empty() && !is_equal).then(|| format!("{field:?}"))
    };
    let mut problems = Vec::new();
    let mut conflict = |field: &str, name: &str, given: Option<String>| {
        if let Some((given, value)) = given.zip(annotations.get(name)) {
            let value = excerpt(value);
            let why = format!("the annotation {name} is the same setting, and says \"{value}\"");
            let next = "remove the annotation, which the field replaces";
            problems.push(Problem::new(format!("spec.app.{field}"), given, why, next));
        }
    };
    let command = &fields.local.command;
    let command = list(command, *command == earlier.local.command);
    conflict("local.command", LOCAL_COMMAND_ANNOTATION, command);
    let given = fields
        .crash_safe
        .filter(|it| Some(*it) != earlier.crash_safe);
    let given = given.map(|it| it.to_string());
    conflict("state.crashSafe", CRASH_SAFE_ANNOTATION, given);
    let logs = list(&fields.state_logs, fields.state_logs == earlier.state_logs);
    conflict("state.logs", STATE_LOGS_ANNOTATION, logs);
    let time = duration(fields.quiet_time.as_ref(), earlier.quiet_time.as_ref());
    conflict("state.quietTime", QUIET_TIME_ANNOTATION, time);
    let grace = duration(fields.stop_grace.as_ref(), earlier.stop_grace.as_ref());
    conflict("state.stopGrace", STOP_GRACE_ANNOTATION, grace);
    let has_same_paths = fields.has_writable_paths(&earlier.writable_paths);
    let paths = list(&fields.writable_paths, has_same_paths);
    conflict("writablePaths", WRITABLE_PATHS_ANNOTATION, paths);
    problems
}

fn invalid_values(annotations: &Annotations, state: StateType) -> Vec<Problem> {
    let is_in = |range: RangeInclusive<Duration>, text| {
        humantime::parse_duration(text).is_ok_and(|it| range.contains(&it))
    };
    let problems = annotations.iter().filter_map(|(name, value)| {
        let (why, next) = match name.as_str() {
            STOP_GRACE_ANNOTATION | CRASH_SAFE_ANNOTATION | QUIET_TIME_ANNOTATION
                if state != StateType::Directory =>
            {
                (
                    "only an app whose state is a directory has this setting",
                    "remove it, or choose Directory",
                )
            }
            QUIET_TIME_ANNOTATION if !is_in(QUIET_TIME, value) => (
                "the quiet time must be a duration from 10ms to 1h",
                "write a duration such as 30s",
            ),
            STOP_GRACE_ANNOTATION if !is_in(GRACE, value) => (
                "the grace period must be a duration from 100ms to 10m",
                "write a duration such as 30s",
            ),
            CRASH_SAFE_ANNOTATION if !matches!(value.as_str(), "true" | "false") => (
                "it is neither true nor false",
                "write \"true\" in quotes, or remove it",
            ),
            _ => return None,
        };
        Some(Problem::new(place(name), format!("\"{value}\""), why, next))
    });
    problems.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(name: &str, text: &str) -> Annotations {
        BTreeMap::from([(name.to_owned(), text.to_owned())])
    }

    #[test]
    fn values_are_checked() {
        for (name, valid, invalid) in [
            (QUIET_TIME_ANNOTATION, "10ms", ["9ms", "2h", "30"]),
            (STOP_GRACE_ANNOTATION, "1min", ["30", "0s", "11m"]),
            (CRASH_SAFE_ANNOTATION, "false", ["yes", "", "True"]),
        ] {
            let count = |text, state| invalid_values(&with(name, text), state).len();
            assert_eq!(count(valid, StateType::Directory), 0, "{name}");
            assert_eq!(count(valid, StateType::Memory), 1, "{name}");
            for text in invalid {
                assert_eq!(count(text, StateType::Directory), 1, "{name}: {text}");
            }
        }
    }

    #[test]
    fn lists_are_read_as_people_write_them() {
        let logs = |text| read(&with(STATE_LOGS_ANNOTATION, text)).state_logs;
        assert_eq!(logs(" "), [""; 0]);
        assert_eq!(
            logs("*.log, logs/\r\n!logs/state\n"),
            ["*.log", "logs/", "!logs/state"]
        );
        let paths = with(WRITABLE_PATHS_ANNOTATION, " /run/, /tmp,/var/log\r\n/run\n");
        assert_eq!(writable_paths(&paths), ["/run", "/var/log"]);
    }

    #[test]
    fn any_text_gives_a_problem_or_few_absolute_paths() {
        let mut random = fastrand::Rng::with_seed(1);
        let pieces = ["/", "/", "a", "tmp", ".", "..", ",", "\n", " ", "é", "\0"];
        let app = Application::new("nginx");
        for _ in 0..5000 {
            let length = random.usize(..8);
            let text: String = (0..length)
                .map(|_| pieces[random.usize(..pieces.len())])
                .collect();
            let annotations = with(WRITABLE_PATHS_ANNOTATION, &text);
            let is_plain = |it: &&str| it.starts_with('/') && it.len() > 1 && !it.contains("/../");
            let are_plain = writable_paths(&annotations).iter().all(is_plain);
            assert!(
                are_plain || pod_problem(&annotations, &app).is_some(),
                "{text:?}"
            );
        }
    }
}
